// Requests to the HTTP API. The credentials stay in this page's memory.

const STATUS_TIMEOUT_MS = 3000;
const REQUEST_TIMEOUT_MS = 30000;
// After failed logins, a node delays the first request of each connection (model/login_delay.h).
const MAX_LOGIN_DELAY_MS = 3000;
const ABSENCES = ["node-down", "zone-down", "majority-lost"];  // kinds of problems

/** @type {?string} */
let authorization = null;
/** @type {(error: ApiError) => void} */
let reject;

export class ApiError extends Error {
  /** @param {number} status @param {{code: string, message: string, definite: boolean}} body */
  constructor(status, { code, message, definite }) {
    super(message);
    this.status = status;
    this.code = code;
    this.definite = definite;
  }
}

/** @type {(user: ?string, password?: string) => void} */
export function setLogin(user, password) {
  const bytes = new TextEncoder().encode(`${user}:${password}`);
  authorization = user === null ? null : `Basic ${btoa(String.fromCharCode(...bytes))}`;
}

// `handle` is called whenever this page's node rejects the credentials.
/** @type {(handle: (error: ApiError) => void) => void} */
export function onRejection(handle) {
  reject = handle;
}

// `base` is "" for this page's node. Throws an ApiError of status 0 if there is no response.
/** @type {(base: string, path: string, options?: ApiOptions) => Promise<ApiResponse>} */
export async function send(base, path, { timeoutMs = REQUEST_TIMEOUT_MS, ...options } = {}) {
  const headers = { ...options.headers, ...(authorization && { Authorization: authorization }) };
  try {
    const response = await fetch(base + path, {
      ...options, headers, credentials: "omit", cache: "no-store",
      signal: AbortSignal.timeout(timeoutMs + (authorization ? MAX_LOGIN_DELAY_MS : 0)),
    });
    const bytes = new Uint8Array(await response.arrayBuffer());
    const text = new TextDecoder().decode(bytes);
    const result = { status: response.status, headers: response.headers, bytes, text };
    if (result.status === 401 && base === "") {
      reject(errorOf(result));
    }
    return result;
  } catch {
    throw new ApiError(0, { code: "", message: "the node did not respond", definite: false });
  }
}

/** @type {(response: ApiResponse) => ApiError} */
export function errorOf({ status, text }) {
  try {
    return new ApiError(status, JSON.parse(text));
  } catch {
    return new ApiError(status, { code: "", message: `HTTP status ${status}`, definite: false });
  }
}

// The error of a request that failed or got no response.
/** @type {(outcome: ApiResponse | ApiError) => ?ApiError} */
export const failureOf = (outcome) =>
  (outcome instanceof ApiError ? outcome : outcome.status >= 400 ? errorOf(outcome) : null);

/** @type {(base: string, path: string, options?: ApiOptions) => Promise<any>} */
export async function call(base, path, options) {
  const response = await send(base, path, options);
  if (response.status >= 400) {
    throw errorOf(response);
  }
  return response.text ? JSON.parse(response.text) : null;
}

// Loads a path repeatedly between start() and stop(), and passes each result or ApiError to `show`.
// A rejected request is not repeated, because each one counts in the ACL log.
/** @type {(path: string, intervalMs: number, show: (result: any) => void) => Poller} */
export function poller(path, intervalMs, show) {
  /** @type {?object} */
  let running = null;  // identifies the loop
  async function start() {
    const mine = (running = {});
    while (running === mine) {
      const result = document.hidden ? null : await call("", path).catch((error) => error);
      if (result && running === mine) {
        show(result);
      }
      if (result?.status === 401 || result?.status === 403) {
        return;
      }
      await new Promise((resolve) => { setTimeout(resolve, intervalMs); });
    }
  }
  return { start, stop: () => { running = null; } };
}

/** @type {(error: ApiError) => string} */
export const describeError = ({ code, message }) => `${code} ${message}`.trim();

/** @type {(cluster: Cluster, node: number) => ?string} */
export function consoleUrl(cluster, node) {
  const address = cluster.consoles.find((one) => one.node === node);
  return address ? `${location.protocol}//${address.host}:${address.port}/` : null;
}

