// BullMQ on its defaults; `fill` sets removeOnComplete. full_queues_test.py has the interface.
import { randomBytes } from "node:crypto";
import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import { Queue, Worker } from "bullmq";
import Redis from "ioredis";

const connection = { host: "127.0.0.1", port: Number(process.env.PORT) };
const OPTIONS = {
  prioritized: { priority: 5 },
  scheduled: { delay: 1000 },
  fails: { attempts: 2 },
};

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

async function produce() {
  const queue = new Queue("jobs", { connection });
  for (const [number, text] of JSON.parse(readFileSync("jobs.json", "utf8")).entries()) {
    await queue.add("job", { number, text }, OPTIONS[text]);
  }
  await queue.close();
}

async function work() {
  const { RESULT_BYTES, RESULT_PORT } = process.env;
  const results = RESULT_PORT && new Redis(Number(RESULT_PORT), "127.0.0.1");
  const run = async ({ data, attemptsMade }) => {
    if (data.text === "writes") {
      await results.set(randomBytes((Number(RESULT_BYTES) * 3) >> 2).toString("base64"), 1);
    } else if (data.text === "fails" && attemptsMade === 0) {
      throw new Error("the first attempt fails");
    }
  };
  const record = (job) => appendFileSync("done.log", `${job.data.number}\n`);
  if (results) {
    // A paused worker gets errors when it asks for a job.
    const runAndRecord = (job) => run(job).then(() => record(job));
    new Worker("jobs", runAndRecord, { connection }).on("error", console.error);
  } else {
    // The event follows the script that finishes the job.
    new Worker("jobs", run, { connection }).on("completed", record).on("error", fail);
  }
}

await { fill, produce, work }[process.argv[2]]().catch(fail);
