// The interface to tests/e2e/queue_harness.py, which describes it.
import { appendFileSync, readFileSync } from "node:fs";

export const address = { host: "127.0.0.1", port: Number(process.env.PORT) };
export const jobs = JSON.parse(readFileSync("jobs.json"));

export const payloadOf = ({ number, size, delay }) => ({
  number,
  text: "x".repeat(size),
  due: Date.now() / 1000 + delay,
});

export async function perform({ data: { number, text, due } }) {
  appendFileSync("done.log", `${number} ${text.length} ${Date.now() / 1000 - due}\n`);
  return 2 * number;
}

export async function forEachJob(action) {
  for (let first = 0; first < jobs.length; first += 100)
    await Promise.all(jobs.slice(first, first + 100).map(action));
}

export function fail(error) {
  console.error(error);
  process.exit(1);
}
