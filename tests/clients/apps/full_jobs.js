// The interface to tests/e2e/full_queue_harness.py, which describes it.
import { appendFileSync, existsSync } from "node:fs";
import { createInterface } from "node:readline";
import { setTimeout as delay } from "node:timers/promises";

export const address = { host: "127.0.0.1", port: Number(process.env.PORT) };
const OPTIONS = {
  prioritized: { priority: 5 },
  scheduled: { delay: 1000 },
  retried: { attempts: 2 },
};
const reported = new Set();

export async function attempt({ data: { number, kind }, attemptsMade }) {
  appendFileSync("started.log", `${number}\n`);
  while (existsSync("hold")) await delay(50);
  if (kind === "retried" && attemptsMade === 0) throw new Error("the first attempt fails");
  appendFileSync("done.log", `${number}\n`);
  if (kind === "failing") throw new Error("the job fails");
}

export async function produce(enqueue) {
  for await (const line of createInterface({ input: process.stdin })) {
    const [number, kind, payload] = line.split(" ");
    try {
      await enqueue({ number, kind, payload }, OPTIONS[kind]);
      console.log("accepted");
    } catch (error) {
      console.log(JSON.stringify(error.message));
    }
  }
}

// A paused worker gets the same error whenever it asks for a job.
export function reportOnce({ message }) {
  if (!reported.has(message)) console.error(message);
  reported.add(message);
}

export function closeOnSigterm(worker) {
  process.once("SIGTERM", () => worker.close().then(() => process.exit(0)));
}
