// Builds and updates elements. Strings always become text nodes, never markup.

export const byId = (id) => document.getElementById(id);

const present = (children) => children.flat(Infinity).filter((child) => child || child === 0);

function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    element.setAttribute(name, value);
  }
  element.append(...present(children));
  return element;
}

// `selector` is a tag name with optional classes: "span.badge.good".
export function html(selector, ...children) {
  const [tag, ...classes] = selector.split(".");
  const attributes = children[0]?.constructor === Object ? children.shift() : {};
  const element = document.createElement(tag);
  element.classList.add(...classes.filter(Boolean));
  return fill(element, attributes, children);
}

export function svg(tag, attributes, ...children) {
  return fill(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);
}

export const badge = (tone, text) => html(`span.badge.${tone}`, text);

export function table(head, rows) {
  return html("table", html("thead", html("tr", head.map((name) => html("th", name)))),
    html("tbody", rows));
}

function patch(old, fresh) {
  if (old.nodeName !== fresh.nodeName || old.nodeType === Node.TEXT_NODE) {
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
export function render(parent, ...children) {
  const fresh = present(children).map((child) => (child instanceof Node ? child : new Text(child)));
  const old = [...parent.childNodes];
  old.slice(fresh.length).forEach((child) => child.remove());
  fresh.forEach((child, i) => {
    if (i >= old.length) {
      parent.append(child);
    } else if (!old[i].isEqualNode(child)) {
      patch(old[i], child);
    }
  });
}

// `options` are [value, label] pairs. The choice stays if it is still offered.
export function setOptions(select, options) {
  const chosen = select.value;
  render(select, options.map(([value, label]) => html("option", { value }, label)));
  select.value = options.some(([value]) => String(value) === chosen) ? chosen : options[0]?.[0];
}

export function duration(usec) {
  const ms = usec / 1000;
  if (ms < 1000) {
    return `${Number(ms.toFixed(ms < 1 ? 2 : ms < 10 ? 1 : 0))}\u00a0ms`;
  }
  const seconds = ms / 1000;
  return seconds < 120 ? `${seconds.toFixed(1)}\u00a0s` : `${Math.round(seconds / 60)}\u00a0min`;
}

// Two durations, with their unit only once if they share it: "2.5 / 10 ms".
export const durations = (first, second) =>
  `${duration(first)} / ${duration(second)}`.replace(/\u00a0(\w+)( \/ .*\u00a0\1)$/, "$2");

export const plural = (count, noun) => `${count} ${noun}${count === 1 ? "" : "s"}`;
