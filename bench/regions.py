"""Each consistency level's latency from three regions, beside the floor that their distances set
and beside etcd behind the same delays: ./dev bench --regions"""

import argparse
import contextlib
import functools
import http.client
import itertools
import json
import math
import pathlib
import random
import shutil
import statistics
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

import readme_figures
from systems import NODES, ROOT, VALUE, Etcd, Ours  # it puts tests/e2e on the path
from distant_etcd import DistantEtcd
from harness import Cluster, RespError, wait_for
from page_tables import markdown, write_section

PAGE = pathlib.Path(ROOT, "docs", "reference", "benchmarks.md")
ZONES = {1: "eu", 2: "us", 3: "ap"}
ROUND_TRIPS_MS = {(1, 2): 70, (1, 3): 150, (2, 3): 150}
PAUSE_SECONDS = (0.01, 0.05)  # random, so that clients do not fall into step with the batches
WARM_UP_SECONDS = 0.5
SETTLE_SECONDS = 3  # until the nodes have measured the new distances


def round_trip_ms(a: int, b: int) -> int:
    return 0 if a == b else ROUND_TRIPS_MS[min(a, b), max(a, b)]


class Case(NamedTuple):
    command: str
    level: str
    keyspace: str
    needs_leader: bool = False
    replicas: int = 1  # that must answer the leader, or else the client's node
    client_counts: bool = False  # the client's node is one of those that answer the leader
    leaseholders: str = "leader"  # with "all", every region reads at `lease` during a SET

    def floor_ms(self, node: int, leader: int) -> int:
        origin = leader if self.needs_leader else node
        trips = sorted(round_trip_ms(origin, other) for other in NODES)
        others = self.replicas - (self.client_counts and node != origin)
        return round_trip_ms(node, origin) + trips[others - 1]

    def title(self) -> str:
        prefix = {"main": "", "etcd": "etcd: "}.get(self.keyspace, "Leaderless ")
        suffix = ", with `leaseholders=all`" if self.leaseholders == "all" else ""
        return f"{prefix}`{self.command}` at `{self.level}`{suffix}"


LOCAL_LEASE_READ = Case("GET", "lease", "main", leaseholders="all")
CASES = (  # the first SET must precede the reads at `lease`, which stop commit offers for a minute
    Case("SET", "linearizable", "main", True, 2, client_counts=True),
    Case("put", "linearizable", "etcd", True, 2, client_counts=True),
    Case("GET", "linearizable", "main", True, 2, client_counts=True),
    Case("range", "linearizable", "etcd", True, 2, client_counts=True),
    Case("GET", "lease", "main", True),
    LOCAL_LEASE_READ,
    Case("SET", "linearizable", "main", True, 3, leaseholders="all"),
    *(Case("GET", level, "main") for level in ("bounded:1s", "sequential", "prefix")),
    Case("range", "serializable", "etcd"),
    *(Case(command, level, "causal" if level == "causal" else "fast", replicas=replicas)
      for level, replicas in {"eventual": 1, "session": 1, "causal": 1, "quorum": 2,
                              "all": 3}.items()
      for command in ("SET", "GET")),
)

Request = Callable[[], bool]  # returns whether it succeeded
Connect = Callable[[Case, int, str], contextlib.AbstractContextManager[Request]]


class System(NamedTuple):
    connect: Connect
    leader: Callable[[], int | None]
    prepare: Callable[[Case], None] = lambda _: None


@contextlib.contextmanager
def kvorum_client(cluster: Cluster, case: Case, node: int, key: str) -> Iterator[Request]:
    def request() -> bool:
        value = [VALUE] if case.command == "SET" else []
        connection.send("KV.AT", case.level, case.command, key, *value)
        return not isinstance(connection.read(), RespError)

    with cluster.connect(node) as connection:
        connection.ask("SELECT", case.keyspace)
        yield request


@contextlib.contextmanager
def etcd_client(etcd: Etcd, case: Case, node: int, key: str) -> Iterator[Request]:
    fields = etcd.pair(key, VALUE)
    if case.command == "range":
        fields = {"key": fields["key"], "serializable": case.level == "serializable"}
    body = json.dumps(fields).encode()

    def request() -> bool:
        connection.request("POST", f"/v3/kv/{case.command}", body)
        response = connection.getresponse()
        response.read()
        return response.status == http.HTTPStatus.OK

    connection = http.client.HTTPConnection("127.0.0.1", etcd.port(node), timeout=15)
    with contextlib.closing(connection):
        yield request


