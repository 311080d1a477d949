// The keyspace field of a form, and the levels that a keyspace offers. The choice is the value of
// the text input `keyspace`. The list `known` replaces it if the user may see the keyspaces.

import { setOptions } from "./dom.js";
import { firstUsableKeyspace, mayUse } from "./permissions.js";

const LEVELS = {
  ordered: ["linearizable", "lease", "sequential", "bounded:200ms", "prefix"],
  leaderless: ["eventual", "session", "causal", "quorum", "all"],
};

// The fields that have got their first keyspace. Afterwards only the user changes it.
const preset = new WeakSet();

// All levels if the keyspace is unknown. Only a keyspace whose own level is `causal` offers that.
/** @type {(keyspace?: {core: "ordered" | "leaderless", level?: ?string}) => string[]} */
export const levelsOf = (keyspace) => (keyspace
  ? LEVELS[keyspace.core].filter((one) => one !== "causal" || keyspace.level?.startsWith(one))
  : Object.values(LEVELS).flat());

// The numbered databases come last.
/** @type {<T extends {name: string}>(keyspaces: T[]) => T[]} */
export function namedFirst(keyspaces) {
  /** @type {(keyspace: {name: string}) => number} */
  const rank = ({ name }) => Number(/^db\d+$/.test(name));
  return [...keyspaces].sort((a, b) => rank(a) - rank(b));
}

// Offers those that the user may use. Returns the chosen keyspace, if it is among them.
/** @type {<T extends {name: string}>(fields: Fields, all: T[]) => T | undefined} */
export function showKeyspaceField({ known, keyspace }, all) {
  const keyspaces = all.filter(({ name }) => mayUse(name));
  if (!preset.has(keyspace) && firstUsableKeyspace()) {
    preset.add(keyspace);
    if (keyspace.value === keyspace.defaultValue && !mayUse(keyspace.value)) {
      keyspace.value = firstUsableKeyspace();
    }
  }
  setOptions(known, namedFirst(keyspaces).map(({ name }) => [name, name]), keyspace.value);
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
