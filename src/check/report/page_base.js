// What all pages share: their data, elements and the theme.
const data = JSON.parse(document.getElementById("data").textContent);
const $ = (id) => document.getElementById(id);

// A key in Hebrew or Arabic would change places with the value behind it. So each such word stands
// between the marks U+2068 and U+2069, or, where a page has elements, in one of its own.
const TURNS = /[\u0590-\u08ff\ufb1d-\ufdff\ufe70-\ufefc\u{10800}-\u{10fff}\u{1e800}-\u{1efff}]/u;
const WORD = /"(?:[^"\\]|\\.)*"|[^\s"=→]+?(?=[,;:.)]*(?:[\s=→]|$))/g;
const apart = (text) =>
  String(text).replace(WORD, (word) => TURNS.test(word) ? `\u2068${word}\u2069` : word);
function say(node, text) {
  node.replaceChildren();
  apart(text).split(/[\u2068\u2069]/).forEach((part, i) => {
    if (i % 2) node.appendChild(document.createElement("bdi")).textContent = part;
    else node.append(part);
  });
}
function add(parent, tag, text, style) {
  const node = document.createElement(tag);
  if (text !== undefined) say(node, text);
  if (style) node.className = style;
  parent.appendChild(node);
  return node;
}
function fact(list, name, text) {
  add(list, "dt", name);
  return add(list, "dd", text);
}

// The theme: what the address asks for (?theme=dark), else what the reader prefers; then a button.
function choose_theme(chosen = () => {}) {
  const set = (name) => {
    document.documentElement.dataset.theme = name;
    chosen();
  };
  const asked = new URLSearchParams(location.search).get("theme");
  set(asked || (matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light"));
  $("theme").addEventListener("click", () =>
    set(document.documentElement.dataset.theme === "dark" ? "light" : "dark"));
}
