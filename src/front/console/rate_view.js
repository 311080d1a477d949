// The graphs of request rates and latencies, from the samples that this page's node keeps.

import { describeError, poller } from "./api.js";
import { AT_LEAST, AT_MOST, byId, duration, html, render, setOptions } from "./dom.js";
import { graph, linearScale, logScale } from "./graph.js";

/** @import { ApiError } from "./api.js" */

const POLL_MS = 2000;
const COMPACT = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });

const choice = /** @type {HTMLSelectElement} */ (byId("rate-node"));
/** @type {?Sample[]} */
let samples = null;  // oldest first

// The samples of the chosen nodes, for each moment at which any node was sampled. A moment is
// incomplete if it lacks one of those nodes.
/** @type {(nodes: number[]) => {ageMs: number, isIncomplete: boolean, found: Sample[]}[]} */
function momentsOf(nodes) {
  /** @type {Map<number, Sample[]>} */
  const byAge = new Map(samples.map(({ age_ms: age }) => [age, /** @type {Sample[]} */ ([])]));
  samples.filter(({ node }) => nodes.includes(node))
    .forEach((sample) => byAge.get(sample.age_ms).push(sample));
  const seen = new Set();  // a node that joins later was not down before
  return [...byAge].map(([ageMs, found]) => {
    found.forEach(({ node }) => seen.add(node));
    return { ageMs, isIncomplete: found.length < seen.size, found };
  });
}

function showGraphs() {
  const width = parseInt(getComputedStyle(byId("graphs")).gridTemplateColumns);
  if (samples === null || !width) {
    return;
  }
  const nodes = [...new Set(samples.map(({ node }) => node))].sort((a, b) => a - b);
  setOptions(choice, [["", "All nodes"], ...nodes.map((node) => [node, `Node ${node}`])]);
  const moments = momentsOf(choice.value === "" ? nodes : [Number(choice.value)]);
  /** @type {(field: `${string}_usec` | `${string}s_per_sec`,
   *    combine: (a: number, b: number) => number) => number[]} */
  const valuesOf = (field, combine) => moments.map(({ found }) => {
    const values = found.map((sample) => sample[field]).filter((value) => value !== undefined);
    return values.length > 0 ? values.reduce(combine) : undefined;
  });
  const rates = graph({
    title: "Rate", width, moments, scaleOf: linearScale,
    bound: moments.at(-1)?.isIncomplete ? AT_LEAST : "",
    format: (value) => `${COMPACT.format(value)}/s`,
    series: ["read", "write"].map((kind) =>
      ({ label: `${kind}s`, values: valuesOf(`${kind}s_per_sec`, (a, b) => a + b) })),
  });
  const latencies = ["Read", "Write"].map((kind) => graph({
    title: `${kind} latency`, width, moments, scaleOf: logScale, format: duration, bound: AT_MOST,
    series: ["p50", "p99"].map((label) => ({
      label, values: valuesOf(`${kind.toLowerCase()}_${label}_usec`, (a, b) => Math.max(a, b)),
    })),
  }));
  render(byId("graphs"), rates, latencies);
  render(byId("rate-note"), samples.length === 0 ? "There are no samples yet." : [
    choice.value === "" && nodes.length > 1
      ? "Rates are totals; latencies are upper bounds for the slowest node. "
      : "Latencies are upper bounds. ",
    "Reads include those of the key browser. ",
    moments.some(({ isIncomplete }) => isIncomplete) &&
      "In shaded periods a node did not report."]);
}

export const ratePoller = poller("v1/history", POLL_MS, (result) => {
  if (result instanceof Error) {
    const text = describeError(/** @type {ApiError} */ (result));
    return render(byId("rate-note"), html("span.error", text));
  }
  samples = result.samples;
  showGraphs();
});

export function bindRates() {
  choice.addEventListener("change", showGraphs);
  addEventListener("resize", showGraphs);
}
