// The picture of the ring, and what the pointer and the keyboard do in it.

import { drawFingers, drawKey, drawWalk } from "./arrows.js";
import { describe, drawCircle, drawNode } from "./circle.js";
import { $, make } from "./elements.js";
import { showFingers } from "./lists.js";
import { labelPlaces, layOut, NARROW } from "./layout.js";
import { isMember, isQuiet, members, neighbour, nodeAt, ring, size } from "./ring.js";

const groups = new Map(); // by id: the element of a node
let plan; // what layOut returned for the present picture
let walk = []; // the steps that are shown
let pointed = null; // the id under the pointer, or with the focus
let chosen; // the id that was clicked; null: none

/** Draw all of it anew. */
export function draw() {
  plan = layOut($("ring").clientWidth || 600);
  if (chosen === undefined && members.length) chosen = members[0].id;
  $("back").replaceChildren(...drawCircle(plan));
  $("picture").setAttribute("class", plan.width < NARROW ? "small" : "");
  $("picture").setAttribute("viewBox", `0 0 ${plan.width} ${plan.height}`);
  const label = `${members.length} nodes on a circle of ${size()} ids; the table below lists them`;
  $("picture").setAttribute("aria-label", label);
  for (const [id, group] of groups) {
    if (nodeAt(id)) continue; // it stays, and so does the focus
    group.remove();
    groups.delete(id);
  }
  const places = labelPlaces(plan);
  members.forEach((node, i) => showNode(node, places[i]));
  for (const node of ring.nodes) {
    if (!isMember(node) && nodeAt(node.id) === node) showNode(node, null);
  }
  drawArrows();
}

function showNode(node, place) {
  if (!groups.has(node.id)) groups.set(node.id, newGroup(node.id));
  const group = groups.get(node.id);
  const text = describe(node);
  group.setAttribute("class", `node ${kindOf(node)}`);
  group.setAttribute("aria-label", text);
  setParts(group, [...drawNode(plan, node, place), make("title", {}, text)]);
}

/** Draw a group anew but for the parts that stay the same: a click on one that goes is lost. */
function setParts(group, parts) {
  const before = [...group.children];
  parts.forEach((part, i) => {
    if (!before[i]) group.append(part);
    else if (!before[i].isEqualNode(part)) before[i].replaceWith(part);
  });
  for (const part of before.slice(parts.length)) part.remove();
}

function kindOf(node) {
  if (isQuiet(node) || node.state === "dropped") return "quiet";
  return isMember(node) ? node.state.replace(" ", "-") : "coming";
}

function newGroup(id) {
  const group = make("g", { role: "button", "data-id": id });
  const reactions = {
    pointerenter: (event) => event.pointerType === "mouse" && point(id),
    pointerleave: () => point(null),
    focus: () => point(id),
    blur: () => point(null),
    click: () => choose(id),
    keydown: (event) => steer(event, id),
  };
  for (const [name, react] of Object.entries(reactions)) group.addEventListener(name, react);
  $("dots").append(group);
  return group;
}

function steer(event, id) {
  const steps = { ArrowRight: 1, ArrowDown: 1, ArrowLeft: -1, ArrowUp: -1 }[event.key];
  if (steps) groups.get(neighbour(nodeAt(id), steps)?.id)?.focus();
  else if (event.key === "Enter" || event.key === " ") choose(id);
  else return;
  event.preventDefault();
}

/** Draw what lies over the circle: the fingers of one node, the walk and the key. */
function drawArrows() {
  const node = members.find((each) => each.id === (pointed ?? chosen));
  const key = $("key").value;
  const layers = {
    fingers: node ? drawFingers(plan, node) : [],
    walk: [...drawWalk(plan, walk), ...(key ? drawKey(plan, key) : [])],
  };
  const isTag = (part) => part.matches("rect, text"); // these lie over all lines
  for (const [id, parts] of Object.entries(layers)) {
    $(id).replaceChildren(...parts.filter((part) => !isTag(part)));
  }
  $("tags").replaceChildren(...Object.values(layers).flat().filter(isTag));
  const reachable = nodeAt(pointed ?? chosen)?.id ?? members[0]?.id; // with the Tab key
  for (const [id, group] of groups) {
    group.classList.toggle("chosen", id === chosen);
    group.setAttribute("aria-pressed", id === chosen);
    group.setAttribute("tabindex", id === reachable ? 0 : -1);
  }
  showFingers(node);
}

/** Show these steps of a walk, and the place of the key in the form. */
export function showWalk(steps) {
  walk = steps;
  if (ring) drawArrows();
}

function point(id) {
  if (pointed === id) return;
  pointed = id;
  drawArrows();
}

/** Choose a node, so that its fingers stay visible and the form asks it; or undo that. */
function choose(id) {
  chosen = chosen === id ? null : id;
  if (members.some((node) => node.id === chosen)) $("at").value = chosen;
  drawArrows();
}

$("rows").addEventListener("click", ({ target }) => {
  if (target.matches("button")) choose(Number(target.textContent));
});
new ResizeObserver(() => ring && draw()).observe($("ring"));
