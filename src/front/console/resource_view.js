// The memory and disk space that the keyspaces and nodes use, beside their limits.

import { badge, byId, html, render, size, svg } from "./dom.js";

const NEARLY_FULL = 0.9;

// Without a limit there is no bar.
/** @type {(label: string, used: number, limit?: number, isAlarm?: boolean) => HTMLElement} */
function usage(label, used, limit, isAlarm) {
  const share = limit ? Math.min(used / limit, 1) : 0;
  const tone = isAlarm ? "bad" : share >= NEARLY_FULL ? "warn" : "good";
  return html(`div.usage.${tone}`, html("span.hint", label),
    html("span", size(used), limit ? ` of ${size(limit)}` : ", no limit"),
    limit > 0 && svg("svg",
      { class: "bar", viewBox: "0 0 100 8", preserveAspectRatio: "none", "aria-hidden": "true" },
      svg("rect", { class: "track", width: 100, height: 8 }),
      svg("rect", { width: Math.max(100 * share, 0.5).toFixed(1), height: 8 })));
}

/** @type {(node: ClusterNode) => Content} */
function nodeUsage(node) {
  if (node.memory_dataset === undefined) {
    return node.reporting > 0 && html("p.hint", "This node's release does not report its usage.");
  }
  return [
    node.memory_resident > 0 &&
      usage("Process memory", node.memory_resident, node.memory_share ?? node.memory_total),
    usage("Data in memory", node.memory_dataset, node.memory_budget,
      node.alarms.includes("above-budget")),
    node.memory_keys !== undefined && [
      usage("Of that, keys", node.memory_keys, node.memory_keys_limit),
      usage("Clients", node.memory_clients, node.memory_clients_limit),
      usage("Work in progress", node.memory_work, node.memory_work_limit)],
    node.disk_total > 0 && usage("Disk (whole file system)", node.disk_total - node.disk_free,
      node.disk_total, node.alarms.includes("disk-full"))];
}

/** @type {(limit: KeyspaceLimit) => string} */
function evictions({ evicted_keys: count }) {
  return `${count.toLocaleString("en-US")} ${count === 1 ? "key" : "keys"} evicted`;
}

/** @type {(cluster: Cluster) => Content} */
function sharedLimit({ shared_limit: shared, limits }) {
  return shared.shared_maxmemory > 0 && html("div.meter", html("h3", "Shared limit"),
    usage(`maxmemory, ${shared.shared_maxmemory_policy}`, shared.shared_used_memory,
      shared.shared_maxmemory),
    limits.filter((one) => one.scope === "shared" && one.used_memory + one.evicted_keys > 0)
      .map((one) => html("p.hint",
        `${one.keyspace}: ${size(one.used_memory)}, ${evictions(one)}`)));
}

/** @type {(limit: KeyspaceLimit) => Content} */
function ownLimit(limit) {
  return html("div.meter", { "data-keyspace": limit.keyspace },
    html("h3", `Keyspace ${limit.keyspace}`),
    usage(`maxmemory, ${limit.maxmemory_policy}`, limit.used_memory, limit.maxmemory,
      limit.maxmemory > 0 && limit.used_memory >= limit.maxmemory),
    html("p.hint", evictions(limit)));
}

/** @type {(cluster: Cluster) => void} */
export function showResources(cluster) {
  const { nodes, limits } = cluster;
  render(byId("resource-list"),
    sharedLimit(cluster),
    limits.filter((one) => one.scope === "own").map(ownLimit),
    nodes.map((node) => html("div.meter", { "data-node": node.id },
      html("h3", `Node ${node.id}`, !node.reporting && badge("bad", "no report")),
      nodeUsage(node))));
}
