// What the user may do, as the node reports it. The page hides each element whose attribute
// data-needs names an action that is denied. Key patterns are not considered, because they depend
// on what the user types.

import { fetchPermissions } from "./api.js";

/** @type {string[]} */
let denied = [];
/** @type {string[]} */
let usable = [];  // the names of keyspaces

/** @type {(action: string) => boolean} */
export const may = (action) => !denied.includes(action);
/** @type {(keyspace: string) => boolean} */
export const mayUse = (keyspace) => usable.includes(keyspace);
export const firstUsableKeyspace = () => usable.at(0);

// Returns whether the cluster has users or permissions, so that a sign-in makes sense.
export async function loadPermissions() {
  const { access, actions, keyspaces } = await fetchPermissions();
  denied = actions.filter(({ allowed }) => !allowed).map(({ name }) => name);
  usable = keyspaces.map(({ name }) => name);
  document.body.dataset.denied = denied.join(" ");
  return Boolean(access.has_users);
}
