#!/usr/bin/env python3
"""Instructions per request, counted with callgrind on a three-node cluster.

usage: instructions.py [--against BIN | --audit [N]] [--only TEXT] [--pipeline N] [--profiles DIR]
  --against   also count another build, and print this build's count divided by that one's
  --audit     count while an audit samples one of N keys, and divide by the count without one. The
              default, 256, gives 2,000 records a second at half a million requests a second
  --only      run only the loads whose name contains TEXT
  --pipeline  pipeline depth of each of the 50 connections, 1 to 64 (16)
  --profiles  keep the leader's profile of each load there, for callgrind_annotate

The leader is suspended while the connections send a batch, so the batching does not depend on the
machine's load. A count is the lowest of five rounds, which leaves out warm-up and occasional
background work such as scrubbing. It includes all threads, and excludes the kernel, start-up and
the work of an idle node. Followers batch by timing, so their counts vary more than the leader's.
KVORUM_BIN is the program.
"""

import argparse
import contextlib
import operator
import os
import random
import re
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from typing import Any, Callable, Iterator, NamedTuple, Optional

from systems import LIMITER, NODES, VALUE, key

from harness import BINARY, Connection, RespError, encode, free_base_port, wait_for

KEYS = 2000
CONNECTIONS = 50
ROUNDS = 5
REQUESTS = 3200  # per round
SETTLE_SECONDS = 0.2  # for followers to apply the last batch
IDLE_SECONDS = 0.5
AUDIT_SAMPLE = 256
TIMEOUT_SECONDS = 180
# Long timeouts, because callgrind slows a node down about fifty times.
CONFIG = """cluster = "1257c0de"
election_timeout_ms = 4000
heartbeat_ms = 1000
request_timeout_ms = 60000
"""


class Load(NamedTuple):
    name: str
    request: Callable[[int, str], tuple[object, ...]]  # from a key's number and the script's SHA
    keyspace: str = "main"
    reads: bool = False
    level: str = "default"  # of reads
    policies: tuple[str, ...] = ()  # prefixes that get the level `linearizable`


def set_request(number: int, _: str) -> tuple[object, ...]:
    return ("SET", key(number), VALUE)


def get_request(number: int, _: str) -> tuple[object, ...]:
    return ("GET", key(number))


LOADS = (
    Load("SET", set_request),
    Load("GET", get_request, reads=True),
    Load("GET with policies", get_request, reads=True, policies=("cache:", "key:", "lock:")),
    Load("lease GET", get_request, reads=True, level="lease"),
    Load("HSET", lambda number, _: ("HSET", "hash", f"element:{number:012d}", VALUE)),
    Load("ZADD", lambda number, _: ("ZADD", "zset", 0, f"element:{number:012d}")),
    Load("LPUSH", lambda *_: ("LPUSH", "list", VALUE)),
    Load("rate-limiter script", lambda number, sha: ("EVALSHA", sha, 1, f"r:{number:012d}")),
    Load("eventual SET", set_request, "fast"),
    Load("eventual GET", get_request, "fast", reads=True),
    Load("merging INCR", lambda number, _: ("INCR", f"n:{number:012d}"), "merged"),
)


class Count(NamedTuple):
    leader: float
    follower: float  # the mean of the two


