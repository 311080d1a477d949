// A client for tests/e2e/survival_harness.py, which describes the interface.
import { appendFileSync } from "node:fs";
import { createRequire } from "node:module";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";

const require = createRequire(import.meta.url);
const [library, npmPackage] = process.argv.slice(2);
const { NAME, ROUTE, PORTS, JOB_SECONDS } = process.env;
const nodes = PORTS.split(",").map((port) => ({ host: "127.0.0.1", port: Number(port) }));
const report = (error) => console.error(`${error}`);

const ioredisOptions = ROUTE === "sentinel" ? { name: "mymaster", sentinels: nodes } : nodes[0];

function ioredis() {
  const { Cluster, Redis } = require(npmPackage);
  const client = ROUTE === "cluster" ? new Cluster(nodes) : new Redis(ioredisOptions);
  client.on("error", report);
  return (number) => client.rpush(NAME, number);
}

async function nodeRedis() {
  const { createClient, createCluster, createSentinel } = require(npmPackage);
  const urls = nodes.map(({ host, port }) => ({ url: `redis://${host}:${port}` }));
  const create = {
    haproxy: () => createClient(urls[0]),
    sentinel: () => createSentinel({ name: "mymaster", sentinelRootNodes: nodes }),
    cluster: () => createCluster({ rootNodes: urls }),
  }[ROUTE];
  const client = create().on("error", report);
  await client.connect();
  return (number) => client.rPush(NAME, number);
}

function bullmq() {
  // BullMQ loads whichever version is installed under the name "ioredis".
  const { Cluster } = require(npmPackage);
  require.cache[require.resolve("ioredis")] = require.cache[require.resolve(npmPackage)];
  const { Queue, Worker } = require("bullmq");
  const options = ROUTE === "cluster"
    ? { connection: new Cluster(nodes).on("error", report), prefix: "{bull}" }
    : { connection: ioredisOptions };
  new Worker(NAME, async ({ data }) => {
    await sleep(1000 * JOB_SECONDS);
    appendFileSync("done.log", `${data}\n`);
  }, options).on("error", report);
  const queue = new Queue(NAME, options).on("error", report);
  return (number) => queue.add("job", number);
}

const submit = await { ioredis, "node-redis": nodeRedis, bullmq }[library]();
for await (const number of createInterface({ input: process.stdin }))
  await submit(number).then(() => console.log("ok"), (error) => {
    report(error);
    console.log("failed");
  });
