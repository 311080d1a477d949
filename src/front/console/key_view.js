// The key inspector: a key on each of its replicas, and requests with their receipts.

import { ApiError, call, describeError, directNodes, failureOf, send } from "./api.js";
import {
  MAX_SHOWN_BYTES, binaryOf, bytesOf, escaped, formatName, parseName, queryOf, shortName, utf8,
} from "./bytes.js";
import {
  badge, byId, duration, fieldsOf, html, onSubmit, plural, render, setOptions,
} from "./dom.js";
import { approveDelete, approveWrite } from "./key_write.js";
import { bindKeyspaceField, levelsOf, showKeyspaceField } from "./keyspace_field.js";
import { may } from "./permissions.js";
import { receiptOf } from "./receipt_view.js";
import { loadReplicas, noteFaults } from "./replicas.js";
import { isSignedIn } from "./session.js";
import { isOnOpenTab, saveInUrl, savedInUrl } from "./tabs.js";
import { entryTable, vectorTable, versionOf } from "./vector_view.js";

/**
 * @typedef {object} KeyRequest
 * @property {string} method
 * @property {string} keyspace
 * @property {string} key  bytes
 * @property {number} node  0 if no node is known
 * @property {string} level  empty for the default
 * @property {string} value
 */

const REFRESH_MS = 700;
const CATCH_UP_REFRESHES = 5;  // of a large value, while its replicas differ
const MAX_RECEIPTS = 4;
const SESSION_LEVELS = ["sequential", "session", "causal"];
/** @type {Record<string, string>} */
const VERBS = { GET: "Read", PUT: "Write", DELETE: "Delete" };
/** @type {Record<string, typeof approveWrite>} */
const APPROVALS = { PUT: approveWrite, DELETE: approveDelete };

const keyFields = fieldsOf("key-form");
const requestFields = fieldsOf("request-form");
const sessions = new Map();  // keyspace name to session token
/** @type {?Cluster} */
let cluster = null;
/** @type {?object} */
let watch = null;  // identifies the running refresh loop
let watched = "";  // the typed name of the key that the tiles show
let home = 0;  // the node that has last served this page
/** @type {Map<string, ?string>} */
const storedLevels = new Map();  // by the name of a leaderless keyspace; null while it is unknown

const target = () =>
  ({ keyspace: utf8(keyFields.keyspace.value), key: parseName(keyFields.key.value) });
const typedName = () => JSON.stringify([keyFields.keyspace.value, keyFields.key.value]);

/** @type {(bytes: string) => string} */
const visible = (bytes) => escaped(bytes, '\n\t"');
/** @type {(sibling: Value) => HTMLElement} */
const siblingOf = (sibling) => html("pre.value", visible(bytesOf(sibling, "value")));

// A collection from /v1/kv, in the form in which /v1/replicas returns it.
/** @type {(member: string, elements: any) => Content} */
function collectionOf(member, elements) {
  const [type, isEncoded] = member.split("_");
  /** @type {(text: string) => string} */
  const quoted = (text) => `"${escaped(isEncoded ? atob(text) : utf8(text), "")}"`;
  /** @type {Record<string, (element: any[]) => string>} */
  const formats = {
    hash: ([field, value]) => `${quoted(field)}: ${quoted(value)}`,
    zset: ([name, score]) => `${quoted(name)}: "${score}"`,
    stream: ([id, fields]) => `["${id}", [${fields.map(quoted).join(", ")}]]`,
  };
  const format = formats[type] ?? quoted;
  let text = "";
  for (const element of type === "hash" ? Object.entries(elements) : elements) {
    text += text && ", ";
    if (text.length > MAX_SHOWN_BYTES) {
      text += "…";
      break;
    }
    text += format(element);
  }
  return [elementLines(type === "hash" || type === "zset" ? `{${text}}` : `[${text}]`),
    html("small", type)];
}

// The body of a response from /v1/kv: a string, siblings or a collection.
/** @type {(response: ApiResponse) => Content} */
function bodyOf({ headers, bytes, text }) {
  if (!headers.get("Content-Type")?.startsWith("application/json")) {
    return bytes.length > 0 &&
      html("pre.value", visible(binaryOf(bytes.subarray(0, MAX_SHOWN_BYTES + 1))));
  }
  const [[member, content]] = Object.entries(JSON.parse(text));
  return member === "siblings" ? content.map(siblingOf) : collectionOf(member, content);
}

