// The controls that move time, on the page of a simulated cluster and in the file that it saves.

const TICK = 60; // ms between two moves while the run plays
const LONGEST_TICK = 250; // ms that count at most, so that a slow machine only plays more slowly

// `go` makes a move: {to: "next" | "back" | "start", skips}, {index} or {seconds}. Its promise
// tells whether a run that plays may go on. Return a function that pauses the run.
export function enableSteps(go) {
  const play = document.getElementById("play");
  const speed = document.getElementById("speed");
  const slider = document.getElementById("slider");
  let playing = null; // Each Play has an object of its own, so that an earlier loop ends.
  let isMoving = false;

  function pause() {
    playing = null;
    play.textContent = "Play";
  }

  async function playOn() {
    const own = {};
    playing = own;
    play.textContent = "Pause";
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

  for (const button of document.querySelectorAll("[data-to]")) {
    button.onclick = () => move({ to: button.dataset.to, skips: "skips" in button.dataset });
  }
  play.onclick = () => (playing ? pause() : playOn());
  speed.onchange = () => speed.blur(); // The arrow keys are for time again.
  slider.oninput = () => {
    if (!isMoving) move({ index: slider.valueAsNumber });
  };
  slider.onchange = () => move({ index: slider.valueAsNumber });
  document.addEventListener("keydown", onKey);
  return pause;
}

export function showPlace(index, count) {
  const slider = document.getElementById("slider");
  slider.max = count - 1;
  if (!slider.matches(":active")) slider.value = index;
}
