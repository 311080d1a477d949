"""How long stock Sentinel clients pause when their node fails: ./dev bench --failover"""

import argparse
import contextlib
import itertools
import statistics
import time

import systems  # noqa: F401  first: it puts tests/e2e on the path
from sentinel_harness import CLIENTS, SentinelCluster, Writer

FAULT_SECONDS = 2


def longest_pause(writer: Writer, first: int) -> float:
    writer.await_progress()
    return float(max(after - before for before, after in itertools.pairwise(writer.times[first:])))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=5, help="per kind of fault")
    rounds = parser.parse_args().rounds
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(contextlib.closing(SentinelCluster()))
        writers = [stack.enter_context(contextlib.closing(Writer(cluster, name)))
                   for name in CLIENTS]
        print(f"Longest pause between two writes in seconds: median (maximum) of {rounds} rounds\n")
        print(f"| the primary is | {' | '.join(CLIENTS)} |\n|---|{'---:|' * len(CLIENTS)}")
        for title, fault, repair in (("killed", cluster.crash, cluster.revive),
                                     ("partitioned", cluster.isolate, cluster.heal),
                                     ("stopped", cluster.terminate, cluster.revive)):
            pauses = []
            for _ in range(rounds):
                victim = cluster.primary()
                cluster.lead(victim)  # the worst case: an election is needed too
                for writer in writers:
                    writer.await_progress()
                firsts = [len(writer.times) - 1 for writer in writers]
                fault(victim)
                time.sleep(FAULT_SECONDS)
                pauses.append(list(map(longest_pause, writers, firsts)))
                repair(victim)
            cells = (f"{statistics.median(one):.2f} ({max(one):.2f})" for one in zip(*pauses))
            print(f"| {title} | {' | '.join(cells)} |", flush=True)


if __name__ == "__main__":
    main()
