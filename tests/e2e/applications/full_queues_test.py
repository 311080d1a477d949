"""A queue library fills a database to its own limit, and a worker that starts then empties it.

An application talks to the port in $PORT, and takes one argument:

    fill   enqueue numbered jobs of $JOB_BYTES until -OOM, and write their count to ./accepted
    work   run jobs, appending a line that begins with its number to ./done.log for each
"""
# Test group: processes

import re
import unittest

from queue_harness import ApplicationTest

KB = 1024
OTHER_DATA_BYTES = 2048 * KB


class FullQueue(ApplicationTest):
    def set_limit(self, size):
        self.assertEqual(self.cluster.ask(1, "KV.KEYSPACE", "ALTER", "main", f"maxmemory={size}"),
                         "OK")

    def used(self):
        self.cluster.ask(1, "DBSIZE")  # node 1 has then applied all writes
        return int(re.search(r"^used_memory:(\d+)", self.cluster.ask(1, "INFO", "memory"), re.M)[1])

    def fill(self, file, limit, **environment):
        self.application = file
        self.environment = {"JOB_BYTES": "500", **environment}
        self.set_limit(limit)
        self.run_to_end(file, "fill")
        self.accepted = int((self.folder / "accepted").read_text())
        self.assertGreater(self.accepted, 10)
        self.assertGreaterEqual(self.used(), limit)
        self.assertLess(self.used(), 1.03 * limit, "the producer has stopped at the limit")

    def work_off(self, running_jobs):
        """`running_jobs` is a command that counts the jobs that the worker has not finished."""
        (self.folder / "done.log").touch()
        self.workers = {}
        self.start_worker(2)
        self.await_jobs(self.accepted)
        self.await_workers(lambda: self.cluster.ask(1, *running_jobs) == 0, "the last job's end")
        done = (self.folder / "done.log").read_text().splitlines()
        self.assertEqual(sorted(int(line.split()[0]) for line in done), list(range(self.accepted)))

    def check(self, file, running_jobs, limit=256 * KB, **environment):
        self.fill(file, limit, **environment)
        self.work_off(running_jobs)

    def check_while_full(self, file, running_jobs, **environment):
        """Other data keeps the database at its limit until the last job has finished."""
        self.cluster.ask(1, "SET", "other", "x" * OTHER_DATA_BYTES)
        self.fill(file, OTHER_DATA_BYTES + 56 * KB, **environment)
        self.set_limit(OTHER_DATA_BYTES)
        self.work_off(running_jobs)


class BullMQ(FullQueue):
    running = ("LLEN", "bull:jobs:active")

    def test_empties_its_queue(self):
        self.check("full_bullmq.js", self.running, JOB_KINDS="plain,prioritized,delayed")

    def test_finishes_the_last_job(self):
        self.check_while_full("full_bullmq.js", self.running, JOB_KINDS="plain")

    def test_finishes_the_last_prioritized_job(self):
        self.check_while_full("full_bullmq.js", self.running, JOB_KINDS="prioritized")

    def test_finishes_the_last_delayed_job(self):
        self.check_while_full("full_bullmq.js", self.running, JOB_KINDS="delayed")


class Sidekiq(FullQueue):
    running = ("LLEN", "queue:default")

    def test_empties_its_queue(self):
        self.check("full_sidekiq.rb", self.running)

    def test_finishes_the_last_job(self):
        self.check_while_full("full_sidekiq.rb", self.running)

    def test_runs_the_jobs_that_become_due(self):
        self.check_while_full("full_sidekiq.rb", self.running, SCHEDULED_JOBS="5")

    def test_stops_scheduling_jobs_at_the_limit(self):
        self.cluster.ask(1, "RPUSH", "queue:other", "job")  # a list gives the database its reserve
        self.fill("full_sidekiq.rb", 256 * KB, SCHEDULED_JOBS="10000")
        self.assertEqual(self.cluster.ask(1, "ZADD", "retry", 1, "x" * 20 * KB), 1)


class Celery(FullQueue):
    running = ("HLEN", "unacked")

    def test_empties_its_queue(self):
        self.check("full_celery.py", self.running)

    def test_finishes_the_last_job(self):
        self.check_while_full("full_celery.py", self.running)


class RQ(FullQueue):
    running = ("ZCARD", "rq:wip:default")

    def test_empties_a_queue_whose_results_fit_below_the_ceiling(self):
        self.check("full_rq.py", self.running, 1024 * KB, JOB_BYTES="20000")

    def test_empties_a_queue_of_small_jobs_if_it_keeps_no_results(self):
        self.check("full_rq.py", self.running, 64 * KB, JOB_BYTES="100", RESULT_TTL="0")

    def test_finishes_the_last_job(self):
        self.check_while_full("full_rq.py", self.running)


if __name__ == "__main__":
    unittest.main(verbosity=2)
