// Steps through the saved file of a simulated cluster. It follows menus.js and steps.js in the same
// script.

const SHOWN_STEPS = 200; // whose rows are on the page
const { texts, steps, shown: firstIndex } = JSON.parse(document.getElementById("record").textContent);
const drawn = {}; // the number of each part's text
let index = firstIndex;
let time = steps[index].time;

function show(newIndex) {
  index = Math.min(Math.max(newIndex, 0), steps.length - 1);
  const step = steps[index];
  time = step.time;
  for (const [id, text] of Object.entries(step.parts)) {
    if (drawn[id] !== text) document.getElementById(id).innerHTML = texts[text];
    drawn[id] = text;
  }
  const earlier = steps.slice(Math.max(index - SHOWN_STEPS, 0), index);
  const earlierRows = earlier.map(({ skipped, rows }) => texts[skipped] + texts[rows]);
  const past = earlierRows.join("") + texts[step.skipped];
  document.getElementById("rows").innerHTML = `${past}<div class="latest">${texts[step.rows]}</div>`;
  const timeline = document.getElementById("timeline");
  timeline.scrollTop = timeline.scrollHeight;
  showPlace(index, steps.length, time);
}

function stepBy(direction, skips) {
  let next = index + direction;
  while (skips && steps[next]?.isIdle) next += direction;
  show(next);
}

// Return whether the run may play on.
function playFor(seconds) {
  const until = time + seconds;
  const known = steps[index].findings;
  let next = index;
  while (steps[next + 1]?.time <= until && steps[next].findings === known) next++;
  if (next > index) show(next);
  if (steps[index].findings > known || index === steps.length - 1) return false;
  time = until;
  showTime(time);
  document.getElementById("clock").textContent = `${time.toFixed(3)} s`;
  return true;
}

enableSteps(async (move) => {
  if ("seconds" in move) return playFor(move.seconds);
  if ("index" in move) show(move.index);
  else if (move.to === "start") show(0);
  else if (move.to === "finding") show(steps.findLastIndex(({ findings }) => !findings) + 1);
  else stepBy(move.to === "next" ? 1 : -1, move.skips);
});
enableMenus();
show(index);
