// What the user may do. The page hides each element whose attribute data-needs names an action
// that is denied. Key patterns are not considered, because they depend on what the user types.

import { call } from "./api.js";
import { queryOf, utf8 } from "./bytes.js";

/** @typedef {[method: string, path: string, query?: Record<string, string>]} Probe */

const PROBE_TIMEOUT_MS = 3000;
const KEY = "kvorum:probe";
const REFUSED = { key: KEY, level: "w=9,r=9" };
const UNMATCHED = { "If-Match": '"1"' };  // for a keyspace that has enough replicas for that level
const NUMBERED = ["main", ...Array.from({ length: 15 }, (_, i) => `db${i + 1}`)];

// Few users may run ACL DRYRUN, so each action is tried with a request that cannot change anything:
// the node checks the permissions before it rejects the arguments.
/** @type {(keyspace: string) => Record<string, Probe>} */
const probesIn = (keyspace) => ({
  read: ["GET", "kv/", { keyspace, ...REFUSED }],
  write: ["PUT", "kv/", { keyspace, ...REFUSED }],
  delete: ["DELETE", "kv/", { keyspace, ...REFUSED }],
  inspect: ["GET", "replicas/", { keyspace, key: KEY }],
  browse: ["GET", "keys", { keyspace, level: REFUSED.level }],
  advice: ["GET", "advice"],
  keyspaces: ["GET", "policies/keyspaces"],
  prefixes: ["GET", "policies/prefixes"],
  users: ["GET", "policies/users"],
  faults: ["POST", "faults"],
});

// The audit log records such attempts, so a user who may list all users is offered them untried.
/** @type {(keyspace: string) => Record<string, Probe>} */
const auditedProbesIn = (keyspace) => ({
  "alter-keyspace": ["PUT", "policies/keyspaces", { keyspace, level: "none" }],
  "set-prefix": ["PUT", "policies/prefixes", { keyspace, prefix: KEY, level: "none" }],
  "delete-prefix": ["DELETE", "policies/prefixes", { keyspace: " ", prefix: KEY }],
});

/** @type {Set<string>} */
const denied = new Set();
/** @type {Map<string, boolean>} */
const usable = new Map();  // by keyspace name
let hasProbedActions = false;
/** @type {?boolean} */
let hasAllDatabases = null;

/** @type {(action: string) => boolean} */
export const may = (action) => !denied.has(action);
/** @type {(keyspace: string) => boolean} */
export const mayUse = (keyspace) => usable.get(keyspace) ?? true;
export const firstUsableKeyspace = () => [...usable].find(([, isUsable]) => isUsable)?.[0];

/** @type {(action: string) => void} */
export function deny(action) {
  denied.add(action);
  document.body.dataset.denied = [...denied].join(" ");
}

// Returns the message of the error, or "".
/** @type {(probe: Probe) => Promise<string>} */
const errorOfProbe = ([method, path, query = {}]) => call("", `v1/${path}?${queryOf(query)}`, {
  method, headers: UNMATCHED, body: path === "faults" ? "status" : null,
  timeoutMs: PROBE_TIMEOUT_MS,
}).then(() => "", (error) => error.message);

/** @type {(name: string) => Promise<void>} */
async function probeKeyspace(name) {
  usable.set(name, true);  // keeps the order
  const message = await errorOfProbe(probesIn(utf8(name)).read);
  usable.set(name, !/access database|'select' command|no such keyspace/.test(message));
}

// Tries each keyspace and action only once, because a denial counts in the ACL log. `keyspaces` is
// null if the user may not see them.
/** @type {(keyspaces: ?Keyspace[]) => Promise<void>} */
export async function loadPermissions(keyspaces) {
  hasAllDatabases ??= await errorOfProbe(probesIn("main").users) === "";  // ACL LIST needs alldbs
  if (keyspaces && !hasAllDatabases) {
    await Promise.all(keyspaces.map(({ name }) => !usable.has(name) && probeKeyspace(name)));
  }
  if (hasProbedActions) {
    return;
  }
  hasProbedActions = true;
  for (const name of keyspaces ? [] : NUMBERED) {
    if (!firstUsableKeyspace()) {
      await probeKeyspace(name);
    }
  }
  const keyspace = utf8(firstUsableKeyspace() ?? "main");
  const probes = Object.entries({
    ...probesIn(keyspace), ...(hasAllDatabases ? {} : auditedProbesIn(keyspace)),
  });
  await Promise.all(probes.map(async ([action, probe]) => {
    if (/no permissions to run|needs alldbs/.test(await errorOfProbe(probe))) {
      deny(action);
    }
  }));
}
