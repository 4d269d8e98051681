// Which part of the time is in the picture, and the controls that change it.

import { recorded } from "./connection.js";
import { $, setText } from "./elements.js";
import { election, live, MEMORY } from "./history.js";

export let pausedAt = null; // the time at the right edge while the picture stands still
let visited = null; // the election that the user has gone to

/** Return how many seconds are in the picture. */
export const span = () => Number($("span").value);

/** Return the election in the picture if all else of its time is forgotten, or null. */
export function oldElection() {
  if (visited && visited.won === election.won) visited = election; // it may have grown
  const isOld = visited && !recorded && visited.oldest < live() - MEMORY;
  return isOld && pausedAt <= visited.latest ? visited : null;
}

/** Return the time at the right edge. */
export function rightEdge() {
  if (pausedAt === null) return live();
  return oldElection() ? pausedAt : Math.max(pausedAt, live() - MEMORY + span());
}

/** Let the picture stand still with this time at its right edge; null: let it go on. */
export function pause(time) {
  pausedAt = time;
  $("pause").setAttribute("aria-pressed", time !== null);
  setText($("pause"), time === null ? "Pause" : "Go on, live");
  if (time !== null) return;
  $("back").value = 0;
  visited = null;
}

/** Show what happened at a time: of an election, which takes some ms, half a second. */
export function look(time) {
  visited = time >= election?.oldest ? election : null;
  $("span").value = "0.5";
  pause(Math.min(live(), time + span() / 2));
}

/** Show the last election, from the old leader's last heartbeat to the new one's first. */
function showElection() {
  const end = election.won + 0.12;
  const spans = [...$("span").options].map((option) => option.value);
  $("span").value = spans.find((seconds) => seconds >= end - election.began) ?? spans.at(-1);
  visited = election;
  pause(end);
}

function move(seconds) {
  const { oldest, latest } = oldElection() ?? { oldest: live() - MEMORY, latest: live() };
  pause(Math.min(latest, Math.max(oldest + span(), rightEdge() + seconds)));
}

function zoom(steps) {
  const list = $("span");
  list.selectedIndex = Math.max(0, Math.min(list.length - 1, list.selectedIndex + steps));
}

$("pause").onclick = () => pause(pausedAt === null ? rightEdge() : null);
$("election").onclick = showElection;
$("back").oninput = () => {
  const seconds = Number($("back").value);
  pause(seconds < 0 ? live() + seconds : null);
};

const plot = $("plot");
const KEYS = {
  " ": () => $("pause").click(),
  ArrowLeft: () => move(-span() / 10),
  ArrowRight: () => move(span() / 10),
  "+": () => zoom(-1),
  "=": () => zoom(-1),
  "-": () => zoom(1),
};
plot.onkeydown = (event) => {
  if (!KEYS[event.key] || event.ctrlKey || event.metaKey || event.altKey) return;
  event.preventDefault();
  KEYS[event.key]();
};

let grip = null; // where the pointer holds the picture
plot.onpointerdown = (event) => {
  if (event.button === 0) grip = event.clientX;
};
plot.onpointermove = (event) => {
  if (grip === null || Math.abs(event.clientX - grip) < 3) return;
  plot.setPointerCapture(event.pointerId);
  move(((grip - event.clientX) * span()) / plot.clientWidth);
  grip = event.clientX;
};
plot.onpointerup = plot.onpointercancel = () => {
  grip = null;
};
