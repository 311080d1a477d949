// The key inspector: a key on each of its replicas, and requests with their receipts.

import { call, directNodes, errorOf, send } from "./api.js";
import { badge, byId, duration, fieldsOf, html, plural, render, setOptions } from "./dom.js";

/** @import { ApiError } from "./api.js" */

const REFRESH_MS = 700;
const DIRECT_TIMEOUT_MS = 7000;  // a node waits 5 s for a silent replica
const MAX_RECEIPTS = 4;
const MAX_SHOWN_BYTES = 4096;
const LEVELS = {
  ordered: ["linearizable", "lease", "sequential", "bounded:200ms", "prefix"],
  leaderless: ["eventual", "session", "causal", "quorum", "all"],
};
const SESSION_LEVELS = ["sequential", "session", "causal"];
/** @type {Record<string, string>} */
const VERBS = { GET: "Read", PUT: "Write", DELETE: "Delete" };

// An ASCII byte or an invalid one, unless a whole UTF-8 sequence begins there.
const CHARACTER = new RegExp(["[\xc2-\xdf]", "\xe0[\xa0-\xbf]", "[\xe1-\xec\xee\xef][\x80-\xbf]",
  "\xed[\x80-\x9f]", "\xf0[\x90-\xbf][\x80-\xbf]", "[\xf1-\xf3][\x80-\xbf]{2}",
  "\xf4[\x80-\x8f][\x80-\xbf]"].map((start) => `${start}[\x80-\xbf]|`).join("") + "[^]", "g");
const HIDDEN = /[\p{Cc}\p{Bidi_Control}\u200b\u2028\u2029\u2060-\u2065\ufeff\ufff9-\ufffb]/u;
/** @type {Record<string, string>} */
const SHORT_ESCAPES = {
  "\n": "\\n", "\r": "\\r", "\t": "\\t", "\x07": "\\a", "\b": "\\b", '"': '\\"', "\\": "\\\\",
};

const keyFields = fieldsOf("key-form");
const requestFields = fieldsOf("request-form");
const sessions = new Map();  // keyspace name to session token
/** @type {?Cluster} */
let cluster = null;
let sawFault = false;  // since then, the other nodes may know of conflicts that this one does not
/** @type {?object} */
let watch = null;  // identifies the running refresh loop

const target = () => ({ keyspace: keyFields.keyspace.value, key: keyFields.key.value });

/** @type {(parameters: Record<string, string>) => string} */
function queryOf(parameters) {
  return Object.entries(parameters).filter(([, value]) => value !== "")
    .map(([name, value]) => `${name}=${encodeURIComponent(value)}`).join("&");
}

// These functions pass bytes as strings with one character per byte, as atob() returns them.
/** @type {(bytes: Uint8Array) => string} */
const binaryOf = (bytes) => String.fromCharCode(...bytes.subarray(0, MAX_SHOWN_BYTES + 1));
/** @type {(text: string) => string} */
const utf8 = (text) => binaryOf(new TextEncoder().encode(text));
/** @type {(record: Value) => string} */
const bytesOf = (record) =>
  ("value_base64" in record ? atob(record.value_base64) : utf8(record.value));

// Escapes bytes as the server's quote() does, except for the characters in `kept`.
/** @type {(bytes: string, kept: string) => string} */
function escaped(bytes, kept) {
  /** @type {(byte: string) => string} */
  const hex = (byte) => `\\x${byte.charCodeAt(0).toString(16).padStart(2, "0")}`;
  return bytes.slice(0, MAX_SHOWN_BYTES).replace(CHARACTER, (part) => {
    if (kept.includes(part)) {
      return part;
    }
    const isValid = part.length > 1 || part < "\x80";
    const character = isValid && decodeURIComponent(part.replace(/[^]/g, hex).replace(/\\x/g, "%"));
    return SHORT_ESCAPES[part] ??
      (isValid && !HIDDEN.test(character) ? character : part.replace(/[^]/g, hex));
  }) + (bytes.length > MAX_SHOWN_BYTES ? "…" : "");
}

