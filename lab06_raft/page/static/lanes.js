// Draws a lane for each server, and an arrow for each message between them.

import { recorded } from "./connection.js";
import { $, make, setText } from "./elements.js";
import { clock, lanes, latest, live, messages } from "./history.js";
import { kept, pausedAt, rightEdge, span } from "./view.js";

const TOP = 24; // px above the first lane
const BAND = 20; // px, the height of a lane
const STEPS = [0.01, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10]; // s between two ticks
const COVERS = {
  suspended: "stripes",
  "cut off": "stripes",
  "no answer": "dots",
  "not running": "cross",
};

const arrows = new Map(); // by message: its element
let width = 0; // px of the picture
let base = 0; // the time at x = 0
let drawnScale = ""; // what the places of the arrows depend on
let drawnContent = ""; // what else is in the picture
let drawnEdge = 0;

const x = (time) => ((time - base) * width) / span();
const pitch = () => Math.max(72, Math.min(110, 420 / Math.max(1, lanes.size)));
const laneTop = (index) => TOP + index * pitch();

/** Draw what has changed since the last frame; the rest only moves. */
export function drawLanes() {
  if (!width || !lanes.size) return;
  const edge = rightEdge();
  if (Math.abs(edge - base) > 120) base = Math.floor(edge);
  const scale = [width, span(), lanes.size, base].join();
  const content = [scale, latest, pausedAt, $("heartbeats").checked].join();
  if (scale !== drawnScale) resize();
  if (content !== drawnContent) drawContent(edge);
  else if (edge !== drawnEdge) drawBands(edge); // or their labels would move out on the left
  [drawnScale, drawnContent, drawnEdge] = [scale, content, edge];
  const left = (width - x(edge)).toFixed(2);
  $("world").setAttribute("transform", `translate(${left} 0)`);
}

function resize() {
  arrows.clear();
  $("arrows").replaceChildren();
  const height = laneTop(lanes.size - 1) + BAND + 26;
  $("plot").setAttribute("viewBox", `0 0 ${width} ${height}`);
  $("plot").style.height = `${height}px`;
}

function drawContent(edge) {
  drawTicks(edge);
  drawBands(edge);
  drawArrows(edge);
  const back = live() - edge;
  if (pausedAt !== null) $("back").value = -back;
  $("present").hidden = recorded || pausedAt === null || back < 0.5;
  const ago = pausedAt === null ? "now" : `${Math.abs(back).toFixed(1)} s ago`;
  setText($("when"), recorded ? `${edge.toFixed(1)} s of ${latest.toFixed(1)} s` : ago);
}

function drawTicks(edge) {
  const step = STEPS.find((each) => (each * width) / span() >= 90) ?? 30;
  const bottom = laneTop(lanes.size - 1) + BAND + 6;
  const ticks = [];
  for (let n = Math.ceil((edge - span()) / step); n * step <= edge + 1; n++) {
    const place = x(n * step);
    const text = clock(n * step + 0.0005, step < 1 ? 2 : 0); // a little more: for rounding errors
    ticks.push(
      make("line", { x1: place, x2: place, y1: 0, y2: bottom, class: "tick" }),
      make("text", { x: place + 3, y: bottom + 12, class: "time" }, text),
    );
  }
  $("ticks").replaceChildren(...ticks);
}

// --- Lanes ---

function drawBands(edge) {
  const ids = [...lanes.keys()];
  const name = (id, i) => make("text", { x: 2, y: laneTop(i) - 5, class: "head" }, `Server ${id}`);
  $("heads").replaceChildren(...ids.map(name));
  const bands = ids.flatMap((id, i) =>
    pieces(id, edge).flatMap((piece) => drawPiece(piece, laneTop(i), edge)),
  );
  $("bands").replaceChildren(...bands);
}

/** Return the visible times in which a server was in one state. */
function pieces(id, edge) {
  const marks = kept?.marks.filter(({ server }) => server === id) ?? lanes.get(id).marks;
  return marks
    .map((mark, i) => ({ ...mark, end: marks[i + 1]?.time ?? latest }))
    .filter(({ time, end }) => end > edge - span() && time < edge + 1 && end > time);
}

