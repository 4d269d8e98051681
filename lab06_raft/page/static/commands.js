// Sends commands to a server, and suspends one.

import { act } from "./connection.js";
import { $, make } from "./elements.js";
import { clock, now } from "./history.js";

/** Have watch.py do something, and show how it went; `say` returns the text for an answer. */
async function perform(name, request, say) {
  $("answer").replaceChildren("...");
  try {
    const answer = await act(name, request);
    show(say(answer), answer.success === false);
  } catch (error) {
    show(error.message, true);
  }
}

function show(text, isBad) {
  $("answer").replaceChildren(make("time", {}, clock(now())), " ", text);
  $("answer").classList.toggle("bad", isBad);
}

const asked = () => ({ server: Number($("server").value), key: $("key").value });

$("command").onsubmit = (event) => {
  event.preventDefault();
  const request = { ...asked(), value: $("value").value };
  const { key, value } = request;
  perform("setval", request, ({ success }) =>
    success ? `${key} = ${value}: committed` : `${key} is not committed so far`,
  );
};

$("getval").onclick = () => {
  if (!$("key").reportValidity()) return;
  const { server, key } = asked();
  perform("getval", { server, key }, ({ value, confirmed }) => {
    const text = value === null ? `${key} has no value` : `${key} = ${value}`;
    return confirmed ? text : `${text} (server ${server} may be behind)`;
  });
};

export function suspend(server) {
  const period = Number($("period").value);
  perform("suspend", { server, period }, () => `Server ${server} is suspended for ${period} s`);
}
