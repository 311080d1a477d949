// Bull on its defaults. tests/e2e/full_queue_harness.py describes the interface.
import Queue from "bull";
import { address, attempt, closeOnSigterm, produce, reportOnce } from "./full_jobs.js";

const queue = new Queue("jobs", { redis: address }).on("error", reportOnce);

if (process.argv[2] === "produce") {
  await produce((data, options) => queue.add(data, options));
} else {
  closeOnSigterm(queue);
  await queue.process(attempt);
}
