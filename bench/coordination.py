"""Sorted pages, an HTTP watch and a lock's handover beside etcd: ./dev bench --coordination.
docs/reference/feature-benchmarks.md has the method."""

import argparse
import base64
import contextlib
import functools
import http.client
import itertools
import json
import os
import socket
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

from page_tables import markdown
from systems import NODES, ROOT, VALUE, Etcd, Ours, installed, key  # it extends the path
from distant_etcd import DistantEtcd
from feeds import PAUSE_SECONDS, watch_delay
from regions import SETTLE_SECONDS
from works import ETCD_LOAD, build_loads

import redis

sys.path.insert(0, os.path.join(ROOT, "examples", "coordination"))
from lock import Lock  # noqa: E402

HTTP_OFFSET = 2000
PAGE = [f"config:{number:03d}" for number in range(100)]  # as drivers/etcd_load.go expects
ROUND_TRIP_MS = 100
CONTENDERS_PER_NODE = 3
TTL_SECONDS = 600  # no lease needs renewal during a run
HOLD_SECONDS = 0.01

Hold = Callable[[], contextlib.AbstractContextManager[None]]


def page_rate(operation: str, port: int, flags: argparse.Namespace) -> float:
    command = [ETCD_LOAD, "-op", operation, "-ep", f"127.0.0.1:{port}", "-c", str(flags.clients)]
    subprocess.check_output([*command, "-s", "1"])  # builds the index, and warms the caches
    return float(subprocess.check_output([*command, "-s", str(flags.seconds)]).split()[0])


def http_watch_delay(ours: Ours, leader: int, node: int, seconds: float) -> list[float]:
    """The median and the 99th percentile in milliseconds."""
    delays: list[float] = []
    [(position, _)] = ours.cluster.ask(leader, "XREVRANGE", "changes", "+", "-", "COUNT", 1)
    with ours.cluster.connect(leader) as writer, contextlib.closing(
            http.client.HTTPConnection("127.0.0.1", ours.port(node) + HTTP_OFFSET)) as reader:
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            reader.request("GET", f"/v1/watch?feed=changes&prefix=key:&after={position}")
            time.sleep(PAUSE_SECONDS)
            start = time.perf_counter()
            writer.send("SET", key(len(delays)), VALUE)
            reader.sock.recv(1, socket.MSG_PEEK)  # Python parses headers too slowly to count that
            delays.append((time.perf_counter() - start) * 1e3)
            changes = json.load(reader.getresponse())
            if len(changes["events"]) != 1 or writer.read() != "OK":
                raise SystemExit(f"the watch returned {changes}")
            position = changes["position"]
    delays.sort()
    return [delays[len(delays) // 2], delays[len(delays) * 99 // 100]]


def our_reads(flags: argparse.Namespace) -> list[float]:
    with contextlib.closing(Ours()) as ours:
        ours.fill(flags.keys)  # type: ignore[no-untyped-call]
        leader = ours.leader()
        ours.cluster.ask(leader, "MSET", *(part for name in PAGE for part in (name, VALUE)))
        rate = page_rate("http-page", ours.port(leader) + HTTP_OFFSET, flags)
        ours.cluster.ask(leader, "KV.FEED", "CREATE", "changes", "VALUES")
        return [rate, *http_watch_delay(ours, leader, leader % len(NODES) + 1, flags.seconds)]


def etcd_reads(flags: argparse.Namespace) -> list[float]:
    with contextlib.closing(Etcd()) as etcd:
        etcd.fill(flags.keys)  # type: ignore[no-untyped-call]
        puts = [{"request_put": etcd.pair(name, VALUE)} for name in PAGE]
        etcd.ask(1, "/v3/kv/txn", success=puts)
        leader = etcd.leader() or 1
        return [page_rate("page", etcd.port(leader), flags),
                *watch_delay(etcd, leader, leader % len(NODES) + 1, flags.seconds)]


@contextlib.contextmanager
def hold_ours(lock: Lock) -> Iterator[None]:
    lock.acquire()
    yield
    lock.release()


@contextlib.contextmanager
def hold_etcd(etcd: Etcd, node: int, lease: str) -> Iterator[None]:
    name = base64.b64encode(b"job").decode()
    held = etcd.ask(node, "/v3/lock/lock", TTL_SECONDS, name=name, lease=lease)
    yield
    etcd.ask(node, "/v3/lock/unlock", key=held["key"])


def handover_ms(contenders: list[Hold], rounds: int) -> float:
    """The median time from the start of a release until the next holder knows it has the lock."""
    def contend(hold: Hold) -> list[tuple[float, float]]:
        times = []
        for _ in range(rounds):
            with hold():
                acquired = time.monotonic()
                time.sleep(HOLD_SECONDS)
                times.append((acquired, time.monotonic()))
        return times

    with ThreadPoolExecutor(len(contenders)) as pool:
        holds = sorted(itertools.chain(*pool.map(contend, contenders)))
    gaps = [start - end for (_, end), (start, _) in itertools.pairwise(holds)]
    if min(gaps) < 0:
        raise SystemExit("two holders overlapped")
    return statistics.median(gaps) * 1e3


def our_handover(rounds: int) -> float:
    with contextlib.closing(Ours()) as ours:
        for pair in itertools.combinations(NODES, 2):
            ours.cluster.ask(1, "KV.FAULT", "delay", *pair, f"{ROUND_TRIP_MS // 2}ms")
        time.sleep(SETTLE_SECONDS)
        locks = [Lock(redis.Redis("127.0.0.1", ours.port(node), decode_responses=True), "job",
                      TTL_SECONDS * 1000) for node in NODES * CONTENDERS_PER_NODE]
        return handover_ms([functools.partial(hold_ours, lock) for lock in locks], rounds)


def etcd_handover(rounds: int) -> float:
    with contextlib.closing(DistantEtcd(lambda a, b: ROUND_TRIP_MS * (a != b))) as etcd:
        return handover_ms([functools.partial(
            hold_etcd, etcd, node, etcd.ask(node, "/v3/lease/grant", TTL=TTL_SECONDS)["ID"])
            for node in NODES * CONTENDERS_PER_NODE], rounds)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--keys", type=int, default=1_000_000, help="besides those of the page")
    parser.add_argument("--clients", type=int, default=16, help="that read pages")
    parser.add_argument("--seconds", type=float, default=5, help="for the pages, and the watch")
    parser.add_argument("--rounds", type=int, default=6, help="holds of each contender")
    flags = parser.parse_args()
    if not all(number > 0 for number in vars(flags).values()):
        parser.error("all numbers must be positive")
    if not installed([Etcd]):
        raise SystemExit(1)
    build_loads([Etcd])  # type: ignore[no-untyped-call]
    results = zip([*our_reads(flags), our_handover(flags.rounds)],
                  [*etcd_reads(flags), etcd_handover(flags.rounds)])
    titles = {"Pages of 100 keys with values, per second": 0, "Watch at a follower, p50 in ms": 2,
              "Watch at a follower, p99 in ms": 2, "Lock handover, p50 in ms": 0}
    rows = [[title, f"{ours:,.{digits}f}", f"{etcd:,.{digits}f}", f"{ours / etcd:.2f}"]
            for (title, digits), (ours, etcd) in zip(titles.items(), results)]
    print(*markdown(["", f"kvorum {Ours.version()}", f"etcd {Etcd.version()}", "Ratio"], rows),
          sep="\n")


if __name__ == "__main__":
    main()
