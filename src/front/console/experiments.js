// The guided experiments: what each step does, and which result it must have.

import { describeError, errorOf } from "./api.js";

/**
 * @typedef {object} Bench  What a step may do with the experiment's key.
 * @property {number[]} nodes  those that have a replica of it
 * @property {(...nodes: number[]) => Promise<void>} isolate
 * @property {() => Promise<void>} reconnect
 * @property {(node: number, level: string) => Promise<ApiResponse>} read
 * @property {(node: number, level: string, value: string) => Promise<ApiResponse>} write
 * @property {(a: number, b: number) => Promise<boolean>} areConcurrent
 * @property {() => Promise<string[]>} agreedValues  sorted; fails while the replicas differ
 */
/** @typedef {{text: string, run: () => Promise<string>}} Step  `run` describes its result. */
/**
 * @typedef {object} Experiment
 * @property {string} title
 * @property {string} needs
 * @property {(keyspace: Keyspace) => boolean} fits
 * @property {(bench: Bench) => Step[]} steps
 */

const CONVERGENCE_TIMEOUT_MS = 20000;
const RETRY_MS = 300;

/** @type {(response: ApiResponse) => string} */
const describe = (response) =>
  (response.status >= 400 ? describeError(errorOf(response)) : `"${response.text}"`);

/** @type {(response: ApiResponse, value?: string) => void} */
function expectSuccess(response, value) {
  if (response.status >= 400 || (value !== undefined && response.text !== value)) {
    throw new Error(`the reply was ${describe(response)}`);
  }
}

// Returns the error of a request for which too few nodes were reachable.
/** @type {(response: ApiResponse) => import("./api.js").ApiError} */
function expectUnavailable(response) {
  const error = errorOf(response);
  if (!["NOQUORUM", "NOLEADER", "TIMEOUT", "UNKNOWN"].includes(error.code)) {
    throw new Error(response.status < 400 ? "it succeeded" : `the reply was ${describe(response)}`);
  }
  return error;
}

// Repeats an attempt while the links come up again.
/** @type {<T>(attempt: () => Promise<T>) => Promise<T>} */
async function eventually(attempt) {
  const deadline = performance.now() + CONVERGENCE_TIMEOUT_MS;
  for (;;) {
    try {
      return await attempt();
    } catch (error) {
      if (performance.now() > deadline) {
        throw error;
      }
    }
    await new Promise((resolve) => { setTimeout(resolve, RETRY_MS); });
  }
}

/** @type {(read: () => Promise<ApiResponse>, value?: string) => Promise<ApiResponse>} */
const readEventually = (read, value) => eventually(async () => {
  const response = await read();
  expectSuccess(response, value);
  return response;
});

/** @type {(response: ApiResponse, ...values: string[]) => void} */
function expectOneOf(response, ...values) {
  if (!values.includes(response.text)) {
    throw new Error(`the reply was ${describe(response)}`);
  }
}

/** @type {(bench: Bench, node: number) => Step} */
const isolation = (bench, node) => ({
  text: `Isolate node ${node}.`,
  run: () => bench.isolate(node).then(() => "Its links are cut, but clients still reach it."),
});

/** @type {(bench: Bench, node: number, level: string, value: string, result: string) => Step} */
const writing = (bench, node, level, value, result) => ({
  text: `Write "${value}" through node ${node} at the level \`${level}\`.`,
  run: () => bench.write(node, level, value).then(expectSuccess).then(() => result),
});

/** @type {(bench: Bench, node: number, level: string, value: string, result: string) => Step} */
const reading = (bench, node, level, value, result) => ({
  text: `Read through node ${node} at the level \`${level}\`.`,
  run: async () => {
    expectSuccess(await bench.read(node, level), value);
    return `"${value}". ${result}`;
  },
});

/** @type {(bench: Bench, node: number, level: string, result: string) => Step} */
const refusedRead = (bench, node, level, result) => ({
  text: `Read through node ${node} at the level \`${level}\`.`,
  run: async () => `${expectUnavailable(await bench.read(node, level)).code}. ${result}`,
});

