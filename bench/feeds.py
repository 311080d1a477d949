"""The CPU time that a change feed adds to SET, and the delay from a write to its reader beside
etcd's watch: ./dev bench --feeds. docs/reference/feature-benchmarks.md has the method."""

import argparse
import contextlib
import pathlib
import statistics
import subprocess
import time

from page_tables import markdown
from systems import NODES, VALUE, Etcd, Ours, fill_resp, installed, key
from works import ETCD_LOAD, build_loads
from harness import BINARY, thread_cpu_seconds

FEEDS = {"None": None, "Keys": (), "With `VALUES`": ("VALUES",)}
WARM_UP_REQUESTS = 250_000  # enough to fill a feed, so that trimming is measured too
PAUSE_SECONDS = 0.005  # before each write whose delay is measured


def cpu_seconds(ours: Ours, leader: int) -> tuple[float, float]:
    """Of the leader's main thread, and of all threads of all nodes."""
    total = sum(int(path.read_text().split()[0]) for node in NODES
                for path in pathlib.Path(f"/proc/{ours.pid(node)}/task").glob("*/schedstat"))
    return thread_cpu_seconds(ours.pid(leader))[0], total / 1e9


def send_sets(port: int, requests: int) -> None:
    subprocess.run([BINARY, "bench", f"127.0.0.1:{port}", "--reads", "0%", "--pipeline", "16",
                    "--requests", str(requests), "--warm-up", "0s", "--quiet"],
                   stdout=subprocess.DEVNULL, check=True)


def set_cost(ours: Ours, options: tuple[str, ...] | None, requests: int) -> list[float]:
    """Microseconds per SET, in the order of cpu_seconds()."""
    leader = ours.leader()
    if options is not None:
        ours.cluster.ask(leader, "KV.FEED", "CREATE", "changes", *options)
        send_sets(ours.port(leader), WARM_UP_REQUESTS)
    before = cpu_seconds(ours, leader)
    send_sets(ours.port(leader), requests)
    after = cpu_seconds(ours, leader)
    if options is not None:
        [(_, entry)] = ours.cluster.ask(leader, "XRANGE", "changes", "-", "+", "COUNT", 1)
        if "start" in entry:
            raise SystemExit("the feed was never trimmed")
        ours.cluster.ask(leader, "KV.FEED", "DROP", "changes")
        ours.cluster.ask(leader, "DEL", "changes")
    return [(end - start) * 1e6 / requests for start, end in zip(before, after)]


def cost_rows(ours: Ours, rounds: int, requests: int) -> list[list[str]]:
    fill_resp(ours.port(ours.leader()), 100_000)
    results = [[set_cost(ours, options, requests) for options in FEEDS.values()]
               for _ in range(rounds)]
    # The mean, because a checkpoint falls into some rounds only.
    means = [[statistics.mean(values) for values in zip(*case)] for case in zip(*results)]
    return [[name, *(cell for cost, plain in zip(costs, means[0])
                     for cell in (f"{cost:.2f}", f"{cost / plain:.2f}"))]
            for name, costs in zip(FEEDS, means)]


def feed_delay(ours: Ours, leader: int, node: int, seconds: float) -> list[float]:
    """The median and the 99th percentile in milliseconds, for a reader at that node."""
    delays: list[float] = []
    with ours.cluster.connect(leader) as writer, ours.cluster.connect(node) as reader:
        [(position, _)] = reader.ask("XREVRANGE", "changes", "+", "-", "COUNT", 1)
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            reader.send("XREAD", "BLOCK", 0, "STREAMS", "changes", position)
            time.sleep(PAUSE_SECONDS)
            start = time.perf_counter()
            writer.send("SET", key(len(delays)), VALUE)
            [(_, [(position, _)])] = reader.read()
            delays.append((time.perf_counter() - start) * 1e3)
            writer.read()
    delays.sort()
    return [delays[len(delays) // 2], delays[len(delays) * 99 // 100]]


def watch_delay(etcd: Etcd, leader: int, node: int, seconds: float) -> list[float]:
    """The same for a watch."""
    report = subprocess.check_output(
        [ETCD_LOAD, "-ep", f"127.0.0.1:{etcd.port(leader)}", "-c", "1", "-s", str(seconds),
         "-watch", f"127.0.0.1:{etcd.port(node)}", "-pause", f"{PAUSE_SECONDS}s"], text=True)
    return [float(number) for number in report.split()[1:]]


def reader_nodes(leader: int) -> dict[str, int]:
    return {"leader": leader, "follower": leader % len(NODES) + 1}


def delay_row(system: str, place: str, delays: list[float]) -> list[str]:
    return [system, place, *(f"{delay:.2f}" for delay in delays)]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--requests", type=int, default=300_000, help="SETs of one round")
    parser.add_argument("--seconds", type=float, default=3, help="of one measurement of delays")
    options = parser.parse_args()
    with contextlib.closing(Ours()) as ours:
        head = ["Feed", "Leader's main thread, µs", "Ratio", "All nodes, µs", "Ratio"]
        print(*markdown(head, cost_rows(ours, options.rounds, options.requests)), "", sep="\n",
              flush=True)
    rows = []
    with contextlib.closing(Ours()) as ours:
        leader = ours.leader()
        ours.cluster.ask(leader, "KV.FEED", "CREATE", "changes", "VALUES")
        rows += [delay_row("kvorum", place, feed_delay(ours, leader, node, options.seconds))
                 for place, node in reader_nodes(leader).items()]
    if installed([Etcd]):
        build_loads([Etcd])  # type: ignore[no-untyped-call]
        with contextlib.closing(Etcd()) as etcd:
            leader = etcd.leader() or 1
            rows += [delay_row(f"etcd {etcd.version()}", place,
                               watch_delay(etcd, leader, node, options.seconds))
                     for place, node in reader_nodes(leader).items()]
    print(*markdown(["System", "Reader at", "p50, ms", "p99, ms"], rows), sep="\n")


if __name__ == "__main__":
    main()
