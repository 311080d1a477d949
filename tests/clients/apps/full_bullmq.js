// BullMQ on its defaults, except that it finds stalled jobs sooner.
// tests/e2e/full_queue_harness.py describes the interface.
import { Queue, Worker } from "bullmq";
import { address, attempt, closeOnSigterm, produce, reportOnce } from "./full_jobs.js";

if (process.argv[2] === "produce") {
  const queue = new Queue("jobs", { connection: address }).on("error", reportOnce);
  await produce((data, options) => queue.add("job", data, options));
} else {
  const options = { connection: address, lockDuration: 10_000, stalledInterval: 2000 };
  closeOnSigterm(new Worker("jobs", attempt, options).on("error", reportOnce));
}
