#!/usr/bin/env python3
"""Makes the sample of a release with that release's program.

usage: KVORUM_BIN=PROGRAM make.py RELEASE
       KVORUM_BIN=PROGRAM make.py history

RELEASE.tar.xz gets the directories of three nodes that were killed, and from 0.3.0 on a backup.
Some data is in checkpoints, the rest is only in the logs, and one log has an uncommitted tail.
RELEASE.json gets what the program itself reads from them. A sample never changes once it is made.

history/VERSION.tar.xz gets the directory of a follower, and is named after the cluster version.
history/VERSION.json gets its usable periods, and what the cluster contained at some times.
"""

import json
import os
import pathlib
import re
import signal
import sys
import tarfile
import threading
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "e2e"))

from harness import Cluster, run, wait_for  # noqa: E402
from history_harness import Follower, moment, ordered_cluster  # noqa: E402
from released_harness import DEADLINE_MS, FOLDER, TAIL_WRITES, Sample, contents  # noqa: E402
from replay_cases import CASES, run_case, send  # noqa: E402

CHECKPOINT_SECONDS = 15
STRINGS = [*(f"SET @key{n} value{n}" for n in range(20)), "DEL @key3", "SET @key4 again",
           f"SET @ttl v PXAT {DEADLINE_MS}", ["SET", b"\0\xff\r\n", b"\x80\0"]]
COLLECTIONS = ["HSET @hash a 1 b 2", "HDEL @hash a", "SADD @set a b c", "SREM @set b",
               "ZADD @zset 0.1 a 1e17 b", "INCRBY @counter 5"]
# The first release that has it, a keyspace, its options unless it exists, and writes. Each write
# runs before the checkpoints and again after them, with another prefix in place of @.
DATA = [
    ("0.1.0", "main", None, [*STRINGS, "INCR @number", "APPEND @key1 more"]),
    ("0.1.0", "fast", None, STRINGS),
    ("0.1.0", "orders", "ordered partitions=4", STRINGS),
    ("0.1.0", "carts", "leaderless conflict=siblings", STRINGS[:10]),
    ("0.2.0", "talk", "leaderless conflict=siblings level=causal", STRINGS[:10]),
    ("0.2.0", "1", None, [
        *COLLECTIONS, "RPUSH @list a b c", "LPOP @list", "INCRBYFLOAT @float 0.1",
        ["SADD", "@large", *range(3000)], "SPOP @large 5", "ACL SETUSER reader on >pw ~* +@read",
        ["SCRIPT", "LOAD", "return 8"], "MULTI", "INCR @counter", "RPUSH @list d", "EXEC",
        ["FUNCTION", "LOAD", "REPLACE",
         "#!lua name=lib\nredis.register_function('nine', function() return 9 end)"],
        ["EVAL", "redis.call('SET', KEYS[1], math.random(1000))", 1, "@random"]]),
    ("0.3.0", "1", None, [
        "XADD @stream 1-1 a b", "XADD @stream 2-1 c d", "XGROUP CREATE @stream g 0",
        "XREADGROUP GROUP g c COUNT 1 STREAMS @stream >", "SETRANGE @paged 200000 x",
        f"HPEXPIREAT @hash {DEADLINE_MS} FIELDS 1 b"]),
    ("0.4.0", "merged", "leaderless conflict=merge", [
        *STRINGS[-5:], *COLLECTIONS, f"PEXPIREAT @counter {DEADLINE_MS}", "INCR @counter",
        f"PEXPIREAT @set {DEADLINE_MS}", "SADD @set d"]),
    ("0.6.0", "scoped", "ordered partitions=2 scope=partition", STRINGS[:10]),
    ("0.7.0", "limited", "ordered maxmemory=10mb", [*STRINGS[:10], ["SET", "@long", "x" * 900000]]),
    ("0.8.0", "fed", "ordered", STRINGS[:10]),
]
READS = [
    ("0.1.0", "main", "PEXPIRETIME old:ttl"), ("0.1.0", "fast", "PEXPIRETIME new:ttl"),
    ("0.2.0", "1", "EVALSHA c2db959528781f82a78b455e9842f46a02a43b61 0"),
    ("0.2.0", "1", "FCALL nine 0"), ("0.2.0", "1", "ACL USERS"),
    ("0.2.0", "1", "MGET watched failed"),
    ("0.3.0", "1", "XPENDING new:stream g"), ("0.3.0", "1", "HPEXPIRETIME new:hash FIELDS 1 b"),
    ("0.4.0", "merged", "PEXPIRETIME old:counter"), ("0.4.0", "merged", "PEXPIRETIME new:set"),
]