// Puts each element of a collection's text on a line of its own. The text stays the same.
/** @type {(text: string) => HTMLElement} */
function elementLines(text) {
  const lines = [""];
  let depth = 0;
  for (const [token] of text.matchAll(/"(?:[^"\\]|\\.)*"|"[^]*|, |[^]/g)) {
    lines[lines.length - 1] += token;
    depth += Number(token === "[" || token === "{") - Number(token === "]" || token === "}");
    if (token === ", " && depth === 1) {
      lines.push("");
    }
  }
  return html("pre.value.elements", lines.map((line) => html("span", line)));
}

/** @type {(record: KeyRecord) => Content} */
function valueOf(record) {
  if (record.deleted) {
    return html("p.absent",
      record.expired ? `expired ${new Date(record.deadline_ms).toLocaleString()}` : "deleted");
  }
  const isBinary = "value_base64" in record;
  // The server has escaped the strings of a collection.
  const content = record.type === "string" ? html("pre.value", visible(bytesOf(record, "value")))
    : elementLines(record.value);
  const notes = [record.type !== "string" && record.type, isBinary && "binary",
    "elements" in record && plural(record.elements, "element"),
    record.bytes === 0 && "empty string",
    record.truncated && `start of ${record.bytes.toLocaleString("en")} bytes`,
    record.deadline_ms && `expires ${new Date(record.deadline_ms).toLocaleString()}`];
  return [content, html("small", notes.filter(Boolean).join(" · "))];
}

// Equal records can differ in their `type`, which a node knows only for its own version. With
// conflict=merge, only the vector tells all states apart.
/** @type {(replica: Replica) => string} */
const signatureOf = ({ versions, vector }) =>
  JSON.stringify(versions.map((one) => ({ ...one, type: "", vector: one.entries && vector })));

// Replicas with the same content, or the same error, share a tile.
/** @type {(replicas: Replica[]) => Replica[][]} */
function groupsOf(replicas) {
  const ids = replicas.map((replica) => replica.error ?? signatureOf(replica));
  return [...new Set(ids)].map((id) => replicas.filter((_, i) => ids[i] === id));
}

/** @type {(equal: Replica[], signatures: string[]) => HTMLElement} */
function replicaTile(equal, signatures) {
  const [replica] = equal;
  const { error, versions } = replica;
  const nodes = `Node${equal.length > 1 ? "s" : ""} ${equal.map(({ node }) => node).join(", ")}`;
  const live = versions?.filter(({ deleted }) => !deleted).length;
  const group = signatures.length > 1 && !error
    ? `group${signatures.indexOf(signatureOf(replica)) % 3}` : "";
  return html(`article.tile.${group}`,
    html("h3", nodes, error ? badge("bad", "no answer")
      : live > 1 && badge("warn", plural(live, "sibling"))),
    error ? html("p.hint", error === "down" ? "The link is down." : error)
      : versions.length === 0 ? html("p.absent", "no such key")
        : versions.map((record) => html("div.record", valueOf(record),
          !record.entries && html("small", "version ", versionOf(record.version)))));
}

/** @type {(result: Partial<Replicas>) => void} */
function showReplicas({ replicas, conflicts }) {
  const answered = replicas.filter(({ error }) => !error);
  const signatures = [...new Set(answered.map(signatureOf))];
  render(byId("agreement"), signatures.length > 1 ? badge("warn", "replicas differ")
    : answered.length === replicas.length ? badge("good", "replicas agree")
      : badge("bad", `${answered.length} of ${replicas.length} replicas answered`));
  render(byId("replicas"), groupsOf(replicas).map((equal) => replicaTile(equal, signatures)));
  render(byId("vectors"), vectorTable(answered));
  render(byId("entries"), entryTable(answered));
  render(byId("conflicts"), conflicts.length > 0 && [
    html("h3", "Writes that lost a conflict"),
    conflicts.map((loss) => html("div.record", valueOf(loss), html("small",
      ("element" in loss || "element_base64" in loss) && `${visible(bytesOf(loss, "element"))}: `,
      versionOf(loss.version), " lost to ", versionOf(loss.winner), ` on node ${loss.node}`)))]);
}

