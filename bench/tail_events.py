"""The events during which bench/tail.py measures, for kvorum and for Valkey.

Each is a context manager that prepares the event and yields a function. That function starts the
event and returns when it is over, with a description of what happened if it has one.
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
# Enough for Valkey to drop a replica, whose buffer may reach 256 MB.
OVERFLOW_MB = 320
CAUGHT_UP_LAG_SECONDS = 0.1
TIMEOUT_SECONDS = 600
# More than a compaction of the store's metadata writes.
MIN_COMPACTED_BYTES = 1 << 20
# Compactions are over once they have written nothing for this long.
COMPACTION_IDLE_SECONDS = 2
COMPACTION_POLL_SECONDS = 0.1
# Compactions are deferred after a fill, until enough keys have been overwritten.
COMPACTION_START_TIMEOUT_SECONDS = 1800

Event = Callable[[], str | None]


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
    with Connection(port, TIMEOUT_SECONDS) as connection:
        for number in range(1, OVERFLOW_MB + 1):
            connection.ask("SET", "overflow", megabyte)
            # A large partition would skip its checkpoints, and so keep the log.
            if isinstance(system, Ours) and number % (OVERFLOW_MB // 2) == 0:
                connection.ask("SAVE")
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


def compacted_bytes(pid: int) -> int:
    """What RocksDB's threads of low priority have written. They run only compactions."""
    total = 0
    for thread in pathlib.Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # the thread has ended
            if (thread / "comm").read_text().startswith("rocksdb:low"):
                total += int(re.findall(r"^wchar: (\d+)", (thread / "io").read_text(), re.M)[0])
    return total


def is_rewriting(pid: int) -> bool:
    """Whether it has a table of staged records open, which on a leader only a rewrite has."""
    for descriptor in pathlib.Path(f"/proc/{pid}/fd").iterdir():
        with contextlib.suppress(OSError):  # it has been closed
            if os.readlink(descriptor).endswith(".CHECKPOINT"):
                return True
    return False


def await_compaction(system: Ours) -> None:
    """Returns when the leader compacts or rewrites. The caller provides the writes for that."""
    pid = system.pid(system.leader())
    enough = compacted_bytes(pid) + MIN_COMPACTED_BYTES
    wait_for(lambda: compacted_bytes(pid) >= enough or is_rewriting(pid), "a compaction",
             COMPACTION_START_TIMEOUT_SECONDS)


def follow_compaction(system: Ours) -> str:
    """Returns when the leader's compactions or its rewrite, which must be running, are over."""
    pid = system.pid(system.leader())
    first = written = compacted_bytes(pid)
    start = last_write = time.monotonic()
    has_rewritten = False
    while time.monotonic() < min(last_write + COMPACTION_IDLE_SECONDS, start + TIMEOUT_SECONDS):
        time.sleep(COMPACTION_POLL_SECONDS)
        if (total := compacted_bytes(pid)) > written:
            written, last_write = total, time.monotonic()
        if is_rewriting(pid):
            has_rewritten, last_write = True, time.monotonic()
    if has_rewritten:
        return f"the leader rewrote its data in the first {last_write - start:.1f} s"
    if written - first < MIN_COMPACTED_BYTES:
        sys.exit("tail.py: the compaction ended before the measurement began; use more --keys")
    return (f"the leader's compactions wrote {(written - first) / 1e6:,.0f} MB "
            f"in the first {last_write - start:.1f} s")


def ask_all(system: Any, *words: str) -> list[str]:
    replies = []
    for node in range(1, info_number(system.port(system.leader()), "connected_slaves") + 2):
        with Connection(system.port(node), TIMEOUT_SECONDS) as connection:
            replies.append(connection.ask(*words))
    return replies


def rewrite_log(system: Any) -> str:
    """On all nodes, because those of kvorum all take the same writes, and so compact too."""
    start = time.monotonic()
    ask_all(system, "BGREWRITEAOF")
    await_no_rewrite(system)
    if not all("aof_last_bgrewrite_status:ok" in info
               for info in ask_all(system, "INFO", "persistence")):
        sys.exit(f"tail.py: {system.name} failed to rewrite its log")
    seconds = time.monotonic() - start
    size = info_number(system.port(system.leader()), "aof_base_size")
    return f"each node's rewrite wrote {size / 1e6:,.0f} MB, within {seconds:.1f} s"


def await_no_rewrite(system: Any) -> None:
    def is_idle() -> bool:
        time.sleep(COMPACTION_POLL_SECONDS)
        return not any(re.search(r"aof_rewrite_(in_progress|scheduled):1", info)
                       for info in ask_all(system, "INFO", "persistence"))

    wait_for(is_idle, f"the log rewrite of {system.name}", TIMEOUT_SECONDS)


@contextlib.contextmanager
def compaction(system: Any) -> Iterator[Event]:
    """No command starts a compaction in kvorum, so await_compaction() must precede the event."""
    if isinstance(system, Ours):
        yield functools.partial(follow_compaction, system)
    else:
        await_no_rewrite(system)
        yield functools.partial(rewrite_log, system)


EVENTS: dict[str, Callable[[Any], contextlib.AbstractContextManager[Event | None]]] = {
    "backup": backup,
    "log": functools.partial(catch_up, snapshot=False),
    "snapshot": functools.partial(catch_up, snapshot=True),
    "compaction": compaction,
}