def has(release, first):
    return [*map(int, release.split("."))] >= [*map(int, first.split("."))]


def write_data(cluster, rows, prefix):
    for node, (_, keyspace, _, writes) in enumerate(rows):
        with cluster.connect(node % 3 + 1) as connection:
            wait_for(lambda: connection.ask("SELECT", keyspace), keyspace)
            wait_for(lambda: connection.ask("KV.AT", "quorum", "SET", "ready", 1), keyspace)
            for write in writes:
                words = write.split() if isinstance(write, str) else write
                connection.ask(*(w.replace("@", prefix) if str(w)[0] == "@" else w for w in words))


def kill_with_a_tail(cluster):
    """Returns the node that has the tail."""
    with cluster.connect(1) as connection:
        connection.ask("SELECT", "tail")
        wait_for(lambda: connection.ask("SET", "n", 0), "a leader")
    threading.Event().wait(2)  # leaderless writes reach the disks
    logs = "".join(log.read_text() for log in pathlib.Path(cluster.data).glob("node*.log"))
    leaders = re.findall(r"partition (\d+): leader in term (\d+), leader (\d)", logs)
    node = max([*map(int, found)] for found in leaders)[2]  # `tail` has the last partition
    with cluster.connect(node) as connection:
        connection.ask("SELECT", "tail")
        pids = {other: cluster.pid(other) for other in (1, 2, 3)}
        for other in pids.keys() - {node}:
            os.kill(pids[other], signal.SIGKILL)
        connection.send("INCRBY", "n", TAIL_WRITES)
        threading.Event().wait(0.2)
        os.kill(pids[node], signal.SIGKILL)
    wait_for(lambda: not any(map(cluster.pid, pids)), "the end of all nodes")
    return node


def is_stored(member):
    name = pathlib.Path(member.name).name
    member.uid = member.gid = 0
    member.uname = member.gname = ""
    return None if re.fullmatch(r"LOG.*|node\d\.(log|pid)", name) else member


def pack(release, data, backup=None):
    with tarfile.open(FOLDER / f"{release}.tar.xz", "w:xz") as archive:
        archive.add(data, "data", filter=is_stored)
        if backup:
            archive.add(backup, "backup", filter=is_stored)


def log_outcomes(cluster, connection):
    """Each replay must decide alike: a script fails, and a watched key comes and goes unseen."""
    connection.ask("SELECT", 1)
    send(connection, ["EVAL", "redis.call('SET', 'failed', 1) error('undone')", 0])
    connection.ask("WATCH", "gone")
    with cluster.connect(2) as other:
        for command in ("SELECT 1", "SET gone 1", "DEL gone"):
            send(other, command)
    for command in ("MULTI", "SET watched ran", "EXEC"):
        send(connection, command)


def create_keyspaces(cluster, release, rows):
    if has(release, "0.2.0"):
        wait_for(lambda: cluster.ask(1, "HSET", "version", "has", "risen"), "the cluster version")
    for _, name, options, _ in [*rows, (None, "tail", "ordered", None)]:
        if options:
            cluster.ask(1, "KV.KEYSPACE", "CREATE", name, *options.split())
    if has(release, "0.8.0"):
        with cluster.connect(1) as connection:
            for command in ("SELECT fed", "KV.FEED CREATE feed"):
                connection.ask(*command.split())


