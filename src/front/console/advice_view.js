// The advisor: what a local level would gain and risk, by keyspace and key prefix.

import { call } from "./api.js";
import {
  badge, byId, duration, durations, html, onButton, plural, render, stackingTable,
} from "./dom.js";
import { editPolicy } from "./policy_view.js";

/**
 * @typedef {object} AdviceRow
 * @property {string} keyspace
 * @property {?string} prefix
 * @property {?string} level
 * @property {string} stale
 * @property {?string} suggested_level
 * @property {?string} command
 * @property {?string} evidence
 * @property {?string} risk
 * @property {?string} unknown
 * @property {number} wait_share_ppm
 * @property {number} top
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
 * @property {string} summary
 * @property {number} observed_ms
 * @property {number} requests
 * @property {number[]} nodes
 * @property {number[]} silent_nodes
 * @property {string[]} notes
 * @property {AdviceRow[]} rows
 */

const MAX_FIRST_ENTRIES = 2;  // of suggestions, and of prefixes at risk
const NEVER_STALE = ["linearizable", "lease", "quorum", "all"];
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

// Otherwise the warnings only say what a weaker level would risk, and need no action.
/** @type {(row: AdviceRow) => boolean} */
const isAtRisk = ({ command, level, conflicts }) =>
  !command && (conflicts > 0 || (level !== null && !NEVER_STALE.includes(level)));

// The warnings of "other keys" cover the whole keyspace, so they include those of its prefixes.
/** @type {(row: AdviceRow, rows: AdviceRow[]) => AdviceRow} */
function withoutRepeats(row, rows) {
  if (row.prefix !== null || row.command) {
    return row;
  }
  /** @type {(warning: string) => string} */
  const kindOf = (warning) => warning.replace(/\(.*?\)|\d+/g, "");
  const shown = rows.filter((one) => one !== row && one.keyspace === row.keyspace)
    .flatMap(({ warnings }) => warnings.map(kindOf));
  return { ...row, warnings: row.warnings.filter((warning) => !shown.includes(kindOf(warning))) };
}

/** @type {(row: AdviceRow) => HTMLElement} */
function entry(row) {
  return html("article.tile.suggestion",
    html("h3", row.keyspace, prefixOf(row),
      html("small", `${(row.wait_share_ppm / 1e4).toFixed(1)}% of the waiting time`),
      row.command ? badge("", `if a cache, try ${row.suggested_level}`)
        : isAtRisk(row) ? badge("warn", "check its level")
          : badge("", row.unknown ? "cannot tell" : "keep its level")),
    row.command && [
      html("p", "If these keys are a cache: ", html("code", row.command), " ", html("button", {
        type: "button", "data-keyspace": row.keyspace, "data-prefix": row.prefix ?? "",
        "data-level": row.suggested_level, "data-subject": row.command,
        "data-needs": row.prefix ? "set-prefix" : "alter-keyspace",
      }, "Use this")),
      html("p", html("strong", "Risk:"), ` ${row.risk}.`),
      html("p.hint", `Stale reads: ${row.stale}. Evidence: ${row.evidence}.`)],
    row.unknown && html("p.hint", `Too little evidence: ${row.unknown}.`),
    row.warnings.map((warning) => (isAtRisk(row)
      ? html("p.notice.warn", html("strong", "Warning:"), ` ${warning}.`)
      : html("p.hint", `Note: ${warning}.`))));
}

/** @type {(report: AdviceReport) => void} */
function showReport({ summary, rows, notes, nodes, silent_nodes: silent, ...totals }) {
  const entries = rows.map((row) => withoutRepeats(row, rows))
    .filter((row) => row.command || row.unknown || row.warnings.length > 0);
  const first = [entries.filter((row) => row.top), entries.filter(isAtRisk)]
    .flatMap((list) => list.slice(0, MAX_FIRST_ENTRIES));
  const rest = entries.filter((row) => !first.includes(row));
  const more = rest.filter((row) => row.command || isAtRisk(row)).length;
  render(byId("advice-more"), more > 0 && `${more} more with a suggestion or a warning`);
  render(byId("advice-report"), html("p.answer", summary), html("div.tiles", first.map(entry)),
    html(silent.length > 0 ? "p.notice.bad" : "p.hint",
      `Observed ${plural(totals.requests, "request")} in ${duration(totals.observed_ms * 1000)} ` +
      `on ${nodes.length} of ${plural(nodes.length + silent.length, "node")}. `, notes.join(" ")));
  render(byId("advice-rest"),
    html("div.tiles", rest.map(entry)),
    html("div.scroll", stackingTable(COLUMNS, rows.map(tableRow))));
  byId("advice-details").hidden = rows.length === 0;
}

function resetAdvice() {
  latest = null;
  render(byId("advice-report"));
  render(byId("advice-rest"));
  byId("advice-details").hidden = true;
}

async function load() {
  const mine = (latest = {});
  const result = await call("", "v1/advice").catch((error) => error);
  if (latest !== mine) {
    return;
  }
  if (result instanceof Error) {
    resetAdvice();
    render(byId("advice-report"), html("p.error", result.message));
  } else {
    showReport(result);
  }
}

// A report asks every node, so it is loaded once when its tab opens, and then on request.
/** @type {Poller} */
export const adviceLoader = { start: load, stop: resetAdvice };

export function bindAdvice() {
  byId("advice-load").addEventListener("click", load);
  for (const id of ["advice-report", "advice-rest"]) {
    onButton(id, ({ keyspace, prefix, level }) => editPolicy(keyspace, prefix, level));
  }
}
