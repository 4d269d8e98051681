// The controls of time and the tabs, on the page of a simulated cluster and in the file that it
// saves.

const TICK = 60; // ms between two moves while the run plays
const LONGEST_TICK = 250; // ms that count at most, so that a slow machine only plays more slowly
const MENU_KEYS = [" ", "ArrowUp", "ArrowDown"]; // In a menu, they press and choose its buttons.

let shownFindings = 0;
let tabBeforeFinding = null;

// `go` makes a move: {to: "next" | "back" | "start" | "finding", skips}, {index} or {seconds}.
// Its promise tells whether a run that plays may go on.
export function enableSteps(go) {
  const play = document.getElementById("play");
  const speed = document.getElementById("speed");
  const slider = document.getElementById("slider");
  let playing = null; // Each Play has an object of its own, so that an earlier loop ends.
  let isMoving = false;

  function pause() {
    playing = null;
    play.textContent = "Play";
    document.body.classList.remove("is-playing");
  }

  async function playOn() {
    const own = {};
    playing = own;
    play.textContent = "Pause";
    document.body.classList.add("is-playing");
    let last = performance.now();
    while (playing === own) {
      await new Promise((resolve) => setTimeout(resolve, TICK));
      const elapsed = Math.min(performance.now() - last, LONGEST_TICK);
      last = performance.now();
      if (playing === own && !(await go({ seconds: (elapsed / 1000) * speed.value }))) pause();
    }
  }

  async function move(request) {
    pause();
    isMoving = true;
    await go(request);
    isMoving = false;
  }

  function changeSpeed(by) {
    speed.selectedIndex = Math.min(Math.max(speed.selectedIndex + by, 0), speed.length - 1);
  }

  function onKey(event) {
    const isTyping = event.target.matches("input:not([type=range]), select");
    const isOver = document.body.classList.contains("is-over");
    if (isOver || isTyping || event.ctrlKey || event.altKey || event.metaKey) return;
    if (event.target.closest(":popover-open") && MENU_KEYS.includes(event.key)) return;
    const shift = event.shiftKey ? "Shift+" : "";
    const key = event.key.length === 1 ? event.key.toLowerCase() : shift + event.key;
    if (key === "s" || key === "f") return changeSpeed(key === "f" ? 1 : -1);
    const buttons = [...document.querySelectorAll("[data-key]")];
    const button = key === " " ? play : buttons.find(({ dataset }) => dataset.key === key);
    if (!button) return;
    event.preventDefault(); // Otherwise Space would also press the button that has the focus.
    // A key that is held down must not queue moves that go on after it is released.
    if (!(event.repeat && (isMoving || !button.dataset.to))) button.click();
  }

  document.addEventListener("click", ({ target: { dataset } }) => {
    if (dataset.to) move({ to: dataset.to, skips: "skips" in dataset });
  });
  play.onclick = () => (playing ? pause() : playOn());
  speed.onchange = () => speed.blur(); // The arrow keys are for time again.
  slider.oninput = () => {
    if (!isMoving) move({ index: slider.valueAsNumber });
  };
  slider.onchange = () => move({ index: slider.valueAsNumber });
  document.addEventListener("keydown", onKey);
  // What is being aimed at must not move away.
  for (const id of ["circle", "flights", "rows"]) {
    document.getElementById(id).addEventListener("pointerdown", pause);
  }
  document.addEventListener("menuopen", pause);
  enableTabs();
}

function tabs() {
  return [...document.querySelectorAll("#tabs button")];
}

// Open one tab, or with null none.
function openTab(chosen) {
  for (const tab of tabs()) {
    tab.ariaExpanded = String(tab === chosen);
    document.getElementById(tab.getAttribute("aria-controls")).hidden = tab !== chosen;
  }
  const timeline = document.getElementById("timeline");
  timeline.scrollTop = timeline.scrollHeight;
}

function enableTabs() {
  for (const tab of tabs()) tab.onclick = () => openTab(tab.ariaExpanded === "true" ? null : tab);
}

// A new finding opens its tab. Before the finding, the tab that was open comes back.
function showFindings() {
  const tab = document.getElementById("findings-tab");
  const open = tabs().find(({ ariaExpanded }) => ariaExpanded === "true") ?? null;
  const count = document.querySelectorAll("#findings > details").length;
  tab.hidden = !count;
  if (count > shownFindings && open !== tab) {
    tabBeforeFinding = open;
    openTab(tab);
  } else if (!count && open === tab) {
    openTab(tabBeforeFinding);
  }
  shownFindings = count;
}

export function showTime(seconds) {
  document.getElementById("circle").style.setProperty("--now", seconds);
}

// Call this when the parts of a step are drawn.
export function showPlace(index, count, seconds) {
  const slider = document.getElementById("slider");
  slider.max = count - 1;
  if (!slider.matches(":active")) slider.value = index;
  showTime(seconds);
  showFindings();
}
