// BullMQ with removeOnComplete. tests/e2e/applications/full_queues_test.py describes the interface.
import { appendFileSync, writeFileSync } from "node:fs";
import { Queue, Worker } from "bullmq";

const connection = { host: "127.0.0.1", port: Number(process.env.PORT) };
const OPTIONS = { plain: {}, prioritized: { priority: 5 }, delayed: { delay: 1000 } };

function fail(error) {
  console.error(error.stack);
  process.exit(1);
}

async function fill() {
  const queue = new Queue("jobs", { connection, defaultJobOptions: { removeOnComplete: true } });
  const kinds = process.env.JOB_KINDS.split(",");
  const text = "x".repeat(Number(process.env.JOB_BYTES));
  for (let number = 0; ; number++) {
    try {
      await queue.add("job", { number, text }, OPTIONS[kinds[number % kinds.length]]);
    } catch (error) {
      if (!error.message.includes("OOM")) throw error;
      writeFileSync("accepted", String(number));
      return queue.close();
    }
  }
}

async function work() {
  // The event follows the script that finishes the job.
  new Worker("jobs", async () => {}, { connection })
    .on("completed", (job) => appendFileSync("done.log", `${job.data.number}\n`))
    .on("error", fail);
}

await { fill, work }[process.argv[2]]().catch(fail);
