// The advisor: what a local level would gain and risk, by keyspace and key prefix.

import { call } from "./api.js";
import { byId, duration, durations, html, onButton, plural, render, table } from "./dom.js";
import { editPolicy } from "./policy_view.js";

/**
 * @typedef {object} AdviceRow
 * @property {string} keyspace
 * @property {?string} prefix
 * @property {?string} level
 * @property {string} stale
 * @property {?string} suggested_level
 * @property {?string} command
 * @property {number} reads
 * @property {number} local_reads
 * @property {number} writes
 * @property {number} samples
 * @property {number} stale_samples
 * @property {number} failed_samples
 * @property {number} stale_mean_usec
 * @property {number} stale_max_usec
 * @property {number} saved_usec
 * @property {number} conflicts
 * @property {string[]} warnings
 */
/**
 * @typedef {object} AdviceReport
 * @property {number} observed_ms
 * @property {number} requests
 * @property {number[]} nodes
 * @property {number[]} silent_nodes
 * @property {string[]} notes
 * @property {AdviceRow[]} rows
 */

const COLUMNS = ["Keyspace", "Prefix", "Level", "Reads", "Local", "Writes", "Samples",
  "Stale if local", "By mean / max", "Saved per read", "Conflicts"];

/** @type {?object} */
let latest = null;  // identifies the request whose response is wanted

/** @type {(row: AdviceRow) => HTMLElement} */
const prefixOf = ({ prefix }) =>
  (prefix === null ? html("em", "other keys") : html("code", prefix));

/** @type {(row: AdviceRow) => HTMLElement} */
function tableRow(row) {
  const cells = [row.keyspace, prefixOf(row), row.level ?? "-", row.reads, row.local_reads,
    row.writes, row.samples, row.stale,
    row.stale_samples === 0 ? "-" : durations(row.stale_mean_usec, row.stale_max_usec),
    row.samples === row.failed_samples ? "-" : duration(row.saved_usec), row.conflicts];
  return html("tr", cells.map((cell) => html("td", cell)));
}

/** @type {(row: AdviceRow) => Content} */
function suggestion(row) {
  return (row.command !== null || row.warnings.length > 0) && html("div.suggestion",
    html("p", html("strong", row.keyspace), " ", prefixOf(row),
      row.command && [" \u2014 try ", html("code", row.command), " ", html("button", {
        type: "button", "data-keyspace": row.keyspace, "data-prefix": row.prefix ?? "",
        "data-level": row.suggested_level,
      }, "Use this")]),
    row.warnings.map((warning) => html("p.hint", `Warning: ${warning}.`)));
}

/** @type {(report: AdviceReport) => Content} */
function reportView(report) {
  const nodes = report.nodes.length + report.silent_nodes.length;
  return [
    html(report.silent_nodes.length > 0 ? "p.error" : "p",
      `Observed ${plural(report.requests, "request")} in ${duration(report.observed_ms * 1000)} ` +
      `on ${report.nodes.length} of ${plural(nodes, "node")}.`),
    report.rows.length === 0 ? html("p.hint", "There is nothing to report yet.")
      : html("div.scroll", table(COLUMNS, report.rows.map(tableRow))),
    report.rows.map(suggestion),
    report.notes.map((note) => html("p.hint", note))];
}

// A report asks every node, so it is loaded on request and not with each poll.
async function load() {
  const mine = (latest = {});
  const content = await call("", "v1/advice").then(reportView,
    (error) => html("p.error", error.message));
  if (latest === mine) {
    render(byId("advice-report"), content);
  }
}

// One user's prefixes must not stay on the page for the next.
export function resetAdvice() {
  latest = null;
  render(byId("advice-report"));
}

export function bindAdvice() {
  byId("advice-load").addEventListener("click", load);
  onButton("advice-report", ({ keyspace, prefix, level }) => editPolicy(keyspace, prefix, level));
}
