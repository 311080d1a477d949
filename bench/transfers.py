"""The rates of a snapshot, a backup and forwarded values over a long link, while the leader serves
requests. Exits with 1 if a rate is too low or the partition's term has changed."""

import argparse
import contextlib
import os
import pathlib
import re
import tempfile
import threading
import time
from collections.abc import Iterator

import systems  # first: it puts tests/e2e on the path
from forwarding_harness import ForwardingCluster
from harness import Connection, RespError, encode, run, wait_for

MB = 1_000_000
REQUIRED_MB_PER_SECOND = 8
KEYS_PER_MB = 100
LOG_MB = 110  # of writes, after which the leader has truncated its log
ORIGIN = 1  # has no replica
MEASURING_SECONDS = 3  # until the nodes know their new round trips


def fill(cluster: ForwardingCluster, leader: int, size_mb: int) -> None:
    with cluster.connect(leader, 60) as connection:
        for number in range(max(size_mb, LOG_MB)):
            pairs = ((f"{number % size_mb}:{key}", os.urandom(MB // KEYS_PER_MB))
                     for key in range(KEYS_PER_MB))
            connection.ask("MSET", *(argument for pair in pairs for argument in pair))
            if number % 20 == 0:
                connection.ask("SAVE")
        connection.ask("SET", "filled", "yes")
        connection.ask("SAVE")


def delay(cluster: ForwardingCluster, node: int, round_trip_ms: int) -> None:
    for other in set(cluster.ids) - {node}:
        cluster.ask(other, "KV.FAULT", "delay", cluster.ids[other], cluster.ids[node],
                    f"{round_trip_ms // 2}ms")


@contextlib.contextmanager
def load(port: int) -> Iterator[None]:
    """Up to 2,000 requests per second, of which every twentieth is a write."""
    batch = [encode("SET", "load", "v")] + [encode("KV.AT", "prefix", "GET", "load")] * 19
    stop = threading.Event()

    def send() -> None:
        with Connection(port) as connection:
            while not stop.wait(0.01):
                connection.send_raw(b"".join(batch))
                for _ in batch:
                    connection.read()

    thread = threading.Thread(target=send)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()


def term(cluster: ForwardingCluster, node: int) -> int:
    return int(re.findall(r"^partition:1 .*?\bterm:(\d+)", cluster.ask(node, "KV.STATUS"), re.M)[0])


def time_snapshot(cluster: ForwardingCluster, node: int) -> float:
    began = time.monotonic()
    cluster.restart(node)
    wait_for(lambda: cluster.ask(node, "KV.AT", "prefix", "GET", "filled"), "the snapshot", 60)
    return time.monotonic() - began


def time_backup(port: int) -> float:
    with tempfile.TemporaryDirectory() as folder:
        began = time.monotonic()
        run("backup", "-p", port, "--out", pathlib.Path(folder, "backup"))
        return time.monotonic() - began


def time_pipeline(port: int, request: bytes, count: int) -> float:
    with Connection(port, 60) as connection:
        began = time.monotonic()
        connection.send_raw(request * count)
        for _ in range(count):
            if isinstance(reply := connection.read(), RespError):
                raise reply
        return time.monotonic() - began


def measure(cluster: ForwardingCluster, size_mb: int,
            round_trip_ms: int) -> tuple[dict[str, float], int]:
    """The seconds of each transfer, and by how much the term has risen."""
    leader = cluster.leader()
    follower = min(set(cluster.replicas()) - {leader})
    cluster.ask(leader, "KV.LEAD")  # so that no balancer changes the term
    cluster.kill(follower)
    fill(cluster, leader, size_mb)
    first_term = term(cluster, leader)
    port = cluster.port(ORIGIN)
    with load(cluster.port(leader)):
        delay(cluster, follower, round_trip_ms)
        seconds = {"Snapshot, with the restart": time_snapshot(cluster, follower)}
        delay(cluster, ORIGIN, round_trip_ms)
        time.sleep(MEASURING_SECONDS)
        seconds["Backup"] = time_backup(port)
        seconds["Forwarded `SET`"] = time_pipeline(port, encode("SET", "long", b"v" * MB), size_mb)
        seconds["Forwarded `GET`"] = time_pipeline(port, encode("GET", "long"), size_mb)
    return seconds, term(cluster, leader) - first_term


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--size-mb", type=int, default=100, help="of each transfer")
    parser.add_argument("--round-trip-ms", type=int, default=150)
    flags = parser.parse_args()
    if flags.size_mb < 1 or flags.round_trip_ms < 2:
        parser.error("the size must be at least 1 MB, and the round trip at least 2 ms")
    with contextlib.closing(ForwardingCluster(4)) as cluster:
        seconds, new_terms = measure(cluster, flags.size_mb, flags.round_trip_ms)
    print(f"kvorum {systems.Ours.version()}, {flags.size_mb} MB per transfer, round trips of "
          f"{flags.round_trip_ms} ms.\n\n| Transfer | Seconds | MB/s |\n|---|---:|---:|")
    for name, took in seconds.items():
        print(f"| {name} | {took:.1f} | {flags.size_mb / took:.1f} |")
    print(f"\nThe term rose by {new_terms}." if new_terms else "\nThe term did not change.")
    if new_terms or flags.size_mb / max(seconds.values()) < REQUIRED_MB_PER_SECOND:
        raise SystemExit(f"expected {REQUIRED_MB_PER_SECOND} MB/s without an election")


if __name__ == "__main__":
    main()