def fill(cluster, release, rows):
    """Returns when the last checkpoints were written."""
    create_keyspaces(cluster, release, rows)
    write_data(cluster, rows, "old:")
    cluster.stop()
    stopped = time.monotonic()
    run("cluster", "start", "--data", cluster.data, "--detach")
    write_data(cluster, rows, "new:")
    with cluster.connect(1) as connection:
        if has(release, "0.2.0"):
            log_outcomes(cluster, connection)
        for rule in (rule for rule, case in CASES.items() if case[0] == release):
            run_case(connection, rule)
    return stopped


def main(release):
    rows = [row for row in DATA if has(release, row[0])]
    keyspaces = sorted({row[1] for row in rows})
    reads = [read[1:] for read in READS if has(release, read[0])]
    cluster = Cluster(3, *(["--databases", 3] if has(release, "0.2.0") else []))
    try:
        stopped = fill(cluster, release, rows)
        tail = kill_with_a_tail(cluster)
        assert time.monotonic() - stopped < CHECKPOINT_SECONDS, "too slow: the log was checkpointed"
        pack(release, cluster.data)
        copy = Sample(release)
        try:
            copy.start_all()
            found = contents(copy, 1, release, keyspaces, reads)
            found |= {"digest": copy.ask(1, "KV.DIGEST"), "tail": tail}
            if has(release, "0.3.0"):
                run("backup", "-p", copy.port(1), "--out", copy.backup)
                pack(release, cluster.data, copy.backup)
        finally:
            copy.destroy()
    finally:
        cluster.destroy()
    (FOLDER / f"{release}.json").write_text(json.dumps(found, indent=1) + "\n")


def record_history(cluster, follower):
    """Returns the times, each with the contents. They lie on both sides of a hole and of a base."""
    rows = [row for row in DATA if row[1] != "fast" and "leaderless" not in (row[2] or "")]
    keyspaces = sorted({row[1] for row in rows})
    reads = [read[1:] for read in READS if read[1] in keyspaces]
    times = []

    def note_contents():
        times.append([round(moment(), 3), contents(cluster, 1, None, keyspaces, reads)])
        follower.catch_up()
    create_keyspaces(cluster, DATA[-1][0], rows)
    write_data(cluster, rows, "old:")
    follower.start()
    follower.catch_up()
    write_data(cluster, rows, "new:")
    with cluster.connect(1) as connection:
        log_outcomes(cluster, connection)
    cluster.ask(1, "SET", "series", "y" * 5_000_000)
    note_contents()
    follower.stop()
    cluster.ask(1, "FLUSHDB")
    cluster.ask(1, "KV.KEYSPACE", "DROP", "tail")  # unseen, which leaves a hole
    follower.start()
    follower.catch_up()
    note_contents()
    cluster.ask(1, "KV.KEYSPACE", "CREATE", "later", "ordered")
    follower.wait(lambda: len(follower.rows("base")) == 2, "the second base")
    write_data(cluster, rows[:1], "last:")
    note_contents()
    follower.stop()
    return times


def make_history():
    cluster = ordered_cluster(3, "--databases", 3)
    follower = Follower(cluster)
    try:
        path = FOLDER / "history" / cluster.status(1)["cluster-version"]
        found = {"times": record_history(cluster, follower), "periods": follower.periods()}
        path.parent.mkdir(exist_ok=True)
        with tarfile.open(path.with_suffix(".tar.xz"), "w:xz") as archive:
            archive.add(follower.path, "history", filter=is_stored)
    finally:
        follower.kill()
        cluster.destroy()
    path.with_suffix(".json").write_text(json.dumps(found, indent=1) + "\n")


if __name__ == "__main__":
    if sys.argv[1] == "history":
        make_history()
    else:
        main(sys.argv[1])
