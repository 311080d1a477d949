"""Queue libraries on a full node: the four limits, and the control of producers and workers.

An application talks to the port in $PORT, and takes one argument:

    produce  enqueue a job for each input line "NUMBER KIND PAYLOAD", and print "accepted" or
             the error
    work     run jobs until SIGTERM

Each attempt appends the job's number to ./started.log, and then lasts while ./hold exists. The last
attempt appends it to ./done.log. A "scheduled" job is due after a second, a "retried" one fails
once, and a "failing" one fails without a retry.
"""

import os
import re
import secrets
import shutil
import signal
import subprocess
import time
from typing import NamedTuple

from harness import CLUSTER_VERSION, Cluster, RespError, wait_for
from queue_harness import ApplicationTest, command_for
from relay import Relay
from resources.memory_share_test import MB, LimitedCluster, unenforced_limit
from survival_harness import NEWER_PYTHON

KB = 1024
# redis-py drops the code OOM.
REFUSAL = re.compile(r"OOM|OutOfMemory|DISKFULL|when used memory|cannot add keys")
PUSH_INTERVAL_SECONDS = 0.25


class Library(NamedTuple):
    file: str
    pending: list[str]  # commands that count the jobs that wait or run
    failed: str | None  # the command that counts the failed jobs, if the library keeps them
    concurrency: int = 1
    has_key_per_job: bool = True
    interrupts_jobs: bool = False  # at SIGTERM; otherwise it waits for them
    stop_message: str = ""  # what it prints once it takes no more jobs

    def command(self, argument):
        program, path = command_for(self.file)
        is_newer = path.endswith(".py") and os.path.exists(NEWER_PYTHON)
        return [NEWER_PYTHON if is_newer else program, path, argument]


BULL_PENDING = ["LLEN bull:jobs:wait", "ZCARD bull:jobs:delayed", "LLEN bull:jobs:active"]
LIBRARIES = {
    "bullmq": Library("full_bullmq.js", [*BULL_PENDING, "ZCARD bull:jobs:prioritized"],
                      "ZCARD bull:jobs:failed"),
    "bull": Library("full_bull.js", BULL_PENDING, "ZCARD bull:jobs:failed"),
    "sidekiq": Library("full_sidekiq.rb", ["LLEN queue:default", "ZCARD schedule", "ZCARD retry"],
                       "ZCARD dead", concurrency=10, has_key_per_job=False, interrupts_jobs=True),
    "celery": Library("full_celery.py", ["LLEN celery", "HLEN unacked"], None, concurrency=2,
                      has_key_per_job=False, stop_message="Warm shutdown"),
    "rq": Library("full_rq.py", ["LLEN rq:queue:default", "LLEN rq:queue:default:intermediate",
                                 "ZCARD rq:scheduled:default", "ZCARD rq:wip:default"],
                  "ZCARD rq:failed:default"),
}


def info(cluster, field, node=1):
    with cluster.connect(node) as client:
        client.ask("DBSIZE")  # the node has then applied all writes
        return int(re.search(rf"^{field}:(\d+)", client.ask("INFO"), re.M)[1])


def await_newest_version(cluster):
    """Nodes share their workers only from then on."""
    wait_for(lambda: all(cluster.status(node)["cluster-version"] == CLUSTER_VERSION
                         for node in range(1, cluster.nodes + 1)), "the newest cluster version")


def await_maxmemory(cluster, size):
    wait_for(lambda: all(info(cluster, "maxmemory", node) == size
                         for node in range(1, cluster.nodes + 1)), "the limit")


def is_accepted(client, *write):
    """False if a limit refuses the write."""
    try:
        client.ask(*write)
    except RespError as error:
        assert REFUSAL.match(str(error)), error
        return False
    return True


