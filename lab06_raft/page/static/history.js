// What watch.py has told of the servers: their states and messages in the last minute.
// Times are in seconds since 1970, by watch.py's clock.

import { recorded } from "./connection.js";

export const MEMORY = recorded ? recorded.events.at(-1).now : 60; // s that can be scrolled back
const LAG = 0.4; // s until all servers have reported what they did at a moment
const UNREPORTED = 0.2; // s that a server may have run on after its last report

// By server: {info, marks}. `info` is its latest state; a mark is a state and when it began.
export const lanes = new Map();
export let messages = [];
export let latest = 0; // the time of the latest event
export let election = null; // the last one, however old; see page/last_election.py
let offset = null; // watch.py's clock minus that of this page

/** Return the time by watch.py's clock. */
export const now = () => Date.now() / 1000 + (offset ?? 0);

/** Return the latest time of which everything is known. */
export const live = () => (recorded ? latest : Math.min(now() - LAG, latest));

/** Return a time of day, or that in a finished run, as text; `digits`: those after the point. */
export function clock(time, digits = 0) {
  const date = new Date(time * 1000);
  const text = recorded ? date.toISOString().slice(14, 19) : date.toTimeString().slice(0, 8);
  const hundredths = String(Math.floor(time * 100) % 100).padStart(2, "0");
  return digits ? `${text}.${hundredths}` : text;
}

/** Return what is known now, in the form that an election has. */
export function copyOfLastMinute() {
  const marks = [...lanes].flatMap(([server, lane]) =>
    lane.marks.map((mark) => ({ ...mark, server })),
  );
  return { oldest: live() - MEMORY, latest, marks, messages: [...messages] };
}

/** Take an event, see Timeline.event in page/timeline.py. */
export function remember(event, isFirst) {
  if (isFirst) forgetFrom(event.now);
  setClock(event.now);
  latest = event.now;
  for (const info of event.servers) {
    if (!lanes.has(info.id)) lanes.set(info.id, { marks: [] });
    lanes.get(info.id).info = info;
  }
  for (const mark of event.marks) lanes.get(mark.server).marks.push({ ...mark, at: event.now });
  for (const lane of lanes.values()) closeGap(lane, event.now);
  const dated = (message) => ({ ...message, at: latest, first: message.sent ?? message.received });
  messages.push(...event.messages.map(dated));
  dateEnds(event.messages, (id) => lanes.get(id)?.marks.at(-1));
  if (event.election) {
    election = { ...event.election, messages: event.election.messages.map(dated) };
    dateEnds(election.messages, (id) => election.marks.findLast(({ server }) => server === id));
  }
  forgetUntil(event.now - MEMORY - 10);
}

/** Move a server's end behind its last messages, which only their receivers could report. */
function dateEnds(news, lastMarkOf) {
  for (const { from, sent, received } of news) {
    const mark = sent === null && lastMarkOf(from);
    if (!mark || !["not running", "no answer"].includes(mark.status)) continue;
    mark.reported ??= mark.time;
    if (received < mark.reported + UNREPORTED) mark.time = Math.max(mark.time, received);
  }
}

function setClock(time) {
  const difference = time - Date.now() / 1000;
  const isFar = offset === null || Math.abs(difference - offset) > 1;
  offset = isFar ? difference : offset + (difference - offset) / 10;
}

/** Add a mark if the server has changed while this page heard nothing. */
function closeGap({ info, marks }, time) {
  const [last, names] = [marks.at(-1), ["status", "role", "term"]];
  if (last && names.every((name) => (last[name] ?? null) === (info[name] ?? null))) return;
  marks.push({ ...info, time: info.time || time, at: time });
}

/** After a new connection the last minute comes once more. */
function forgetFrom(time) {
  messages = messages.filter((message) => message.at < time);
  for (const lane of lanes.values()) lane.marks = lane.marks.filter((mark) => mark.at < time);
}

function forgetUntil(time) {
  if (messages[0]?.at < time - 5) messages = messages.filter((message) => message.at >= time);
  for (const { marks } of lanes.values()) while (marks[1]?.time < time) marks.shift();
}
