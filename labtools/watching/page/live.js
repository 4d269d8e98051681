// Follows the run, and sends what the buttons ask for. drawing.py draws everything; its templates
// escape what the programs print and send. URLs are relative, for a tunnel with a path prefix.

import { enableMenus } from "./menus.js";
import { enableSteps, showPlace } from "./steps.js";

const INTERVAL = 200; // ms between two requests for what has changed
const ZOOM_STEP = 1.2;
const HAS_ENDED = "The run has ended. “Save page” still writes it, until you reload this page.";
const IS_SILENT = "The run does not answer, so it cannot be saved now. Reload to see a new run.";
const $ = (id) => document.getElementById(id);
const timeline = $("timeline");
const rows = $("rows");
const run = $("save").dataset.run; // A command that is started again has another id.
const isStepped = Boolean($("steps")); // The cluster is simulated, and only the user moves its time.

const shown = {}; // the HTML of each part
const chosen = {}; // the value of each select that the user has changed
let version = 0; // of the rows
let dropped = 0; // the number of the first row
let findings = 0;
let isPaused = false;
let lastFile = null; // of the whole run, which the server hands over as it ends
let lastFileSource = null; // the stream on which that file comes
let lastTop = 0; // how far down the page has scrolled by itself
let zoom = 1;
let lastTurn = Promise.resolve();

async function ask(action, request) {
  const body = JSON.stringify({ ...request, run });
  const response = await fetch(`do/${action}`, { method: "POST", body });
  const answer = await response.json();
  if (answer.error) throw new Error(answer.error);
  return answer;
}

// Run the requests of a simulated cluster in their order, so that no older view replaces a newer one.
function inTurn(work) {
  const turn = lastTurn.then(work);
  lastTurn = turn.catch(() => {});
  return turn;
}

function setPaused(value) {
  if (isStepped) return;
  isPaused = value;
  lastTop = 0;
  if (!value) $("stopped").hidden = true;
  document.body.classList.toggle("is-paused", value);
  $("pause").textContent = value ? "Follow the run" : "Pause the page";
}

// Open the new copy of a menu. The focus returns to the same button, or else to the menu's owner:
// on the first button, a press of Enter that was meant for another would kill the program.
function reopen(oldMenu, focused) {
  const menu = $(oldMenu.id);
  if (!menu) return;
  const owner = document.querySelector(`[popovertarget="${menu.id}"]`);
  owner.focus(); // A menu that closes gives the focus back to where it was.
  menu.showPopover();
  const buttons = [...menu.querySelectorAll("button")];
  const sameButton = buttons.find((button) => button.textContent === focused.textContent);
  (sameButton ?? owner).focus();
}

// Replace a part, but keep what the user has chosen there, and the place of the focus: Restart takes
// the place of Kill in its row.
function redraw(part, html) {
  const focused = document.activeElement;
  const isInSameLane = (control) => control.dataset.lane === focused.dataset.lane;
  const controls = () => [...part.querySelectorAll("button:not(.menu *), select, summary")].filter(isInSameLane);
  const place = controls().indexOf(focused);
  const menu = part.querySelector(":popover-open");
  part.innerHTML = html;
  if (menu) return reopen(menu, focused); // A step of Play or a join may come after the click.
  for (const select of part.querySelectorAll("select")) select.value = chosen[select.id] ?? select.value;
  if (place < 0) return;
  // A part without controls takes the focus itself: Tab goes on from there, and Enter does nothing.
  part.tabIndex = -1;
  const successor = controls()[place] ?? controls()[0] ?? part;
  successor.focus();
}

function drawParts(parts) {
  for (const [id, html] of Object.entries(parts)) {
    if (!$(id) || shown[id] === html) continue;
    // The lanes and the inferred state belong to the rows, so they stand still with them.
    if (isPaused && $(id).closest("#heads, #state, #ring")) continue;
    shown[id] = html;
    redraw($(id), html);
  }
  timeline.style.setProperty("--lanes", $("heads").querySelectorAll("b").length);
}

function drawRows(view) {
  for (; dropped < view.dropped; dropped++) rows.firstElementChild?.remove();
  while (rows.children.length > view.first - dropped) rows.lastElementChild.remove();
  rows.insertAdjacentHTML("beforeend", view.rows);
  $("earlier").hidden = !dropped;
  version = view.version;
  timeline.scrollTop = timeline.scrollHeight;
  lastTop = timeline.scrollTop;
}

function drawStep(view) {
  version = view.version;
  showPlace(view.index, view.count, view.time);
  if ($("reply")) $("reply").textContent = view.reply;
  if (shown.rows === view.rows) return;
  shown.rows = view.rows;
  rows.innerHTML = view.rows;
  timeline.scrollTop = timeline.scrollHeight;
}

async function refresh() {
  const view = await ask("view", isPaused ? {} : { version });
  drawParts(view.parts);
  if (isPaused || !("rows" in view)) return;
  if (isStepped) return drawStep(view);
  drawRows(view);
  if (view.findings > findings) {
    setPaused(true);
    $("stopped").hidden = false;
    const failures = [...rows.querySelectorAll(".failure")];
    const newFailures = failures.slice(findings - view.findings);
    newFailures[0]?.scrollIntoView(false);
    findings = view.findings;
  }
}

function awaitLastFile() {
  lastFileSource = new EventSource("events");
  lastFileSource.onmessage = ({ data }) => {
    lastFile = JSON.parse(data);
  };
  // The browser would connect again by itself, perhaps to another run.
  lastFileSource.onerror = () => {
    lastFileSource.close();
    lastFileSource = null;
  };
}