function drawPiece(piece, y, edge) {
  const [from, to] = [x(piece.time), x(piece.end)];
  const place = { x: from, y, width: Math.max(1, to - from), height: BAND };
  const parts = [make("rect", { ...place, class: `band ${classOf(piece)}` })];
  const cover = COVERS[piece.status];
  if (cover) parts.push(make("rect", { ...place, class: "cover", fill: `url(#${cover})` }));
  const start = Math.max(from, x(edge - span()));
  const room = Math.min(to, x(edge)) - start;
  const label = [nameOf(piece), piece.status || piece.role, String(piece.term ?? "")].find(
    (text) => text && room > text.length * 6.6 + 10,
  );
  if (label) parts.push(make("text", { x: start + 6, y: y + 14.5, class: "inside" }, label));
  return parts;
}

function nameOf({ status, role, term }) {
  const text = role ? `${role}, term ${term}` : "";
  return status === "cut off" ? `hears no other: ${text}` : status || text;
}

/** Return the CSS classes of a server's state. */
export function classOf({ status, role }) {
  return status && status !== "cut off" ? status : (role ?? "");
}

// --- Messages ---

function drawArrows(edge) {
  const known = kept?.messages ?? messages;
  const shown = new Set(known.filter((message) => isVisible(message, edge)));
  for (const [message, arrow] of arrows) {
    if (shown.has(message)) continue;
    arrow.remove();
    arrows.delete(message);
  }
  for (const message of shown) {
    if (arrows.has(message)) continue;
    arrows.set(message, drawArrow(message));
    $("arrows").append(arrows.get(message));
  }
}

function isVisible(message, edge) {
  if (!lanes.has(message.from) || !lanes.has(message.to)) return false;
  if (kindOf(message) === "heartbeat" && !$("heartbeats").checked) return false;
  return message.first > edge - span() - 1 && message.first < edge + 1;
}

function kindOf(message) {
  if (message.kind.startsWith("RequestVote")) return "vote";
  if (message.kind.startsWith("InstallSnapshot")) return "snapshot";
  return message.entries ? "entries" : "heartbeat";
}

function drawArrow(message) {
  const ids = [...lanes.keys()];
  const [from, to] = [ids.indexOf(message.from), ids.indexOf(message.to)];
  const down = to > from ? 1 : -1;
  const x1 = x(message.sent ?? message.received);
  const x2 = x(message.received ?? message.sent);
  const y1 = laneTop(from) + (down > 0 ? BAND : 0);
  const end = laneTop(to) + (down > 0 ? 0 : BAND);
  const isLost = message.received === null;
  const isReply = message.kind.endsWith("Reply");
  const y2 = isLost ? y1 + (end - y1) * Math.min(1, 26 / Math.abs(end - y1)) : end;
  let head = `m-4 ${-6 * down}l4 ${6 * down}l4 ${-6 * down}`;
  if (isReply && !message.success) head = "m-5 0h10";
  if (isLost) head = "m-4 -4l8 8m-8 0l8 -8";
  const d = `M${x1.toFixed(2)} ${y1}L${x2.toFixed(2)} ${y2}${head}`;
  const kind = `arrow ${kindOf(message)}${isReply ? " reply" : ""}`;
  return make("path", { d, class: kind }, make("title", {}, describe(message)));
}

/** Return a message in words. */
function describe({ kind, from, to, term, entries, success, sent, received }) {
  const took = sent && received ? `, ${((received - sent) * 1000).toFixed(1)} ms` : "";
  const reply = kind.endsWith("Reply") && (success ? ": yes" : ": no");
  const what = reply || (entries ? `, entries: ${entries}` : "");
  return `${kind} from ${from} to ${to}, term ${term}${what}${took}${received ? "" : ", lost"}`;
}

new ResizeObserver(() => {
  width = $("plot").clientWidth;
}).observe($("plot"));
