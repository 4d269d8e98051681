// Draws the arrows through the circle: the fingers of a node, and the walk to a key.

import { drawText, idText } from "./circle.js";
import { make } from "./elements.js";
import { curve } from "./layout.js";
import { finger, keyId, ring, short } from "./ring.js";

/** Return an arrow to each finger of a member, with the distances for which it is the finger. */
export function drawFingers(plan, node) {
  const distances = new Map(node.fingers.map((id) => [id, []]));
  for (let i = 0; i < ring.m; i++) distances.get(finger(node, i)[1])?.push(`+${idText(2 ** i)}`);
  return [...distances].flatMap(([id, texts]) => {
    const { path, spot, length } = curve(plan, node.id, id, 0.45);
    const arrow = make("path", { class: "chord", d: path, "marker-end": "url(#arrow)" });
    if (length <= 70 || (plan.mode !== "full" && ring.m >= 10)) return [arrow];
    const text = texts.length > 2 ? `${texts[0]} … ${texts.at(-1)}` : texts.join(" ");
    return [arrow, ...drawTag(...spot(0.62), text)];
  });
}

/** Return an arrow for each step of a walk from one node to another, with its number. */
export function drawWalk(plan, steps) {
  return steps.flatMap((step, i) => {
    if (step.next === null || step.next === step.node) return [];
    const aside = plan.r / 6; // so that it lies beside the finger's arrow
    const { path, spot, length } = curve(plan, step.node, step.next, 0.25, aside);
    const kind = step.lost ? "hop lost" : "hop";
    const arrow = make("path", { class: kind, d: path, "marker-end": "url(#head)" });
    return [arrow, ...(length > 40 ? drawTag(...spot(0.45), String(i + 1), "strong") : [])];
  });
}

/** Return a mark on the circle at the id of a key. */
export function drawKey(plan, key) {
  const id = keyId(key);
  const angle = plan.angle(id);
  const [x, y] = plan.point(angle, plan.r);
  const [x1, y1] = plan.point(angle, plan.r - plan.band / 2);
  const [x2, y2] = plan.point(angle, plan.r - plan.band / 2 - 42);
  const text = `${short(key)} ${id}`;
  return [
    make("line", { class: "trail", x1, y1, x2, y2 }),
    make("path", { class: "key", d: `M${x} ${y - 9}l9 9l-9 9l-9 -9Z` }),
    ...drawTag(x2 - Math.sin(angle) * (3.5 * text.length - 10), y2, text, "strong"),
  ];
}

function drawTag(x, y, text, kind) {
  if (!text) return [];
  const width = 7 * [...text].length + 8;
  const box = { x: x - width / 2, y: y - 9, width, height: 18, rx: 4 };
  return [make("rect", { class: "tag", ...box }), drawText(x, y + 4.5, text, kind)];
}
