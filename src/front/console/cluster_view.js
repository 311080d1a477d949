// The nodes, the placement, and the ordered partitions of this page's node.

import { consoleUrl } from "./api.js";
import {
  AT_LEAST, AT_MOST, badge, byId, count, durations, html, plural, rate, render, row, size,
  stackingTable, table,
} from "./dom.js";

/** @type {Record<string, string>} */
const ALARMS = {
  integrity: "replica diverged or damaged",
  "disk-full": "disk full",
  "disk-stalled": "disk stalled",
  "disk-lost": "lost its disk, cannot vote",
  "above-budget": "above memory budget",
  "clock-skew": "clock skew",
  refilling: "refilling",
  "in-doubt": "in doubt",
  "workers-paused": "workers paused",
};

/** @type {(node: ClusterNode) => string[]} */
const alarmsOf = (node) => (node.alarms ?? "none").split("+").filter((name) => name !== "none");
/** @type {(node: ClusterNode) => boolean} */
const isReady = (node) => node.reads === "ready" && node.writes === "ready";

/** @type {(list: string) => number[]} */
const idsOf = (list) => (list === "-" ? [] : list.split("+").map(Number));
/** @type {(partition: PlacedPartition) => number[]} */
const holdersOf = ({ resident, leaving }) => [resident, leaving].flatMap(idsOf);
/** @type {(partition: PlacedPartition) => boolean} */
const isMoving = ({ arriving, leaving }) => [arriving, leaving].flatMap(idsOf).length > 0;

/** @type {(alarm: string) => HTMLElement} */
export const alarmBadge = (alarm) => badge("bad", ALARMS[alarm] ?? alarm);
/** @type {(node: {state: string}) => HTMLElement} */
export const stateBadge = ({ state }) => badge(state === "up" ? "good" : "bad", state);
/** @type {(cluster: Cluster, id: number) => string} */
const stateOf = ({ health }, id) => health.nodes.find((node) => node.id === id)?.state ?? "unknown";

/** @type {(node: ClusterNode, kind: string) => Content} */
function requests(node, kind) {
  const p50 = node[`${kind}_p50_usec`];
  return [html("dt", `${kind}s`), html("dd", rate(node[`${kind}s_per_sec`]),
    p50 && html("small", AT_MOST, durations(p50, node[`${kind}_p99_usec`])))];
}

// The node's name, as a link to its console if that is another one and its address is known.
/** @type {(cluster: Cluster, id: number) => Content} */
export function consoleLink(cluster, id) {
  const url = id !== cluster.home && consoleUrl(cluster, id);
  return url ? html("a", { href: `${url}console${location.hash}` }, `Node ${id}`) : `Node ${id}`;
}

/** @type {(cluster: Cluster, node: ClusterNode) => HTMLElement} */
function nodeTile(cluster, node) {
  const name = consoleLink(cluster, node.id);
  /** @type {(state: Content, ...body: Content[]) => HTMLElement} */
  const tile = (state, ...body) =>
    html("article.tile", { "data-node": node.id }, html("h3", name, state), body);
  const zone = node.zone && [html("dt", "zone"), html("dd", node.zone)];
  if (!node.reporting) {
    return tile(stateBadge({ state: stateOf(cluster, node.id) }), zone && html("dl", zone),
      html("p.hint", `Node ${cluster.home} has no recent report from this node.`));
  }
  const reason = node.writes === "ready" ? node.reads : node.writes;
  const peer = cluster.status.peers.find((one) => one.peer === node.id);
  const lag = Math.max(node.lag, peer?.lag ?? 0);
  const held = cluster.placement.filter((one) => holdersOf(one).includes(node.id));
  return tile(badge(isReady(node) ? "good" : "bad", ALARMS[reason] ?? reason),
    html("dl", zone,
      cluster.placement.length > 0 && [html("dt", "holds"),
        html("dd", `${held.length} of ${cluster.placement.length} placed`)],
      html("dt", "leads"), html("dd", plural(node.leads, "partition")),
      html("dt", "lag"), html("dd", `${lag} ${lag === 1 ? "entry" : "entries"}`),
      requests(node, "read"), requests(node, "write")),
    alarmsOf(node).filter((alarm) => alarm !== reason).map(alarmBadge));
}