class CountedNode:
    """A server process under callgrind."""

    def __init__(self, binary: str, folder: str, node: int) -> None:
        self.profile = os.path.join(folder, f"callgrind{node}")
        self.log = os.path.join(folder, f"output{node}")
        self.dumps = 0
        self.idle_per_second = 0.0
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
                raise SystemExit(f"instructions.py: a node exited:\n{log.read()}")

    def last_profile(self) -> str:
        return f"{self.profile}.{self.dumps}"

    def count(self) -> tuple[int, float]:
        """Instructions and seconds since the last call."""
        before, self.since = self.since, time.monotonic()
        self.control("dump")
        self.dumps += 1
        with open(self.last_profile(), encoding="utf-8", errors="replace") as file:
            return int(re.findall(r"^totals: (\d+)", file.read(), re.M)[0]), self.since - before

    def busy_count(self) -> float:
        instructions, seconds = self.count()
        return max(instructions - self.idle_per_second * seconds, 0)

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
    def __init__(self, binary: str, depth: int, cleanup: contextlib.ExitStack) -> None:
        self.depth = depth
        self.auditors: list[Any] = []
        self.base = free_base_port()
        folder = cleanup.enter_context(tempfile.TemporaryDirectory(prefix="instructions-"))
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

    def send(self, requests: list[bytes], depth: int) -> None:
        pipelines = [requests[first:first + depth] for first in range(0, len(requests), depth)]
        for first in range(0, len(pipelines), CONNECTIONS):
            batch = list(zip(self.clients, pipelines[first:], strict=False))
            with self.nodes[self.leader].suspended():
                for client, pipeline in batch:
                    client.send_raw(b"".join(pipeline))
            for reply in [client.read() for client, pipeline in batch for _ in pipeline]:
                if isinstance(reply, RespError):
                    raise reply

    def select(self, load: Load) -> None:
        self.send([encode("KV.LEVEL", "read", "default")] * CONNECTIONS, 1)
        self.send([encode("SELECT", load.keyspace)] * CONNECTIONS, 1)
        if load.policies:
            self.clients[0].ask("KV.POLICY", "LIST")  # fails if the build lacks it
        if load.level != "default":
            self.clients[0].ask("KV.AT", load.level, "GET", key(0))  # fails if the build lacks it
            self.send([encode("KV.LEVEL", "read", load.level)] * CONNECTIONS, 1)

    def prepare(self, load: Load) -> Optional[list[bytes]]:
        """Creates the load's keys and returns its requests; None if the build lacks the command."""
        try:
            if load.keyspace == "merged":
                self.clients[0].ask("KV.KEYSPACE", "CREATE", "merged", "leaderless",
                                    "conflict=merge")
                wait_for(lambda: self.write_once("merged"), "the keyspace", TIMEOUT_SECONDS)
            self.select(load)
            sha = self.clients[0].ask("SCRIPT", "LOAD", LIMITER) if "script" in load.name else ""
            fill = set_request if load.reads else load.request
            self.send([encode(*fill(number, sha)) for number in range(KEYS)], KEYS // CONNECTIONS)
        except RespError as error:
            print(f"{load.name} is skipped: {str(error).split(',')[0]}", file=sys.stderr)
            return None
        numbers = random.Random(1).choices(range(KEYS), k=REQUESTS)
        return [encode(*load.request(number, sha)) for number in numbers]

    def start_audit(self, one_in: int, cleanup: contextlib.ExitStack) -> None:
        self.auditors = [cleanup.enter_context(self.connect(node)) for node in NODES]
        for auditor in self.auditors:
            auditor.ask("KV.AUDIT", "START", 1, one_in)

    def start_counting(self) -> None:
        for node in self.nodes.values():
            node.control("instrumentation", "on")
        rates = []
        for node in self.nodes.values():
            node.count()
        for _ in range(ROUNDS):
            time.sleep(IDLE_SECONDS)
            rates.append([operator.truediv(*node.count()) for node in self.nodes.values()])
        for node, idle in zip(self.nodes.values(), zip(*rates, strict=True), strict=True):
            node.idle_per_second = min(idle)

    def run_round(self, requests: list[bytes]) -> Count:
        self.send(requests, self.depth)
        for auditor in self.auditors:  # at full speed, the tool polls about once in a round
            auditor.ask("KV.AUDIT", "READ")
        time.sleep(SETTLE_SECONDS)
        counts = {number: node.busy_count() / len(requests) for number, node in self.nodes.items()}
        return Count(counts.pop(self.leader), statistics.mean(counts.values()))

    def measure(self, load: Load, requests: list[bytes]) -> Count:
        self.select(load)
        for prefix in load.policies:
            self.clients[0].ask("KV.POLICY", "SET", load.keyspace, prefix, "linearizable")
        rounds = [self.run_round(requests) for _ in range(ROUNDS)]
        for prefix in load.policies:
            self.clients[0].ask("KV.POLICY", "DEL", load.keyspace, prefix)
        return Count(min(one.leader for one in rounds), min(one.follower for one in rounds))


def count_all(binary: str, loads: list[Load], options: argparse.Namespace,
              label: str, audit: Optional[int] = None) -> dict[str, Count]:
    counts = {}
    with contextlib.ExitStack() as cleanup:
        cluster = CountedCluster(binary, options.pipeline, cleanup)
        prepared = [(load, cluster.prepare(load)) for load in loads]
        if audit is not None:
            cluster.start_audit(audit, cleanup)
        cluster.start_counting()
        for load, requests in prepared:
            if requests is None:
                continue
            counts[load.name] = cluster.measure(load, requests)
            if options.profiles:
                os.makedirs(options.profiles, exist_ok=True)
                name = f"{label}.{load.name}".replace(" ", "-")
                shutil.copy(cluster.nodes[cluster.leader].last_profile(),
                            os.path.join(options.profiles, name))
        if cluster.find_leader() != cluster.leader:
            sys.exit("instructions.py: the leader changed during the run; run it again")
    return counts


def cells(load: Load, ours: Optional[Count], theirs: Optional[Count], compare: bool) -> list[str]:
    row = []
    for role in Count._fields:
        shown = role == "leader" or not load.reads  # followers take no part in a read
        one, other = (getattr(count, role) if count and shown else 0 for count in (ours, theirs))
        row.append(f"{one:,.0f}" if one else "-")
        if compare:
            row.append(f"{other:,.0f}" if other else "-")
            row.append(f"{one / other:.3f}" if one and other else "-")
    return row


def main() -> None:
    parser = argparse.ArgumentParser(usage=__doc__)
    baseline = parser.add_mutually_exclusive_group()
    baseline.add_argument("--against")
    baseline.add_argument("--audit", type=int, nargs="?", const=AUDIT_SAMPLE, metavar="N")
    parser.add_argument("--only", default="")
    parser.add_argument("--pipeline", type=int, choices=range(1, 65), default=16, metavar="N")
    parser.add_argument("--profiles")
    options = parser.parse_args()
    if options.audit is not None and options.audit < 1:
        parser.error("--audit needs a positive number")
    loads = [load for load in LOADS if options.only.lower() in load.name.lower()]
    if not loads:
        sys.exit(f"instructions.py: no load's name contains '{options.only}'")
    for program in filter(None, ("valgrind", "vgdb", "taskset", BINARY, options.against)):
        if not shutil.which(program):
            sys.exit(f"instructions.py: {program} is not an executable program")
    ours = count_all(BINARY, loads, options, "this", options.audit)
    other = BINARY if options.audit else options.against
    theirs = count_all(other, loads, options, "other") if other else {}
    comparison = ["no audit" if options.audit else "other", "ratio"] if other else []
    rows = [["instructions per request", "leader", *comparison, "follower", *comparison]]
    rows += [[load.name, *cells(load, ours.get(load.name), theirs.get(load.name), bool(comparison))]
             for load in loads]
    for name, *numbers in rows:
        print(f"{name:<24}" + "".join(f"{number:>10}" for number in numbers))


if __name__ == "__main__":
    main()
