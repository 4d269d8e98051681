// The menus that a click on a program, a message or a link opens. A menu is a popover of the class
// "menu". Its owner is the element whose id follows "menu-" in its own, or is in its data-owner.

const NARROW = 900; // px of a window in which a menu has no room beside its owner

// Put a menu beside its owner, towards the middle of the window.
function placeMenu(menu) {
  const owner = document.getElementById(menu.dataset.owner ?? menu.id.replace("menu-", ""));
  const box = owner.getBoundingClientRect();
  const x = box.left + box.width / 2;
  const y = box.top + box.height / 2;
  const gap = Math.min(owner.offsetWidth, owner.offsetHeight) / 2 + 6;
  const isNarrow = innerWidth < NARROW;
  menu.style.left = isNarrow ? "5vw" : `${x + gap}px`;
  menu.style.top = y < innerHeight / 2 ? `${y}px` : "auto";
  menu.style.bottom = y < innerHeight / 2 ? "auto" : `${innerHeight - y}px`;
}

// The arrows up and down choose a button of an open menu.
function chooseButton({ key, target }) {
  const direction = { ArrowDown: 1, ArrowUp: -1 }[key];
  const menu = target.closest(":popover-open");
  if (!direction || !menu || target.matches("input, select")) return;
  const buttons = [...menu.querySelectorAll("button")];
  const place = (buttons.indexOf(target) + direction) % buttons.length;
  buttons.at(place)?.focus();
}

// From now on, the document gets the event "menuopen" whenever a menu opens.
export function enableMenus() {
  function onToggle({ target, newState }) {
    if (newState !== "open" || !target.matches(".menu")) return;
    document.dispatchEvent(new Event("menuopen"));
    placeMenu(target);
  }

  // That event does not bubble.
  document.addEventListener("beforetoggle", onToggle, { capture: true });
  document.addEventListener("keydown", chooseButton);
}
