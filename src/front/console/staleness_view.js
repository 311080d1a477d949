// The staleness meter: one row for each replica, in one table for each ordered keyspace. Leaderless
// keyspaces lag by their links, so those with the same replicas share a table.

import { AT_MOST, byId, duration, durations, html, render, svg, table } from "./dom.js";

const SLOW_USEC = 100000;
const MAX_NAMED_SOURCES = 2;

/** @type {?Cluster} */
let shown = null;

// Logarithmic, from 0.1 ms to 10 s, with a tick at each power of ten.
/** @type {(usec: number) => SVGElement} */
function bar(usec) {
  const share = Math.min(Math.max(Math.log10(Math.max(usec, 1) / 100) / 5, 0.02), 1);
  return svg("svg", { class: "bar", viewBox: "0 0 100 8", preserveAspectRatio: "none" },
    svg("rect", { class: "track", width: 100, height: 8 }),
    svg("rect", { width: (100 * share).toFixed(1), height: 8 }),
    [20, 40, 60, 80].map((x) => svg("rect", { class: "tick", x, width: 0.8, height: 8 })));
}

/** @type {(cluster: Cluster, readings: Reading[]) => string} */
function explain(cluster, readings) {
  if (readings.some(({ state }) => state === "unknown")) {
    return "not measured yet";
  }
  if (readings.some(({ state }) => state === "unreported")) {
    return `no report reaches node ${cluster.home}`;
  }
  const worst = [...readings].sort((a, b) => b.staleness_usec - a.staleness_usec)
    .filter(({ source }, i, sorted) => sorted.findIndex((one) => one.source === source) === i)
    .slice(0, MAX_NAMED_SOURCES).sort((a, b) => Number(a.source) - Number(b.source));
  return worst.map(({ source, state, staleness_usec: usec }) => {
    const from = source === "leader" ? "the leader" : `node ${source}`;
    if (state === "current") {
      return source !== "leader" && `${duration(usec)} behind ${from}`;
    }
    return state === "silent" ? `no contact with ${from}` : `lacks writes of ${from}`;
  }).filter(Boolean).join(" · ");
}

/** @type {(cluster: Cluster, replica: number, readings: Reading[]) => Content} */
function replicaRows(cluster, replica, readings) {
  /** @type {(field: "staleness_usec" | "recent" | "p50_usec" | "p99_usec") => number} */
  const worst = (field) => Math.max(...readings.map((reading) => reading[field] ?? 0));
  const isKnown = readings.every(({ state }) => state !== "unknown");
  const usec = isKnown ? worst("staleness_usec") : Infinity;
  const isCurrent = readings.every(({ state }) => state === "current");
  const tone = !isCurrent ? "bad" : usec >= SLOW_USEC ? "warn" : "good";
  const writes = worst("recent") === 0 ? html("span.hint", "no samples")
    : durations(worst("p50_usec"), worst("p99_usec"));
  return [
    html(`tr.${tone}`, { "data-replica": replica },
      html("td", `node\u00a0${replica}`), html("td.gauge", bar(usec)),
      html("td.now", isKnown ? [isCurrent ? "" : AT_MOST, duration(usec)] : "unknown"),
      html("td.writes", writes)),
    html("tr.why", html("td"), html("td", { colspan: 3 }, explain(cluster, readings)))];
}

/** @type {(readings: Reading[]) => number[]} */
const replicasOf = (readings) => [...new Set(readings.map(({ replica }) => replica))];

/** @type {(cluster: Cluster, group: [Keyspace, Reading[]][]) => HTMLElement} */
function meter(cluster, group) {
  const [[keyspace]] = group;
  const names = group.map(([{ name }]) => name);
  const readings = group.flatMap(([, own]) => own);
  const replicas = replicasOf(readings);
  const level = keyspace.core === "ordered" ? "prefix" : "eventual";
  return html("div.meter", { "data-keyspace": names.join(" ") },
    html("h3", names.join(", "),
      html("small", `${keyspace.core} · age of a read at `, html("code", level))),
    readings.length === 0 ? html("p.hint", "Each key has one replica, so no read is stale.")
      : table(["Replica", "", "Now", "Writes p50 / p99"], replicas.map((replica) =>
        replicaRows(cluster, replica, readings.filter((one) => one.replica === replica)))));
}

/** @type {(cluster: Cluster) => void} */
export function showStaleness(cluster) {
  shown = cluster;
  if (cluster.staleness.length === 0) {
    return render(byId("meters"), html("p.hint", "There are no measurements yet."));
  }
  /** @type {[Keyspace, Reading[]][]} */
  const all = cluster.keyspaces.map((keyspace) =>
    [keyspace, cluster.staleness.filter((reading) => reading.keyspace === keyspace.name)]);
  const used = all.filter(([{ name }, readings]) =>
    !/^db\d+$/.test(name) || readings.some(({ recent }) => recent > 0));
  byId("all-label").hidden = used.length === all.length;
  /** @type {Map<string, [Keyspace, Reading[]][]>} */
  const groups = new Map();
  for (const [keyspace, readings] of byId("all-keyspaces").matches(":checked") ? all : used) {
    const id = keyspace.core === "ordered" ? keyspace.name : `on ${replicasOf(readings)}`;
    groups.set(id, [...groups.get(id) ?? [], [keyspace, readings]]);
  }
  render(byId("meters"), [...groups.values()].map((group) => meter(cluster, group)));
}

export function bindStaleness() {
  byId("all-keyspaces").addEventListener("change", () => showStaleness(shown));
}
