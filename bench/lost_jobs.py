"""BullMQ jobs lost and repeated under faults, on kvorum and on Redis with Sentinel:
./dev bench --lost-jobs. Exits with 1 if kvorum loses a job.
docs/reference/feature-benchmarks.md has the method."""

import argparse
import contextlib
import json
import subprocess
import sys
import time

from systems import NODES
from queue_harness import command_for
from redis_sentinel import RedisWithSentinel
from sentinel_harness import SentinelCluster

PRODUCER_SECONDS = 30
DRAIN_TIMEOUT = 180


def run(name: str, system: SentinelCluster | RedisWithSentinel, jobs: int) -> dict[str, int]:
    # The partition is long enough for a second election after a split vote among the Sentinels.
    schedule = ((2, 11, "partitioned", system.isolate, system.heal),
                (26, 5, "killed", system.crash, system.revive))
    system.primary()
    arguments = [jobs, PRODUCER_SECONDS, *map(system.sentinel_port, NODES)]
    application = subprocess.Popen([*command_for("lost_jobs.js"), *map(str, arguments)], text=True,
                                   stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    try:
        if not application.stdout or not application.stdout.readline():
            sys.exit("the BullMQ application did not start")
        start = time.monotonic()
        for second, duration, title, fault, repair in schedule:
            time.sleep(max(0, start + second - time.monotonic()))
            victim = system.primary()
            print(f"{name}, second {time.monotonic() - start:.0f}: "
                  f"the primary, node {victim}, is {title} for {duration} s", flush=True)
            fault(victim)
            time.sleep(duration)
            repair(victim)
        return dict(json.loads(application.communicate(timeout=DRAIN_TIMEOUT)[0]))
    finally:
        application.kill()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--jobs", type=int, default=5000)
    jobs = parser.parse_args().jobs
    if jobs < 500:
        parser.error("--jobs must be at least 500")
    results = {}
    for name, kind in (("kvorum", SentinelCluster), ("Redis with Sentinel", RedisWithSentinel)):
        with contextlib.closing(kind()) as system:
            results[name] = run(name, system, jobs)
    print("\n| | jobs acknowledged | lost | repeated |\n|---|---:|---:|---:|")
    for name, result in results.items():
        print(f"| {name} | {result['acknowledged']} | {result['lost']} | {result['repeated']} |")
    sys.exit(1 if results["kvorum"]["lost"] else 0)


if __name__ == "__main__":
    main()
