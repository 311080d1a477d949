// The overview: the summary, problems, nodes and keyspaces of /v1/health. Every verdict is the
// server's, so that the page agrees with `kvorum status` and the alerts.

import { alarmBadge, consoleLink, stateBadge } from "./cluster_view.js";
import {
  AT_LEAST, badge, byId, count, html, period, plural, rate, render, sentence, size, stackingTable,
} from "./dom.js";

/** @type {Record<string, string>} */
const TONES = {
  healthy: "good", degraded: "warn", unavailable: "bad", warning: "warn", critical: "bad",
};
const NODE_COLUMNS = ["Node", "Address", "Version", "Uptime", "Replicas", "CPU", "Requests",
  "Errors", "Memory", "Disk free"];
const CATCH_UP_COLUMNS = ["Catch-up", "Keyspace", "Done", "Rate", "Elapsed", "Remaining"];
const KEYSPACE_COLUMNS =
  ["Keyspace", "Partitions", "Tolerates", "Keys", "Size", "Placement", "Leaders"];

/** @type {(stateOrSeverity: string) => string} */
export const toneOf = (stateOrSeverity) => TONES[stateOrSeverity] ?? "unknown";

/** @type {(value: number | undefined, format: (value: number) => Content) => Content} */
const ifKnown = (value, format) => value !== undefined && format(value);
/** @type {(bytes?: number, limit?: number, suffix?: Content) => Content} */
const share = (bytes, limit, suffix) => bytes !== undefined &&
  [size(bytes), limit > 0 && [" ", html("small", `of\u00a0${size(limit)}`, suffix)]];

// A total is a lower bound unless every node reports its value.
/** @type {(health: Health) => Content} */
function totals(health) {
  /** @type {(field: keyof NodeUsage) => number | undefined} */
  const sum = (field) => (health.nodes.some((node) => field in node)
    ? health.nodes.reduce((total, node) => total + (node[field] ?? 0), 0) : undefined);
  const isLimited = health.nodes.every((node) => node.memory_limit || !node.memory_used);
  /** @type {(name: string, value: Content, tone?: string | false) => HTMLElement} */
  const total = (name, value, tone) =>
    html(`div.${tone || ""}`, html("dt", name), html("dd", value || "–"));
  /** @type {(name: string, field: keyof NodeUsage, format: (sum: number) => Content) => Content} */
  const usage = (name, field, format) => total(name, ifKnown(sum(field),
    (value) => [!health.nodes.every((node) => field in node) && AT_LEAST, format(value)]));
  /** @type {(part: number, whole: number) => Content} */
  const outOf = (part, whole) => [count(part), " ", html("small", `of ${count(whole)}`)];
  const { nodes, unavailable_partitions: down, under_replicated_partitions: under } = health;
  return [
    total("Nodes up", outOf(nodes.filter(({ state }) => state === "up").length, nodes.length)),
    total("Partitions", count(health.partitions)),
    total("Unavailable", count(down), down > 0 && "bad"),
    total("Under-replicated", count(under), under > 0 && "warn"),
    usage("Requests", "requests_per_sec", rate),
    usage("Errors", "errors_per_sec", rate),
    usage("Memory", "memory_used", (used) => share(used, isLimited ? sum("memory_limit") : 0)),
    usage("Disk free", "disk_free", (free) => share(free, sum("disk_total"))),
    total("Last backup", ifKnown(health.last_backup_ms,
      (ms) => `${period((health.time_ms - ms) / 1000)} ago`) || "none recorded")];
}

/** @type {(problem: Problem) => HTMLElement} */
function problemItem({ kind, severity, cause, effect, remedy }) {
  return html(`li.notice.${toneOf(severity)}`, { "data-kind": kind },
    html("p", html("span.severity", severity), " ", html("strong", sentence(cause)), " ",
      sentence(effect)),
    remedy && html("p.remedy", html("span.hint", "What to do: "), sentence(remedy)));
}

