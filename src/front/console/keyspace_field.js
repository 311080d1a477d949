// The keyspace field of a form, and the levels that a keyspace offers. The choice is the value of
// the text input `keyspace`. The list `known` replaces it if the user may see the keyspaces.

import { setOptions } from "./dom.js";

const LEVELS = {
  ordered: ["linearizable", "lease", "sequential", "bounded:200ms", "prefix"],
  leaderless: ["eventual", "session", "causal", "quorum", "all"],
};

// All levels if the keyspace is unknown.
/** @type {(keyspace?: {core: "ordered" | "leaderless"}) => string[]} */
export const levelsOf = (keyspace) => LEVELS[keyspace?.core] ?? Object.values(LEVELS).flat();

// The numbered databases come last.
/** @type {<T extends {name: string}>(keyspaces: T[]) => T[]} */
export function namedFirst(keyspaces) {
  /** @type {(keyspace: {name: string}) => number} */
  const rank = ({ name }) => Number(/^db\d+$/.test(name));
  return [...keyspaces].sort((a, b) => rank(a) - rank(b));
}

// Returns the chosen keyspace, if it is among them.
/** @type {<T extends {name: string}>(fields: Fields, keyspaces: T[]) => T | undefined} */
export function showKeyspaceField({ known, keyspace }, keyspaces) {
  setOptions(known, namedFirst(keyspaces).map(({ name }) => [name, name]));
  known.value = keyspace.value;
  known.hidden = keyspaces.length === 0;
  keyspace.hidden = keyspaces.length > 0;
  return keyspaces.find(({ name }) => name === keyspace.value);
}

/** @type {(fields: Fields, onChange: () => void) => void} */
export function bindKeyspaceField({ known, keyspace }, onChange) {
  known.addEventListener("change", () => {
    keyspace.value = known.value;
    onChange();
  });
}
