// Which part of the time is in the picture, and the controls that change it.

import { recorded } from "./connection.js";
import { $, setText } from "./elements.js";
import { copyOfLastMinute, election, live, MEMORY } from "./history.js";

const MOMENT = 0.5; // s that are shown around an event of the list

export let pausedAt = null; // the time at the right edge while the picture stands still
export let kept = null; // what a paused picture is drawn from, once the history forgets its time

/** Return how many seconds are in the picture. */
export const span = () => Number($("span").value);

const covers = (past, time) => past?.oldest <= time && time <= past.latest;
const isForgotten = (time) => !recorded && time < live() - MEMORY;

/** Save a paused picture from being forgotten; call this before the history takes an event. */
export function keepPicture(now) {
  if (pausedAt !== null && pausedAt - span() < now - MEMORY) kept ??= copyOfLastMinute();
}

/** Return the time at the right edge. */
export function rightEdge() {
  if (pausedAt === null) return live();
  return kept ? pausedAt : Math.max(pausedAt, live() - MEMORY + span());
}

/** Let the picture stand still with this time at its right edge; null: let it go on. */
export function pause(time) {
  pausedAt = time;
  if (time === null || !covers(kept, time)) kept = null;
  $("pause").setAttribute("aria-pressed", time !== null);
  setText($("pause"), time === null ? "Pause" : "Go on, live");
  if (time === null) $("back").value = 0;
}

/** Show half a second around a time, as an election takes some ms. Return false if it is gone. */
export function look(time) {
  const isOld = isForgotten(time - MOMENT / 2);
  const past = isOld ? [kept, election].find((each) => covers(each, time)) : null;
  if (isOld && !past) return false;
  kept = past;
  $("span").value = MOMENT;
  pause(Math.min(past?.latest ?? live(), time + MOMENT / 2));
  $("plot").parentElement.scrollIntoView({ block: "nearest" });
  return true;
}

/** Show the last election, from the old leader's last heartbeat to the new one's first. */
function showElection() {
  const end = election.won + 0.12;
  const spans = [...$("span").options].map((option) => option.value);
  $("span").value = spans.find((seconds) => seconds >= end - election.began) ?? spans.at(-1);
  kept = isForgotten(end - span()) ? election : null;
  pause(Math.min(kept?.latest ?? end, end));
}

function move(seconds) {
  const oldest = kept?.oldest ?? live() - MEMORY;
  const latest = kept && isForgotten(kept.latest - span()) ? kept.latest : live();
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
  pause(seconds < 0 ? live() + Math.max(seconds, span() - MEMORY) : null);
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
