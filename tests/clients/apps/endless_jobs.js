// A BullMQ producer and worker in cluster mode. Arguments: the first job's number, HOST:PORT...
// Prints "count N" when job N is enqueued, and appends N to ./done.log when it runs.
import { appendFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Queue, Worker } from "bullmq";
import { Cluster } from "ioredis";

const [first, ...nodes] = process.argv.slice(2);
const report = (error) => console.log(`${error}`);
// A machine without power resets no connections, so only timeouts end them.
const redisOptions = { connectTimeout: 1000, socketTimeout: 4000 };
const connection = new Cluster(nodes, { redisOptions }).on("error", report);
const options = { connection, prefix: "{bull}" };
const queue = new Queue("jobs", options).on("error", report);

new Worker("jobs", async (job) => appendFileSync("done.log", `${job.data.number}\n`), {
  ...options,
  concurrency: 4,
  drainDelay: 1,
  lockDuration: 4000,
  stalledInterval: 2000,
  maxStalledCount: 100,
  runRetryDelay: 250,
}).on("error", report);

for (let number = Number(first); ; await sleep(40)) {
  // The delays keep a backlog in the queue.
  await queue
    .add("job", { number }, { jobId: `job-${number}`, delay: 2000 * (number % 2) })
    .then(() => console.log(`count ${number++}`), report);
}
