// Starts the live page of a cluster: watch.py sends ten events a second.

import { showServers } from "./cards.js";
import { follow, recorded } from "./connection.js";
import { $, setText } from "./elements.js";
import { election, latest, MEMORY, remember } from "./history.js";
import { drawLanes } from "./lanes.js";
import "./legend.js";
import { tell } from "./story.js";
import { keepPicture, pause, span } from "./view.js";

const REDUCED = matchMedia("(prefers-reduced-motion: reduce)");
let isLost = null; // unknown before the first event
let lastFrame = 0; // ms
let shown = 0; // the time of the event that the cards show

function take(event, isFirst) {
  keepPicture(event.now);
  remember(event, isFirst);
  tell(event, isFirst);
  $("election").disabled = !election;
  $("election").title = election ? "" : "No election has been seen yet";
  const omitted = `${event.left_out} messages in 0.1 s are too many to be drawn.`;
  setText($("omitted"), event.left_out ? omitted : "");
}

function setLost(value) {
  if (isLost === value) return;
  isLost = value;
  const text = "watch.py does not answer; trying again. The servers may go on.";
  setText($("link"), isLost ? text : "");
  $("link").classList.toggle("lost", isLost);
  showServers(isLost);
}

function frame(time) {
  requestAnimationFrame(frame);
  if (REDUCED.matches && time - lastFrame < 250) return;
  lastFrame = time;
  if (shown !== latest) showServers(isLost);
  shown = latest;
  drawLanes();
}

/** Show a finished run; the slider has all of its time. */
function replay({ title, events }) {
  for (const event of events) take(event, false);
  for (const element of [$("pause"), $("cards"), $("command").parentElement, $("summary")]) {
    element.hidden = true;
  }
  $("back").min = -MEMORY;
  setText($("link"), title);
  pause(Math.min(span(), latest));
  shown = latest; // the cards are hidden
  document.title = title;
}

if (innerWidth < 600) $("span").value = "2";
if (recorded) replay(recorded);
else follow(take, setLost);
requestAnimationFrame(frame);