/** @type {(note?: Content) => void} */
function clearReplicas(note) {
  ["agreement", "replicas", "vectors", "entries", "conflicts"].forEach((id) => render(byId(id)));
  render(byId("key-note"), note);
}

// Returns whether the key should be read again.
/** @type {(key: Target, mine: {catchUps?: number}) => Promise<boolean>} */
async function refresh(key, mine) {
  /** @type {Partial<Replicas> & {error?: ApiError}} */
  const result = await loadReplicas(cluster, key).catch((error) => ({ error }));
  if (watch !== mine) {
    return false;
  }
  if (result.error) {
    clearReplicas(html("span.error", describeError(result.error)));
    return result.error.status === 0 || result.error.status >= 500;
  }
  showReplicas(result);
  const isLarge = result.replicas.some(({ versions }) => versions?.some((one) => one.truncated));
  const differs = groupsOf(result.replicas.filter(({ error }) => !error)).length > 1;
  mine.catchUps = isLarge && differs ? (mine.catchUps ?? 0) + 1 : 0;
  const stops = isLarge && (!differs || mine.catchUps > CATCH_UP_REFRESHES);
  render(byId("key-note"), stops && "The value is large, so only Inspect refreshes it.");
  return !stops;
}

// The tiles never show another key than the form does.
function dropOtherKey() {
  if (watched !== typedName()) {
    [watch, watched] = [null, ""];
    clearReplicas("Inspect shows a key on each replica, and repairs nothing.");
  }
}

export async function inspect() {
  dropOtherKey();
  const key = target();
  if (keyFields.key.value === "" || !may("inspect")) {
    return;
  }
  const mine = (watch = {});
  watched = typedName();
  // The browser's history outlasts a sign-out.
  saveInUrl(isSignedIn() ? { keyspace: "", key: "" }
    : { keyspace: keyFields.keyspace.value, key: keyFields.key.value });
  const isIdle = () => document.hidden || !isOnOpenTab("inspector");
  while (watch === mine && (isIdle() || await refresh(key, mine))) {
    await new Promise((resolve) => { setTimeout(resolve, REFRESH_MS); });
  }
}

// `key` is bytes.
/** @type {(keyspace: string, key: string) => void} */
export function showKey(keyspace, key) {
  keyFields.keyspace.value = keyspace;
  keyFields.key.value = formatName(key);
  showKeyForms(cluster);
  inspect();
}

/** @type {(keyspace: string, key: string) => void} */
export function openKey(keyspace, key) {
  showKey(keyspace, key);
  byId("inspector").scrollIntoView({ block: "nearest" });
}

// Returns the tone of the outcome, its name, and the elements that show its content.
/** @type {(method: string, response: ApiResponse | ApiError) => [string, string, Content?]} */
function outcomeOf(method, response) {
  const error = failureOf(response);
  if (error?.code === "NOSUCHKEY") {
    return ["good", "no such key"];
  }
  if (error) {
    const isUnknown = !error.definite && method !== "GET";
    return [isUnknown ? "warn" : "bad", isUnknown ? "outcome unknown" : "failed",
      html("pre.value", escaped(utf8(describeError(error)), '\n\t"\\'))];
  }
  const body = bodyOf(/** @type {ApiResponse} */ (response));
  return response.status === 300 ? ["warn", "siblings", body] : ["good", "OK", body];
}

/** @type {(method: string) => KeyRequest} */
function requestOfForms(method) {
  const { level, custom, via, value } = requestFields;
  return {
    method, keyspace: keyFields.keyspace.value, key: target().key, node: Number(via.value),
    level: level.value === "other" ? custom.value.trim() : level.value, value: value.value,
  };
}

// Throws unless this page may call the node.
/** @type {(node: number, path: string, options: ApiOptions) => Promise<ApiResponse>} */
async function sendThrough(node, path, options) {
  const base = node === home ? "" : directNodes(cluster).get(node);
  if (base === undefined) {
    throw new ApiError(0, { code: "", message: `node ${node} is not listed`, definite: true });
  }
  return send(base, path, options);
}

// Sends the request, and shows its receipt. With `parameters` for its query, a write needs no
// approval. Returns null if it is not sent, and an ApiError if the node does not respond.
/**
 * @param {KeyRequest} asked
 * @param {Record<string, string>} [parameters]
 * @returns {Promise<?(ApiResponse | ApiError)>}
 */
