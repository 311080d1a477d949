"""Pipelined SET and GET at the leader, at a follower and at a node without a replica:
./dev bench --forwarding"""

import argparse
import contextlib
import dataclasses
import json

import systems  # first: it puts tests/e2e on the path
from forwarding_harness import ForwardingCluster
from harness import run
from pipelines import median_and_range

ROLES = ("leader", "follower", "no replica")
KEYS = 100_000


@dataclasses.dataclass
class Results:
    rates: list[float] = dataclasses.field(default_factory=list)
    p99_ms: list[float] = dataclasses.field(default_factory=list)


def nodes_by_role(cluster: ForwardingCluster) -> dict[str, int]:
    leader, replicas = cluster.leader(), set(cluster.replicas())
    nodes = leader, min(replicas - {leader}), min(set(cluster.ids) - replicas)
    return dict(zip(ROLES, nodes, strict=True))


def measure(port: int, command: str, flags: argparse.Namespace, results: Results) -> None:
    kind, reads = ("reads", "100%") if command == "GET" else ("writes", "0%")
    report = json.loads(run("bench", f"127.0.0.1:{port}", "--reads", reads, "--keys", KEYS,
                            "--clients", flags.clients, "--pipeline", flags.depth,
                            "--duration", f"{flags.seconds}s", "--json", "-", "--quiet").stdout)
    if report["errors"]:
        raise SystemExit(f"{command} failed: {report['errors']}")
    results.rates.append(report["per_second"])
    results.p99_ms.append(report[kind]["latency_us"]["p99"] / 1000)


def print_table(cases: dict[tuple[str, str], Results]) -> None:
    print("| Command | Node | Requests/s | Ratio to the leader | To the follower | p99 in ms |")
    print("|---|---|---:|---:|---:|---:|")
    for (command, role), results in cases.items():
        cells = [f"`{command}`", role, median_and_range(results.rates, ",.0f")]
        for other in ROLES[:2]:
            pairs = zip(results.rates, cases[command, other].rates, strict=True)
            cells.append(median_and_range([rate / base for rate, base in pairs], ".2f"))
        print(f"| {' | '.join(cells)} | {median_and_range(results.p99_ms, '.1f')} |")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=int, default=3, help="per case and round")
    parser.add_argument("--clients", type=int, default=50)
    parser.add_argument("--depth", type=int, default=16)
    flags = parser.parse_args()
    if min(vars(flags).values()) <= 0:
        parser.error("all numbers must be positive")
    cases = {(command, role): Results() for command in ("SET", "GET") for role in ROLES}
    with contextlib.closing(ForwardingCluster(4)) as cluster:
        run("bench", "-p", cluster.port(cluster.leader()), "--keys", KEYS, "--fill",
            "--pipeline", 16, "--requests", 1)
        for number in range(flags.rounds):
            for command, role in reversed(cases) if number % 2 else cases:
                nodes = nodes_by_role(cluster)
                measure(cluster.port(nodes[role]), command, flags, cases[command, role])
                if nodes_by_role(cluster) != nodes:
                    raise SystemExit("the leader changed during a measurement")
    print(f"kvorum {systems.Ours.version()}, 4 nodes, replicas=3, {flags.clients} connections, "
          f"depth {flags.depth}. Median (range) of {flags.rounds} rounds.\n")
    print_table(cases)


if __name__ == "__main__":
    main()
