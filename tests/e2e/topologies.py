"""The topologies in which topologies_test.py repeats other tests. Each is a mixin for a test case.

Tests connect to nodes 1 to 3. An application's producer uses node 1, and its workers the others.
"""

import itertools
import json

from forwarding_harness import WithoutReplica
from harness import run, wait_for
from sentinel_harness import NODES, FailoverCluster


class Forwarded(WithoutReplica):
    backlog = 2000


class RegionsCluster(FailoverCluster):
    """One node in each region. The producer and one worker are at followers."""

    round_trip_ms = 160

    def __init__(self, nodes: int, *extra: str) -> None:
        super().__init__(nodes, *extra)
        try:
            self.lead(3)
            for one, other in itertools.combinations(NODES, 2):
                self.ask(one, "KV.FAULT", "DELAY", one, other, f"{self.round_trip_ms // 2}ms")
        except BaseException:
            self.destroy()
            raise


class NearRegionsCluster(RegionsCluster):
    round_trip_ms = 30


class Regions:
    cluster_type = RegionsCluster
    backlog = 20
    environment = {"MESSAGES": "20"}  # Channels drops a message that has waited for a minute

    def run_queue(self, file, backlog):
        # Priorities show only if far more jobs wait than these libraries run at once.
        super().run_queue(file, backlog if file.endswith(".py") else 160)


class NearRegions(Regions):
    cluster_type = NearRegionsCluster
    backlog = 60


class Faults:
    """Calls inject() while the workers are busy, and again while they wait for a job."""

    def backlog_for(self, file):
        """Enough for a few seconds. The Python libraries are much slower than the others."""
        return 400 if file.endswith(".py") else 3000

    def run_queue(self, file, _):
        super().run_queue(file, self.backlog_for(file))

    def restart(self, node):
        self.cluster.restart(node)
        run("ready", "-p", self.cluster.port(node), "--wait", "1m")

    def await_blocked_workers(self):
        for node in self.workers:
            self.await_workers(
                lambda n=node: "blocked_clients:0\r" not in self.cluster.ask(n, "INFO", "clients"),
                f"a blocked worker at node {node}")

    def while_busy(self, backlog):
        self.await_jobs(backlog // 10)
        self.assertLess(self.finished_jobs(), backlog, "the workers are no longer busy")
        self.inject()

    def while_idle(self):
        self.await_blocked_workers()
        self.inject()
        self.await_blocked_workers()


class RollingRestart(Faults, WithoutReplica):
    def inject(self):
        leader = self.cluster.leader()
        for node in sorted(self.cluster.replicas(), key=lambda node: node != leader):
            self.restart(node)


class Crash(Faults):
    def victim(self):
        return self.cluster.leader()

    def inject(self):
        node = self.victim()
        self.cluster.kill(node)
        wait_for(lambda: self.cluster.ask(2, "SET", "probe", 1), "a new leader")
        self.restart(node)


class CrashAtFollowers(Crash):
    cluster_type = FailoverCluster

    def victim(self):
        self.cluster.lead(1)
        return 1


class IdleCrash(Crash, WithoutReplica):
    def backlog_for(self, _):
        return 100

    def while_busy(self, backlog):
        pass


class TenIdleCrashes(IdleCrash):
    """The same workers must then run a second batch of jobs."""

    environment = {"WORKERS_ARE_RUNNING": "1"}

    def run_queue(self, file, _):
        backlog = self.backlog_for(file)
        jobs = self.start_queue(file, backlog)
        self.await_jobs(backlog)
        for _ in range(10):
            self.while_idle()
        more = [{**job, "number": backlog + job["number"]} for job in jobs]
        (self.folder / "jobs.json").write_text(json.dumps(more))
        self.run_to_end(file, "produce")
        self.await_jobs(2 * backlog)
        done = (self.folder / "done.log").read_text().splitlines()
        self.assertEqual(sorted(int(line.split()[0]) for line in done), list(range(2 * backlog)))


class BusyCrash(Crash, WithoutReplica):
    """A forwarded write may get -UNKNOWN when the leader crashes. A worker may then exit, so it
    is restarted as by a supervisor, and the jobs that it had taken may be missing."""

    JOBS_IN_FLIGHT = 32  # two workers with 8 jobs each, and as many that they are fetching
    delay_seconds = 0  # Celery's workers take all delayed jobs at once

    def on_worker_exit(self, node):
        self.start_worker(node)

    def run_queue(self, file, _):
        backlog = self.backlog_for(file)
        self.start_queue(file, backlog)
        self.while_busy(backlog)
        repeated = None
        while repeated != (repeated := self.repeated_jobs()):
            self.assertLessEqual(repeated, self.JOBS_IN_FLIGHT, "repeated jobs")
            self.await_jobs(backlog - self.JOBS_IN_FLIGHT + repeated)

    def repeated_jobs(self):
        done = [line.split()[0] for line in (self.folder / "done.log").read_text().splitlines()]
        return len(done) - len(set(done))


TOPOLOGIES = {
    "forwarded": Forwarded,
    "regions": Regions,
    "near_regions": NearRegions,
    "rolling_restart": RollingRestart,
    "crash_at_followers": CrashAtFollowers,
    "idle_crash": IdleCrash,
    "ten_idle_crashes": TenIdleCrashes,
    "busy_crash": BusyCrash,
}
