// The receipt of a request: a sentence that says what it means, and its fields.

import { failureOf } from "./api.js";
import { html, plural } from "./dom.js";
import { versionOf } from "./vector_view.js";

/** @import { ApiError } from "./api.js" */
/** @typedef {Record<string, string>} Receipt */

/** @type {Record<string, string>} */
const STORAGE = {
  memory: "without a sync", "disk-one": "on at least one disk", "disk-quorum": "on disk",
};
/** @type {Record<string, string>} */
const CAUSES = {
  NOQUORUM: "The node reached fewer replicas than this request needs",
  NOLEADER: "The node reached no leader that a majority supports",
  PRECONDITION: "The key changed after the console had checked it",
  TIMEOUT: "The node did not get the answers that this level needs in time",
};

/** @type {(receipt: Receipt) => string} */
function orderedMeaning(receipt) {
  const node = `Node ${receipt["forwarded-to"] ?? receipt.node}`;
  switch (receipt.path) {
    case "log":
      return `The leader put this request at index ${receipt.index} of the log, and node ` +
        `${receipt.node} replied when ${plural(Number(receipt.replicas), "replica")}, ` +
        "a majority, had it.";
    case "readindex":
      return `${node} replied after the leader had confirmed with a majority that its data was ` +
        "current, so no acknowledged write is missing.";
    case "lease":
      return `${node} relied on a lease, so no acknowledged write is missing unless a clock ` +
        "runs too slowly.";
    default:
      return `${node} read its own replica at log index ${receipt.index}, so the value may be ` +
        (receipt.age === "unknown" ? "stale." : `up to ${receipt.age} out of date.`);
  }
}

/** @type {(receipt: Receipt, isWrite: boolean) => string} */
function leaderlessMeaning(receipt, isWrite) {
  const count = Number(receipt.replicas);
  const replicas = plural(count, receipt["stand-ins"] === "yes" ? "node" : "replica");
  if (isWrite) {
    return `Node ${receipt.coordinator} coordinated this write, and replied when ${replicas} had ` +
      `it ${STORAGE[receipt.durability] ?? "stored"}` +
      (receipt.asked === "all" ? "." : "; any others get it in the background.");
  }
  const siblings = Number(receipt.siblings) > 1 ? `, and found ${receipt.siblings} siblings` : "";
  return count > 1
    ? `Node ${receipt.coordinator} compared ${replicas}${siblings}, so it can miss only a write ` +
      "that none of them has."
    : `Node ${receipt.coordinator} read one replica${siblings}, so it misses any write that has ` +
      "not arrived there yet.";
}

/** @type {(receipt: Receipt, isWrite: boolean) => string} */
const meaningOf = (receipt, isWrite) =>
  ("coordinator" in receipt ? leaderlessMeaning(receipt, isWrite) : orderedMeaning(receipt));

// The receipt of a failed request describes only the attempt.
/** @type {(error: ApiError, isWrite: boolean, keepsTtl: boolean) => string | false} */
function failureMeaning({ code, definite }, isWrite, keepsTtl) {
  if (isWrite && !definite) {
    return "The write was not confirmed. It may have taken effect, or may still do so.";
  }
  const cause = CAUSES[code];
  return cause && `${cause}, so ${isWrite ? "nothing was written" : "it returned no value"}.` +
    (keepsTtl && code === "NOQUORUM" ? " Keeping the key's TTL needs a quorum at any level." : "");
}

/** @type {(response: ApiResponse | ApiError, isWrite: boolean, keepsTtl: boolean) => Node[]} */
export function receiptOf(response, isWrite, keepsTtl) {
  const error = failureOf(response);
  const text = response instanceof Error ? null : response.headers.get("Kvorum-Receipt");
  const fields = (text?.split("; ") ?? [])
    .map((field) => field.match(/^([^=]*)=?(.*)$/).slice(1));
  return [
    html("p.meaning", error && error.code !== "NOSUCHKEY" ? failureMeaning(error, isWrite, keepsTtl)
      : text && meaningOf(Object.fromEntries(fields), isWrite)),
    html("p.fields", fields.map(([name, value]) =>
      html("span", html("small", `${name} `), name === "version" ? versionOf(value) : value)))];
}
