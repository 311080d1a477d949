// The key browser: the keys that match a filter, page by page.

import { call, describeError } from "./api.js";
import { bytesOf, formatName, parseName, queryOf, shortName, utf8 } from "./bytes.js";
import {
  byId, duration, fieldsOf, html, onButton, onSubmit, plural, render, size, table,
} from "./dom.js";
import { openKey } from "./key_view.js";
import { bindKeyspaceField, showKeyspaceField } from "./keyspace_field.js";

/** @import { ApiError } from "./api.js" */
/**
 * @typedef {{keys: Map<string, ListedKey>, cursor: ?string, isLoading: boolean,
 *   skipped: Set<string>, error?: ApiError}} Page
 */

const PAGE_KEYS = 50;  // a page ends with the response that reaches this number
const MAX_NAMED_RANGES = 4;
const HOUR_MS = 3600000;
/** @type {Record<string, string>} */
const ELEMENT_NOUNS = { hash: "field", set: "member", zset: "member" };

const fields = fieldsOf("browser-form");
/** @type {?{keyspace: string, match: string}} */
let search = null;
/** @type {string[]} */
let starts = [];  // the cursors of the pages up to the one that is shown
/** @type {?Page} */
let page = null;
/** @type {PlacedPartition[]} */
let placement = [];

/** @type {(ms?: number) => string} */
function ttlOf(ms) {
  if (ms === undefined || ms < 0) {
    return ms === undefined ? "?" : "none";
  }
  const hours = Math.round(ms / HOUR_MS);
  return ms < 2 * HOUR_MS ? duration(1000 * ms)
    : hours < 48 ? `${hours}\u00a0h` : `${Math.round(hours / 24)}\u00a0d`;
}

/** @type {(key: string, listed: ListedKey) => HTMLElement} */
function keyRow(key, { type, ttl_ms: ttl, size: count }) {
  const name = formatName(key);
  return html("tr",
    html("td", html("button", { type: "button", "data-subject": name },
      html("code", shortName(key)))),
    html("td", type ?? "?"), html("td", ttlOf(ttl)),
    html("td", count === undefined ? "?"
      : type === "string" ? size(count) : plural(count, ELEMENT_NOUNS[type] ?? "element")));
}

const isOnlyPage = () => starts.length === 1 && page.cursor === null;

/** @type {() => Content} */
function pageNote() {
  const count = plural(page.keys.size, "key");
  if (page.error) {
    return html("span.error", describeError(page.error));
  }
  if (page.isLoading) {
    return `Searching, ${count} so far…`;
  }
  if (isOnlyPage()) {
    return page.keys.size === 0 ? "No keys match." : count;
  }
  return `Page ${starts.length}${page.cursor === null ? " (last)" : ""}: ${count}, unsorted`;
}

function skippedNote() {
  const ranges = [...page.skipped];
  const more = ranges.splice(MAX_NAMED_RANGES).length;
  return ranges.length > 0 && html("span.error", ` Slots ${ranges.join(", ")}`,
    more > 0 && ` and ${plural(more, "more range")}`,
    " have no leader, so their keys are not listed.");
}

function showPage() {
  const keys = [...page?.keys ?? []];
  // One sorted page of several would seem to lack the keys that are on the others.
  if (page && isOnlyPage()) {
    keys.sort(([a], [b]) => (a < b ? -1 : 1));
  }
  render(byId("key-list"), keys.length > 0 && html("div.rows",
    table(["Key", "Type", "TTL", "Size"], keys.map(([key, listed]) => keyRow(key, listed)))));
  showPager();
}

function showPager() {
  render(byId("browser-note"), page && [pageNote(), skippedNote()]);
  byId("stop-search").hidden = !page?.isLoading;
  byId("previous-page").toggleAttribute("disabled", starts.length < 2);
  byId("next-page").toggleAttribute("disabled", !page?.cursor);
}

// The slot ranges of the searched keyspace's partitions that would make a request fail.
// Adjacent ranges are joined.
function unavailableSlots() {
  /** @type {number[][]} */
  const ranges = [];
  for (const { keyspace, leader, first_slot: first, last_slot: last } of placement) {
    if (keyspace === search.keyspace && !leader) {
      ranges.push([ranges.at(-1)?.[1] === first - 1 ? ranges.pop()[0] : first, last]);
    }
  }
  return ranges.map((range) => range.join("-"));
}

// Each request examines a limited number of keys, so a sparse match takes many of them.
// A reload leaves the old list in place until the first response, which keeps its scroll position.
async function loadPage(isReload = false) {
  page = { keys: new Map(), cursor: starts.at(-1), isLoading: true, skipped: new Set() };
  const mine = page;
  const isWanted = () => page === mine && mine.isLoading;
  if (isReload) {
    showPager();
  } else {
    showPage();
  }
  while (isWanted()) {
    const skip = unavailableSlots();
    skip.forEach((slots) => mine.skipped.add(slots));
    const query = queryOf({
      ...search, keyspace: utf8(search.keyspace), cursor: mine.cursor,
      skip: skip.join(",") || undefined,
    });
    const result = await call("", `v1/keys?${query}`).catch((error) => error);
    if (!isWanted()) {
      return;
    }
    if (result instanceof Error) {
      page.error = /** @type {ApiError} */ (result);
    } else {
      for (const listed of result.keys) {
        page.keys.set(bytesOf(listed, "key"), listed);
      }
      page.cursor = result.cursor;
    }
    page.isLoading = !page.error && page.cursor !== null && page.keys.size < PAGE_KEYS;
    showPage();
  }
}

// A filter with * or ? is a pattern of SCAN. Any other is a literal prefix.
function startSearch() {
  const filter = parseName(fields.filter.value);
  const match = /[*?]/.test(filter) ? filter : `${filter.replace(/[[\]\\]/g, "\\$&")}*`;
  search = { keyspace: fields.keyspace.value, match };
  starts = ["0"];
  loadPage();
}

// Lists the first keys when the browser is opened for the first time, and later reloads the page.
export function showBrowser() {
  if (page === null) {
    startSearch();
  } else {
    loadPage(true);
  }
}

/** @type {(latest: ?Cluster) => void} */
export function showBrowserForm(latest) {
  placement = latest?.placement ?? [];
  showKeyspaceField(fields, latest?.keyspaces ?? []);
}

export function bindBrowser() {
  bindKeyspaceField(fields, startSearch);
  onSubmit("browser-form", startSearch);
  onButton("key-list", ({ subject }) => openKey(search.keyspace, parseName(subject)));
  byId("stop-search").addEventListener("click", () => {
    page.isLoading = false;
    showPage();
  });
  byId("previous-page").addEventListener("click", () => {
    starts.pop();
    loadPage();
  });
  byId("next-page").addEventListener("click", () => {
    starts.push(page.cursor);
    loadPage();
  });
}
