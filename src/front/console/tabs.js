// The tabs, and the page's state in the fragment of its URL. A section lists the tabs that show it
// in its attribute data-tabs.

import { byId, onButton } from "./dom.js";

const main = document.querySelector("main");

/** @type {(name: string) => ?string} */
export const savedInUrl = (name) => new URLSearchParams(location.hash.slice(1)).get(name);

// An empty value is removed.
/** @type {(values: Record<string, string>) => void} */
export function saveInUrl(values) {
  const saved = Object.fromEntries(new URLSearchParams(location.hash.slice(1)));
  const kept = Object.entries({ ...saved, ...values }).filter(([, value]) => value !== "");
  history.replaceState(null, "", `#${new URLSearchParams(kept)}`);
}

export const openTab = () => main.dataset.tab;
/** @type {(section: string) => boolean} */
export const isOnOpenTab = (section) => !byId(section).hidden;

// An unknown name opens the first tab that the user has.
/** @type {(name: ?string) => void} */
export function showTab(name) {
  const buttons = [...byId("tabs").querySelectorAll("button")];
  const offered = buttons.filter((button) => getComputedStyle(button).display !== "none");
  const open = offered.find((button) => button.dataset.tab === name) ?? offered[0];
  buttons.forEach((button) => button.setAttribute("aria-current", String(button === open)));
  main.dataset.tab = open.dataset.tab;
  for (const section of main.querySelectorAll("[data-tabs]")) {
    section.toggleAttribute("hidden", !section.matches(`[data-tabs~=${openTab()}]`));
  }
}

/** @type {(onChange: () => void) => void} */
export function bindTabs(onChange) {
  showTab(savedInUrl("tab") ?? (savedInUrl("key") && "cluster"));
  onButton("tabs", ({ tab }) => {
    saveInUrl({ tab });
    showTab(tab);
    onChange();
  });
}
