// Leads through a guided experiment. The key inspector shows its key and its receipts.

import { call, directNodes } from "./api.js";
import { queryOf, utf8 } from "./bytes.js";
import { byId, html, onButton, render, sentence } from "./dom.js";
import { EXPERIMENTS } from "./experiments.js";
import { request, showKey } from "./key_view.js";
import { namedFirst } from "./keyspace_field.js";
import { isIsolated, sendFault } from "./link_map.js";
import { may, mayUse } from "./permissions.js";
import { areConcurrent } from "./vector_view.js";

/** @import { Bench, Step } from "./experiments.js" */
/**
 * @typedef {object} Run
 * @property {string} name
 * @property {string} keyspace
 * @property {string} key
 * @property {Bench} bench
 * @property {Step[]} steps
 * @property {string[]} results  of the steps that have succeeded
 * @property {boolean} [isInterrupted]  its faults have ended early
 */

const MIN_REPLICAS = 3;
const KEY_PREFIX = "experiment:kvorum:";  // the advisor ignores these keys
const KEY_TTL_MS = "3600000";
// The page renews its faults, so they soon end if it is closed or its user is deleted.
const FAULT_DURATION = "30s";
const FAULT_RENEWAL_MS = 10000;
/** @type {Record<string, string>} */
const FAILURES = { next: "The step did not go as expected", end: "Some links are still cut" };

/** @type {?Cluster} */
let cluster = null;
/** @type {?Run} */
let run = null;
let isBusy = false;
let problem = "";
/** @type {?string} */
let unstartable = null;  // the experiment of which `problem` says that it cannot start

class Interruption extends Error {}

// Why no experiment can start now, or "".
function obstacle() {
  if (cluster.nodes.length < MIN_REPLICAS) {
    return "The experiments need three nodes.";
  }
  if (!cluster.fault_injection) {
    return "The experiments need nodes that run with `--faults`.";
  }
  if (!["faults", "inspect", "read", "write"].every(may)) {
    return "The experiments need the permissions to inspect, read, write and inject faults.";
  }
  if (directNodes(cluster).size === 0) {
    return "The experiments need direct access to the other nodes, without a proxy or tunnel.";
  }
  return cluster.faults.length > 0 ? "Heal all links to start an experiment." : "";
}

// `bases` has the base URL of each node.
/** @param {Map<number, string>} bases */
function isolator(bases) {
  /** @type {Map<number, number>} */
  const isolated = new Map();  // with the timer that renews the node's faults
  /** @type {Promise<unknown>} */
  let last = Promise.resolve();
  // A sign-out may reconnect in the middle of a step or of a renewal.
  /** @type {(change: () => Promise<unknown>) => Promise<void>} */
  const inTurn = async (change) => { await (last = last.then(change, change)); };
  /** @type {(node: number) => Promise<boolean>} */
  const isCut = async (node) => isIsolated(await call(bases.get(node), "v1/cluster"), node);
  /** @type {(node: number) => Promise<void>} */
  const cut = (node) => sendFault(`cut ${node} * for ${FAULT_DURATION}`);
  /** @type {(node: number) => Promise<void>} */
  const renew = (node) =>
    inTurn(async () => isolated.has(node) && await isCut(node) && cut(node)).catch(() => {});
  return {
    isolate: (/** @type {number[]} */ ...nodes) => inTurn(() => Promise.all(nodes.map((node) => {
      clearInterval(isolated.get(node));
      isolated.set(node, setInterval(() => renew(node), FAULT_RENEWAL_MS));
      return cut(node);
    }))),
    reconnect: () => inTurn(async () => {
      isolated.forEach((timer) => clearInterval(timer));
      for (const node of isolated.keys()) {
        await sendFault(`heal ${node} *`);
        isolated.delete(node);
      }
    }),
    // A step would explain its result by an isolation that no longer exists.
    checkIsolation: () => Promise.all([...isolated.keys()].map(async (node) => {
      if (!await isCut(node)) {
        throw new Interruption(`the links of node ${node} were healed too early`);
      }
    })),
  };
}

