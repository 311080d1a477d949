// Loads what each replica stores for a key. That needs no quorum and repairs nothing.

import { call, directNodes, errorOf, send } from "./api.js";
import { queryOf } from "./bytes.js";

const DIRECT_TIMEOUT_MS = 7000;  // a node waits 5 s for a silent replica

let sawFault = false;  // since then, the other nodes may know of conflicts that this one does not

/** @type {(cluster: ?Cluster) => void} */
export function noteFaults(cluster) {
  sawFault ||= cluster?.faults.length > 0;
}

// A replica keeps an expired record for a while. It counts as deleted.
/** @type {(record: KeyRecord, nowMs: number) => KeyRecord} */
const withExpiry = (record, nowMs) => (!record.deleted && record.deadline_ms <= nowMs
  ? { ...record, deleted: true, expired: true, entries: record.entries && [] } : record);

// Asks the nodes that this page's node does not reach directly, if it may.
/** @type {(cluster: ?Cluster, target: Target) => Promise<Replicas>} */
export async function loadReplicas(cluster, target) {
  const path = `v1/replicas/?${queryOf(target)}`;
  const response = await send("", path);
  if (response.status >= 400) {
    throw errorOf(response);
  }
  /** @type {Replicas} */
  const own = JSON.parse(response.text);
  /** @type {[number, Replicas][]} */
  const views = [[cluster?.home ?? 0, own]];
  const direct = directNodes(cluster);
  const found = await Promise.all(own.replicas.map(async (replica) => {
    /** @type {?Replicas} */
    const theirs = (replica.error || sawFault) && direct.has(replica.node) &&
      await call(direct.get(replica.node), path, { timeoutMs: DIRECT_TIMEOUT_MS })
        .catch(/** @returns {null} */ () => null);
    if (!theirs) {
      return replica;
    }
    views.push([replica.node, theirs]);
    return theirs.replicas.find(({ node }) => node === replica.node) ?? replica;
  }));
  const nowMs = Date.parse(response.headers.get("Date"));  // the browser's clock may differ
  const replicas = found.map((replica) =>
    ({ ...replica, versions: replica.versions?.map((record) => withExpiry(record, nowMs)) }));
  const losses = views.sort(([a], [b]) => b - a)
    .flatMap(([node, view]) => (view.conflicts ?? []).map((loss) => ({ ...loss, node })));
  const conflicts = [...new Map(losses.map((loss) =>
    [JSON.stringify([loss.version, loss.element, loss.element_base64]), loss])).values()];
  return { replicas, conflicts: conflicts.sort((a, b) => b.written_ms - a.written_ms) };
}
