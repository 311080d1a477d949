import assert from "node:assert/strict";
import Queue from "bull";
import { address, fail, forEachJob, jobs, payloadOf, perform } from "./jobs.js";

const queue = new Queue("jobs", { redis: address }).on("error", fail);

async function produce() {
  await forEachJob((job) =>
    queue.add(payloadOf(job), {
      jobId: `job-${job.number}`,
      delay: 1000 * job.delay,
      priority: job.urgent ? 1 : 0,
    }),
  );
  assert.equal(await queue.count(), jobs.length);
}

const work = () => queue.process(8, async (job) => job.data.echo ?? perform(job));

async function verify() {
  // A script publishes this event on the worker's node.
  const completed = new Promise((resolve) =>
    queue.on("global:completed", (id, result) => id === "echo" && resolve(result)),
  );
  await queue.registeredEvents.completed;
  await queue.add({ echo: 42 }, { jobId: "echo", delay: 100 });
  assert.equal(await completed, "42");
  while (await queue.getActiveCount());
  await forEachJob(async ({ number }) =>
    assert.equal((await queue.getJob(`job-${number}`)).returnvalue, 2 * number),
  );
  assert.equal(await queue.getCompletedCount(), jobs.length + 1);
}

await { produce, work, verify }[process.argv[2]]();
process.exit(0);
