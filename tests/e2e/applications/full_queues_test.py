"""Queue libraries lose no job at any limit, and can empty a queue that has filled its database.

An application talks to the port in $PORT, and takes one argument:

    fill     enqueue numbered jobs of $JOB_BYTES until -OOM, and write their count to ./accepted
    produce  enqueue a job for each kind in ./jobs.json
    work     run jobs, appending a line that begins with its number to ./done.log for each

A job of the kind "writes" adds a key of $RESULT_BYTES at $RESULT_PORT. One that "fails" succeeds
when it is retried. In Python and Ruby, its first attempt lasts while ./hold exists.
"""
# Test group: processes

import json
import os
import re
import shutil
import subprocess
import unittest

from harness import Cluster, RespError, run, wait_for
from resources.memory_share_test import LimitedCluster, unenforced_limit
from queue_harness import ApplicationTest

KB = 1024
MB = 1024 * KB
OTHER_DATA_BYTES = 2048 * KB
LIBRARIES = {"bullmq": "full_bullmq.js", "sidekiq": "full_sidekiq.rb", "celery": "full_celery.py",
             "rq": "full_rq.py"}
KINDS = ["succeeds", "fails", "scheduled", *["writes"] * 5] * 20


class AtALimit:
    """The jobs' results need one and a half reserves, so the workers must pause on the way."""

    audited_share = None
    cause = "maxmemory"

    def info(self, field, node=2):
        self.cluster.ask(node, "DBSIZE")  # the node has then applied all writes
        return int(re.search(rf"^{field}:(\d+)", self.cluster.ask(node, "INFO"), re.M)[1])

    def refuses(self, node):
        try:
            return not self.cluster.ask(node, "RPUSH", os.urandom(8).hex(), "job")
        except RespError as error:
            return str(error).startswith(("OOM", "DISKFULL"))

    def check(self, library):
        (self.folder / "jobs.json").write_text(json.dumps(KINDS))
        done = self.folder / "done.log"
        done.touch()
        self.application, self.workers = LIBRARIES[library], {}
        self.run_to_end(self.application, "produce")
        reserve = self.reach_limit()
        wait_for(lambda: all(map(self.refuses, (1, 2, 3))), "producers to be refused")
        self.environment = {"RESULT_PORT": str(self.cluster.port(3)),
                            "RESULT_BYTES": str(reserve * 3 // 2 // KINDS.count("writes"))}
        self.start_worker(2)

        finished = 0
        while not self.info("workers_paused"):
            self.await_workers(
                lambda seen=finished: self.finished_jobs() > seen or self.info("workers_paused"),
                "the workers to pause")
            finished = self.finished_jobs()
        self.await_workers(self.finished_jobs, "a job to finish at the limit")
        wait_for(lambda: re.search(f"Workers are paused at .* because {self.cause} has no room",
                                   " ".join(self.status().split())), "the status")
        self.make_room()

        def missing():
            return set(range(len(KINDS))) - {int(line.split()[0])
                                             for line in done.read_text().splitlines()}
        while left := missing():
            self.await_workers(lambda left=left: missing() < left, f"the jobs {sorted(left)}")
        self.assertEqual(self.info("workers_paused"), 0)
        self.assertEqual(self.finished_jobs(), len(KINDS), "each job has succeeded once")
        if library == "bullmq":
            wait_for(lambda: self.cluster.ask(1, "LLEN", "bull:jobs:active") == 0, "the last end")
            self.assertEqual(self.finished_jobs(), len(KINDS), "no job has stalled")

    def status(self):
        return run("status", "--data", self.cluster.data, check=False).stdout

    def test_bullmq(self):
        self.check("bullmq")

    def test_sidekiq(self):
        self.check("sidekiq")

    def test_celery(self):
        self.check("celery")

    def test_rq(self):
        self.check("rq")


class OwnMaxmemory(AtALimit, ApplicationTest):
    def set_limit(self, size):
        self.cluster.ask(1, "KV.KEYSPACE", "ALTER", "main", f"maxmemory={size}")

    def reach_limit(self):
        self.cluster.ask(1, "SET", "other", "x" * 4 * OTHER_DATA_BYTES)
        self.set_limit(limit := self.info("used_memory"))
        return limit // 10

    def make_room(self):
        self.cluster.ask(1, "DEL", "other")


class SharedMaxmemory(OwnMaxmemory):
    def set_limit(self, size):
        self.cluster.ask(1, "CONFIG", "SET", "maxmemory", size)


class KeyLimit(AtALimit, ApplicationTest):
    cause = "the memory for keys"

    def cluster_type(self, nodes):
        return LimitedCluster(unenforced_limit(self.folder, nodes * 256 * MB), nodes, databases=1)

    def reach_limit(self):
        limit, self.others = self.info("key_memory_limit"), []
        while (free := limit - self.info("used_memory_keys")) > 0:
            keys = [f"{len(self.others) + i}".ljust(32 * KB)
                    for i in range(min(64, 1 + free // (64 * KB)))]
            self.cluster.ask(2, "MSET", *[word for key in keys for word in (key, "")])
            self.others += keys
        return limit // 10

    def make_room(self):
        self.cluster.ask(1, "DEL", *self.others[:256])


class FullDisk(AtALimit, ApplicationTest):
    cause = "the disk"

    def cluster_type(self, nodes):
        return Cluster(nodes, prepare=self.mount)

    def mount(self, folder):
        done = subprocess.run(["mount", "-t", "tmpfs", "-o", "size=400m", "disk", folder],
                              capture_output=True, text=True, check=False)
        if done.returncode != 0:
            os.rmdir(folder)
            self.skipTest(f"a disk of its own needs the right to mount: {done.stderr.strip()}")
        self.addCleanup(os.rmdir, folder)
        self.addCleanup(subprocess.run, ["umount", folder], check=True)

    def reach_limit(self):
        limit, self.other = self.info("disk_reserve"), os.path.join(self.cluster.dir, "other")
        with open(self.other, "wb") as file:
            os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(self.other).free - limit + KB)
        return limit // 10 // self.nodes  # they share the disk

    def make_room(self):
        os.remove(self.other)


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

    def retry_has_arrived(self):
        return re.search(r"flags=N .* argv-mem=[1-9].* cmd=(?!client|brpop)",
                         self.cluster.ask(2, "CLIENT", "LIST"))

    def check_retry(self, file):
        """The whole reserve is used up while a job runs, which then fails."""
        (self.folder / "jobs.json").write_text('["fails"]')
        (self.folder / "done.log").touch()
        (self.folder / "hold").touch()
        self.application, self.workers = file, {}
        self.run_to_end(file, "produce")
        self.start_worker(2)
        self.await_workers((self.folder / "failed0").exists, "the job to start")
        self.cluster.ask(1, "SET", "other", "x" * OTHER_DATA_BYTES)
        self.set_limit(OTHER_DATA_BYTES * 7 // 8)
        wait_for(lambda: "workers_paused:1" in self.cluster.ask(2, "INFO"), "the pause")
        (self.folder / "hold").unlink()
        self.await_workers(self.retry_has_arrived, "the retry")
        self.cluster.ask(1, "DEL", "other")
        self.await_jobs(1)


class BullMQ(FullQueue):
    running = ("LLEN", "bull:jobs:active")

    def test_empties_its_queue(self):
        self.check("full_bullmq.js", self.running, JOB_KINDS="plain,prioritized,scheduled")

    def test_finishes_the_last_job(self):
        self.check_while_full("full_bullmq.js", self.running, JOB_KINDS="plain")

    def test_finishes_the_last_prioritized_job(self):
        self.check_while_full("full_bullmq.js", self.running, JOB_KINDS="prioritized")

    def test_finishes_the_last_delayed_job(self):
        self.check_while_full("full_bullmq.js", self.running, JOB_KINDS="scheduled")


class Sidekiq(FullQueue):
    running = ("LLEN", "queue:default")

    def test_empties_its_queue(self):
        self.check("full_sidekiq.rb", self.running)

    def test_finishes_the_last_job(self):
        self.check_while_full("full_sidekiq.rb", self.running)

    def test_keeps_a_retry_beyond_the_reserve(self):
        self.check_retry("full_sidekiq.rb")

    def test_runs_the_jobs_that_become_due(self):
        self.check_while_full("full_sidekiq.rb", self.running, SCHEDULED_JOBS="5")

    def test_pauses_when_scheduled_jobs_have_filled_the_reserve(self):
        self.cluster.ask(1, "RPUSH", "queue:other", "job")  # a list gives the database its reserve
        self.application = "full_sidekiq.rb"
        self.environment = {"JOB_BYTES": "500", "SCHEDULED_JOBS": "10000"}
        self.set_limit(256 * KB)
        self.run_to_end(self.application, "fill")
        self.accepted = int((self.folder / "accepted").read_text())
        (self.folder / "done.log").touch()
        self.workers = {}
        self.start_worker(2)
        self.await_workers(lambda: "OOM" in self.output(), "the scheduler to be refused")
        self.assertEqual(self.cluster.ask(1, "ZCARD", "schedule"), self.accepted)
        self.set_limit(0)
        self.await_jobs(self.accepted)


class Celery(FullQueue):
    running = ("HLEN", "unacked")

    def test_empties_its_queue(self):
        self.check("full_celery.py", self.running)

    def test_finishes_the_last_job(self):
        self.check_while_full("full_celery.py", self.running)

    def test_keeps_a_retry_beyond_the_reserve(self):
        self.check_retry("full_celery.py")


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
