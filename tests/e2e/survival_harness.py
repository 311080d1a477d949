"""The clients and servers of survival_test.py.

A client program connects to $PORTS by $ROUTE, and sets no other connection option. For each number
on its standard input, it enqueues a job in the queue $NAME or appends to the list $NAME, and prints
"ok" or "failed". A job takes $JOB_SECONDS, and then appends its number to ./done.log. With the
argument `work`, the program is the worker.
"""

import contextlib
import itertools
import os
import pathlib
import re
import signal
import subprocess
import threading
from typing import NamedTuple

from harness import ROOT, Cluster, Connection, free_base_port, run, wait_for
from page_runner import page
from queue_harness import command_for
from redis_cluster_harness import PartitionedCluster
from sentinel_harness import NODES, SentinelCluster

NEWER_PYTHON = os.path.join(ROOT, "build", "servers", "celery", "bin", "python")
ROUTES = ("haproxy", "sentinel", "cluster")  # the columns of the manual's table
BACKLOG = 8  # at which a busy client waits for its worker
PAUSE_SECONDS = 0.5  # between the requests of a client
JOB_SECONDS = 0.3
OUTAGE_SECONDS = 15


class Library(NamedTuple):
    name: str  # as in the manual's table
    command: list[str]
    has_jobs: bool = False
    has_worker_process: bool = False


def run_haproxy(test, folder: pathlib.Path, config: str) -> None:
    assert set(re.findall(r"\d+\.\d+\.\d+\.\d+", config)) == {"127.0.0.1"}, config
    (folder / "haproxy.cfg").write_text(config)
    with open(folder / "haproxy.log", "w") as log:
        proxy = test.enterContext(subprocess.Popen(
            ["/usr/sbin/haproxy", "-db", "-n", "400", "-f", folder / "haproxy.cfg"], stderr=log))
    test.addCleanup(proxy.kill)


def start_haproxy(test, folder: pathlib.Path, replacements: dict[str, str]) -> int:
    """Runs the configuration of the manual with these parts replaced, and returns its port."""
    port = free_base_port(1)
    section = re.search(r"^listen kvorum\n( .*\n)+", page("developing/connect.md"), re.M)
    config = section[0]
    for old, new in {"127.0.0.1:6379": f"127.0.0.1:{port}", **replacements}.items():
        assert old in config, old
        config = config.replace(old, new)
    run_haproxy(test, folder, config)

    def answers():
        with Connection(port) as connection:
            connection.send("PING")
            return connection.read()
    wait_for(answers, "HAProxy")
    return port


def lose_majority(cluster: Cluster, seconds: int) -> None:
    """Cuts all links between the nodes, so that each stays up without a leader."""
    def is_cut():
        return any("cut" in str(cluster.ask(node, "KV.FAULT", "STATUS")) for node in NODES)

    for one, other in itertools.combinations(NODES, 2):
        cluster.ask(one, "KV.FAULT", "CUT", one, other, "FOR", f"{seconds}s")
    assert is_cut()
    wait_for(lambda: not is_cut(), "the end of the network partition")


class ReachableCluster(SentinelCluster, PartitionedCluster):
    """Has Sentinel ports and Cluster ports."""

    def proxy_settings(self) -> dict[str, str]:
        return {f"10.0.0.{node}:7001 port 9001":
                f"127.0.0.1:{self.port(node)} port {self.port(node) + 2000}" for node in NODES}

    def revive(self, node: int) -> None:
        super().revive(node)
        run("ready", "-p", self.port(node), "--wait", "1m")

    def lose_majority(self, seconds: int) -> None:
        lose_majority(self, seconds)

    def read_list(self, _: str, key: str) -> list[str]:
        return self.ask(1, "LRANGE", key, 0, -1)