class Limit:
    """reach() fills the cluster with other data, and make_room() undoes that."""

    cause = "maxmemory"  # as `kvorum status` names it
    counts_values = True

    def __init__(self, test):
        self.test = test
        self.cluster = self.start_cluster()
        self.keys = []
        self.reserve = 0

    def start_cluster(self):
        return Cluster()

    def new_key(self, size):
        self.keys.append(str(len(self.keys)).ljust(size, "."))
        return self.keys[-1]

    def add_percent(self, client, command):
        """Adds 1% of the reserve with SET or RPUSH. Returns False if that is refused."""
        return is_accepted(client, command, self.new_key(self.reserve // 100), "x")


class OwnMaxmemory(Limit):
    def command(self, size):
        return "KV.KEYSPACE", "ALTER", "main", f"maxmemory={size}"

    def set(self, size):
        """A node that learned of the limit after more writes would move the reserve up."""
        self.cluster.ask(1, *self.command(size))
        await_maxmemory(self.cluster, size)

    def reach(self):
        self.cluster.ask(1, "SET", "other", "x" * 4 * MB, "NX")
        self.set(limit := info(self.cluster, "used_memory"))
        self.reserve = limit // 10

    def make_room(self):
        self.set(0)


class SharedMaxmemory(OwnMaxmemory):
    def command(self, size):
        return "CONFIG", "SET", "maxmemory", size


class KeyLimit(Limit):
    cause = "the memory for keys"
    counts_values = False

    def start_cluster(self):
        return LimitedCluster(unenforced_limit(self.test.folder, 3 * 256 * MB), databases=1)

    def reach(self):
        limit = info(self.cluster, "key_memory_limit")
        self.reserve = limit // 10
        with self.cluster.connect(1) as client:
            while (free := limit - info(self.cluster, "used_memory_keys")) > 0:
                keys = [self.new_key(32 * KB) for _ in range(min(128, 1 + free // (64 * KB)))]
                client.ask("MSET", *[argument for key in keys for argument in (key, "")])

    def make_room(self):
        keys, self.keys = self.keys[-256:], self.keys[:-256]
        self.cluster.ask(1, "DEL", *keys)
        wait_for(lambda: all(info(self.cluster, "used_memory_keys", node) < 10 * self.reserve
                             for node in (1, 2, 3)), "room for keys")


class FullDisk(Limit):
    """The nodes share a disk. A file stands for the data that fills it, because logs take their
    space in advance, and in steps that are too large for this test."""

    cause = "the disk"

    def start_cluster(self):
        return Cluster(prepare=self.mount)

    def mount(self, folder):
        done = subprocess.run(["mount", "-t", "tmpfs", "-o", "size=400m", "disk", folder],
                              capture_output=True, text=True, check=False)
        if done.returncode != 0:
            os.rmdir(folder)
            self.test.skipTest(f"needs permission to mount a file system: {done.stderr.strip()}")
        self.test.addCleanup(os.rmdir, folder)
        self.test.addCleanup(subprocess.run, ["umount", folder], check=True)
        self.other = os.path.join(folder, "other")

    def occupy(self, size):
        with open(self.other, "ab") as file:
            os.posix_fallocate(file.fileno(), file.tell(), size)

    def await_readiness(self, writes):
        wait_for(lambda: all(self.cluster.ask(node, "KV.READY").endswith(f"writes:{writes}")
                             for node in (1, 2, 3)), writes)

    def reach(self):
        limit = info(self.cluster, "disk_reserve")
        self.reserve = limit // 10
        self.occupy(shutil.disk_usage(self.cluster.dir).free - limit + 8 * KB)
        self.await_readiness("disk-full")

    def add_percent(self, client, command):
        if accepted := is_accepted(client, command, self.new_key(1), "x"):
            self.occupy(self.reserve // 100)
        return accepted

    def make_room(self):
        os.remove(self.other)
        self.await_readiness("ready")


class FullQueueTest(ApplicationTest):
    """The producer uses node 1, and the workers the other nodes."""

    limit_type = OwnMaxmemory
    producer_address = "127.0.0.1"  # that of the workers
    payload_bytes = 300

    def start_servers(self):
        self.limit = self.limit_type(self)
        self.cluster = self.limit.cluster
        self.addCleanup(self.cluster.destroy)
        self.ports = [self.cluster.port(node) for node in (1, 2, 3)]
        await_newest_version(self.cluster)

    def start_producer(self, library):
        self.library, self.workers = LIBRARIES[library], {}
        self.accepted, self.sent = {}, 0  # the kind of each accepted job, by its number
        self.kinds_to_push, self.next_push_at = [], 0
        for log in ("started.log", "done.log"):
            (self.folder / log).touch()
        self.relay = Relay(self.ports[0], self.producer_address)
        self.addCleanup(self.relay.close)
        self.producer = self.spawn(self.library.command("produce"), port=self.relay.port,
                                   stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.addCleanup(self.producer.stdin.close)
        self.addCleanup(self.producer.stdout.close)

    def push(self, kind):
        """Returns False if a limit refuses the job. It is random, because RQ compresses it."""
        self.sent += 1
        payload = secrets.token_urlsafe(self.payload_bytes * 3 // 4)
        print(self.sent, kind, payload, file=self.producer.stdin, flush=True)
        reply = self.producer.stdout.readline()
        if reply != "accepted\n":
            self.assertRegex(reply, REFUSAL, self.output())
            return False
        self.accepted[self.sent] = kind
        return True

    def await_workers(self, condition, what):
        """The producer keeps pushing jobs of `kinds_to_push` meanwhile."""
        def check():
            if self.kinds_to_push and time.monotonic() >= self.next_push_at:
                self.push(self.kinds_to_push[self.sent % len(self.kinds_to_push)])
                self.next_push_at = time.monotonic() + PUSH_INTERVAL_SECONDS
            return condition()
        super().await_workers(check, what)

    def start_worker(self, node):
        self.workers[node] = self.spawn(self.library.command("work"), node)

    def stop_worker(self, node):
        """As a deploy does. It also ends hold_jobs()."""
        worker = self.workers.pop(node)
        worker.send_signal(signal.SIGTERM)
        if not self.library.interrupts_jobs:
            # A Celery process that gets a job just before the shutdown can delay it by 30 s.
            wait_for(lambda: self.library.stop_message in self.output(), "the shutdown")
            self.release_jobs()
        self.await_workers(lambda: worker.poll() is not None, "the worker to stop")
        self.assertEqual(worker.returncode, 0, self.output())
        self.release_jobs()

    def logged(self, log):
        return list(map(int, (self.folder / log).read_text().split()))

    def hold_jobs(self):
        (self.folder / "hold").touch()
        (self.folder / "started.log").write_text("")

    def await_held_jobs(self):
        self.await_workers(lambda: len(self.logged("started.log")) >= self.library.concurrency,
                           "a busy worker")

    def release_jobs(self):
        (self.folder / "hold").unlink(missing_ok=True)

    def await_done(self, numbers):
        """Fails only if the workers stop making progress."""
        wanted = set(numbers)

        def missing():
            return wanted.difference(self.logged("done.log"))
        while left := missing():
            self.await_workers(lambda left=left: missing() < left,
                               f"the jobs {[(n, self.accepted[n]) for n in sorted(left)[:20]]}")

    def await_empty_queue(self):
        """Each accepted job has run, and the library has recorded its end."""
        self.await_done(self.accepted)
        with self.cluster.connect(1) as client:
            for count in self.library.pending:
                self.await_workers(lambda count=count: client.ask(*count.split()) == 0,
                                   f"{count} to be 0")
            if self.library.failed:
                failing = list(self.accepted.values()).count("failing")
                self.await_workers(lambda: client.ask(*self.library.failed.split()) >= failing,
                                   f"the records of {failing} failed jobs")

    def assert_each_job_ran_once(self):
        done = [number for number in self.logged("done.log") if number in self.accepted]
        self.assertEqual(sorted(done), sorted(self.accepted), self.output())
