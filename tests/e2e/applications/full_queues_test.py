"""Queue libraries lose no job at any limit, and empty a queue that their producers have filled.

The table has a class for each limit and address of the producers, and a test for each library.
To run one cell, or one row:

    ./dev e2e full_queues -k FullDiskSameAddress.test_sidekiq
    ./dev e2e full_queues -k test_celery
"""
# Test group: processes

import itertools
import os
import re
import unittest

from full_queue_harness import (KB, FullDisk, FullQueueTest, KeyLimit, OwnMaxmemory,
                                SharedMaxmemory, info, is_accepted)
from harness import Connection, run, wait_for
from parallel_suite import ParallelSuite

KINDS = ["retried", "immediate", "scheduled", "failing"]
OTHER_ADDRESS = "127.0.0.2"


class EachLibrary:
    def test_bullmq(self):
        self.check("bullmq")

    def test_bull(self):
        self.check("bull")

    def test_sidekiq(self):
        self.check("sidekiq")

    def test_celery(self):
        self.check("celery")

    def test_rq(self):
        self.check("rq")


class AtALimit(EachLibrary):
    """Besides the library's producer, a second one fills queues that no worker serves. It takes
    all the room that producers may use, including what the workers free."""

    is_audited = False  # the audit would double the CPU time of the table

    def check(self, library):
        self.start_producer(library)
        self.second_producer = self.enterContext(Connection(self.relay.port))
        self.fill_the_queue()
        self.start_and_deploy()
        self.empty_the_queue()
        self.pause_and_resume()

    def flood(self):
        """Pushes until it is refused, and returns the percent of the reserve that it has added."""
        for percent in range(60):
            if not self.limit.add_percent(self.second_producer, "RPUSH"):
                return percent
        self.fail("producers are not refused")

    def fill_the_queue(self):
        for kind in KINDS * 6:
            self.assertTrue(self.push(kind))
        self.limit.reach()
        self.assertLess(self.flood(), 10)
        if self.limit.counts_values or self.library.has_key_per_job:
            self.assertFalse(self.push("immediate"))
        self.kinds_to_push = KINDS

    def start_and_deploy(self):
        """A worker that was never seen starts, and is stopped while its jobs run."""
        self.hold_jobs()
        self.start_worker(2)
        self.await_held_jobs()
        if self.producer_address == OTHER_ADDRESS:
            self.assertLess(self.flood(), 10)
        else:
            added = itertools.accumulate(iter(self.flood, None))
            wait_for(lambda: next(added) >= 20, "node 1 to recognize the worker's address")
        self.stop_worker(2)

    def empty_the_queue(self):
        """Nobody makes room."""
        backlog = list(self.accepted)
        self.flood()
        self.start_worker(3)
        for part in (backlog[:8], backlog[8:16], backlog[16:]):
            self.await_done(part)
            self.flood()
        self.kinds_to_push = []
        self.await_empty_queue()
        self.assert_each_job_ran_once()
        self.assertFalse(self.is_paused())

    def pause_and_resume(self):
        """Results fill the reserve while jobs run. These end during the pause."""
        self.limit.make_room()
        self.hold_jobs()
        for kind in ["immediate", *KINDS * 3]:
            wait_for(lambda kind=kind: self.push(kind), "room for a job")
        self.await_held_jobs()
        self.limit.reach()
        self.kinds_to_push = KINDS
        with self.cluster.connect(3) as results:
            for _ in range(66):
                self.assertTrue(self.limit.add_percent(results, "SET"))
        wait_for(self.is_paused, "the pause")

        finished = self.finished_jobs()
        self.release_jobs()
        self.await_jobs(finished + 1)
        self.await_workers(self.status_reports_the_pause, "the status")
        self.kinds_to_push = []
        self.limit.make_room()
        self.await_empty_queue()
        self.assertFalse(self.is_paused())

    def is_paused(self):
        return info(self.cluster, "workers_paused", 3) > 0

    def status_reports_the_pause(self):
        status = " ".join(run("status", "--data", self.cluster.data, check=False).stdout.split())
        return re.search(f"Workers are paused at .* because {self.limit.cause} has no room", status)


class OwnMaxmemorySameAddress(AtALimit, FullQueueTest):
    limit_type = OwnMaxmemory


class OwnMaxmemoryOtherAddress(OwnMaxmemorySameAddress):
    producer_address = OTHER_ADDRESS


class SharedMaxmemorySameAddress(AtALimit, FullQueueTest):
    limit_type = SharedMaxmemory


class SharedMaxmemoryOtherAddress(SharedMaxmemorySameAddress):
    producer_address = OTHER_ADDRESS


class KeyLimitSameAddress(AtALimit, FullQueueTest):
    limit_type = KeyLimit


class KeyLimitOtherAddress(KeyLimitSameAddress):
    producer_address = OTHER_ADDRESS


class FullDiskSameAddress(AtALimit, FullQueueTest):
    limit_type = FullDisk


class FullDiskOtherAddress(FullDiskSameAddress):
    producer_address = OTHER_ADDRESS


class LoweredLimit(EachLibrary, FullQueueTest):
    """The limit falls to half of the data while a job runs, which then fails and is retried."""

    audited_share = None

    def check(self, library):
        self.start_producer(library)
        self.cluster.ask(1, "SET", "other", "x" * 2048 * KB)
        for kind in KINDS * 3:
            self.assertTrue(self.push(kind))
        self.hold_jobs()
        self.start_worker(2)
        self.await_held_jobs()
        self.limit.set(1024 * KB)
        with self.cluster.connect(2) as client:
            self.assertTrue(is_accepted(client, "SET", "result", "x"))
        self.release_jobs()
        self.await_empty_queue()
        self.assert_each_job_ran_once()


class OnlyJobs(FullQueueTest):
    """The library's jobs alone fill the database."""

    def check(self, library, kinds, limit):
        self.start_producer(library)
        self.limit.set(limit)
        for kind in itertools.takewhile(self.push, itertools.cycle(kinds)):
            self.assertLess(self.sent, 1000, f"a {kind} job is never refused")
        self.assertGreater(info(self.cluster, "used_memory"), 0.97 * limit)
        self.assertLess(info(self.cluster, "used_memory"), 1.03 * limit)
        self.start_worker(2)
        self.await_empty_queue()
        self.assert_each_job_ran_once()

    def check_finished_jobs_are_kept(self, library):
        self.check(library, ["immediate", "prioritized", "scheduled"], 128 * KB)
        self.assertGreater(info(self.cluster, "used_memory"), 1.06 * 128 * KB, "beyond the pause")
        self.assertLess(info(self.cluster, "used_memory"), 2 * 128 * KB)

    def test_bullmq(self):
        self.check_finished_jobs_are_kept("bullmq")

    def test_bull(self):
        self.check_finished_jobs_are_kept("bull")

    def test_sidekiq(self):
        self.check("sidekiq", ["immediate"], 128 * KB)

    def test_sidekiq_with_only_scheduled_jobs(self):
        self.check("sidekiq", ["scheduled"], 128 * KB)

    def test_celery(self):
        self.check("celery", ["immediate"], 128 * KB)

    def test_rq_whose_results_fit_the_reserve(self):
        self.payload_bytes = 28 * KB
        self.check("rq", ["immediate"], 1536 * KB)

    def test_rq_with_only_scheduled_jobs(self):
        self.payload_bytes = 28 * KB
        self.check("rq", ["scheduled"], 1536 * KB)


def load_tests(_loader, tests, _pattern):
    return ParallelSuite(tests, threads=3 * min(os.cpu_count(), 4))


if __name__ == "__main__":
    unittest.main(verbosity=2)