/** @type {(bench: Bench) => Step[]} */
function staleRead(bench) {
  const [near, far] = [bench.nodes[0], bench.nodes.at(-1)];
  return [
    writing(bench, near, "all", "old", "OK. The inspector shows it on every replica."),
    isolation(bench, far),
    writing(bench, near, "quorum", "new", `OK. A majority has it, and node ${far} is behind.`),
    reading(bench, far, "one", "old", "The read is stale: it missed an acknowledged write."),
    refusedRead(bench, far, "quorum", "A quorum read fails rather than return a stale value."),
    {
      text: `Reconnect node ${far}, and read there at the level \`one\` again.`,
      run: async () => {
        await bench.reconnect();
        await readEventually(() => bench.read(far, "one"), "new");
        return '"new". The replicas have converged, which is all that this level promises.';
      },
    }];
}

/** @type {(bench: Bench) => Step[]} */
function conflict(bench) {
  const [near, far] = [bench.nodes[0], bench.nodes.at(-1)];
  return [
    isolation(bench, far),
    writing(bench, near, "one", "tea", `OK. Node ${far} does not hear of it.`),
    writing(bench, far, "one", "coffee", "OK. Both sides of the partition accept writes."),
    {
      text: `Compare the version vectors of nodes ${near} and ${far}.`,
      run: async () => {
        if (!await bench.areConcurrent(near, far)) {
          throw new Error("one of them has seen both writes");
        }
        return "Each has a write that the other lacks, so the inspector calls them concurrent.";
      },
    },
    {
      text: `Reconnect node ${far}, and read at the level \`all\`.`,
      run: async () => {
        await bench.reconnect();
        const response = await readEventually(() => bench.read(near, "all"));
        const hasSiblings = response.status === 300;
        if (!hasSiblings) {
          expectOneOf(response, "tea", "coffee");
        }
        const kept = (await eventually(bench.agreedValues)).join(", ");
        if (kept !== (hasSiblings ? "coffee, tea" : response.text)) {
          throw new Error(`the replicas have "${kept}"`);
        }
        return hasSiblings
          ? "Both values. This keyspace keeps them as siblings, for the application to merge."
          : `${describe(response)}. Every replica keeps this value. The other write was ` +
            "acknowledged too, but has lost the conflict.";
      },
    }];
}

/** @type {(bench: Bench) => Step[]} */
function lostMajority(bench) {
  const { nodes } = bench;
  const [near] = nodes;
  const [far, ...others] = nodes.slice(Math.floor(nodes.length / 2)).reverse();
  return [
    isolation(bench, far),
    writing(bench, near, "linearizable", "first",
      `OK. ${nodes.length - 1} of ${nodes.length} nodes are a majority.`),
    {
      text: `Also isolate node${others.length > 1 ? "s" : ""} ${others.join(", ")}.`,
      run: () => bench.isolate(...others).then(() => "No majority of the nodes is connected now."),
    },
    {
      text: `Write "second" through node ${near}. It waits for a majority until its timeout.`,
      run: async () => {
        const { code, definite } =
          expectUnavailable(await bench.write(near, "linearizable", "second"));
        return `${code}. The write is not acknowledged, ` +
          (definite ? "and changed nothing." : "but may take effect when a majority is back.");
      },
    },
    refusedRead(bench, near, "linearizable", "The node cannot tell whether its value is current."),
    reading(bench, near, "sequential", "first", "This level needs only the node's own replica."),
    {
      text: "Reconnect the nodes, and read at the level `linearizable`.",
      run: async () => {
        await bench.reconnect();
        const response = await readEventually(() => bench.read(far, "linearizable"));
        expectOneOf(response, "first", "second");
        return `${describe(response)}. There is a leader again, and no acknowledged write is lost.`;
      },
    }];
}

/** @type {Record<string, Experiment>} */
export const EXPERIMENTS = {
  "stale-read": {
    title: "A stale read", steps: staleRead, needs: "a leaderless keyspace with W below N",
    fits: ({ core, n, w }) => core === "leaderless" && w < n,
  },
  conflict: {
    title: "A conflict", steps: conflict, needs: "a leaderless keyspace with W = 1",
    fits: ({ core, w }) => core === "leaderless" && w === 1,
  },
  "lost-majority": {
    title: "A lost majority", steps: lostMajority, needs: "an ordered keyspace",
    fits: ({ core }) => core === "ordered",
  },
};
