"""The events during which bench/tail.py measures, for kvorum and for Valkey.

Each is a context manager that prepares the event and yields a function. That function starts the
event and returns when it is over.
"""

import contextlib
import functools
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import time
from typing import Any, Callable, Iterator

from systems import Ours, fill_resp

from harness import BINARY, Connection, wait_for

# About 25 MB of log, of the 64 MB that a leader keeps for its followers.
MISSED_WRITES = 200_000
# Enough for two checkpoints, and for Valkey to drop a replica, whose buffer may reach 256 MB.
OVERFLOW_MB = 320
CAUGHT_UP_LAG_SECONDS = 0.1
TIMEOUT_SECONDS = 600

Event = Callable[[], None]


@contextlib.contextmanager
def backup(system: Any) -> Iterator[Event]:
    port = str(system.port(system.leader()))
    with tempfile.TemporaryDirectory() as folder:
        command = ([BINARY, "backup", "-p", port, "--out"] if isinstance(system, Ours)
                   else ["redis-cli", "-p", port, "--rdb"])

        def run() -> None:
            done = subprocess.run([*command, f"{folder}/backup"], capture_output=True, text=True,
                                  check=False)
            if done.returncode != 0:
                sys.exit(f"tail.py: the backup of {system.name} failed: {done.stderr}")

        yield run


def info_number(port: int, field: str) -> int:
    with Connection(port, TIMEOUT_SECONDS) as connection:
        return int(re.findall(rf"^{field}:(\d+)", connection.ask("INFO"), re.M)[0])


def log_position(system: Any, node: int) -> int:
    if isinstance(system, Ours):
        return int(system.cluster.status(node)["applied"])
    return info_number(system.port(node), "master_repl_offset")


def snapshots_sent(system: Any, follower: int) -> int:
    if isinstance(system, Ours):
        log = pathlib.Path(system.cluster.data, f"node{follower}.log").read_text()
        return log.count("partition 1: installed a snapshot")
    return info_number(system.port(system.leader()), "sync_full")


def write_backlog(system: Any, snapshot: bool) -> None:
    """Writes what the paused follower misses. The number of keys stays the same."""
    port = system.port(system.leader())
    if not snapshot:
        keys = min(MISSED_WRITES, key_count(port))
        for _ in range(MISSED_WRITES // keys):
            fill_resp(port, keys, "--redis")
        return
    megabyte = os.urandom(1 << 20)
    with Connection(port) as connection:
        for _ in range(OVERFLOW_MB):
            connection.ask("SET", "overflow", megabyte)
        connection.ask("DEL", "overflow")


def key_count(port: int) -> int:
    with Connection(port) as connection:
        return int(connection.ask("DBSIZE"))


@contextlib.contextmanager
def catch_up(system: Any, snapshot: bool) -> Iterator[Event]:
    """Pauses the follower instead of restarting it, because loading its own data would take CPU
    time from the leader only on a shared machine."""
    leader = system.leader()
    follower = leader % 3 + 1
    pid = system.pid(follower)
    snapshots_before = snapshots_sent(system, follower)

    def has_caught_up() -> bool:
        position = log_position(system, leader)
        time.sleep(CAUGHT_UP_LAG_SECONDS)
        return log_position(system, follower) >= position

    def run() -> None:
        os.kill(pid, signal.SIGCONT)
        wait_for(has_caught_up, f"the follower of {system.name}", TIMEOUT_SECONDS)

    os.kill(pid, signal.SIGSTOP)
    try:
        write_backlog(system, snapshot)
        yield run
    finally:
        os.kill(pid, signal.SIGCONT)
    if (snapshots_sent(system, follower) > snapshots_before) != snapshot:
        sys.exit(f"tail.py: the follower of {system.name} did not catch up from "
                 f"{'a snapshot' if snapshot else 'the log'}")


EVENTS: dict[str, Callable[[Any], contextlib.AbstractContextManager[Event | None]]] = {
    "backup": backup,
    "log": functools.partial(catch_up, snapshot=False),
    "snapshot": functools.partial(catch_up, snapshot=True),
}
