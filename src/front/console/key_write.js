// What the inspector checks, and asks the user, before it writes or deletes a key.

import { call, describeError } from "./api.js";
import { formatName, queryOf } from "./bytes.js";
import { plural } from "./dom.js";

/** @typedef {{keyspace: string, key: string}} Target */

const MAX_NAME_CHARACTERS = 100;
/** @type {Record<string, string>} */
const TYPE_NAMES = { zset: "sorted set" };

/** @type {(target: Target) => string} */
function nameOf({ keyspace, key }) {
  const name = formatName(key);
  const shown = name.length > MAX_NAME_CHARACTERS ? `${name.slice(0, MAX_NAME_CHARACTERS)}…` : name;
  return `the key ${shown} in ${keyspace}`;
}

// Reads the key anew, because the page may show an earlier state or another key. Unlike a read,
// this needs no quorum and repairs nothing.
/** @type {(base: string, target: Target) => Promise<KeyRecord[]>} */
async function liveRecords(base, target) {
  /** @type {Replicas} */
  const { replicas } = await call(base, `v1/replicas/?${queryOf(target)}`);
  const answered = replicas.filter(({ error }) => !error);
  if (answered.length === 0) {
    throw Object.assign(new Error("no replica answered"), { code: "" });
  }
  return answered.flatMap(({ versions }) => versions).filter(({ deleted }) => !deleted);
}

// Returns the further query parameters of the write, or null if the user declines it.
/** @type {(base: string, target: Target) => Promise<?Record<string, string>>} */
export async function approveWrite(base, target) {
  const keepingTtl = { keep_ttl: "true" };
  /** @type {KeyRecord[]} */
  let records;
  try {
    records = await liveRecords(base, target);
  } catch (error) {
    return confirm(`The type of ${nameOf(target)} could not be read: ${describeError(error)}.` +
      "\n\nReplace whatever it holds with a string?") ? keepingTtl : null;
  }
  const collections = records.filter(({ type }) => type !== "string");
  // A node knows the type only of its own version.
  const collection = collections.find(({ type }) => type !== "collection") ?? collections[0];
  if (collection) {
    const { type, elements } = collection;
    const size = elements === undefined ? "" : ` of ${plural(elements, "element")}`;
    if (!confirm(`Replace ${nameOf(target)} with a string?\n\n` +
      `It holds a ${TYPE_NAMES[type] ?? type}${size}, which will be lost.`)) {
      return null;
    }
  }
  // keep_ttl reads the key first, which a write to a key without a TTL should not depend on.
  return records.some((record) => record.deadline_ms) ? keepingTtl : {};
}

// As approveWrite().
/** @type {(target: Target) => ?Record<string, string>} */
export const approveDelete = (target) =>
  (confirm(`Delete ${nameOf(target)}?\n\nThis cannot be undone.`) ? {} : null);
