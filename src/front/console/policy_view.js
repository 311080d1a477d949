// The stored levels of keyspaces, key prefixes and users, and the forms that change them.
// Refreshes update the tables, choices and placeholders, but never what has been typed.

import { call, describeError, poller, send } from "./api.js";
import { bytesOf, formatName, parseName, queryOf, utf8 } from "./bytes.js";
import {
  badge, byId, fieldsOf, html, onButton, onSubmit, plural, render, setOptions, stackingTable, table,
} from "./dom.js";
import { bindKeyspaceField, levelsOf, namedFirst, showKeyspaceField } from "./keyspace_field.js";
import { firstUsableKeyspace, may, mayUse } from "./permissions.js";

/** @import { ApiError } from "./api.js" */

const POLL_MS = 1500;
const SETTINGS = /** @type {const} */ (["level", "w", "r", "durability"]);

const keyspaceFields = fieldsOf("keyspaces-form");
const prefixFields = fieldsOf("prefixes-form");
const userFields = fieldsOf("users-form");
/** @type {KeyspacePolicy[]} */
let keyspaces = [];
/** @type {?Cluster} */
let cluster = null;
/** @type {?{level?: string}} */
let nodeDefault = null;  // for ordered keyspaces without a level; null until it is requested
/** @type {Map<string, object>} */
const changes = new Map();  // identifies the latest change of each kind
/** @type {() => void} */
let onChange;

/** @type {(level?: string) => HTMLElement} */
const levelCell = (level) => html("td", level ?? html("span.absent", "that of the keyspace"));
/** @type {(action: string, subject: string, needs: string, data: Attributes) => HTMLElement} */
const rowButton = (action, subject, needs, data) => html("button", {
  type: "button", "aria-label": `${action} ${subject}`, "data-action": action, "data-needs": needs,
  "data-subject": JSON.stringify(data), ...data,
}, action);
/** @type {(id: string, levels: string[]) => void} */
const suggest = (id, levels) => render(byId(id), levels.map((value) => html("option", { value })));

function showForms() {
  const chosen = showKeyspaceField(keyspaceFields, keyspaces);
  SETTINGS.forEach((name) => { keyspaceFields[name].placeholder = String(chosen?.[name] ?? ""); });
  byId("quorum-fields").hidden = chosen?.core === "ordered";
  suggest("keyspace-levels", chosen?.level === "causal" ? [] : ["default", ...levelsOf(chosen)]);
  suggest("prefix-levels", levelsOf(showKeyspaceField(prefixFields, keyspaces)));
}

// The node's --level shows only in the receipt of a read. The advisor ignores the probe's key.
/** @type {(keyspace: string) => Promise<void>} */
async function loadNodeDefault(keyspace) {
  const mine = (nodeDefault = /** @type {{level?: string}} */ ({}));
  const response = await send("", `v1/kv/?${queryOf({ keyspace, key: "kvorum:ready" })}`)
    .catch((error) => error);
  const receipt = response.headers?.get("Kvorum-Receipt") ?? "";
  mine.level = receipt.includes("source=cluster") ? receipt.match(/met=([^;]+)/)[1] : undefined;
}

/** @type {(keyspace: KeyspacePolicy) => Content} */
function levelInEffect({ core, level, w, r }) {
  const inherited = core === "leaderless" ? `w=${w},r=${r}` : nodeDefault?.level;
  return level ?? [inherited && `${inherited} `, html("small", "(default)")];
}

// The replicas that a request at a leaderless keyspace's level waits for. The keyspace's own w is a
// minimum, and its own r is a default.
/** @type {(keyspace: KeyspacePolicy) => string} */
function quorumInEffect({ level = "", n, w, r }) {
  /** @type {Record<string, number>} */
  const replicas = { eventual: 1, one: 1, session: 1, quorum: Math.floor(n / 2) + 1, all: n };
  /** @type {(name: string, fallback: number) => number} */
  const asked = (name, fallback) =>
    replicas[level.split(",")[0]] ?? Number(level.match(`\\b${name}=(\\d+)`)?.[1] ?? fallback);
  return `w=${Math.max(w, asked("w", w))} r=${asked("r", r)}`;
}

// A numbered database without settings whose partitions on this node have no keys.
/** @type {(keyspace: KeyspacePolicy) => boolean} */
function isUnused({ name, level, transition, split, replicas, scope }) {
  const { first_partition: first, partitions } =
    cluster?.keyspaces.find((one) => one.name === name) ?? {};
  const hasSettings = level || transition || split || replicas || (scope && scope !== "keyspace");
  return /^db\d+$/.test(name) && !hasSettings && !cluster?.status.partitions.some(
    ({ partition, keys }) => partition >= first && partition < first + partitions && keys > 0);
}

