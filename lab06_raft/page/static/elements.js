// Shared, so that each lab runs alone: edit lab05_chord/page/static/elements.js, run `make copies`.
// Makes the elements of a live page. What comes from the network goes in as text only.

const SVG = ["svg", "g", "path", "circle", "line", "text", "tspan", "rect", "title"];

export const $ = (id) => document.getElementById(id);

/** Return a new element of HTML or SVG with these attributes and children. */
export function make(name, attributes = {}, ...children) {
  const element = SVG.includes(name)
    ? document.createElementNS("http://www.w3.org/2000/svg", name)
    : document.createElement(name);
  for (const [key, value] of Object.entries(attributes)) element.setAttribute(key, value);
  element.append(...children);
  return element;
}

/** Change the text of an element if it is another one: a screen reader reads each change out. */
export function setText(element, text) {
  if (element.textContent !== text) element.textContent = text;
}