/** @type {(bytes: string) => string} */
const visible = (bytes) => escaped(bytes, '\n\t"');
/** @type {(sibling: Value) => HTMLElement} */
const siblingOf = (sibling) => html("pre.value", visible(bytesOf(sibling)));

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
  return [html("pre.value", type === "hash" || type === "zset" ? `{${text}}` : `[${text}]`),
    html("small", type)];
}

// The body of a response from /v1/kv: a string, siblings or a collection.
/** @type {(response: ApiResponse) => Content} */
function bodyOf({ headers, bytes, text }) {
  if (!headers.get("Content-Type")?.startsWith("application/json")) {
    return bytes.length > 0 && html("pre.value", visible(binaryOf(bytes)));
  }
  const [[member, content]] = Object.entries(JSON.parse(text));
  return member === "siblings" ? content.map(siblingOf) : collectionOf(member, content);
}

/** @type {(record: KeyRecord) => Content} */
function valueOf(record) {
  if (record.deleted) {
    return html("p.absent", "deleted");
  }
  const isBinary = "value_base64" in record;
  // The server has escaped the strings of a collection.
  const text = record.type === "string" ? visible(bytesOf(record)) : record.value;
  const notes = [record.type !== "string" && record.type, isBinary && "binary",
    "elements" in record && plural(record.elements, "element"),
    record.bytes === 0 && "empty string",
    record.truncated && `start of ${record.bytes.toLocaleString("en")} bytes`,
    record.deadline_ms && `expires ${new Date(record.deadline_ms).toLocaleString()}`];
  return [html("pre.value", text), html("small", notes.filter(Boolean).join(" · "))];
}

// A leaderless version is node:incarnation:counter. The tooltip has the incarnation.
/** @type {(version: string) => HTMLElement} */
const versionOf = (version) =>
  html("code.version", { title: version }, version.replace(/:[0-9a-f]{16}:/, ":"));

// Equal records can differ in their `type`, which a node knows only for its own version.
/** @type {(replica: Replica) => string} */
const signatureOf = (replica) =>
  JSON.stringify(replica.versions.map((one) => ({ ...one, type: "" })));

/** @type {(replica: Replica, signatures: string[]) => HTMLElement} */
function replicaTile(replica, signatures) {
  const { node, error, versions } = replica;
  const live = versions?.filter(({ deleted }) => !deleted).length;
  const group = signatures.length > 1 && !error
    ? `group${signatures.indexOf(signatureOf(replica)) % 3}` : "";
  return html(`article.tile.${group}`, { "data-node": node },
    html("h3", `Node ${node}`, error ? badge("bad", "no answer")
      : live > 1 && badge("warn", plural(live, "sibling"))),
    error ? html("p.hint", error === "down" ? "The link to this node is down." : error)
      : versions.length === 0 ? html("p.absent", "no such key")
        : versions.map((record) => html("div.record", valueOf(record),
          html("small", "version ", versionOf(record.version)))));
}

/** @type {(result: Partial<Replicas>) => void} */
function showReplicas({ replicas, conflicts }) {
  const answered = replicas.filter(({ error }) => !error);
  const signatures = [...new Set(answered.map(signatureOf))];
  render(byId("agreement"), signatures.length > 1 ? badge("warn", "replicas differ")
    : answered.length === replicas.length ? badge("good", "replicas agree")
      : badge("bad", `${answered.length} of ${replicas.length} replicas answered`));
  render(byId("replicas"), replicas.map((replica) => replicaTile(replica, signatures)));
  render(byId("conflicts"), conflicts.length > 0 && [
    html("h3", "Writes that lost a conflict"),
    conflicts.map((loss) => html("div.record", valueOf(loss), html("small",
      versionOf(loss.version), " lost to ", versionOf(loss.winner), ` on node ${loss.node}`)))]);
}

