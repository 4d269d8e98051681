// The legend: a sample of each band and arrow in the lanes.

import { $, make } from "./elements.js";

const HEAD = "m-6 -4l6 4l-6 4";

function band(name, cover) {
  const place = { x: 0, y: 1, width: 34, height: 14 };
  const parts = [make("rect", { ...place, class: `band ${name}` })];
  if (cover) parts.push(make("rect", { ...place, fill: `url(#${cover})` }));
  return parts;
}

const arrow = (name, end) => [make("path", { d: `M1 8H31${end}`, class: `arrow ${name}` })];

for (const [sample, text] of [
  [band("follower"), "follower"],
  [band("candidate"), "candidate"],
  [band("leader"), "leader"],
  [band("suspended", "stripes"), "suspended"],
  [band("", "dots"), "no answer (hangs)"],
  [band("", "cross"), "not running"],
  [band("follower", "stripes"), "hears no other server: cut off, or the last"],
  [arrow("vote", HEAD), "asks for a vote"],
  [arrow("entries", HEAD), "entries; a new leader begins with an empty one"],
  [arrow("snapshot", HEAD), "snapshot"],
  [arrow("heartbeat", HEAD), "heartbeat"],
  [arrow("vote reply", HEAD), "dashed: the reply, yes"],
  [arrow("vote reply", "m0 -5v10"), "the reply, no"],
  [arrow("entries", "m-4 -4l8 8m-8 0l8 -8"), "lost"],
]) {
  const picture = make("svg", { width: 34, height: 16, "aria-hidden": "true" }, ...sample);
  $("legend").append(make("li", {}, picture, text));
}
