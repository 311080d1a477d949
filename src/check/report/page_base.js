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

// Shows the tooltip beside the pointer, and within the window.
function show_tip(event) {
  const tip = $("tip");
  tip.style.display = "block";
  tip.style.left = "4px";  // where it can take its full width
  const box = tip.getBoundingClientRect();
  const left = event.clientX + 16 + box.width > innerWidth ? event.clientX - box.width - 12
    : event.clientX + 16;
  const above = event.clientY + 16 + box.height > innerHeight;
  tip.style.left = Math.max(4, left) + "px";
  tip.style.top = Math.max(4, above ? event.clientY - box.height - 12 : event.clientY + 16) + "px";
}
function hide_tip() {
  $("tip").style.display = "none";
}
// A touch screen shows no titles, so a tap does, unless it operates a control.
addEventListener("pointerup", (event) => {
  if (event.pointerType === "mouse" || event.target.closest("a, button, label, select")) return;
  const text = event.target.closest("[title]")?.title ??
    event.target.querySelector(":scope > title")?.textContent;
  if (!text) return;
  say($("tip"), text);
  show_tip(event);
});
addEventListener("pointerdown", hide_tip);
addEventListener("scroll", hide_tip);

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
