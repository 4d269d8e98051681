// Where the parts of the picture stand: geometry alone, no elements.
// Angles are in radians, clockwise from the top.

import { isMember, members, neighbour, size } from "./ring.js";

const WHOLE = 2 * Math.PI;
export const NARROW = 620; // px; a smaller picture has shorter labels

/** Return the angle from one angle to another, clockwise; from one to itself it is a whole turn. */
const between = (from, to) => (to - from + WHOLE) % WHOLE || WHOLE;

/**
 * Lay the circle out in a picture of this width.
 * The mode says how much a node's label tells: "full", "compact", or "dense" for its id alone.
 */
export function layOut(width) {
  const isNarrow = width < NARROW;
  const digits = String(size() - 1).length;
  const right = members.filter((node) => node.id < size() / 2).length;
  const isDense = Math.max(right, members.length - right) > (isNarrow ? 6 : 10);
  const mode = isDense ? "dense" : isNarrow ? "compact" : "full";
  const height = isNarrow ? width : Math.min(width, Math.max(560, innerHeight - 120), 780);
  const [besides, above] = {
    dense: [40 + 8 * digits, 40 + 8 * digits],
    compact: [Math.max(84, 40 + 7.5 * digits), 66],
    full: [185, 72],
  }[mode];
  const r = Math.max(60, Math.min(width / 2 - besides, height / 2 - above));
  const angle = (id) => (id / size()) * WHOLE;
  const gaps = members.map(
    (node, i) => (node.id - members.at(i - 1).id + size()) % size() || size(),
  );
  const room = (angle(Math.min(...gaps, size() / 4)) * r) / 2 - 1;
  const isInside = !isDense && room >= [0, 10, 11, 15][digits]; // the id stands in the dot
  const smallDot = isDense ? Math.max(4, Math.min(9, (Math.PI * r) / members.length - 2)) : 9;
  const dot = isInside ? Math.min(17, room) : smallDot;
  const point = (at, radius) => [
    width / 2 + radius * Math.sin(at),
    height / 2 - radius * Math.cos(at),
  ];
  return { mode, isInside, width, height, r, dot, angle, point, band: isDense ? 12 : 16 };
}

/** Return the path of a member's arc: the ids that it owns. */
export function arcPath(plan, node) {
  const { r } = plan;
  let from = plan.angle(neighbour(node, -1).id);
  let sweep = between(from, plan.angle(node.id));
  if (sweep < WHOLE) {
    const gap = Math.min(1.5 / r, sweep / 6);
    from += gap;
    sweep -= 2 * gap;
  }
  const [start, middle, end] = [0, sweep / 2, sweep].map((more) => plan.point(from + more, r));
  return `M${start}A${r} ${r} 0 0 1 ${middle}A${r} ${r} 0 0 1 ${end}`;
}

/** Return the path of the area where a node reacts to the pointer. */
export function hitArea(plan, node) {
  const at = plan.angle(node.id);
  if (!isMember(node)) return sector(plan, at - 0.1, at + 0.1, plan.r - 78, plan.r - 28);
  const half = (from, to) => Math.min(0.25, between(plan.angle(from.id), plan.angle(to.id)) / 2);
  const [from, to] = [at - half(neighbour(node, -1), node), at + half(node, neighbour(node, 1))];
  return sector(plan, from, to, plan.r - 26, plan.r + (plan.mode === "dense" ? 66 : plan.dot + 60));
}

function sector(plan, from, to, inner, outer) {
  const isBig = to - from > Math.PI ? 1 : 0;
  const [a, b] = [plan.point(from, outer), plan.point(to, outer)];
  const [c, d] = [plan.point(to, inner), plan.point(from, inner)];
  return `M${a}A${outer} ${outer} 0 ${isBig} 1 ${b}L${c}A${inner} ${inner} 0 ${isBig} 0 ${d}Z`;
}

/**
 * Return the way of an arrow from one id to another, through the inside of the circle.
 * @param bend how far it bends to the middle, 0 to 1. aside: px that it bends to its side.
 * @returns its path, its length, and a function that gives the point at a share of its way.
 */