/** @type {(query: string) => Promise<Replicas>} */
async function loadReplicas(query) {
  const path = `v1/replicas/?${query}`;
  /** @type {Replicas} */
  const own = await call("", path);
  /** @type {[number, Replicas][]} */
  const views = [[cluster?.home ?? 0, own]];
  const direct = directNodes(cluster);
  const replicas = await Promise.all(own.replicas.map(async (replica) => {
    /** @type {?Replicas} */
    const theirs = (replica.error || sawFault) && direct.has(replica.node) &&
      await call(direct.get(replica.node), path, { timeoutMs: DIRECT_TIMEOUT_MS })
        .catch(/** @returns {null} */ () => null);
    if (!theirs) {
      return replica;
    }
    views.push([replica.node, theirs]);
    return theirs.replicas.find(({ node }) => node === replica.node) ?? replica;
  }));
  const losses = views.sort(([a], [b]) => b - a)
    .flatMap(([node, view]) => (view.conflicts ?? []).map((loss) => ({ ...loss, node })));
  const conflicts = [...new Map(losses.map((loss) => [loss.version, loss])).values()];
  return { replicas, conflicts: conflicts.sort((a, b) => b.written_ms - a.written_ms) };
}

/** @type {(note?: Content) => void} */
function clearReplicas(note) {
  ["agreement", "replicas", "conflicts"].forEach((id) => render(byId(id)));
  render(byId("key-note"), note);
}

// Returns whether the key should be read again.
/** @type {(query: string, isCurrent: () => boolean) => Promise<boolean>} */
async function refresh(query, isCurrent) {
  /** @type {Partial<Replicas> & {error?: ApiError}} */
  const result = await loadReplicas(query).catch((error) => ({ error }));
  if (!isCurrent()) {
    return false;
  }
  if (result.error) {
    clearReplicas(html("span.error", `${result.error.code} ${result.error.message}`));
    return result.error.status === 0 || result.error.status >= 500;
  }
  showReplicas(result);
  const isLarge = result.replicas.some(({ versions }) => versions?.some((one) => one.truncated));
  render(byId("key-note"), isLarge && "The value is large, so only Inspect refreshes it.");
  return !isLarge;
}

export async function inspect() {
  const mine = (watch = {});
  const query = queryOf(target());
  if (target().key === "") {
    return clearReplicas("Enter a key to see it on each replica. Inspecting repairs nothing.");
  }
  history.replaceState(null, "", `#${query}`);
  while (watch === mine && (document.hidden || await refresh(query, () => watch === mine))) {
    await new Promise((resolve) => { setTimeout(resolve, REFRESH_MS); });
  }
}

// Returns the tone of the outcome, its name, and the elements that show its content.
/** @type {(method: string, response: ApiResponse | ApiError) => [string, string, Content?]} */
function outcomeOf(method, response) {
  const error = response instanceof Error ? response : response.status >= 400 && errorOf(response);
  if (error?.code === "NOSUCHKEY") {
    return ["good", "no such key"];
  }
  if (error) {
    const isUnknown = !error.definite && method !== "GET";
    return [isUnknown ? "warn" : "bad", isUnknown ? "outcome unknown" : "failed",
      html("pre.value", escaped(utf8(`${error.code} ${error.message}`.trim()), '\n\t"\\'))];
  }
  const body = bodyOf(/** @type {ApiResponse} */ (response));
  return response.status === 300 ? ["warn", "siblings", body] : ["good", "OK", body];
}

/** @type {(response: Partial<ApiResponse>) => HTMLElement} */
function receiptOf(response) {
  const fields = response.headers?.get("Kvorum-Receipt")?.split("; ") ?? [];
  return html("p.fields", fields.map((field) => {
    const [, name, value] = field.match(/^([^=]*)=?(.*)$/);
    return html("span", html("small", `${name} `), name === "version" ? versionOf(value) : value);
  }));
}