/** @type {(catchUp: CatchUp) => HTMLElement} */
function catchUpRow(catchUp) {
  return html("tr", [
    [`Node ${catchUp.node} `, html("small", catchUp.kind)],
    [html("code", catchUp.keyspace), " ", html("small", plural(catchUp.partitions, "partition"))],
    share(catchUp.done_bytes, catchUp.total_bytes), `${size(catchUp.bytes_per_sec)}/s`,
    period(catchUp.elapsed_seconds),
    ifKnown(catchUp.remaining_seconds, period) || badge("warn", "stalled"),
  ].map((cell) => html("td", cell)));
}

/** @type {(cluster: Cluster, node: HealthNode) => HTMLElement} */
function nodeRow(cluster, node) {
  return html("tr", { "data-node": node.id }, [
    [consoleLink(cluster, node.id), " ", stateBadge(node),
      node.membership !== "active" && [" ", badge("", node.membership)],
      node.alarms.map((alarm) => [" ", alarmBadge(alarm)])],
    node.address, node.version, ifKnown(node.uptime_seconds, period),
    [node.replicas, node.leads > 0 && [" ", html("small", `leads\u00a0${node.leads}`)]],
    ifKnown(node.cpu_percent, (percent) => `${Math.round(percent)}%`),
    ifKnown(node.requests_per_sec, rate), ifKnown(node.errors_per_sec, rate),
    share(node.memory_used, node.memory_limit), share(node.disk_free, node.disk_total),
  ].map((cell) => html("td", cell)));
}

/** @type {(cluster: Cluster) => HTMLElement[]} */
function rowsByZone(cluster) {
  const { nodes } = cluster.health;
  const zones = [...new Set(nodes.map(({ zone }) => zone))].sort();
  return zones.flatMap((zone) => {
    const members = nodes.filter((node) => node.zone === zone);
    const up = members.filter(({ state }) => state === "up").length;
    const heading = html("tr.zone", html("th", { colspan: NODE_COLUMNS.length },
      zone ? `Zone ${zone} ` : "No zone ", html("small", `${up} of ${members.length} up`)));
    const rows = members.map((node) => nodeRow(cluster, node));
    return zones.some(Boolean) ? [heading, ...rows] : rows;
  });
}

/** @type {(keyspace: HealthKeyspace) => HTMLElement} */
function keyspaceRow(keyspace) {
  const { unavailable_partitions: down, under_replicated_partitions: under } = keyspace;
  return html("tr", { "data-name": keyspace.name }, [
    [html("code", keyspace.name), " ", html("small", keyspace.core),
      down > 0 && [" ", badge("bad", `${down} unavailable`)],
      under > 0 && [" ", badge("warn", `${under} under-replicated`)]],
    keyspace.partitions, down === 0 && plural(keyspace.failures_tolerated, "failure"),
    ifKnown(keyspace.keys, count),
    share(keyspace.bytes, keyspace.limit_bytes, keyspace.limit_shared && ", shared"),
    keyspace.placement, keyspace.leaders.join(", "),
  ].map((cell) => html("td", cell)));
}

/** @type {(cluster: Cluster) => void} */
export function showOverview(cluster) {
  const { health } = cluster;
  byId("verdict").className = toneOf(health.state);
  render(byId("verdict"), health.summary);
  render(byId("problems"), health.problems.map(problemItem));
  render(byId("catch-ups"), health.catch_ups.length > 0 &&
    stackingTable(CATCH_UP_COLUMNS, health.catch_ups.map(catchUpRow)));
  render(byId("totals"), totals(health));
  render(byId("member-note"),
    `as node ${health.node} sees them · cluster version ${health.cluster_version}`);
  render(byId("member-list"), stackingTable(NODE_COLUMNS, rowsByZone(cluster)));
  render(byId("used-list"), stackingTable(KEYSPACE_COLUMNS, health.keyspaces.map(keyspaceRow)));
}
