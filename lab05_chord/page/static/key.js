// The form for a key: finds, saves and removes it, and shows the walk to its owner.

import { act } from "./connection.js";
import { $, make, setText } from "./elements.js";
import { showWalk } from "./picture.js";
import { keyId, members, ownerOf, ring, short } from "./ring.js";

const REDUCED = matchMedia("(prefers-reduced-motion: reduce)").matches;
const STEP_PAUSE = REDUCED ? 0 : 600; // ms
const LONGEST_WALK = 2500; // ms
const SHORTEST_ACTION = 600; // ms; a double click or a second Enter must not save twice
const VIEW_DELAY = 1500; // ms after which the page shows every epoch that an answer knew

let walked = null; // {epoch, time} of the walk that is shown

/** Say where the key in the form belongs. */
export function showPlace() {
  const key = $("key").value;
  if (!key || !members.length) return setText($("place"), "");
  const id = keyId(key);
  const text = `The id of ${short(key, 40)} is ${id}: on the arc of node ${ownerOf(id).id}.`;
  setText($("place"), text);
}

/** Mark the walk as past if the ring has changed since: its arrows may be wrong now. */
export function checkWalk() {
  if (!walked || walked.epoch === ring.epoch) return;
  if (Date.now() - walked.time < VIEW_DELAY) {
    walked.epoch = ring.epoch;
    return;
  }
  walked = null;
  showWalk([]);
  for (const id of ["steps", "result"]) $(id).className = "past";
  $("result").append(` (before epoch ${ring.epoch})`);
}

function forgetWalk() {
  walked = null;
  showWalk([]);
  setText($("path"), "");
  $("steps").className = "";
  $("steps").replaceChildren();
  showResult("");
}

function showResult(message, kind = "", text = "") {
  $("result").className = kind;
  setText($("result"), message);
  setText($("found"), text);
}

function sleep(milliseconds) {
  return new Promise((resume) => setTimeout(resume, milliseconds));
}

async function perform(action) {
  const key = $("key").value;
  const request = { key, text: $("text").value, at: Number($("at").value) };
  const { steps, taken, success, message, text } = await act(action, request);
  setText($("path"), taken ? "The path taken:" : "The path by fingers (the node told none):");
  for (let i = 0; i < steps.length && key === $("key").value; i++) {
    showWalk(steps.slice(0, i + 1));
    $("steps").append(make("li", {}, steps[i].text));
    await sleep(Math.min(STEP_PAUSE, LONGEST_WALK / steps.length));
  }
  walked = { epoch: ring.epoch, time: Date.now() };
  showResult(message, success ? "good" : "bad", text);
}

$("form").addEventListener("submit", async (event) => {
  event.preventDefault();
  const buttons = $("form").querySelectorAll("button");
  for (const button of buttons) button.disabled = true;
  const shortestWait = sleep(SHORTEST_ACTION);
  forgetWalk();
  showResult(`Node ${$("at").value} is asked.`);
  try {
    await perform(event.submitter?.value || "find");
  } catch (error) {
    showResult(`That failed: ${error.message}`, "bad");
  }
  await shortestWait;
  for (const button of buttons) button.disabled = false;
  if (document.activeElement === document.body) event.submitter?.focus(); // it was there before
});

$("text").addEventListener("keydown", (event) => {
  if (event.key !== "Enter") return;
  event.preventDefault(); // else the first button is taken, which finds
  $("save").click(); // which does nothing while the button is disabled
});

$("key").addEventListener("input", () => {
  forgetWalk();
  if (ring) showPlace();
});
