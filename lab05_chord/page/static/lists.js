// The texts and lists around the picture: the nodes, the fingers of one node, the events.

import { recorded } from "./connection.js";
import { $, make, setText } from "./elements.js";
import {
  colour,
  finger,
  isMember,
  isQuiet,
  members,
  neighbour,
  noun,
  ownIds,
  ring,
  stateOf,
} from "./ring.js";

const LONGEST_LIST = 200; // events

let lastEvent = 0; // the number of the latest event in the list
let shownRun = null; // of watch.py; the next one counts its events anew

export function showLists() {
  showFacts();
  showRegistry();
  showNodes();
  showChoices();
  showEvents();
}

function showFacts() {
  const [nodes, keys] = [members.length, members.reduce((sum, node) => sum + node.own, 0)];
  const facts = [
    ["registry ", ring.registry.address, " · "],
    ["epoch ", ring.epoch, " · "],
    ["", nodes, ` ${noun(nodes, "node")} · `],
    ["", keys, ` ${noun(keys, "key")} · `],
    ["ids of ", ring.m, ` ${noun(ring.m, "bit")}`],
  ];
  if ($("facts").textContent === facts.flat().join("")) return;
  const parts = facts.flatMap(([before, value, after]) => [before, make("b", {}, value), after]);
  $("facts").replaceChildren(...parts);
}

function showRegistry() {
  const { address, state } = ring.registry;
  const trouble =
    state === "listening"
      ? "has just been started: it asks the nodes for their ring."
      : members.length
        ? "does not answer. The nodes serve on; no node can join meanwhile."
        : "does not answer. Is it running, and is this its address?";
  $("away").hidden = state === "up";
  setText($("away"), state === "up" ? "" : `The registry at ${address} ${trouble}`);
}

function showNodes() {
  const shown = [...members, ...ring.nodes.filter((node) => !isMember(node))];
  const rows = $("rows").children;
  while (rows.length > shown.length) rows[rows.length - 1].remove();
  while (rows.length < shown.length) $("rows").append(newRow());
  shown.forEach((node, i) => {
    const [name, ...cells] = rows[i].children;
    name.querySelector("circle").setAttribute("class", isMember(node) ? `f${colour(node)}` : "");
    setText(name.querySelector("button"), String(node.id));
    const values = [
      node.address,
      isQuiet(node) ? `${stateOf(node)}, ${node.silent.toFixed(1)} s` : stateOf(node),
      isMember(node) ? ownIds(node) : "",
      node.own,
      node.held,
      node.lease > 0 ? `${node.lease.toFixed(1)} s` : "none",
      node.epoch,
      node.fingers.join(" "),
    ];
    values.forEach((value, j) => setText(cells[j], String(value)));
    cells[1].className = isQuiet(node) ? "bad" : "";
  });
}

function newRow() {
  const dot = make("svg", { viewBox: "0 0 10 10" }, make("circle", { cx: 5, cy: 5, r: 5 }));
  const swatch = make("span", { class: "swatch", "aria-hidden": "true" }, dot);
  const name = make("td", {}, swatch, make("button", { type: "button" }));
  return make("tr", {}, name, ...Array.from({ length: 8 }, () => make("td")));
}

/** Show the finger table of a member, or how to see one. */
export function showFingers(node) {
  setText($("detail-title"), node ? `Fingers of node ${node.id}` : "Fingers");
  if (!node) {
    const text = "Point at a node, or tap it: its fingers show as arrows through the circle.";
    return $("detail").replaceChildren(make("p", { class: "hint" }, text));
  }
  const row = (cell, ...texts) => make("tr", {}, ...texts.map((text) => make(cell, {}, text)));
  const rows = Array.from({ length: ring.m }, (_, i) => {
    const [start, id] = finger(node, i);
    const name = id === node.id ? "itself" : `node ${id}`;
    return row("td", i + 1, name, `${node.id} + ${2 ** i} = ${start}`);
  });
  const owns = members.length === 1 ? "all keys" : `the keys with id ${ownIds(node)}`;
  const text = `Predecessor ${neighbour(node, -1).id}. Owns ${owns}.`;
  const head = make("thead", {}, row("th", "Finger", "is", "the first at or after"));
  const table = make("table", {}, head, make("tbody", {}, ...rows));
  $("detail").replaceChildren(
    make("p", { class: "hint" }, text),
    make("div", { class: "scroll" }, table),
  );
}

/** Offer each member as the node that is asked for a key. */
function showChoices() {
  const ids = members.map((node) => String(node.id));
  const list = $("at");
  if ([...list.options].map((option) => option.value).join() === ids.join()) return;
  const before = list.value;
  list.replaceChildren(...ids.map((id) => make("option", { value: id }, `node ${id}`)));
  if (ids.includes(before)) list.value = before;
}

function showEvents() {
  const list = $("log");
  if (shownRun !== ring.run) clearEvents();
  shownRun = ring.run;
  for (const event of ring.events.filter((each) => each.number > lastEvent)) {
    const time = new Date(event.time * 1000);
    const text = recorded ? `${event.time.toFixed(1)} s` : time.toLocaleTimeString("en-GB");
    const when = make("time", { datetime: time.toISOString() }, text);
    list.prepend(make("li", { class: event.kind }, when, make("span", {}, event.text)));
    lastEvent = event.number;
  }
  while (list.children.length > LONGEST_LIST) list.lastChild.remove();
  setTimeout(() => list.setAttribute("aria-live", "polite")); // what was before is not read out
}

/** Forget the events that are in the list; the next picture fills it anew. */
export function clearEvents() {
  $("log").replaceChildren();
  lastEvent = 0;
}