/** @type {(cluster: Cluster, partition: PartitionStatus) => HTMLElement} */
function partitionRow(cluster, partition) {
  const id = partition.partition;
  const keyspace = cluster.keyspaces.find(({ first_partition: first, partitions }) =>
    id >= first && id < first + partitions);
  return html("tr", [
    id, keyspace?.name ?? "metadata",
    partition.leader ? `node ${partition.leader}` : badge("bad", "none"),
    partition.term, partition.commit, partition.applied, partition.keys,
    badge(partition.alarm ? "bad" : "good", partition.integrity),
  ].map((cell) => html("td", cell)));
}

// A badge for each node that has any of the partitions, with their number unless it has all.
/** @type {(cluster: Cluster, partitions: PlacedPartition[]) => Content} */
function replicaBadges(cluster, partitions) {
  return /** @type {const} */ (["resident", "leaving", "arriving"]).map((state) => {
    const ids = partitions.flatMap((partition) => idsOf(partition[state]));
    return [...new Set(ids)].sort((a, b) => a - b).map((id) => {
      const node = cluster.nodes.find((one) => one.id === id);
      const held = ids.filter((one) => one === id).length;
      const move = state !== "resident" && state;
      const isUp = stateOf(cluster, id) === "up";
      const parts = [id, node?.zone && `(${node.zone})`, held < partitions.length && `×${held}`,
        move, !isUp && stateOf(cluster, id)];
      const tone = !isUp ? "bad" : move ? "warn" : "";
      return [badge(tone, parts.filter(Boolean).join(" ")), " "];
    });
  });
}

// The keys and bytes of a partition are unknown while none of its replicas reports.
/** @type {(partitions: PlacedPartition[]) => string[]} */
function totalsOf(partitions) {
  return /** @type {const} */ ([["keys", count], ["bytes", size]]).map(([field, format]) => {
    const known = partitions.map((one) => one[field]).filter((value) => value !== undefined);
    return known.length === 0 ? "?"
      : (known.length < partitions.length ? AT_LEAST : "") + format(known.reduce((a, b) => a + b));
  });
}

/** @type {(cluster: Cluster, name: string) => HTMLElement} */
function keyspaceRow(cluster, name) {
  const partitions = cluster.placement.filter(({ keyspace }) => keyspace === name);
  const withoutLeader = partitions.filter(({ leader }) => !leader).length;
  return row(html("code", name),
    [partitions.length,
      withoutLeader > 0 && [" ", badge("bad", `${withoutLeader} without leader`)]],
    ...totalsOf(partitions), replicaBadges(cluster, partitions));
}

/** @type {(cluster: Cluster, placed: PlacedPartition) => HTMLElement} */
const placedRow = (cluster, placed) => row(
  html("code", placed.keyspace), placed.partition, `${placed.first_slot}–${placed.last_slot}`,
  placed.leader ? `node ${placed.leader}` : badge("bad", "none"),
  ...totalsOf([placed]), replicaBadges(cluster, [placed]));

/** @type {(cluster: Cluster) => void} */
export function showPlacement(cluster) {
  const names = [...new Set(cluster.placement.map(({ keyspace }) => keyspace))];
  const moves = cluster.placement.filter(isMoving).length;
  render(byId("placement-note"), plural(names.length, "placed keyspace"),
    moves > 0 && `, ${plural(moves, "partition")} moving`);
  render(byId("placement-list"), names.length > 0 && stackingTable(
    ["Keyspace", "Partitions", "Keys", "Size", "Nodes (× partitions, if not all)"],
    names.map((name) => keyspaceRow(cluster, name))));
  render(byId("placed-partitions"), stackingTable(
    ["Keyspace", "Partition", "Slots", "Leader", "Keys", "Size", "Nodes"],
    cluster.placement.map((placed) => placedRow(cluster, placed))));
}

/** @type {(cluster: Cluster) => void} */
export function showNodes(cluster) {
  render(byId("node-list"), cluster.nodes.map((node) => nodeTile(cluster, node)));
  render(byId("partition-list"), table(
    ["Partition", "Keyspace", "Leader", "Term", "Commit", "Applied", "Keys", "Integrity"],
    cluster.status.partitions.map((partition) => partitionRow(cluster, partition))));
}
