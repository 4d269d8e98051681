// The list of what happened, the latest first.

import { recorded } from "./connection.js";
import { $, make, setText } from "./elements.js";
import { clock } from "./history.js";
import { look } from "./view.js";

const LONGEST_LIST = recorded ? Infinity : 100; // notes

let notes = []; // in the order of time

/** Add the notes of an event to the list. */
export function tell(event, isFirst) {
  if (isFirst) forgetFrom(event.now);
  for (const note of event.notes) add({ ...note, at: event.now });
}

function add(note) {
  const text = make("time", {}, clock(note.time, 2));
  const button = make("button", { type: "button", title: "Show this moment" }, text);
  const words = make("span", {}, note.text);
  button.onclick = () => {
    if (!look(note.time)) setText(words, `${note.text} (this moment is no longer kept)`);
  };
  note.item = make("li", {}, button, words);
  // What shows late, such as a silence, stands where it began.
  const place = notes.findLastIndex((other) => other.time <= note.time) + 1;
  if (place < notes.length) notes[place].item.after(note.item);
  else $("story").prepend(note.item);
  notes.splice(place, 0, note);
  if (notes.length > LONGEST_LIST) notes.shift().item.remove();
}

/** After a new connection the last minute comes once more. */
function forgetFrom(time) {
  for (const note of notes) if (note.at >= time) note.item.remove();
  notes = notes.filter((note) => note.at < time);
}