export async function request({ method, keyspace, key, node, level, value }, parameters) {
  const where = { keyspace: utf8(keyspace), key };
  const token = SESSION_LEVELS.includes(level) && sessions.get(keyspace);
  const title = html("span", `${VERBS[method]} `, html("code", shortName(key)),
    ` in ${keyspace}`, node > 0 && ` through node ${node}`);
  const item = html("li", html("h3", title, badge("", "waiting")));
  byId("receipts").prepend(item);
  byId("receipts").children[MAX_RECEIPTS]?.remove();
  const body = method === "PUT" ? value : null;
  const approved =
    parameters ? { query: parameters } : await APPROVALS[method]?.(cluster, where, body) ?? {};
  if (typeof approved === "string") {
    item.replaceChildren(html("h3", title, badge("", approved)));
    return null;
  }
  const { query = {}, headers = {} } = approved;
  const start = performance.now();
  const response = await sendThrough(node,
    `v1/kv/?${queryOf({ ...where, level: utf8(level) || undefined, ...query })}`, {
      method, headers: { ...headers, ...(token && { "Kvorum-Session": token }) }, body,
    }).catch((error) => error);
  const elapsed = html("small", duration(1000 * (performance.now() - start)));
  if (SESSION_LEVELS.includes(level) && response.headers?.has("Kvorum-Session")) {
    sessions.set(keyspace, response.headers.get("Kvorum-Session"));
  }
  const [tone, outcome, content] = outcomeOf(method, response);
  item.replaceChildren(html("h3", title, elapsed, badge(tone, outcome)),
    html("div", content), ...receiptOf(response, method !== "GET", "keep_ttl" in query));
  inspect();
  return response;
}

// The cluster's state does not say whether a keyspace is causal.
/** @type {(keyspace?: Keyspace) => ?string} */
function storedLevelOf(keyspace) {
  if (keyspace?.core === "leaderless" && !storedLevels.has(keyspace.name) && may("keyspaces")) {
    storedLevels.set(keyspace.name, null);
    call("", "v1/policies/keyspaces").then((/** @type {{keyspaces: KeyspacePolicy[]}} */ all) =>
      all.keyspaces.forEach(({ name, level }) => storedLevels.set(name, level)), () => {});
  }
  return storedLevels.get(keyspace?.name);
}

// `latest` is null if the user may not see the cluster; the inspector still works then.
/** @type {(latest: ?Cluster) => void} */
export function showKeyForms(latest) {
  cluster = latest;
  noteFaults(cluster);
  const keyspace = showKeyspaceField(keyFields, cluster?.keyspaces ?? []);
  const levels = levelsOf(keyspace && { ...keyspace, level: storedLevelOf(keyspace) });
  setOptions(requestFields.level,
    [["", "default"], ...levels.map((level) => [level, level]), ["other", "other…"]]);
  byId("custom-label").hidden = requestFields.level.value !== "other";
  // Behind a load balancer, another node may take over the page, and with it the default choice.
  const { via } = requestFields;
  const chosen = Number(via.value) === home ? "" : via.value;
  home = cluster?.home ?? home;
  const nodes = home > 0 ? [home, ...directNodes(cluster).keys()] : [];
  setOptions(via, nodes.map((node) => [node, `node ${node}`]), chosen);
  byId("via-label").hidden = via.options.length < 2;
}

/** @type {(onWrite: () => void) => void} */
export function bindInspector(onWrite) {
  keyFields.keyspace.value = savedInUrl("keyspace") ?? "main";
  keyFields.key.value = savedInUrl("key") ?? "";
  bindKeyspaceField(keyFields, () => {
    showKeyForms(cluster);
    inspect();
  });
  requestFields.level.addEventListener("change", () => showKeyForms(cluster));
  byId("key-form").addEventListener("input", dropOtherKey);
  onSubmit("key-form", inspect);
  // A double click would write twice, or ask twice.
  byId("request-form").addEventListener("click", (event) => {
    if (event.detail > 1 && event.target instanceof HTMLButtonElement) {
      event.preventDefault();
    }
  });
  byId("request-form").addEventListener("submit", async (event) => {
    event.preventDefault();
    if (keyFields.key.form.reportValidity()) {
      inspect();
      const method = event.submitter.getAttribute("value");
      await request(requestOfForms(method));
      if (method !== "GET") {
        onWrite();
      }
    }
  });
}