class Client:
    """One library on one route. A busy client sends requests all the time, and an idle one only
    from probe() until one is acknowledged."""

    def __init__(self, library: Library, route: str, is_busy: bool, ports: list[int],
                 folder: pathlib.Path) -> None:
        self.library, self.route, self.is_busy = library, route, is_busy
        self.name = re.sub(r"\W+", "-", f"{library.name} {route} {'busy' if is_busy else 'idle'}")
        self.folder = folder / self.name
        self.folder.mkdir()
        (self.folder / "done.log").touch()
        self.environment = {**os.environ, "NAME": self.name, "ROUTE": route,
                            "PORTS": ",".join(map(str, ports)), "JOB_SECONDS": str(JOB_SECONDS)}
        self.acknowledged: list[int] = []
        self.sent = self.probe_after = 0
        self.start()

    def start(self) -> None:
        with open(self.folder / "output", "w") as output:
            def spawn(*arguments, **streams):
                return subprocess.Popen([*self.library.command, *arguments], cwd=self.folder,
                                        env=self.environment, stderr=output, text=True,
                                        start_new_session=True, **streams)
            self.processes = [spawn(stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=1)]
            if self.library.has_worker_process:
                self.processes.append(spawn("work", stdin=subprocess.DEVNULL, stdout=output))
        self.stopping = threading.Event()
        self.sender = threading.Thread(target=self.send, args=self.processes[:1], daemon=True)
        self.sender.start()

    def stop(self) -> None:
        self.stopping.set()
        for process in self.processes:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()
        self.sender.join()

    def send(self, producer: subprocess.Popen) -> None:
        with contextlib.suppress(BrokenPipeError), producer.stdout, producer.stdin:
            while not self.stopping.wait(PAUSE_SECONDS):
                if not self.since_probe() or (self.is_busy and self.backlog() < BACKLOG):
                    self.sent += 1
                    print(self.sent, file=producer.stdin)
                    if producer.stdout.readline() == "ok\n":
                        self.acknowledged.append(self.sent)

    def probe(self) -> None:
        self.probe_after = self.sent

    def since_probe(self) -> set[int]:
        return {number for number in self.acknowledged if number > self.probe_after}

    def finished_jobs(self) -> set[int]:
        return set(map(int, (self.folder / "done.log").read_text().split()))

    def backlog(self) -> int:
        if not self.library.has_jobs:
            return 0
        last = max(self.finished_jobs(), default=0)
        return sum(number > last for number in self.acknowledged)

    def works(self) -> bool:
        """Whether a request since probe() was acknowledged, and its job has run."""
        numbers = self.since_probe()
        return bool(numbers & self.finished_jobs() if self.library.has_jobs else numbers)

    def has_exited(self) -> bool:
        return any(process.poll() is not None for process in self.processes)

    def has_printed(self, text: str) -> bool:
        """Only the output since the last start counts."""
        return text in (self.folder / "output").read_text()

    def output(self) -> str:
        return (self.folder / "output").read_text()[-1500:]


def libraries() -> list[Library]:
    script = command_for("survivor.js")
    debian = command_for("survivor.py")
    newer = [NEWER_PYTHON, debian[1]]
    queue = {"has_jobs": True, "has_worker_process": True}
    return [
        Library("ioredis 6.2", [*script, "ioredis", "ioredis"]),
        Library("ioredis 5.11", [*script, "ioredis", "ioredis5"]),
        Library("node-redis 6.4", [*script, "node-redis", "redis"]),
        Library("node-redis 5.12", [*script, "node-redis", "redis5"]),
        Library("redis-py 7.4, timeouts and retries of 8.0", [*newer, "redis-py-as-8"]),
        Library("redis-py 7.4", [*newer, "redis-py"]),
        Library("redis-py 4.3", [*debian, "redis-py"]),
        Library("BullMQ 6.9, ioredis 6.2", [*script, "bullmq", "ioredis"], has_jobs=True),
        Library("BullMQ 6.9, ioredis 5.11", [*script, "bullmq", "ioredis5"], has_jobs=True),
        Library("Celery 5.6", [*newer, "celery"], **queue),
        Library("Celery 5.2", [*debian, "celery"], **queue),
        Library("RQ 2.4", [*newer, "rq"], **queue),
        Library("RQ 1.13", [*debian, "rq"], **queue),
        Library("Sidekiq 6.4", command_for("survivor.rb"), **queue),
    ]