// The other nodes that this page may call directly, as a map from id to base URL. Nodes allow
// that only with --faults. Behind a proxy or a tunnel, their addresses would not be valid here.
/** @type {(cluster: ?Cluster) => Map<number, string>} */
export function directNodes(cluster) {
  const own = cluster?.consoles.find((one) => one.node === cluster.home);
  const host = location.hostname === "localhost" ? "127.0.0.1" : location.hostname;
  if (!cluster?.fault_injection || own?.port !== Number(location.port) ||
      ![host, location.hostname].includes(own.host)) {
    return new Map();
  }
  return new Map(cluster.consoles
    .filter(({ node }) => node !== cluster.home && cluster.nodes.some(({ id }) => id === node))
    .map(({ node }) => [node, consoleUrl(cluster, node)]));
}

/** @type {(base: string) => Promise<Cluster>} */
async function fetchCluster(base) {
  const cluster = await call(base, "v1/cluster", { timeoutMs: STATUS_TIMEOUT_MS });
  const health = await call(base, "v1/health", { timeoutMs: STATUS_TIMEOUT_MS });
  return { ...cluster, home: cluster.status.node.node, health };
}

// Replaces what `cluster` says about a node with that node's own view.
/** @type {(cluster: Record<string, any>, id: number, theirs: Record<string, any>) => void} */
function adopt(cluster, id, theirs) {
  const owners = { nodes: "id", links: "from", faults: "node", staleness: "replica" };
  for (const [list, owner] of Object.entries(owners)) {
    cluster[list] = [...cluster[list].filter((/** @type {any} */ one) => one[owner] !== id),
      ...theirs[list].filter((/** @type {any} */ one) => one[owner] === id)]
      .sort((a, b) => a[owner] - b[owner]);
  }
}

// What remains of a problem of absent nodes if only these are down.
/** @type {(problem: Problem, nodes: number[]) => Problem} */
function narrowed(problem, nodes) {
  const [names, verb] = nodes.length > 1 ? [`s ${nodes.join(", ")}`, "are"] : [` ${nodes}`, "is"];
  const options = problem.remedy.match(/`kvorum cluster restart \d+( [^`]*)`/)?.[1];
  const restart = options === undefined ? ""
    : ` In a local cluster, \`kvorum cluster restart ${nodes[0]}${options}\` starts node ` +
      `${nodes[0]}.`;
  return {
    ...problem, nodes, cause: `Node${names} ${verb} down or unreachable.`,
    remedy: `Start node${names}, or repair the network.${restart}`,
  };
}

// A node takes an isolated node for dead, because the fault is stored at the isolated one.
/** @type {(health: Health, theirs: Health) => void} */
function adoptHealth(health, theirs) {
  const node = health.nodes.find(({ id }) => id === theirs.node);
  const fault = theirs.problems.find(({ kind, severity }) =>
    kind === "fault" && severity !== "notice");
  if (node?.state !== "down" || !fault) {
    return;
  }
  node.state = "unreachable";
  health.problems = health.problems.flatMap((problem) => {
    if (!ABSENCES.includes(problem.kind) || !problem.nodes.includes(node.id)) {
      return problem;
    }
    const explained = { ...fault, severity: problem.severity, effect: problem.effect };
    const down = problem.nodes.filter((id) => id !== node.id);
    return down.length > 0 ? [{ ...explained, effect: "" }, narrowed(problem, down)] : explained;
  });
}

// Fails if the node is down or needs other credentials. It needs no permission.
/** @type {() => Promise<UserPermissions>} */
export const fetchPermissions = () => call("", "v1/permissions", { timeoutMs: STATUS_TIMEOUT_MS });

// The cluster as this page's node sees it, completed by the nodes that it does not hear.
/** @type {() => Promise<Cluster>} */
export async function loadCluster() {
  const cluster = await fetchCluster("");
  const direct = directNodes(cluster);
  const silent = cluster.nodes.filter(({ id, reporting }) => direct.has(id) &&
    (!reporting || cluster.health.nodes.some((one) => one.id === id && one.state === "down")));
  const views = await Promise.all(silent.map(({ id }) =>
    fetchCluster(direct.get(id)).catch(/** @returns {null} */ () => null)));
  views.forEach((theirs, i) => {
    if (theirs?.cluster === cluster.cluster && theirs.home === silent[i].id) {
      adopt(cluster, theirs.home, theirs);
      adoptHealth(cluster.health, theirs.health);
    }
  });
  return cluster;
}
