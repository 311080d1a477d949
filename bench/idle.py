#!/usr/bin/env python3
"""What idle partitions cost, in instructions of the leader of a three-node cluster under callgrind.

usage: idle.py [--partitions N] [--leaderless] [--profiles DIR]
  --partitions  idle partitions to add, in other keyspaces than the one that is read (1000)
  --leaderless  add leaderless partitions, and read a leaderless keyspace
  --profiles    keep the leader's profiles there, for callgrind_annotate

Counts a GET, and a second without requests, before and after the partitions are added. A GET's
count excludes what the node would have spent in the same time without requests. The 50 connections
do not pipeline: long iterations would delay the periodic work, and too much would be excluded.
Heartbeats are one second apart here. KVORUM_BIN is the program.
"""

import argparse
import contextlib
import os
import shutil
import signal
import subprocess
import tempfile
import time
from typing import Any, Iterator, NamedTuple, Optional

from instructions import CONNECTIONS, LOADS, Load, fill_requests, read_total, round_requests
from systems import NODES, VALUE, key

from harness import BINARY, Connection, RespError, encode, free_base_port, wait_for

KEYSPACE_PARTITIONS = 100
# Both span many heartbeats, so that one more or less hardly matters.
IDLE_SECONDS = 20
BUSY_SECONDS = 30
TIMEOUT_SECONDS = 180
# Long timeouts, because callgrind slows a node down about fifty times.
CONFIG = """cluster = "1257c0de"
election_timeout_ms = 4000
heartbeat_ms = 1000
request_timeout_ms = 60000
"""


class Cost(NamedTuple):
    get: float
    idle_second: float


class CountedNode:
    """A server process under callgrind."""

    def __init__(self, binary: str, folder: str, node: int) -> None:
        self.profile = os.path.join(folder, f"callgrind{node}")
        self.log = os.path.join(folder, f"output{node}")
        self.dumps = 0
        self.since = time.monotonic()
        cores = sorted(os.sched_getaffinity(0))
        # On one core, no version of the program starts I/O threads.
        command = ["taskset", "-c", str(cores[node % len(cores)]), "valgrind", "--tool=callgrind",
                   "--instr-atstart=no", f"--callgrind-out-file={self.profile}", binary, "server",
                   "--node", str(node), "--config", os.path.join(folder, "cluster.toml"),
                   "--data", os.path.join(folder, f"node{node}"), "--init"]
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen(command, stdout=log, stderr=log)

    def control(self, *command: str) -> None:
        subprocess.run(["vgdb", f"--pid={self.process.pid}", *command], check=True,
                       capture_output=True, timeout=TIMEOUT_SECONDS)

    def check_alive(self) -> None:
        if self.process.poll() is not None:
            with open(self.log, encoding="utf-8", errors="replace") as log:
                raise SystemExit(f"idle.py: a node exited:\n{log.read()}")

    def last_profile(self) -> str:
        return f"{self.profile}.{self.dumps}"

    def count(self) -> tuple[int, float]:
        """Instructions and seconds since the last call."""
        before, self.since = self.since, time.monotonic()
        self.control("dump")
        self.dumps += 1
        return read_total(self.last_profile()), self.since - before

    @contextlib.contextmanager
    def suspended(self) -> Iterator[None]:
        self.process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
        yield
        self.process.send_signal(signal.SIGCONT)

    def stop(self) -> None:
        self.process.kill()
        self.process.wait()


