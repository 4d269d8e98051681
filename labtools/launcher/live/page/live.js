// Follows the run, and sends what the buttons ask for. session.py draws everything; its templates
// escape what the programs print and send. URLs are relative, for a tunnel with a path prefix.

const INTERVAL = 200; // ms between two requests for what has changed
const ZOOM_STEP = 1.2;
const $ = (id) => document.getElementById(id);
const timeline = $("timeline");
const rows = $("rows");

const shown = {}; // the HTML of each part
let version = 0; // of the rows
let dropped = 0; // the number of the first row
let findings = 0;
let isPaused = false;
let run; // It changes when the command is started again.
let lastTop = 0; // how far down the page has scrolled by itself
let zoom = 1;

async function ask(action, request) {
  const response = await fetch(`do/${action}`, { method: "POST", body: JSON.stringify(request) });
  const answer = await response.json();
  if (answer.error) throw new Error(answer.error);
  return answer;
}

function setPaused(value) {
  isPaused = value;
  lastTop = 0;
  if (!value) $("stopped").hidden = true;
  document.body.classList.toggle("is-paused", value);
  $("pause").textContent = value ? "Follow the run" : "Pause the page";
}

function drawParts(parts) {
  for (const [id, html] of Object.entries(parts)) {
    // The inferred state belongs to the rows, so it stands still with them.
    if (!$(id) || shown[id] === html || (isPaused && id === "state")) continue;
    const chosen = [...$(id).querySelectorAll("select")].map((select) => [select.id, select.value]);
    $(id).innerHTML = shown[id] = html;
    for (const [select, value] of chosen) $(select).value = value;
  }
  timeline.style.setProperty("--lanes", $("heads").querySelectorAll("b").length);
}

function drawRows(view) {
  for (; dropped < view.dropped; dropped++) rows.firstElementChild?.remove();
  while (rows.children.length > view.first - dropped) rows.lastElementChild.remove();
  rows.insertAdjacentHTML("beforeend", view.rows);
  version = view.version;
  timeline.scrollTop = timeline.scrollHeight;
  lastTop = timeline.scrollTop;
}

async function refresh() {
  const view = await ask("view", isPaused ? {} : { version });
  if ((run ??= view.run) !== view.run) return location.reload();
  drawParts(view.parts);
  if (isPaused || !("rows" in view)) return;
  drawRows(view);
  if (view.findings > findings) {
    setPaused(true);
    $("stopped").hidden = false;
    [...rows.querySelectorAll(".failure")].slice(findings - view.findings)[0]?.scrollIntoView(false);
    findings = view.findings;
  }
}

async function follow() {
  const isOver = await refresh().then(() => false, () => true);
  $("lost").hidden = !isOver;
  document.body.classList.toggle("is-over", isOver);
  setTimeout(follow, INTERVAL);
}

async function act(action, request) {
  try {
    $("status").textContent = "";
    await ask(action, request);
  } catch (error) {
    $("status").textContent = error.message;
  }
}

// Return the page as a file, for a run that can no longer be asked for one.
function copyOfPage() {
  const copy = document.documentElement.cloneNode(true);
  const live = "script, button, #lost, #status, #stopped, #ends, #network";
  for (const element of copy.querySelectorAll(live)) element.remove();
  return `<!DOCTYPE html>\n${copy.outerHTML}`;
}

function setZoom(factor) {
  zoom = Math.min(2, Math.max(0.4, zoom * factor));
  lastTop = 0;
  timeline.style.setProperty("--zoom", zoom);
}

document.querySelector("aside").onclick = ({ target }) => {
  const { action, ...request } = target.dataset;
  if (!action) return;
  const link = { one: $("one")?.value, other: $("other")?.value, amount: $(action)?.valueAsNumber };
  act(action, { ...link, ...request });
  setPaused(false);
};
$("save").onclick = async () => {
  const html = await ask("save", {}).then((file) => file.html, copyOfPage);
  const href = URL.createObjectURL(new Blob([html], { type: "text/html" }));
  Object.assign(document.createElement("a"), { href, download: $("save").dataset.name }).click();
};
$("pause").onclick = () => setPaused(!isPaused);
$("smaller").onclick = () => setZoom(1 / ZOOM_STEP);
$("larger").onclick = () => setZoom(ZOOM_STEP);
// A row that is being read must not move away.
rows.onpointerdown = () => setPaused(true);
timeline.onscroll = () => {
  const isAtEnd = timeline.scrollHeight - timeline.scrollTop - timeline.clientHeight < 5;
  if (timeline.scrollTop < lastTop && !isAtEnd) setPaused(true);
};
follow();
