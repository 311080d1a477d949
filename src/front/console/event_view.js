// The recent events and slow requests of all nodes.

import { describeError, poller } from "./api.js";
import { escaped, utf8 } from "./bytes.js";
import { badge, byId, duration, html, onButton, period, render, sentence } from "./dom.js";
import { toneOf } from "./health_view.js";

/** @import { ApiError } from "./api.js" */

const POLL_MS = 2000;
const FIRST_ITEMS = 8;
const MAX_COMMAND_CHARACTERS = 160;
const LISTS = ["event-list", "slow-list"];

/** @type {Set<string>} */
const expanded = new Set();
/** @type {?Events} */
let latest = null;

// The age is measured on the node's clock, which may differ from the browser's.
/** @type {(ms: number) => HTMLElement} */
const ageOf = (ms) => html("time", { title: new Date(ms).toLocaleString() },
  `${period((latest.time_ms - ms) / 1000)} ago`);

/** @type {(event: ClusterEvent) => HTMLElement} */
const eventItem = ({ time_ms: ms, kind, severity, text }) => html("li", { "data-kind": kind },
  ageOf(ms), html("p", badge(toneOf(severity), kind), " ", sentence(text)));

/** @type {(request: SlowRequest) => HTMLElement} */
function slowItem(request) {
  const text = request.arguments?.map((one) => (/^$|\s/.test(one) ? `"${one}"` : one)).join(" ") ??
    request.command.toUpperCase().replace("|", " ");
  const isLong = text.length > MAX_COMMAND_CHARACTERS;
  return html("li", ageOf(request.time_ms),
    html("p", html("code", escaped(utf8(text.slice(0, MAX_COMMAND_CHARACTERS)), '"\\'),
      isLong && "…"), " ",
    html("small", request.keyspace && `in ${request.keyspace} `, `on node\u00a0${request.node}`)),
    html("strong", duration(request.duration_usec)));
}

/** @type {(id: string, items: HTMLElement[], note: Content) => void} */
function showList(id, items, note) {
  const isExpanded = expanded.has(id);
  render(byId(id), html("ol.log", isExpanded ? items : items.slice(0, FIRST_ITEMS)),
    html("p.hint", note), items.length > FIRST_ITEMS &&
      html("button", { type: "button" }, isExpanded ? "Show fewer" : `Show all ${items.length}`));
}

function showEvents() {
  const { events, slow_requests: slow } = latest;
  showList("event-list", events.map(eventItem), events.length === 0 && "There are no events yet.");
  showList("slow-list", slow.map(slowItem), slow.length === 0
    ? sentence("No request is recorded as slower than `slowlog-log-slower-than`.")
    : slow.some((one) => !one.arguments) &&
      sentence("`SLOWLOG GET` on a request's node shows its arguments."));
}

export const eventPoller = poller("v1/events", POLL_MS, (result) => {
  if (!(result instanceof Error)) {
    latest = result;
    return showEvents();
  }
  // The last events of a node that has stopped responding may explain why.
  const error = /** @type {ApiError} */ (result);
  if (error.status !== 0) {
    LISTS.forEach((id) => render(byId(id), html("p.error", describeError(error))));
  }
});

export function bindEvents() {
  LISTS.forEach((id) => onButton(id, () => {
    if (!expanded.delete(id)) {
      expanded.add(id);
    }
    showEvents();
  }));
}
