// Builds and updates elements. Strings always become text nodes, never markup.

/** @type {(id: string) => HTMLElement} */
export const byId = (id) => document.getElementById(id);
/** @type {(id: string) => Fields} */
export const fieldsOf = (id) => /** @type {any} */ (byId(id)).elements;

/** @type {(children: any[]) => any[]} */
const present = (children) => children.flat(Infinity).filter((child) => child || child === 0);

/** @type {<T extends Element>(element: T, attributes: Attributes, children: any[]) => T} */
function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    element.setAttribute(name, String(value));
  }
  element.append(...present(children));
  return element;
}

// `selector` is a tag name with optional classes: "span.badge.good".
/** @type {(selector: string, ...children: (Attributes | Content)[]) => HTMLElement} */
export function html(selector, ...children) {
  const [tag, ...classes] = selector.split(".");
  const attributes = children[0]?.constructor === Object ? children.shift() : {};
  const element = document.createElement(tag);
  element.classList.add(...classes.filter(Boolean));
  return fill(element, /** @type {Attributes} */ (attributes), children);
}

/** @type {(tag: string, attributes: Attributes, ...children: Content[]) => SVGElement} */
export function svg(tag, attributes, ...children) {
  return fill(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);
}

/** @type {(tone: string, text: string) => HTMLElement} */
export const badge = (tone, text) => html(`span.badge.${tone}`, text);

// Text from the server, which puts commands between backticks.
/** @type {(text: string) => Content} */
export const sentence = (text) =>
  text.split(/`([^`]+)`/).map((part, i) => (i % 2 === 1 ? html("code", part) : part));

/** @type {(...cells: Content[]) => HTMLElement} */
export const row = (...cells) => html("tr", cells.map((cell) => html("td", cell)));

/** @type {(head: Content[], rows: Content) => HTMLElement} */
export function table(head, rows) {
  return html("table", html("thead", html("tr", head.map((name) => html("th", name)))),
    html("tbody", rows));
}

// On a narrow screen, each row becomes a block whose cells carry the names of their columns.
/** @type {(head: string[], rows: HTMLElement[]) => HTMLElement} */
export function stackingTable(head, rows) {
  for (const { children } of rows) {
    [...children].forEach((cell, i) => cell.setAttribute("data-label", head[i]));
  }
  const element = table(head, rows);
  element.className = "stacking";
  return element;
}

// A control names the object that it acts on in its attribute data-subject. It is never reused for
// another one, so neither the focus nor a click that has begun passes to that.
/** @type {(old: Element, fresh: Element) => void} */
function patch(old, fresh) {
  if (old.nodeName !== fresh.nodeName || old.nodeType === Node.TEXT_NODE ||
      old.getAttribute("data-subject") !== fresh.getAttribute("data-subject")) {
    return old.replaceWith(fresh);
  }
  old.getAttributeNames().filter((name) => !fresh.hasAttribute(name))
    .forEach((name) => old.removeAttribute(name));
  for (const { name, value } of fresh.attributes) {
    old.setAttribute(name, value);
  }
  render(old, [...fresh.childNodes]);
}

// Changes only what differs, so that focus, selections and clicks survive a refresh.
/** @type {(parent: Element, ...children: Content[]) => void} */
export function render(parent, ...children) {
  const fresh = present(children).map((child) => (child instanceof Node ? child : new Text(child)));
  const old = [...parent.childNodes];
  old.slice(fresh.length).forEach((child) => child.remove());
  fresh.forEach((child, i) => {
    if (i >= old.length) {
      parent.append(child);
    } else if (!old[i].isEqualNode(child)) {
      patch(/** @type {Element} */ (old[i]), /** @type {Element} */ (child));
    }
  });
}

// `options` are [value, label] pairs. A choice stays even if it is no longer among them, so that a
// form never acts on another one. Without a choice, the first option is chosen.
/** @type {(select: HTMLSelectElement, options: (string | number)[][], chosen?: string) => void} */
export function setOptions(select, options, chosen = select.value) {
  const isMissing = chosen !== "" && !options.some(([value]) => String(value) === chosen);
  const all = isMissing ? [...options, [chosen, `${chosen} (not listed)`]] : options;
  render(select, all.map(([value, label]) => html("option", { value }, label)));
  select.value = chosen || String(options[0]?.[0]);
}

/** @type {(usec: number) => string} */
export function duration(usec) {
  const ms = usec / 1000;
  if (ms < 1000) {
    return `${Number(ms.toFixed(ms < 1 ? 2 : ms < 10 ? 1 : 0))}\u00a0ms`;
  }
  const seconds = ms / 1000;
  return seconds < 120 ? `${seconds.toFixed(1)}\u00a0s` : `${Math.round(seconds / 60)}\u00a0min`;
}

// An uptime or an age, in the largest unit of which it has at least two.
/** @type {(seconds: number) => string} */
export function period(seconds) {
  const [unit, length] = Object.entries({ d: 86400, h: 3600, min: 60 })
    .find(([, one]) => seconds >= 2 * one) ?? ["s", 1];
  return `${Math.max(Math.floor(seconds / length), 0)}\u00a0${unit}`;
}

// These precede a figure that is a bound.
export const AT_MOST = "≤\u00a0";
export const AT_LEAST = "≥\u00a0";

/** @type {(perSecond: number) => string} */
export const rate = (perSecond) =>
  `${perSecond.toLocaleString("en", { maximumFractionDigits: perSecond < 10 ? 1 : 0 })}/s`;

// Two durations, with their unit only once if they share it: "2.5 / 10 ms".
/** @type {(first: number, second: number) => string} */
export const durations = (first, second) =>
  `${duration(first)} / ${duration(second)}`.replace(/\u00a0(\w+)( \/ .*\u00a0\1)$/, "$2");

/** @type {(number: number) => string} */
export const count = (number) => number.toLocaleString("en");
/** @type {(number: number, noun: string) => string} */
export const plural = (number, noun) => `${number} ${noun}${number === 1 ? "" : "s"}`;

/** @type {(bytes: number) => string} */
export function size(bytes) {
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
  const power = Math.min(Math.floor(Math.log2(Math.max(bytes, 1)) / 10), units.length - 1);
  const scaled = bytes / 1024 ** power;
  return `${Number(scaled.toFixed(scaled < 10 ? 1 : 0))}\u00a0${units[power]}`;
}

// Calls `handle` with the data attributes of each button that is pressed inside the element. A
// double click counts once, because the first click may put another button under the pointer.
/** @type {(id: string, handle: (data: DOMStringMap) => void) => void} */
export function onButton(id, handle) {
  byId(id).addEventListener("click", ({ target, detail: clicks }) => {
    const button = /** @type {Element} */ (target).closest("button");
    if (button && clicks < 2) {
      handle(button.dataset);
    }
  });
}

/** @type {(id: string, handle: () => void) => void} */
export function onSubmit(id, handle) {
  byId(id).addEventListener("submit", (event) => {
    event.preventDefault();
    handle();
  });
}