class CountedCluster:
    def __init__(self, binary: str, cleanup: contextlib.ExitStack) -> None:
        self.base = free_base_port()
        folder = cleanup.enter_context(tempfile.TemporaryDirectory(prefix="idle-"))
        with open(os.path.join(folder, "cluster.toml"), "w", encoding="utf-8") as file:
            file.write(CONFIG)
            for node in NODES:
                file.write(f"[[node]]\nid = {node}\nresp_port = {self.base + node - 1}\n"
                           f"peer_port = {self.base + node + 999}\n")
        self.nodes = {}
        for node in NODES:
            self.nodes[node] = CountedNode(binary, folder, node)
            cleanup.callback(self.nodes[node].stop)
        for keyspace in ("main", "fast"):
            wait_for(lambda: self.write_once(keyspace), "the first write", TIMEOUT_SECONDS)
        self.leader = wait_for(self.find_leader, "a leader", TIMEOUT_SECONDS)
        self.clients = [cleanup.enter_context(self.connect(self.leader))
                        for _ in range(CONNECTIONS)]
        wait_for(lambda: all(" refilling:0" in self.status(node) for node in NODES),
                 "complete replicas", TIMEOUT_SECONDS)

    def connect(self, node: int) -> Any:
        self.nodes[node].check_alive()
        return Connection(self.base + node - 1, TIMEOUT_SECONDS)

    def write_once(self, keyspace: str) -> Any:
        with self.connect(NODES[0]) as connection:
            connection.ask("SELECT", keyspace)
            return connection.ask("SET", key(0), VALUE)

    def status(self, node: int) -> str:
        with self.connect(node) as connection:
            return str(connection.ask("KV.STATUS"))

    def find_leader(self) -> Optional[int]:
        leaders = [node for node in NODES if "role:leader" in self.status(node).splitlines()[0]]
        return leaders[0] if leaders else None

    def send(self, requests: list[bytes]) -> None:
        """Suspends the leader meanwhile, so that batches do not depend on the machine's load."""
        for first in range(0, len(requests), CONNECTIONS):
            batch = list(zip(self.clients, requests[first:], strict=False))
            with self.nodes[self.leader].suspended():
                for client, request in batch:
                    client.send_raw(request)
            for reply in [client.read() for client, _ in batch]:
                if isinstance(reply, RespError):
                    raise reply


def add_partitions(cluster: CountedCluster, count: int, leaderless: bool) -> None:
    with cluster.connect(cluster.leader) as connection:
        for first in range(0, count, KEYSPACE_PARTITIONS):
            connection.ask("KV.KEYSPACE", "CREATE", f"idle{first}",
                           "leaderless" if leaderless else "ordered",
                           f"partitions={min(KEYSPACE_PARTITIONS, count - first)}")

    def is_settled(node: int) -> bool:
        words = cluster.status(node).split()
        return "leader:0" not in words and all(
            word == "refilling:0" for word in words if word.startswith("refilling:"))

    wait_for(lambda: all(map(is_settled, NODES)), "the new partitions", TIMEOUT_SECONDS)
    time.sleep(IDLE_SECONDS)  # for the leaders to be balanced


def measure(cluster: CountedCluster, requests: list[bytes], profile: str) -> Cost:
    leader = cluster.nodes[cluster.leader]

    def count(label: str) -> tuple[int, float]:
        counted = leader.count()
        if profile:
            shutil.copy(leader.last_profile(), f"{profile}.{label}")
        return counted

    leader.control("instrumentation", "on")
    cluster.send(requests)
    leader.count()
    time.sleep(IDLE_SECONDS)
    idle, idle_seconds = count("idle")
    sent, end = 0, time.monotonic() + BUSY_SECONDS
    while time.monotonic() < end:
        cluster.send(requests)
        sent += len(requests)
    busy, busy_seconds = count("GET")
    leader.control("instrumentation", "off")
    return Cost((busy - idle / idle_seconds * busy_seconds) / sent, idle / idle_seconds)


def compare(load: Load, options: argparse.Namespace) -> tuple[Cost, Cost]:
    def profile(label: str) -> str:
        return os.path.join(options.profiles, label) if options.profiles else ""

    with contextlib.ExitStack() as cleanup:
        cluster = CountedCluster(BINARY, cleanup)
        cluster.send([encode("SELECT", load.keyspace)] * CONNECTIONS)
        cluster.send(fill_requests(load))
        requests = round_requests(load)
        before = measure(cluster, requests, profile("before"))
        add_partitions(cluster, options.partitions, options.leaderless)
        after = measure(cluster, requests, profile("after"))
        if cluster.find_leader() != cluster.leader:
            raise SystemExit("idle.py: the leader changed during the run; run it again")
    return before, after


def main() -> None:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("--partitions", type=int, default=1000)
    parser.add_argument("--leaderless", action="store_true")
    parser.add_argument("--profiles")
    options = parser.parse_args()
    if options.partitions < 1:
        parser.error("--partitions must be at least 1")
    if options.profiles:
        os.makedirs(options.profiles, exist_ok=True)
    name = "eventual GET" if options.leaderless else "GET"
    before, after = compare(next(load for load in LOADS if load.name == name), options)
    print(f"{'instructions':<24}{'before':>12}{'after':>12}{'ratio':>8}")
    for label, one, other in zip((name, "idle second"), before, after, strict=True):
        print(f"{label:<24}{one:>12,.0f}{other:>12,.0f}{other / one:>8.2f}")


if __name__ == "__main__":
    main()
