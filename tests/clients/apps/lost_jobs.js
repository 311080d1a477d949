// The BullMQ application of bench/lost_jobs.py. Arguments: jobs, seconds, Sentinel ports.
// Prints "started", and the result as JSON once its input has ended and the queue is empty.
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { Queue, Worker } from "bullmq";

const [total, seconds, ...ports] = process.argv.slice(2).map(Number);
const backlog = Math.floor(total / 5);
const concurrency = 16;
// The worker is a little faster than the producer.
const jobMs = (850 * seconds * concurrency) / total;
const connection = () => ({
  name: "mymaster",
  sentinels: ports.map((port) => ({ host: "127.0.0.1", port })),
  sentinelCommandTimeout: 1000,
  retryStrategy: () => 100,
});
const ignore = () => {}; // errors are expected during a fault
const queue = new Queue("jobs", { connection: connection() }).on("error", ignore);
const runs = new Array(total).fill(0);

async function retry(action) {
  for (;;) {
    try {
      return await action();
    } catch {
      await sleep(250);
    }
  }
}
const add = (number) => retry(() => queue.add("job", { number }, { jobId: `job-${number}` }));

const added = Array.from({ length: backlog }, (_, number) => add(number));
await Promise.all(added);
new Worker(
  "jobs",
  async (job) => {
    runs[job.data.number]++;
    await sleep(jobMs);
  },
  {
    connection: connection(),
    concurrency,
    lockDuration: 8000,
    stalledInterval: 2000,
    maxStalledCount: 100,
    runRetryDelay: 250,
  },
).on("error", ignore);

console.log("started");
const start = performance.now();
for (let number = backlog; number < total; number++) {
  await sleep(
    Math.max(
      0,
      start + (1000 * seconds * (number - backlog)) / (total - backlog) - performance.now(),
    ),
  );
  added.push(add(number));
}
await Promise.all([...added, once(process.stdin.resume(), "end")]);
while (await retry(() => queue.getJobCountByTypes("waiting", "active", "delayed")))
  await sleep(250);

const count = (matches) => runs.filter(matches).length;
console.log(
  JSON.stringify({
    acknowledged: added.length,
    lost: count((n) => n === 0),
    repeated: count((n) => n > 1),
  }),
);
process.exit(0);
