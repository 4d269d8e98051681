// A card for each server: its state as it is now.

import { suspend } from "./commands.js";
import { $, make, setText } from "./elements.js";
import { lanes } from "./history.js";
import { classOf } from "./lanes.js";

const LONGEST_TIMEOUT = 0.3; // s, of an election
const SHOWN_ENTRIES = 40; // of the logs, the last ones
const SIGNS = {
  leader: "\u2605",
  candidate: "\u25c6",
  follower: "\u25cf",
  suspended: "\u2016",
  "not running": "\u2715",
  "no answer": "?",
  "cut off": "\u2702\ufe0e",
};

const cards = new Map(); // by server: its elements

/** Show the servers; if watch.py is lost, as they were when it answered last. */
export function showServers(isLost) {
  const infos = [...lanes.values()].map((lane) => lane.info);
  if (!infos.length) return;
  const last = Math.max(1, ...infos.map((info) => info.last_index ?? 0));
  for (const info of infos) {
    if (!cards.has(info.id)) cards.set(info.id, newCard(info));
    showState(cards.get(info.id), info, isLost);
    showLog(cards.get(info.id), info, last);
  }
  const running = infos.filter((info) => !info.status);
  const [leader] = running.filter((info) => info.role === "leader").sort((a, b) => b.term - a.term);
  const led = leader ? `Server ${leader.id} leads in term ${leader.term}.` : "No leader.";
  const summary = `${led} ${running.length} of ${infos.length} servers take part.`;
  setText($("summary"), isLost ? `Last known: ${summary}` : summary);
  if (!isLost) document.title = `Raft: ${led}`;
}

/** Return the elements of a new card, by their names in watch.html. */
function newCard({ id, address }) {
  const root = $("card").content.firstElementChild.cloneNode(true);
  const parts = [...root.querySelectorAll("[data-part]")].map((part) => [part.dataset.part, part]);
  const card = { root, ...Object.fromEntries(parts) };
  setText(card.name, `Server ${id}`);
  setText(card.address, address);
  card.suspend.setAttribute("aria-label", `Suspend server ${id}`);
  card.suspend.onclick = () => suspend(id);
  $("cards").append(root);
  $("server").append(make("option", { value: id }, id));
  return card;
}

function showState(card, info, isLost) {
  const { id, status, role, term, voted_for: vote, leader_id: leader } = info;
  const isAway = ["not running", "no answer", "unknown"].includes(status);
  card.root.className = `panel card ${classOf(info)}${isAway || isLost ? " stale" : ""}`;
  setText(card.role, `${SIGNS[status || role] ?? ""} ${stateOf(info, isAway)}`);
  setText(card.term, String(term ?? "unknown"));
  setText(card.vote, vote == null ? "none" : `server ${vote}`);
  const leaderName = leader === id ? "itself" : `server ${leader}`;
  setText(card.leader, leader == null ? "none known" : leaderName);
  setText(card.timerName, role === "leader" ? "Heartbeat" : "Timeout");
  const rest = isAway || info.suspended ? 0 : (info.timer_rest ?? 0);
  card.timer.style.width = `${Math.min(100, (100 * rest) / LONGEST_TIMEOUT)}%`;
  card.timerTrack.setAttribute("aria-label", `${Math.round(rest * 1000)} ms left`);
  card.suspend.disabled = isAway || isLost || Boolean(info.suspended);
}

function stateOf({ status, role }, isAway) {
  if (status === "cut off") return `hears no other server: ${role}`;
  if (status === "suspended") return `suspended: ${role}`;
  return isAway && role ? `${status} (was ${role})` : status || role || "";
}

/** Show the last entries of a log, as far as they exist; `last` is the longest log's last one. */
function showLog(card, info, last) {
  const first = Math.max(0, last - SHOWN_ENTRIES);
  const share = (index) => Math.max(0, Math.min(1, (index - first) / Math.max(10, last - first)));
  const snapshot = info.first_index > 1 ? "snapshot, " : "";
  const range = `${info.first_index}\u2013${info.last_index}, committed ${info.commit_index}`;
  const text = info.last_index ? `${snapshot}${range}` : "empty";
  setText(card.log, text);
  card.committed.style.width = `${100 * share(info.commit_index ?? 0)}%`;
  card.appended.style.width = `${100 * share(info.last_index ?? 0)}%`;
  card.logTrack.setAttribute("aria-label", text);
}