export function curve(plan, from, to, bend, aside = 0) {
  const [a, b] = [from, to].map((id) => plan.point(plan.angle(id), plan.r));
  const middle = [plan.width / 2, plan.height / 2];
  const length = Math.hypot(b[0] - a[0], b[1] - a[1]) || 1;
  const across = [((a[1] - b[1]) / length) * aside, ((b[0] - a[0]) / length) * aside];
  const pull = bend * Math.min(1, length / plan.r);
  const control = [0, 1].map(
    (i) => ((a[i] + b[i]) / 2) * (1 - pull) + middle[i] * pull + across[i],
  );
  const shorten = (end, gap) => {
    const way = Math.hypot(control[0] - end[0], control[1] - end[1]) || 1;
    return end.map((value, i) => value + (control[i] - value) * Math.min(0.45, gap / way));
  };
  const [start, end] = [shorten(a, plan.dot + 4), shorten(b, plan.dot + 7)];
  const spot = (t) =>
    [0, 1].map((i) => start[i] * (1 - t) ** 2 + 2 * control[i] * t * (1 - t) + end[i] * t ** 2);
  return { path: `M${start}Q${control} ${end}`, spot, length };
}

/** Return for each member where its label stands, and how. */
export function labelPlaces(plan) {
  return plan.mode === "dense" ? turnedPlaces(plan) : uprightPlaces(plan);
}

/** Many labels stand around the circle like rays. */
function turnedPlaces(plan) {
  const radius = plan.r + 26;
  const angles = members.map((node) => plan.angle(node.id));
  return spread(angles, Math.min(14.5 / radius, 6.2 / members.length)).map((angle) => {
    const [x, y] = plan.point(angle, radius);
    const isLeft = Math.sin(angle) < -1e-9;
    const degrees = (angle * 180) / Math.PI - 90 + (isLeft ? 180 : 0);
    return { x, y, anchor: isLeft ? "end" : "start", turn: `rotate(${degrees} ${x} ${y})` };
  });
}

/** Return angles, given in order, pushed apart until they are `least` apart. */
function spread(angles, least) {
  const found = [...angles];
  for (let round = 0; round < 300; round++) {
    let hasMoved = false;
    for (let i = 0; i < found.length; i++) {
      const next = (i + 1) % found.length;
      const gap = found[next] - found[i] + (next ? 0 : WHOLE);
      if (found.length > 1 && gap < least - 1e-3) {
        found[i] -= (least - gap) / 2;
        found[next] += (least - gap) / 2;
        hasMoved = true;
      }
    }
    if (!hasMoved) break;
  }
  return found;
}

/** Few labels stand upright beside the circle, in a column on each side. */
function uprightPlaces(plan) {
  const lines = plan.isInside ? 2 : 3;
  const far = plan.r + plan.dot + 13;
  const places = members.map((node) => {
    const angle = plan.angle(node.id);
    const isRight = Math.sin(angle) >= -1e-9;
    return { angle, isRight, y: -(far + 8 * lines - 6) * Math.cos(angle) };
  });
  for (const side of [true, false]) {
    const column = places.filter((place) => place.isRight === side).sort((a, b) => a.y - b.y);
    stack(column, 16 * lines + 3, plan.height / 2 - 8 * lines - 2);
  }
  return places.map(({ angle, isRight, y }) => {
    const sine = Math.sin(angle);
    const out = Math.max(Math.abs(far * sine), Math.sqrt(Math.max(0, far * far - y * y)));
    const anchor = Math.abs(sine) < 1e-9 ? "middle" : isRight ? "start" : "end";
    return { x: plan.width / 2 + (isRight ? out : -out), y: plan.height / 2 + y, anchor };
  });
}

/** Push labels apart that stand above each other, within the height of the picture. */
function stack(column, least, limit) {
  for (let round = 0; round < 200; round++) {
    for (let i = 1; i < column.length; i++) {
      const missing = least - (column[i].y - column[i - 1].y);
      if (missing > 0.01) {
        column[i].y += missing / 2;
        column[i - 1].y -= missing / 2;
      }
    }
    for (const place of column) place.y = Math.max(-limit, Math.min(limit, place.y));
  }
}
