// Shared, so that each lab runs alone: edit lab05_chord/page/static/connection.js, run `make copies`.
// Connects a live page with watch.py, which sends events and takes actions.
// URLs are relative, so that the page also works behind a path prefix such as /proxy/8006/.

import { $ } from "./elements.js";

const SILENCE_TIMEOUT = 3000; // ms without a word, after which watch.py counts as lost
const RETRY_INTERVAL = 500; // ms

/** A finished run in the page itself, which then needs no watch.py; see tests/sim_picture.py. */
export const recorded = $("recorded") && JSON.parse($("recorded").textContent);

/**
 * Take the events of watch.py while the page is visible. A browser has only six connections to one
 * server, and a hidden page needs none.
 * @param take gets each event, and whether it is the first one of a connection.
 * @param setLost gets true when watch.py does not answer, and false when it does.
 */
export function follow(take, setLost) {
  let source, retry, lastWord;

  function connect() {
    let isFirst = true;
    disconnect();
    lastWord = performance.now();
    source = new EventSource("events");
    source.onmessage = (message) => {
      hear();
      take(JSON.parse(message.data), isFirst);
      isFirst = false;
    };
    source.addEventListener("alive", hear);
    source.onerror = () => {
      disconnect();
      setLost(true);
      retry = setTimeout(connect, RETRY_INTERVAL);
    };
  }

  function disconnect() {
    clearTimeout(retry);
    source?.close();
  }

  function hear() {
    lastWord = performance.now();
    setLost(false);
  }

  function checkSilence() {
    if (document.hidden || performance.now() - lastWord < SILENCE_TIMEOUT) return;
    setLost(true);
    connect();
  }

  const start = () => (document.hidden ? disconnect() : connect());
  document.addEventListener("visibilitychange", start);
  setInterval(checkSilence, RETRY_INTERVAL);
  start();
}

/** Have watch.py do something; return its answer, or throw an Error that says what is wrong. */
export async function act(name, request) {
  let answer;
  try {
    const response = await fetch(`do/${name}`, { method: "POST", body: JSON.stringify(request) });
    answer = await response.json();
  } catch {
    throw new Error("watch.py does not answer; this may have been done, or not");
  }
  if (answer.error) throw new Error(answer.error);
  return answer;
}