async function follow() {
  const isOver = await inTurn(refresh).then(() => false, () => true);
  if (!isOver && !lastFileSource) awaitLastFile();
  $("lost").hidden = !isOver;
  $("lost").textContent = lastFile ? HAS_ENDED : IS_SILENT;
  $("save").disabled = isOver && !lastFile;
  document.body.classList.toggle("is-over", isOver);
  const hasEnded = isOver && lastFile;
  if (!hasEnded) setTimeout(follow, INTERVAL);
}

function showStatus(text, isNews = false) {
  $("status").textContent = text;
  $("status").classList.toggle("news", isNews);
}

// Return the answer, or null after an error.
async function act(action, request) {
  try {
    showStatus("");
    return await ask(action, request);
  } catch (error) {
    showStatus(error.message);
    return null;
  }
}

function actAndShow(action, request) {
  return inTurn(async () => {
    const answer = await act(action, request);
    await refresh().catch(() => {}); // `follow` tells that the run has ended.
    return answer;
  });
}

function setZoom(factor) {
  zoom = Math.min(2, Math.max(0.4, zoom * factor));
  lastTop = 0;
  timeline.style.setProperty("--zoom", zoom);
}

// Return what the inputs of the chosen RPC hold, by field.
function typedFields() {
  const inputs = [...$("request").querySelectorAll("input:enabled")];
  return new Map(inputs.map((input) => [input.dataset.field, input.value]));
}

// Show the inputs of the chosen RPC. A key that was typed for another one stays.
function showFields() {
  const typed = typedFields();
  for (const fields of document.querySelectorAll("fieldset")) {
    fields.disabled = fields.dataset.method !== $("method").value;
    for (const input of fields.elements) input.value = typed.get(input.dataset.field) ?? input.value;
  }
}

async function send(event) {
  event.preventDefault();
  setPaused(false);
  const fields = Object.fromEntries(typedFields());
  const request = { lane: $("target").value, method: $("method").value, fields };
  if (isStepped) {
    $("call").hidePopover();
    $($("call").dataset.owner).focus(); // The keys are for time again.
    return actAndShow("send", request);
  }
  // The next request removes this text, so a late reply cannot be taken for its own.
  const text = new Text("waiting…");
  $("reply").replaceChildren(text);
  text.data = await ask("send", request).then((answer) => answer.reply, (error) => error.message);
}

// Address the form for a request to a program. A simulated cluster opens it beside that server.
function openForm(lane) {
  chosen.target = lane;
  $("target").value = lane;
  if (isStepped) {
    $("call").dataset.owner = lane.replace(" ", "-");
    for (const input of $("request").querySelectorAll("input")) input.value = "";
    $("call").showPopover();
  }
  $("method").focus();
}

function download(name, text, type) {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob([text], { type }));
  link.download = name;
  link.click();
}

// Some browsers refuse to download a Python file, and some refuse the clipboard.
async function copyTest(source) {
  try {
    await navigator.clipboard.writeText(source);
    showStatus("The test is in the clipboard.", true);
  } catch {
    getSelection().selectAllChildren($("test-source"));
    showStatus("The test is selected. Copy it with your keyboard.", true);
  }
}

async function saveTest() {
  $("save-test").disabled = true;
  showStatus("Writing the test. For the finding of a seed, that can take 15 s.", true);
  try {
    const { name, source, warning } = await inTurn(() => ask("save_test", {}));
    $("test-name").textContent = name;
    $("test-source").textContent = source;
    $("test-warning").textContent = warning;
    $("test-warning").hidden = !warning;
    $("download-test").onclick = () => download(name, source, "text/x-python");
    $("copy-test").onclick = () => copyTest(source);
    showStatus("");
    $("test").showPopover();
  } catch (error) {
    showStatus(error.message);
  }
  $("save-test").disabled = false;
}

if ($("request")) {
  $("request").onsubmit = send;
  $("method").onchange = showFields;
  showFields();
}
document.onchange = ({ target }) => {
  chosen[target.id] = target.value;
};
document.onclick = ({ target }) => {
  const { action, calls, amount, ...request } = target.dataset;
  if (action || calls) target.closest(":popover-open")?.hidePopover();
  if (calls) openForm(calls);
  if (!action) return;
  const link = { one: $("one")?.value, other: $("other")?.value };
  link.amount = amount ? Number(amount) : $(action)?.valueAsNumber;
  const perform = isStepped ? actAndShow : act;
  perform(action, { ...link, ...request });
  setPaused(false);
};
$("save").onclick = async () => {
  const file = lastFile ?? (await act("save", {}));
  if (file) download($("save").dataset.name, file.html, "text/html");
};
if (isStepped) {
  enableSteps((move) => actAndShow("go", move).then((answer) => answer && !answer.stops));
  $("save-test").onclick = saveTest;
} else {
  $("pause").onclick = () => setPaused(!isPaused);
}
$("smaller").onclick = () => setZoom(1 / ZOOM_STEP);
$("larger").onclick = () => setZoom(ZOOM_STEP);
// A row that is being read must not move away.
rows.onpointerdown = () => setPaused(true);
timeline.onscroll = () => {
  const isAtEnd = timeline.scrollHeight - timeline.scrollTop - timeline.clientHeight < 5;
  if (timeline.scrollTop < lastTop && !isAtEnd) setPaused(true);
};
enableMenus();
follow();
