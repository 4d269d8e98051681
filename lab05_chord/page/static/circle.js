// Draws the circle: the scale of ids, and each node with its arc and its label.

import { make } from "./elements.js";
import { arcPath, hitArea, NARROW } from "./layout.js";
import { colour, isMember, isQuiet, members, noun, ownIds, ring, size, stateOf } from "./ring.js";

/** Return what lies behind the nodes. */
export function drawCircle(plan) {
  const middle = { cx: plan.width / 2, cy: plan.height / 2 };
  const parts = [
    make("circle", { class: "circle", ...middle, r: plan.r, "stroke-width": plan.band }),
    drawTicks(plan),
    ...members.map((node) => drawArc(plan, node)),
  ];
  if (!members.length) {
    parts.push(drawText(middle.cx, middle.cy, "no node is in the ring", "soft"));
  }
  return parts;
}

export function drawText(x, y, text, kind = "") {
  return make("text", { x, y, "text-anchor": "middle", class: kind }, text);
}

function drawTicks(plan) {
  const number = Math.min(size(), 64);
  const labelled = Math.min(size(), plan.width < NARROW ? 8 : 16);
  const outer = plan.r - plan.band / 2;
  const ticks = make("g");
  for (let i = 0; i < number; i++) {
    const angle = (i / number) * 2 * Math.PI;
    const isMajor = i % (number / labelled) === 0;
    const inner = outer - (isMajor ? 8 : 5);
    const [[x1, y1], [x2, y2]] = [plan.point(angle, outer - 1), plan.point(angle, inner)];
    ticks.append(make("line", { class: "tick", x1, y1, x2, y2 }));
    const fits = ring.m < 10 || (plan.r > 110 && (ring.m < 20 || i % (number / 8) === 0));
    if (isMajor && fits && isFree(plan, angle)) {
      const [x, y] = plan.point(angle, inner - (ring.m < 10 ? 9 : ring.m < 20 ? 18 : 28));
      ticks.append(drawText(x, y + 4, idText((i * size()) / number), "soft"));
    }
  }
  return ticks;
}

/** Tell whether no node covers this place of the circle. */
function isFree(plan, angle) {
  const distance = (node) => Math.abs(Math.sin((plan.angle(node.id) - angle) / 2)) * plan.r * 2;
  return members.every((node) => distance(node) > plan.dot + 8);
}

/** Return an id, or a distance of ids, as short as it must be. */
export function idText(id) {
  return id < 1e6 ? String(id) : `${(id / 1e6).toPrecision(4)} M`;
}

function drawArc(plan, node) {
  const kind = isQuiet(node) ? "out" : `s${colour(node)}`;
  return make("path", { d: arcPath(plan, node), class: `arc ${kind}`, "stroke-width": plan.band });
}

/**
 * Return the parts of a node.
 * @param place of its label; null for a node that is not in the ring, which stands inside.
 */
export function drawNode(plan, node, place) {
  const angle = plan.angle(node.id);
  const [x, y] = plan.point(angle, isMember(node) ? plan.r : plan.r - 56);
  const parts = [make("path", { class: "hit", d: hitArea(plan, node) })];
  if (place && (plan.mode === "dense" || Math.hypot(place.x - x, place.y - y) > plan.dot + 34)) {
    const [x1, y1] = plan.point(angle, plan.r + plan.band / 2 + 1);
    parts.push(make("line", { class: "leader", x1, y1, x2: place.x, y2: place.y }));
  }
  const number = isMember(node) && !isQuiet(node) ? colour(node) : null;
  const fill = number === null ? "" : `f${number}`;
  parts.push(
    make("circle", { class: "halo", cx: x, cy: y, r: plan.dot + 4 }),
    make("circle", { class: `dot ${fill}`, cx: x, cy: y, r: plan.dot }),
  );
  if (plan.isInside) {
    parts.push(drawText(x, y + 4.5, node.id, `strong ${number === null ? "" : `on${number}`}`));
  } else if (SIGNS[node.state]) {
    parts.push(drawText(x, y + 4.5, SIGNS[node.state], "strong"));
  }
  if (place) {
    parts.push(drawLabel(plan, node, place));
  } else {
    const below = Math.cos(angle) > -0.1 ? plan.dot + 16 : -plan.dot - 7;
    const name = plan.isInside ? "" : node.id;
    parts.push(drawText(x, y + below, `${name} ${stateOf(node)}`, "strong"));
  }
  return parts;
}

const SIGNS = { gone: "×", silent: "×", dropped: "×", joining: "+", left: "−" };

function drawLabel(plan, node, { x, y, anchor, turn }) {
  const isWell = node.state === "in sync";
  const kind = isQuiet(node) ? "bad strong" : isWell ? "" : "strong";
  if (plan.mode === "dense") {
    const text = isQuiet(node) ? `${node.id} ×` : node.id;
    const place = { x, y: y + 4, "text-anchor": anchor, transform: turn };
    return make("text", { ...place, class: kind }, text);
  }
  const isFull = plan.mode === "full";
  const address = isFull ? node.address : node.address.slice(node.address.lastIndexOf(":"));
  const lines = [
    [address, "soft"],
    [isWell ? keysText(node, isFull) : isFull ? stateOf(node) : node.state, kind],
  ];
  if (!plan.isInside) lines.unshift([node.id, "strong"]);
  const line = ([text, kind], i) =>
    make("tspan", { x, y: y + 16 * (i - (lines.length - 1) / 2) + 4, class: kind }, text);
  return make("text", { "text-anchor": anchor }, ...lines.map(line));
}

function keysText(node, isFull) {
  const limit = isFull ? 10_000 : 1000;
  const brief = (number) => {
    if (number < limit) return String(number);
    const [unit, letter] = number < 1e6 ? [1e3, "k"] : [1e6, "M"];
    return `${(number / unit).toPrecision(3)}${letter}`;
  };
  const own = `${brief(node.own)} ${noun(node.own, "key")}`;
  return isFull ? `${own}, ${brief(node.held)} held` : own;
}

/** Return a node in words, for a screen reader and as its tooltip. */
export function describe(node) {
  const name = `node ${node.id} at ${node.address}`;
  if (!isMember(node)) return `${name} ${stateOf(node)}`;
  const keys = `${node.own} ${noun(node.own, "key")} owned, ${node.held} held`;
  const fingers = node.fingers.join(" ") || "none";
  return `${name}, ${stateOf(node)}, owns ids ${ownIds(node)}, ${keys}, fingers ${fingers}`;
}
