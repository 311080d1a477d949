// BullMQ beside other applications. usage: shared_queue.js steady|full PORT [DATABASE PREFIX]
// It prints a line when it is ready, and takes the end of its input as the signal to finish.
import assert from "node:assert/strict";
import { once } from "node:events";
import { setTimeout as delay } from "node:timers/promises";
import { Queue, Worker } from "bullmq";

const [scenario, port, database = 2, prefix = "bull"] = process.argv.slice(2);
const connection = { host: "127.0.0.1", port: Number(port), db: Number(database) };
const JOBS = 20;
const PAUSE_MS = 50;

function fail(error) {
  console.error(error.stack);
  process.exit(1);
}

const openQueue = (name) => new Queue(name, { connection, prefix }).on("error", fail);
const openWorker = (name, perform, options) =>
  new Worker(name, perform, { connection, prefix, ...options }).on("error", fail);

function signalReady() {
  console.log("ready");
  return once(process.stdin.resume(), "end");
}

async function awaitCompleted(queue, count) {
  while ((await queue.getCompletedCount()) < count) await delay(PAUSE_MS);
}

async function steady() {
  const queue = openQueue("jobs");
  await openWorker("jobs", async (job) => 2 * job.data.number).waitUntilReady();
  signalReady();
  const ids = [];
  while (!process.stdin.readableEnded) {
    ids.push((await queue.add("job", { number: ids.length })).id);
    await delay(PAUSE_MS);
  }
  await awaitCompleted(queue, ids.length);
  for (const [number, id] of ids.entries())
    assert.equal((await queue.getJob(id)).returnvalue, 2 * number);
  console.log(ids.length);
}

async function full() {
  const queues = ["worked", "drained", "obliterated"].map(openQueue);
  const [worked, drained, obliterated] = queues;
  const jobs = Array.from({ length: JOBS }, (_, i) => ({ name: "job", opts: { priority: i % 2 } }));
  for (const queue of queues) await queue.addBulk(jobs);
  // One job is taken and abandoned, so only the check for stalled jobs can bring it back.
  assert.ok(await openWorker("worked", null, { lockDuration: 1 }).getNextJob("token"));
  await signalReady();

  await assert.rejects(worked.add("job", {}), /OOM/);
  await obliterated.obliterate();
  await drained.drain();
  openWorker("worked", async () => 1, { stalledInterval: 100 });
  await awaitCompleted(worked, JOBS);
  await delay(PAUSE_MS);
  assert.equal((await worked.clean(0, 0, "completed")).length, JOBS);
  for (const queue of queues) assert.equal(await queue.count(), 0);
  await assert.rejects(worked.add("job", {}), /OOM/, "the database was full throughout");
}

await { steady, full }[scenario]().catch(fail);
process.exit(0);
