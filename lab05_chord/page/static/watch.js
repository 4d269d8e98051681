// Starts the live page of a ring: watch.py sends a picture of the ring several times a second.

import { follow, recorded } from "./connection.js";
import { $, setText } from "./elements.js";
import { checkWalk, showPlace } from "./key.js";
import { clearEvents, showLists } from "./lists.js";
import { draw } from "./picture.js";
import { isMember, ring, setRing } from "./ring.js";

let drawn = ""; // what the picture shows, as text

function show(picture) {
  setRing(picture);
  checkWalk();
  const steady = ring.nodes.map(({ lease, silent, ...rest }) => rest);
  const now = JSON.stringify([ring.m, steady]);
  if (now !== drawn) draw();
  drawn = now;
  showLists();
  showPlace();
}

function setLost(isLost) {
  const text =
    "watch.py does not answer: this page shows the past. It goes on when watch.py is back.";
  setText($("lost"), isLost ? text : "");
  $("lost").hidden = !isLost;
}

/** Show a finished run, with a slider for its time. */
function replay({ title, events }) {
  const [slider, last] = [$("seek"), events.at(-1).now.toFixed(2)];
  let timer = 0;

  function seek(position) {
    slider.value = position;
    clearEvents();
    const picture = events[slider.value];
    show(picture);
    setText($("instant"), `${picture.now.toFixed(2)} s of ${last} s`);
  }

  slider.max = events.length - 1;
  slider.addEventListener("input", () => seek(slider.value));
  $("play").addEventListener("click", () => {
    clearInterval(timer);
    timer = timer ? 0 : setInterval(() => seek(Number(slider.value) + 1), 250);
    setText($("play"), timer ? "Pause" : "Play");
  });
  setText($("title"), title);
  document.title = title;
  $("replay").hidden = false;
  $("form").parentElement.hidden = true;
  seek(events.findIndex(({ nodes }) => nodes.some(isMember)));
}

if (recorded) replay(recorded);
else follow(show, setLost);
