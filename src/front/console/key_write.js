// What the inspector checks, and asks the user, before it writes or deletes a key.

import { describeError } from "./api.js";
import { shortName } from "./bytes.js";
import { plural } from "./dom.js";
import { loadReplicas } from "./replicas.js";

// The further query parameters and headers of a request, or why it is not sent.
/**
 * @typedef {{query?: Record<string, string>, headers?: Record<string, string>} |
 *   "cancelled" | "no such key"} Approval
 */

/** @type {Record<string, string>} */
const TYPE_NAMES = { zset: "sorted set" };

/** @type {(target: Target) => string} */
const nameOf = ({ keyspace, key }) => `the key ${shortName(key)} in ${keyspace}`;

// For an ordered keyspace: the header that makes a write fail if the key changes first. A minority
// of the replicas may still have a deleted key.
/** @type {(replicas: Replica[]) => Record<string, string>} */
function conditionOf(replicas) {
  const absent = replicas.filter(({ versions }) => versions?.every(({ deleted }) => deleted));
  const versions = replicas.flatMap((one) => one.versions ?? []).map((one) => BigInt(one.version));
  return 2 * absent.length > replicas.length ? { "If-None-Match": "*" }
    : { "If-Match": `"${versions.reduce((a, b) => (a > b ? a : b))}"` };
}

// Reads the key anew, because the page may show an earlier state or another key. `doubt` says why
// there may be other records. The key's state counts as known if a majority has answered.
/**
 * @param {?Cluster} cluster
 * @param {Target} target
 * @returns {Promise<{replicas?: Replica[], records: KeyRecord[], doubt: string,
 *   lacksQuorum: boolean, isKnown: boolean}>}
 */
async function liveRecords(cluster, target) {
  try {
    const { replicas } = await loadReplicas(cluster, target);
    const silent = replicas.filter(({ error }) => error).map(({ node }) => node);
    const lacksQuorum = 2 * silent.length >= replicas.length;
    return {
      records: replicas.flatMap(({ versions }) => versions ?? []).filter(({ deleted }) => !deleted),
      doubt: silent.length === 0 ? ""
        : `node${silent.length > 1 ? "s" : ""} ${silent.join(", ")} did not answer`,
      replicas, lacksQuorum, isKnown: !lacksQuorum,
    };
  } catch (error) {
    return { records: [], doubt: describeError(error), lacksQuorum: false, isKnown: false };
  }
}

/** @type {(records: KeyRecord[]) => string | undefined} */
function lossOfCollection(records) {
  const collections = records.filter(({ type }) => type !== "string");
  // A node knows the type only of its own version.
  const { type, elements } =
    collections.find((one) => one.type !== "collection") ?? collections[0] ?? {};
  const size = elements === undefined ? "" : ` of ${plural(elements, "element")}`;
  return type && `It holds a ${TYPE_NAMES[type] ?? type}${size}, which will be lost.`;
}

/** @type {(cluster: ?Cluster, target: Target, value: string) => Promise<Approval>} */
export async function approveWrite(cluster, target, value) {
  const { replicas, records, doubt, lacksQuorum, isKnown } = await liveRecords(cluster, target);
  // keep_ttl reads a quorum first, which a write to a key without a TTL should not depend on.
  const keepsTtl = records.some((record) => record.deadline_ms) || (doubt && !lacksQuorum);
  const risks = [lossOfCollection(records), value === "" && "The field Value is empty.",
    !isKnown && `Its latest state could not be read: ${doubt}. Whatever it holds will be lost` +
      (keepsTtl ? "." : ", and so will its TTL.")].filter(Boolean);
  const question = `Replace ${nameOf(target)} with ${value === "" ? "an empty" : "a"} string?`;
  if (risks.length > 0 && !confirm([question, ...risks].join("\n\n"))) {
    return "cancelled";
  }
  const isOrdered =
    cluster?.keyspaces.some(({ name, core }) => name === target.keyspace && core === "ordered");
  return {
    query: keepsTtl ? { keep_ttl: "true" } : {},
    headers: isOrdered && isKnown ? conditionOf(replicas) : {},
  };
}

/** @type {(cluster: ?Cluster, target: Target) => Promise<Approval>} */
export async function approveDelete(cluster, target) {
  const { records, doubt } = await liveRecords(cluster, target);
  if (records.length === 0 && !doubt) {
    return "no such key";
  }
  return confirm(`Delete ${nameOf(target)}?\n\nThis cannot be undone.`) ? {} : "cancelled";
}
