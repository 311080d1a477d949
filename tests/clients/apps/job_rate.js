// For bench/queues.py: BullMQ jobs added and completed per second. Arguments: port, seconds.
import { setTimeout as sleep } from "node:timers/promises";
import { Queue, Worker } from "bullmq";

const [port, seconds] = process.argv.slice(2).map(Number);
const connection = { host: "127.0.0.1", port };
const name = `rate-${process.pid}`;
const queue = new Queue(name, { connection });
const add = () => queue.add("job", { text: "x".repeat(64) }, { removeOnComplete: true });
let completed = 0;

await Promise.all(Array.from({ length: 200 }, add));
new Worker(name, async () => {}, { connection, concurrency: 50 })
  .on("completed", () => {
    completed++;
    add();
  })
  .on("error", (error) => {
    console.error(error);
    process.exit(1);
  });

await sleep(1000); // warm-up
const [before, start] = [completed, performance.now()];
await sleep(1000 * seconds);
console.log((1000 * (completed - before)) / (performance.now() - start));
process.exit(0);
