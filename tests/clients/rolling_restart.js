// Current node-redis with its default settings, while each node is stopped and started in turn.
// Arguments: the kvorum program, the cluster's data directory, and the ports of its nodes.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { setTimeout as pause } from "node:timers/promises";
import { promisify } from "node:util";
import { createClient } from "redis";

const [program, data, ...ports] = process.argv.slice(2);
const DEADLINE_MS = 60000;

function connect(node, { path = "", ...options } = {}) {
  const client = createClient({ url: `redis://127.0.0.1:${ports[node - 1]}${path}`, ...options });
  client.errors = [];
  return client.on("error", (error) => client.errors.push(error)).connect();
}

function cluster(...args) {
  return promisify(execFile)(program, ["cluster", ...args.map(String), "--data", data]);
}

// An error counts as "not yet".
async function waitFor(what, condition) {
  const deadline = Date.now() + DEADLINE_MS;
  while (!(await condition().catch(() => false))) {
    assert.ok(Date.now() < deadline, `gave up waiting for ${what}`);
    await pause(20);
  }
}

const plain = await connect(1);
const selected = await connect(1);
await selected.select(1);
await selected.set("database", "1");
const returned = await connect(1, { path: "/1" });
await returned.select(0);
await returned.set("database", "0");
const subscriber = await connect(1);
const heard = new Set();
await subscriber.subscribe("news", (message) => heard.add(message));
await subscriber.pSubscribe("sport.*", (message) => heard.add(message));
const caching = await connect(1, { clientSideCache: { maxEntries: 100 } });
await plain.set("cached", "round 0");
assert.equal(await caching.get("cached"), "round 0");

// Node 1 comes twice, because a client's second handshake differs from its first.
for (const [index, node] of [1, 2, 3, 1].entries()) {
  const round = `round ${index + 1}`;
  await cluster("kill", node);
  await cluster("restart", node);
  const other = await connect(node);
  await waitFor("the restarted node", () => other.set("cached", round));
  await waitFor("the clients", async () => selected.isReady && returned.isReady);
  await waitFor("their node", () => selected.exists("database"));
  assert.equal(await selected.get("database"), "1");
  if (index === 0) {
    // Its later handshakes look like those of a client without a database in its options.
    assert.equal(await returned.get("database"), "0");
  }
  for (const channel of ["news", "sport.results"]) {
    await waitFor(`a message on ${channel}`, async () => {
      await other.publish(channel, `${channel} ${round}`);
      return heard.has(`${channel} ${round}`);
    });
  }
  await waitFor("the invalidation", async () => (await caching.get("cached")) === round);
  assert.equal(await plain.incr("rounds"), index + 1);
  other.destroy();
}

assert.ok(caching.clientSideCache.size() > 0, "the cache is in use");
assert.deepEqual(plain.errors, [], "a connection without state moves without an error");
for (const client of [plain, selected, returned, subscriber, caching]) {
  client.destroy();
}
