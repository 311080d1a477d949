// The version vectors of a leaderless key, and how those of its replicas compare. With
// conflict=merge, also the entries that its value is made of.

import { bytesOf, escaped } from "./bytes.js";
import { badge, html, stackingTable } from "./dom.js";

// A writer is "node:incarnation". A node that loses its disk becomes a new writer.
/** @typedef {Map<string, bigint>} Vector */

const SKIPPED_AT_RESTART = 1000000n;

// A leaderless version is node:incarnation:counter. The tooltip has the incarnation.
/** @type {(version: string) => HTMLElement} */
export const versionOf = (version) =>
  html("code.version", { title: version }, version.replace(/:[0-9a-f]{16}:/, ":"));

/** @type {(replica: Replica) => Vector} */
const vectorOf = (replica) => new Map((replica.vector ?? []).map((version) => {
  const colon = version.lastIndexOf(":");
  return [version.slice(0, colon), BigInt(version.slice(colon + 1))];
}));

// Whether `a` has seen everything that `b` has.
/** @type {(a: Vector, b: Vector) => boolean} */
const covers = (a, b) => [...b].every(([writer, counter]) => (a.get(writer) ?? 0n) >= counter);

/** @type {(a: Replica, b: Replica) => boolean} */
export const areConcurrent = (a, b) =>
  !covers(vectorOf(a), vectorOf(b)) && !covers(vectorOf(b), vectorOf(a));

/** @type {(own: Vector, all: [number, Vector][]) => Content} */
function comparison(own, all) {
  /** @type {(tone: string, text: string, isCovered: boolean, isCovering: boolean) => Content} */
  const relation = (tone, text, isCovered, isCovering) => {
    const nodes = all.filter(([, other]) =>
      covers(other, own) === isCovered && covers(own, other) === isCovering).map(([node]) => node);
    return nodes.length > 0 && [badge(tone, `${text} ${nodes.join(", ")}`), " "];
  };
  const relations = [relation("bad", "concurrent with", false, false),
    relation("warn", "behind", true, false), relation("good", "ahead of", false, true)];
  return relations.some(Boolean) ? relations : all.length > 1 && badge("good", "equal");
}

/** @type {(writer: string, writers: string[]) => string} */
function writerName(writer, writers) {
  const [node, incarnation] = writer.split(":");
  const isAmbiguous = writers.filter((other) => other.startsWith(`${node}:`)).length > 1;
  return `by node ${node.slice(1)}${isAmbiguous ? ` (incarnation ${incarnation.slice(-4)})` : ""}`;
}

// Nothing for an ordered key. A replica without the key has seen nothing, unless the key is
// deleted: it may then have removed its tombstone already, and is left out.
/** @type {(answered: Replica[]) => Content} */
export function vectorTable(answered) {
  const isLive = answered.some(({ versions }) => versions.some(({ deleted }) => !deleted));
  const replicas = answered.filter(({ vector, versions }) =>
    vector || (isLive && versions.length === 0));
  /** @type {[number, Vector][]} */
  const all = replicas.map((replica) => [replica.node, vectorOf(replica)]);
  const writers = [...new Set(all.flatMap(([, vector]) => [...vector.keys()]))]
    .sort((a, b) => a.localeCompare(b, "en", { numeric: true }));
  const rows = all.map(([node, vector], i) => html("tr", html("td", `node ${node}`),
    writers.map((writer) => {
      const counter = vector.get(writer) ?? 0n;
      const lacks = all.some(([, other]) => other.get(writer) > counter);
      return html(lacks ? "td.lacks" : "td", counter > 0n ? `up to ${counter}` : "none");
    }),
    html("td", replicas[i].versions.map(({ version, entries }) =>
      (entries ? "merged value" : [versionOf(version), " "]))),
    html("td", comparison(vector, all))));
  return writers.length > 0 && [
    html("h3", "Version vectors", html("small", "the writes that each replica has seen")),
    html("div.scroll", stackingTable(
      ["Replica", ...writers.map((writer) => writerName(writer, writers)), "Keeps", "Compared"],
      rows)),
    all.some(([, vector]) => [...vector.values()].some((last) => last > SKIPPED_AT_RESTART)) &&
      html("p.hint", "These are version numbers, not counts: a node skips about a million of them ",
        "when it restarts.")];
}

// One row for each entry that any replica has.
/** @type {(answered: Replica[]) => Content} */
export function entryTable(answered) {
  /** @type {Map<string, [MergeEntry, Set<number>]>} */
  const holders = new Map();
  for (const { node, versions } of answered) {
    for (const entry of versions[0]?.entries ?? []) {
      const id = JSON.stringify(entry);
      holders.set(id, [entry, (holders.get(id)?.[1] ?? new Set()).add(node)]);
    }
  }
  const rows = [...holders].sort(([a], [b]) => a.localeCompare(b, "en", { numeric: true }))
    .map(([, [entry, nodes]]) => html("tr",
      html("td", html("small", entry.type), " ", escaped(bytesOf(entry, "element"), "")),
      html("td", entry.kind), html("td", escaped(bytesOf(entry, "value"), "")),
      html("td", versionOf(entry.version)),
      html(nodes.size < answered.length ? "td.lacks" : "td", [...nodes].join(", "))));
  return rows.length > 0 && [
    html("h3", "Entries", html("small", "the first 100 of each replica")),
    html("div.scroll",
      stackingTable(["Element", "Kind", "Value", "Version", "On nodes"], rows))];
}
