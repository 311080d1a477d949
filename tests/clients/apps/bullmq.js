import assert from "node:assert/strict";
import { FlowProducer, Queue, QueueEvents, Worker } from "bullmq";
import { Cluster } from "ioredis";
import { address, fail, forEachJob, jobs, payloadOf, perform } from "./jobs.js";

const options = process.env.CLUSTER_MODE
  ? { connection: new Cluster([address]), prefix: "{bull}" }
  : { connection: address };
const queue = new Queue("jobs", options).on("error", fail);

async function produce() {
  // In BullMQ, jobs without a priority run first.
  await forEachJob((job) =>
    queue.add("job", payloadOf(job), {
      jobId: `job-${job.number}`,
      delay: 1000 * job.delay,
      priority: job.urgent ? 0 : 5,
    }),
  );
  if (!process.env.WORKERS_ARE_RUNNING) assert.equal(await queue.count(), jobs.length);
}

async function work() {
  const sum = async (job) => {
    if (job.data.flaky && job.attemptsMade === 0) throw new Error("the first attempt fails");
    return Object.values(await job.getChildrenValues()).reduce((a, b) => a + b, job.data.value);
  };
  const process = (job) => (job.name === "sum" ? sum(job) : perform(job));
  await new Worker("jobs", process, { ...options, concurrency: 8, autorun: false })
    .on("error", fail)
    .run();
}

async function verify() {
  const events = new QueueEvents("jobs", { ...options, lastEventId: "0" }).on("error", fail);
  const step = (data, rest) => ({ name: "sum", queueName: "jobs", data, ...rest });
  const children = [
    step({ value: 2 }),
    step({ value: 4, flaky: true }, { opts: { attempts: 2, backoff: 100 } }),
  ];
  const flow = await new FlowProducer(options).add(step({ value: 1 }, { children }));
  assert.equal(await flow.job.waitUntilFinished(events), 7);
  while (await queue.getActiveCount());
  await forEachJob(async ({ number }) =>
    assert.equal((await queue.getJob(`job-${number}`)).returnvalue, 2 * number),
  );
  assert.deepEqual(await queue.getJobCounts("completed", "failed"), {
    completed: jobs.length + 3,
    failed: 0,
  });
  await queue.obliterate();
  assert.equal(await queue.getCompletedCount(), 0);
}

await { produce, work, verify }[process.argv[2]]();
process.exit(0);