/** @type {(keyspace: string, key: string) => Promise<Bench>} */
async function prepareBench(keyspace, key) {
  const bases = new Map([[cluster.home, ""], ...directNodes(cluster)]);
  /** @type {(node: number) => Promise<Replica[]>} */
  const replicasAt = async (node) =>
    (await call(bases.get(node), `v1/replicas/?${queryOf({ keyspace: utf8(keyspace), key })}`))
      .replicas;
  const replicas = await replicasAt(cluster.home);
  if (replicas.length < MIN_REPLICAS ||
      replicas.some(({ node, error }) => error || !bases.has(node))) {
    throw new Error(`it needs at least three replicas in ${keyspace}, and all must be up`);
  }
  const { isolate, reconnect, checkIsolation } = isolator(bases);
  /** @type {(method: string, node: number, level: string, value?: string) =>
   *    Promise<ApiResponse>} */
  async function ask(method, node, level, value) {
    await checkIsolation();
    const response = await request({ method, keyspace, key, node, level, value },
      method === "PUT" ? { ttl_ms: KEY_TTL_MS } : {});
    if (response instanceof Error) {
      throw response;
    }
    return response;
  }
  return {
    nodes: replicas.map(({ node }) => node).sort((a, b) => a - b),
    isolate,
    reconnect,
    read: (node, level) => ask("GET", node, level),
    write: (node, level, value) => ask("PUT", node, level, value),
    areConcurrent: async (...nodes) => {
      await checkIsolation();
      const [a, b] = await Promise.all(nodes.map(async (id) =>
        (await replicasAt(id)).find(({ node }) => node === id)));
      return areConcurrent(a, b);
    },
    agreedValues: async () => {
      const all = (await replicasAt(cluster.home)).map(({ versions, error }) =>
        (error ? null : (versions ?? []).map(({ value }) => value).sort()));
      if (all.some((values) => !values || JSON.stringify(values) !== JSON.stringify(all[0]))) {
        throw new Error("the replicas do not agree");
      }
      return all[0];
    },
  };
}

// It changes nothing, and throws if the experiment cannot start.
/** @type {(name: string) => Promise<{keyspace: string, key: string, bench: Bench}>} */
async function prepare(name) {
  const { fits, needs } = EXPERIMENTS[name];
  const keyspace = namedFirst(cluster.keyspaces).find((one) => fits(one) && mayUse(one.name));
  if (!keyspace) {
    throw new Error(`it needs ${needs}`);
  }
  // A new key, so that nobody's data is replaced.
  const key = KEY_PREFIX + crypto.getRandomValues(new Uint32Array(1))[0].toString(36);
  return { keyspace: keyspace.name, key, bench: await prepareBench(keyspace.name, key) };
}

/** @type {(name: string) => Promise<void>} */
async function start(name) {
  await stopExperiment();
  const { keyspace, key, bench } = await prepare(name);
  showKey(keyspace, key);
  run = { name, keyspace, key, bench, steps: EXPERIMENTS[name].steps(bench), results: [] };
}

// Withdraws the message that an experiment cannot start, once it can.
async function recheck() {
  const [name, shown] = [unstartable, problem];
  unstartable = null;
  const error = await prepare(name).then(/** @returns {null} */ () => null, (failure) => failure);
  if (problem === shown) {
    [unstartable, problem] = error ? [name, shown] : [null, ""];
  }
}

/** @type {(current: Run) => Promise<void>} */
async function advance({ keyspace, key, steps, results }) {
  showKey(keyspace, key);
  results.push(await steps[results.length].run());
}

export async function stopExperiment() {
  await run?.bench.reconnect();
  run = null;
}

/** @type {(action: string, text: string, isPrimary?: boolean) => HTMLElement} */
const button = (action, text, isPrimary) => html(isPrimary ? "button.primary" : "button",
  { type: "button", "data-action": action, "aria-disabled": String(isBusy) }, text);

function draw() {
  const done = run?.results.length;
  const isComplete = done === run?.steps.length;
  const hindrance = run ? "" : obstacle();
  render(byId("experiment-name"), run && EXPERIMENTS[run.name].title);
  render(byId("experiment-hint"), !run && sentence(hindrance ||
    "Each one isolates nodes of this cluster, a step at a time, and writes a key of its own."));
  render(byId("experiment-steps"), run?.steps.map(({ text }, i) =>
    html(i < done ? "li.done" : i === done ? "li.next" : "li", html("p", sentence(text)),
      html("p.outcome", run.results[i]))));
  render(byId("experiment-error"), problem);
  render(byId("experiment-buttons"), run
    ? [run.isInterrupted ? button(run.name, "Start again", true)
      : !isComplete && button("next", isBusy ? "Running…" : `Run step ${done + 1}`, true),
    button("end", isComplete ? "Close" : "Stop and reconnect")]
    : !hindrance && Object.entries(EXPERIMENTS).map(([name, { title }]) => button(name, title)));
}

/** @type {(latest: Cluster) => void} */
export function showExperiments(latest) {
  cluster = latest;
  if (unstartable) {
    recheck();
  }
  draw();
}

export function bindExperiments() {
  onButton("experiment-buttons", async ({ action }) => {
    if (isBusy) {
      return;
    }
    [isBusy, problem, unstartable] = [true, "", null];
    draw();
    try {
      await (action === "next" ? advance(run) : action === "end" ? stopExperiment()
        : start(action));
    } catch (error) {
      problem = `${FAILURES[action] ?? "The experiment cannot start"}: ${error.message}.`;
      unstartable = run || error.status === 403 ? null : action;
      if (run && error instanceof Interruption) {
        run.isInterrupted = true;
      }
    }
    isBusy = false;
    draw();
  });
}
