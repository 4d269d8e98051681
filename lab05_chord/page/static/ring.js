// The ring as watch.py has described it last: its nodes, its ids, and the words for them.

const COLOURS = 7;

export let ring = null; // what Watcher.picture returns, see page/polling.py
export let members = []; // the nodes of the ring, clockwise
const colours = new Map(); // by id and address; a node keeps its colour while the page is open

export function setRing(picture) {
  ring = picture;
  members = ring.nodes.filter(isMember).sort((a, b) => a.id - b.id);
}

/** Return the number of ids. */
export const size = () => 2 ** ring.m;

export const isMember = (node) => !["joining", "left", "dropped"].includes(node.state);
export const isQuiet = (node) => ["gone", "silent"].includes(node.state);

/** Return the node with an id; a member, if one that has left had the same id. */
export function nodeAt(id) {
  return members.find((node) => node.id === id) || ring.nodes.find((node) => node.id === id);
}

/** Return the member so many steps clockwise from a member. */
export function neighbour(node, steps) {
  return members.at((members.indexOf(node) + steps) % members.length);
}

export const ownerOf = (id) => members.find((node) => node.id >= id) || members[0];

/** Return the id of a key, as key_id in core/chord.py does: the Adler-32 checksum, modulo 2^m. */
export function keyId(key) {
  let a = 1;
  let b = 0;
  for (const byte of new TextEncoder().encode(key)) {
    a = (a + byte) % 65521;
    b = (b + a) % 65521;
  }
  return (b * 65536 + a) % size();
}

/** Return the ids that a member owns, in words. */
export function ownIds(node) {
  if (members.length === 1) return "all";
  const first = (neighbour(node, -1).id + 1) % size();
  return first === node.id ? `${first}` : `${first} to ${node.id}`;
}

/** Return the start of a member's finger, and the id of the first node at or after it. */
export function finger(node, exponent) {
  const start = (node.id + 2 ** exponent) % size();
  const distance = (id) => (id - start + size()) % size();
  const [nearest] = [...node.fingers, node.id].sort((a, b) => distance(a) - distance(b));
  return [start, nearest];
}

/** Return the number of a member's colour: the rarest one that no near neighbour has. */
export function colour(node) {
  const name = ({ id, address }) => `${id} ${address}`;
  if (!colours.has(name(node))) {
    const near = [-2, -1, 1, 2].map((steps) => colours.get(name(neighbour(node, steps))));
    const uses = Array(COLOURS).fill(0);
    for (const used of colours.values()) uses[used] += 1;
    const free = [...uses.keys()].filter((each) => !near.includes(each));
    colours.set(
      name(node),
      free.reduce((best, each) => (uses[each] < uses[best] ? each : best)),
    );
  }
  return colours.get(name(node));
}

const STATES = {
  syncing: "copies keys",
  joining: "joins",
  leaving: "leaves",
  left: "has left",
  silent: "no answer",
  gone: "process gone",
};

/** Return what a node is doing, in words. */
export const stateOf = (node) => STATES[node.state] || node.state;

/** Return the singular or the plural of a noun. */
export const noun = (number, singular) => (number === 1 ? singular : `${singular}s`);

/** Return a text, cut if it is long. */
export function short(text, length = 14) {
  const letters = [...text];
  return letters.length > length ? `${letters.slice(0, length - 1).join("")}…` : text;
}