@contextlib.contextmanager
def distant_kvorum(leader: int) -> Iterator[System]:
    def prepare(case: Case) -> None:
        cluster.ask(1, "KV.KEYSPACE", "ALTER", "main", f"leaseholders={case.leaseholders}")

    cluster = Cluster(len(NODES), "--zones", ",".join(ZONES.values()))
    try:
        cluster.ask(1, "KV.KEYSPACE", "CREATE", "causal", "level=causal")
        cluster.ask(1, "KV.KEYSPACE", "ALTER", "main", f"leaders={ZONES[leader]}")
        cluster.leader(among=[leader])
        wait_for(lambda: all(" refilling:0" in cluster.ask(node, "KV.STATUS") for node in NODES),
                 "complete replicas")
        for (a, b), trip in ROUND_TRIPS_MS.items():
            cluster.ask(1, "KV.FAULT", "delay", ZONES[a], ZONES[b], f"{trip * 500}us")
        time.sleep(SETTLE_SECONDS)
        yield System(functools.partial(kvorum_client, cluster), cluster.leader, prepare)
    finally:
        cluster.destroy()


@contextlib.contextmanager
def distant_etcd(leader: int) -> Iterator[System]:
    with contextlib.closing(DistantEtcd(round_trip_ms)) as etcd:
        etcd.move_leader(leader)
        yield System(functools.partial(etcd_client, etcd), etcd.leader)


def run_client(client: contextlib.AbstractContextManager[Request], seconds: float) -> list[float]:
    """Returns at least one latency in ms. That of a failed request is infinite."""
    latencies: list[float] = []
    with client as request:
        start = time.monotonic() + WARM_UP_SECONDS
        while (sent := time.monotonic()) < start + seconds or not latencies:
            succeeded = request()
            if sent >= start:
                latencies.append((time.monotonic() - sent) * 1000 if succeeded else math.inf)
            time.sleep(random.uniform(*PAUSE_SECONDS))
    return latencies


def summary(latencies: list[float]) -> str:
    served = sorted(filter(math.isfinite, latencies))
    if not served:
        return "all failed"
    results = statistics.median(served), served[math.ceil(0.99 * len(served)) - 1]
    text = " / ".join(f"{ms:.{1 if ms < 10 else 0}f}" for ms in results)
    failed = len(latencies) - len(served)
    return f"{text}, {failed} failed" if failed else text


def measure(system: System, case: Case, leader: int, flags: argparse.Namespace) -> list[str]:
    """Runs the clients of all regions at once, and returns the row of the table."""
    system.prepare(case)
    readers = NODES if case.command == "SET" and case.leaseholders == "all" else ()
    with ThreadPoolExecutor(len(NODES) * flags.clients + len(readers)) as pool:
        reads = [pool.submit(run_client, system.connect(LOCAL_LEASE_READ, node, "key"),
                             flags.seconds) for node in readers]
        runs = {node: [pool.submit(run_client, system.connect(case, node, f"key:{node}:{i}"),
                                   flags.seconds) for i in range(flags.clients)] for node in NODES}
    for read in reads:
        read.result()  # raises what a reader has raised
    if case.needs_leader and system.leader() != leader:
        raise SystemExit(f"{case.title()}: the leader changed during the measurement")
    row = [case.title()]
    for node in NODES:
        latencies = list(itertools.chain.from_iterable(run.result() for run in runs[node]))
        row += [summary(latencies), str(case.floor_ms(node, leader))]
    return row


def parse_flags() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--leader", choices=list(ZONES.values()), default="eu")
    parser.add_argument("--clients", type=int, default=4, help="per region")
    parser.add_argument("--seconds", type=float, default=9, help="per row")
    parser.add_argument("--write", action="store_true", help="put the table into the manual")
    flags = parser.parse_args()
    if flags.clients <= 0 or not 0 < flags.seconds < math.inf:
        parser.error("all numbers must be positive")
    if not shutil.which("etcd"):
        parser.error("etcd is not installed: run ./dev setup regions")
    return flags


def main() -> None:
    flags = parse_flags()
    leader = next(node for node in NODES if ZONES[node] == flags.leader)
    rows = {}
    for start in (distant_kvorum, distant_etcd):
        with start(leader) as system:
            for case in CASES:
                if (case.keyspace == "etcd") == (start is distant_etcd):
                    print(f"measuring {case.title()}", flush=True)
                    rows[case] = measure(system, case, leader, flags)
    head = ["Request", *(cell for zone in ZONES.values() for cell in (f"From {zone}", "Floor"))]
    lines = [*markdown(head, [rows[case] for case in CASES]), "",
             f"Median / p99 in ms. kvorum {Ours.version()} and etcd {Etcd.version()}, with the "
             f"leader in {flags.leader}, {flags.clients} clients per region and "
             f"{flags.seconds:g} s per row."]
    print("", *lines, sep="\n")
    if flags.write:
        write_section(PAGE, "regions", lines)
        readme_figures.write()


if __name__ == "__main__":
    main()