/** @type {(listed: KeyspacePolicy[]) => Content} */
function keyspaceTable(listed) {
  const all = (keyspaces = listed.filter(({ name }) => mayUse(name)));
  showForms();
  const inheriting = all.find((one) => one.core === "ordered" && !one.level);
  if (inheriting && nodeDefault === null && may("read")) {
    loadNodeDefault(utf8(inheriting.name)).then(() => {
      if (!byId("keyspace-policies").hidden && keyspaces.length > 0) {
        pollers.keyspaces.start();
      }
    });
  }
  const unused = all.filter((one) => isUnused(one) && one.name !== firstUsableKeyspace());
  byId("unused-label").hidden = unused.length === 0;
  render(byId("unused-count"), `Show ${plural(unused.length, "unused database")}`);
  const shown = byId("unused-databases").matches(":checked") ? all
    : all.filter((keyspace) => !unused.includes(keyspace));
  return stackingTable(["Number", "Keyspace", "Level", "Replication", ""], namedFirst(shown).map(
    (keyspace) => {
      const { id, name, core, transition, n, durability, conflict, conditions } = keyspace;
      return html("tr", html("td", id),
        html("td", html("code", name), transition && [" ", badge("warn", "in transition")],
          keyspace.split && [" ", badge("warn", `split: ${keyspace.split}`)]),
        html("td", levelInEffect(keyspace)),
        html("td", core, core === "leaderless" &&
          [" ", html("small", `n=${n} ${quorumInEffect(keyspace)} ${durability}`,
            ` conflict=${conflict}`, conditions && ` conditions=${conditions}`)],
        keyspace.replicas && [" ", html("small", `replicas=${keyspace.replicas}`)],
        keyspace.leaders && [" ", html("small", `leaders=${keyspace.leaders}`)],
        keyspace.leaseholders && [" ", html("small", `leaseholders=${keyspace.leaseholders}`)],
        keyspace.scope && keyspace.scope !== "keyspace" &&
          [" ", html("small", `scope=${keyspace.scope}`)]),
        html("td", rowButton("Edit", name, "alter-keyspace", { "data-keyspace": name })));
    }));
}

/** @type {(policy: PrefixPolicy) => boolean} */
const hasLiteralStar = (policy) => bytesOf(policy, "prefix").endsWith("*");

/** @type {(policies: PrefixPolicy[]) => Content} */
function prefixTable(policies) {
  const rows = policies.map((policy) => {
    const prefix = formatName(bytesOf(policy, "prefix"));
    const data =
      { "data-keyspace": policy.keyspace, "data-prefix": prefix, "data-level": policy.level };
    return html("tr", html("td", html("code", policy.keyspace)),
      html("td", html("code", prefix), hasLiteralStar(policy) && [" ", badge("warn", "literal *")]),
      levelCell(policy.level),
      html("td", rowButton("Edit", prefix, "set-prefix", data),
        rowButton("Delete", prefix, "delete-prefix", data)));
  });
  return rows.length === 0 ? html("p.absent", "No prefix has a policy.")
    : [stackingTable(["Keyspace", "Prefix", "Level", ""], rows),
      policies.some(hasLiteralStar) && html("p.notice.warn", html("strong", "Warning:"),
        " A literal * is no wildcard, so its policy covers only keys that contain the *. To cover ",
        "all keys with the prefix, set the policy without the *.")];
}

/** @type {(users: UserPolicy[]) => Content} */
function userTable(users) {
  const names = users.map((user) => formatName(bytesOf(user, "name")));
  setOptions(userFields.account, names.map((name) => [name, name]));
  byId("users-form").hidden = false;
  return table(["User", "Level", ""], users.map(({ level }, i) =>
    html("tr", html("td", html("code", names[i])), levelCell(level),
      html("td", rowButton("Edit", names[i], "alter-user", { "data-user": names[i] })))));
}

// A kind names the endpoint, the member of its response, and the elements that show it.
/** @type {Record<string, (list: any[]) => Content>} */
const TABLES = { keyspaces: keyspaceTable, prefixes: prefixTable, users: userTable };
const pollers = Object.fromEntries(Object.entries(TABLES).map(([kind, tableOf]) =>
  [kind, poller(`v1/policies/${kind}`, POLL_MS, (result) => render(byId(`${kind}-list`),
    result instanceof Error ? html("p.error", describeError(/** @type {ApiError} */ (result)))
      : html("div.rows", tableOf(result[kind]))))]));
export const policyPollers = Object.values(pollers);

/** @type {(kind: string, tone: string, title: string, ...details: Content[]) => void} */
function showResult(kind, tone, title, ...details) {
  render(byId(`${kind}-result`), html(`p.notice.${tone}`, html("strong", title), " ", details));
}

