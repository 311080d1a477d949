#!/usr/bin/env python3
"""The longest pause of a writing client while a cluster grows, replaces nodes and shrinks.

usage: membership.py [MB]

Each node has its own network namespace. MB is the size of the data in each of one ordered and one
leaderless keyspace (default 50). KVORUM_BIN is the program.
"""

import sys
import time

import systems  # noqa: F401 (finds the harness)
from hosts import enter_private_network
from membership_story import Story

VALUE = "x" * 1000
BATCH = 1000


def fill(story: Story, keyspace: str, megabytes: int) -> None:
    with story.serving[0].connect() as connection:
        connection.ask("SELECT", keyspace)
        for batch in range(megabytes):
            for number in range(BATCH):
                connection.send("SET", f"fill:{batch}:{number}", VALUE)
            for _ in range(BATCH):
                connection.read()


def main() -> None:
    if not enter_private_network():
        sys.exit("this system allows no user namespaces")
    story = Story()
    try:
        for keyspace in ("main", "safe"):
            fill(story, keyspace, int(sys.argv[1]) if sys.argv[1:] else 50)
        print("| step | seconds | longest gap at `linearizable`, ms | at `quorum`, ms |")
        print("|---|---:|---:|---:|")
        start = time.monotonic()
        for step in story.steps():
            gaps = " | ".join(f"{writer.longest_gap * 1000:.0f}" for writer in story.writers)
            print(f"| {step} | {time.monotonic() - start:.1f} | {gaps} |", flush=True)
            for writer in story.writers:
                writer.longest_gap = 0
            start = time.monotonic()
        for writer in story.writers:
            lost = len(writer.missing(story.serving[0]))
            print(f"{writer.level}: {lost} of {writer.acknowledged} acknowledged writes lost")
    finally:
        story.destroy()


if __name__ == "__main__":
    main()
