// The memory and disk space that the keyspaces and nodes use, beside their limits.

import { badge, byId, count, html, render, row, size, stackingTable } from "./dom.js";

const NODE_COLUMNS = ["Node", "Process memory", "Data in memory", "Of that, keys", "Clients",
  "Work in progress", "File system"];

/** @type {(used?: number, limit?: number, isAlarm?: boolean) => Content} */
function usage(used, limit, isAlarm) {
  if (used === undefined) {
    return "–";
  }
  return html(`span.usage.${isAlarm ? "bad" : ""}`, size(used), " ",
    html("small", limit ? `of ${size(limit)} (${Math.floor(100 * used / limit)}%)` : "no limit"));
}

/** @type {(node: ClusterNode) => HTMLElement} */
function nodeRow(node) {
  const cells = node.memory_dataset === undefined
    ? html("td", { colspan: NODE_COLUMNS.length - 1 }, badge("bad", "no report"))
    : [usage(node.memory_resident || undefined, node.memory_share ?? node.memory_total),
      usage(node.memory_dataset, node.memory_budget, node.alarms.includes("above-budget")),
      usage(node.memory_keys, node.memory_keys_limit),
      usage(node.memory_clients, node.memory_clients_limit),
      usage(node.memory_work, node.memory_work_limit),
      usage(node.disk_total ? node.disk_total - node.disk_free : undefined, node.disk_total,
        node.alarms.includes("disk-full"))].map((cell) => html("td", cell));
  return html("tr", { "data-node": node.id }, html("td", `Node ${node.id}`), cells);
}

// The keyspaces with a limit of their own, then the shared limit and those that use it.
/** @type {(cluster: Cluster) => HTMLElement[]} */
function limitRows({ shared_limit: shared, limits, health }) {
  const full = health.problems.filter(({ kind }) => kind === "database-full")
    .flatMap(({ keyspaces }) => keyspaces);
  const own = limits.filter(({ scope }) => scope === "own").map((one) =>
    row(html("code", one.keyspace),
      usage(one.used_memory, one.maxmemory, full.includes(one.keyspace)), one.maxmemory_policy,
      count(one.evicted_keys)));
  if (!shared.shared_maxmemory) {
    return own;
  }
  const sharing = limits.filter((one) =>
    one.scope === "shared" && one.used_memory + one.evicted_keys > 0);
  const isFull = sharing.some(({ keyspace }) => full.includes(keyspace));
  return [...own,
    row("Shared limit", usage(shared.shared_used_memory, shared.shared_maxmemory, isFull),
      shared.shared_maxmemory_policy, count(sharing.reduce((n, one) => n + one.evicted_keys, 0))),
    ...sharing.map((one) => row(html("code", one.keyspace),
      html("span.usage", size(one.used_memory), " ", html("small", "of the shared limit")),
      one.maxmemory_policy, count(one.evicted_keys)))];
}

/** @type {(cluster: Cluster) => void} */
export function showResources(cluster) {
  const limits = limitRows(cluster);
  render(byId("limit-list"),
    limits.length > 0 && stackingTable(["Keyspace", "Used", "Policy", "Evicted keys"], limits));
  render(byId("resource-list"), stackingTable(NODE_COLUMNS, cluster.nodes.map(nodeRow)));
}
