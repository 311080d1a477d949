"""Queue workloads beside Redis with two replicas and appendfsync always: ./dev bench --queues.
docs/reference/feature-benchmarks.md has the method."""

import argparse
import contextlib
import csv
import re
import resource
import statistics
import subprocess
import time

from systems import NODES, VALUE, Ours, Redis
from harness import Cluster, Connection, encode, wait_for
from queue_harness import command_for

SUBSCRIBERS = 30
PUBLISH_BATCH = 200
XADD_BATCH = 20_000
IDLE_SECONDS = 10
DIGEST_CHECK_SECONDS = 4  # the last write is followed by one check entry within this time

# Each workload takes the ports of a system, the leader's first, and returns a rate per second.


def job_rate(ports: list[int], seconds: float) -> float:
    command = [*command_for("job_rate.js"), str(ports[0]), str(seconds)]
    return float(subprocess.check_output(command))


def xadd_rate(ports: list[int], seconds: float) -> float:
    rates = []
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        report = subprocess.check_output(
            ["redis-benchmark", "-p", str(ports[0]), "-c", "50", "-n", str(XADD_BATCH), "--csv",
             "XADD", "stream", "*", "field", VALUE], text=True)
        rates.append(float(next(csv.DictReader(report.splitlines()))["rps"]))
    with Connection(ports[0]) as connection:
        assert connection.ask("XLEN", "stream") >= XADD_BATCH * len(rates)
        connection.ask("DEL", "stream")
    return statistics.harmonic_mean(rates)


def fan_out_rate(ports: list[int], seconds: float) -> float:
    batch = encode("PUBLISH", "news", VALUE) * PUBLISH_BATCH
    expected = encode("message", "news", VALUE) * PUBLISH_BATCH
    with contextlib.ExitStack() as stack:
        publisher = stack.enter_context(Connection(ports[0]))
        subscribers = [stack.enter_context(Connection(ports[i % len(ports)]))
                       for i in range(SUBSCRIBERS)]
        for subscriber in subscribers:
            subscriber.ask("SUBSCRIBE", "news")
        start = time.monotonic()
        publisher.send_raw(batch)
        batches, more = 0, True
        while more:
            if more := time.monotonic() < start + seconds:
                publisher.send_raw(batch)  # the servers work on it while the last one is read
            for _ in range(PUBLISH_BATCH):
                publisher.file.readline()
            for subscriber in subscribers:
                if subscriber.file.read(len(expected)) != expected:
                    raise RuntimeError("a subscriber missed messages")
            batches += 1
        elapsed = time.monotonic() - start
    return batches * PUBLISH_BATCH * SUBSCRIBERS / elapsed


def local_fan_out_rate(ports: list[int], seconds: float) -> float:
    return fan_out_rate(ports[:1], seconds)


def log_entries(cluster: Cluster) -> int:
    return sum(map(int, re.findall(r" last:(\d+)", cluster.ask(1, "KV.STATUS"))))


def blocked_clients(cluster: Cluster) -> int:
    return sum(int(re.findall(r"blocked_clients:(\d+)", cluster.ask(node, "INFO", "clients"))[0])
               for node in NODES)


def measure_waiters(cluster: Cluster, count: int) -> None:
    limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
    time.sleep(DIGEST_CHECK_SECONDS)
    before = log_entries(cluster)
    with contextlib.ExitStack() as stack:
        for i in range(count):
            waiter = stack.enter_context(cluster.connect(NODES[i % len(NODES)]))
            waiter.send("BLPOP", f"idle:{i % 100}", 0)
        wait_for(lambda: blocked_clients(cluster) == count, "all waiters")
        time.sleep(DIGEST_CHECK_SECONDS)
        blocked = log_entries(cluster)
        time.sleep(IDLE_SECONDS)
        print(f"Log entries caused by {count:,} BLPOP waiters: {blocked - before} while they "
              f"arrived, {log_entries(cluster) - blocked} in {IDLE_SECONDS} idle seconds\n")


WORKLOADS = {"BullMQ jobs": job_rate, "XADD": xadd_rate,
             "messages delivered, subscribers on all nodes": fan_out_rate,
             "messages delivered, subscribers on the publisher's node": local_fan_out_rate}


def ports_of(system: Ours | Redis) -> list[int]:
    leader: int = system.leader()
    return [system.port(node) for node in sorted(NODES, key=lambda node: node != leader)]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=2.5, help="of one measurement")
    parser.add_argument("--waiters", type=int, default=5000)
    options = parser.parse_args()
    durable = ("--bind", "127.0.0.1", "--appendonly", "yes", "--appendfsync", "always")
    with contextlib.closing(Ours()) as ours, contextlib.closing(Redis(2, durable)) as redis:
        measure_waiters(ours.cluster, options.waiters)
        print(f"| per second | kvorum | Redis {redis.version()} | ratio (range) |")
        print("|---|---:|---:|---:|")
        for title, workload in WORKLOADS.items():
            rounds = [(workload(ports_of(ours), options.seconds),
                       workload(ports_of(redis), options.seconds)) for _ in range(options.rounds)]
            here, there = (statistics.median(rates) for rates in zip(*rounds))
            ratios = [first / second for first, second in rounds]
            print(f"| {title} | {here:,.0f} | {there:,.0f} | {here / there:.2f} "
                  f"({min(ratios):.2f} to {max(ratios):.2f}) |", flush=True)


if __name__ == "__main__":
    main()