/** @type {(method: string) => Promise<void>} */
async function request(method) {
  const { keyspace, key } = target();
  const { level: { value: chosen }, custom, via, value } = requestFields;
  const level = chosen === "other" ? custom.value.trim() : chosen;
  const token = SESSION_LEVELS.includes(level) && sessions.get(keyspace);
  const title = html("span", `${VERBS[method]} `, html("code", visible(utf8(key))),
    ` in ${keyspace}`, via.value && ` through node ${via.value}`);
  const item = html("li", html("h3", title, badge("", "waiting")));
  byId("receipts").prepend(item);
  byId("receipts").children[MAX_RECEIPTS]?.remove();
  const start = performance.now();
  const response = await send(directNodes(cluster).get(Number(via.value)) ?? "",
    `v1/kv/?${queryOf({ keyspace, key, level })}`, {
      method, headers: token ? { "Kvorum-Session": token } : {},
      body: method === "PUT" ? value.value : null,
    }).catch((error) => error);
  const elapsed = html("small", duration(1000 * (performance.now() - start)));
  if (SESSION_LEVELS.includes(level) && response.headers?.has("Kvorum-Session")) {
    sessions.set(keyspace, response.headers.get("Kvorum-Session"));
  }
  const [tone, outcome, content] = outcomeOf(method, response);
  item.replaceChildren(html("h3", title, elapsed, badge(tone, outcome)),
    html("div", content), receiptOf(response));
}

// `latest` is null if the user may not see the cluster; the inspector still works then.
/** @type {(latest: ?Cluster) => void} */
export function showKeyForms(latest) {
  cluster = latest;
  sawFault ||= cluster?.faults.length > 0;
  const keyspaces = cluster?.keyspaces ?? [];
  /** @type {(keyspace: Keyspace) => number} */
  const rank = ({ name }) => Number(/^db\d+$/.test(name));
  setOptions(keyFields.known,
    [...keyspaces].sort((a, b) => rank(a) - rank(b)).map(({ name }) => [name, name]));
  keyFields.known.value = keyFields.keyspace.value;
  keyFields.known.hidden = keyspaces.length === 0;
  keyFields.keyspace.hidden = keyspaces.length > 0;
  const core = keyspaces.find(({ name }) => name === keyFields.keyspace.value)?.core;
  const levels = LEVELS[core] ?? Object.values(LEVELS).flat();
  setOptions(requestFields.level,
    [["", "default"], ...levels.map((level) => [level, level]), ["other", "other…"]]);
  byId("custom-label").hidden = requestFields.level.value !== "other";
  const nodes = cluster ? [cluster.home, ...directNodes(cluster).keys()] : [];
  setOptions(requestFields.via, nodes.map((node) => [node, `node ${node}`]));
  byId("via-label").hidden = nodes.length < 2;
}

// Removes what the previous user has read.
export function resetInspector() {
  watch = null;
  sessions.clear();
  clearReplicas();
  render(byId("receipts"));
}

export function bindInspector() {
  const saved = new URLSearchParams(location.hash.slice(1));
  keyFields.keyspace.value = saved.get("keyspace") ?? "main";
  keyFields.key.value = saved.get("key") ?? "";
  keyFields.known.addEventListener("change", () => {
    keyFields.keyspace.value = keyFields.known.value;
    showKeyForms(cluster);
    inspect();
  });
  requestFields.level.addEventListener("change", () => showKeyForms(cluster));
  byId("key-form").addEventListener("submit", (event) => {
    event.preventDefault();
    inspect();
  });
  byId("request-form").addEventListener("submit", async (event) => {
    event.preventDefault();
    if (keyFields.key.form.reportValidity()) {
      inspect();
      await request(event.submitter.getAttribute("value"));
      inspect();
    }
  });
}