// A change may take seconds, because a stronger level has to reach every node.
/** @type {(kind: string, method: string, query: Record<string, string>, what: string) =>
 *    Promise<void>} */
async function change(kind, method, query, what) {
  const mine = {};
  changes.set(kind, mine);
  showResult(kind, "unknown", "Waiting for the cluster…", what);
  /** @type {?ApiError} */
  const error = await call("", `v1/policies/${kind}?${queryOf(query)}`, { method })
    .catch((failure) => failure);
  if (changes.get(kind) !== mine) {
    return;
  }
  if (!error) {
    showResult(kind, "good", "Done.", what);
  } else if (error.definite) {
    showResult(kind, "bad", "Nothing changed.", describeError(error));
  } else {
    showResult(kind, "warn", "Not confirmed.", what, " If the table shows this change, it is ",
      "committed, but some nodes may not apply it yet. ", html("small", describeError(error)));
  }
  onChange();
}

function changeKeyspace() {
  const names = byId("quorum-fields").hidden ? ["level"] : SETTINGS;
  const settings = names.map((name) => [name, keyspaceFields[name].value.trim()])
    .filter(([, value]) => value !== "");
  if (settings.length === 0) {
    return showResult("keyspaces", "bad", "Nothing changed.", "Enter at least one new value.");
  }
  const keyspace = keyspaceFields.keyspace.value;
  const query = [["keyspace", keyspace], ...settings].map(([name, value]) => [name, utf8(value)]);
  change("keyspaces", "PUT", Object.fromEntries(query),
    `${keyspace}: ${settings.map((setting) => setting.join("=")).join(" ")}.`);
}

function setPrefix() {
  const [keyspace, prefix] = [prefixFields.keyspace.value, prefixFields.prefix.value];
  const level = prefixFields.level.value.trim();
  change("prefixes", "PUT",
    { keyspace: utf8(keyspace), prefix: parseName(prefix), level: utf8(level) },
    `Prefix ${prefix} in ${keyspace}: level=${level}.`);
}

/** @type {(policy: DOMStringMap) => void} */
function deletePrefix({ keyspace, prefix, level }) {
  if (confirm(`Delete the policy of the prefix ${prefix} in ${keyspace}?\n\n` +
    `It will no longer give these keys the level ${level}.`)) {
    change("prefixes", "DELETE", { keyspace: utf8(keyspace), prefix: parseName(prefix) },
      `Prefix ${prefix} in ${keyspace}: no longer level=${level}.`);
  }
}

function changeUser() {
  const [user, level] = [userFields.account.value, userFields.level.value.trim()];
  change("users", "PUT", { user: parseName(user), level: utf8(level) },
    `User ${user}: level=${level}.`);
}

/** @type {(keyspace: string) => void} */
function chooseKeyspace(keyspace) {
  keyspaceFields.keyspace.value = keyspace;
  SETTINGS.forEach((name) => { keyspaceFields[name].value = ""; });
  showForms();
}

// Fills in the form of a prefix, or without one that of the keyspace. It submits nothing.
// `prefix` is text, as formatName() returns it.
/** @type {(keyspace: string, prefix: string, level: string) => void} */
export function editPolicy(keyspace, prefix, level) {
  if (prefix) {
    prefixFields.keyspace.value = keyspace;
    prefixFields.prefix.value = prefix;
    showForms();
  } else {
    chooseKeyspace(keyspace);
  }
  const field = (prefix ? prefixFields : keyspaceFields).level;
  field.value = level;
  field.focus();
}

/** @type {(latest: Cluster) => void} */
export function setPolicyCluster(latest) {
  cluster = latest;
}

// `handle` is called after each attempt to change a level.
/** @type {(handle: () => void) => void} */
export function bindPolicies(handle) {
  onChange = handle;
  showForms();
  suggest("user-levels", ["default", ...levelsOf()]);
  bindKeyspaceField(keyspaceFields, () => chooseKeyspace(keyspaceFields.keyspace.value));
  bindKeyspaceField(prefixFields, showForms);
  byId("unused-databases").addEventListener("change", pollers.keyspaces.start);
  onSubmit("keyspaces-form", changeKeyspace);
  onSubmit("prefixes-form", setPrefix);
  onSubmit("users-form", changeUser);
  onButton("keyspaces-list", ({ keyspace }) => editPolicy(keyspace, "", ""));
  onButton("prefixes-list", (policy) => (policy.action === "Edit"
    ? editPolicy(policy.keyspace, policy.prefix, "") : deletePrefix(policy)));
  onButton("users-list", ({ user }) => {
    userFields.account.value = user;
    userFields.level.value = "";
    userFields.level.focus();
  });
}
