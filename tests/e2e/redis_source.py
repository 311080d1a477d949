"""A Redis server for the import and export tests, data of every type, and a way to compare it.

KVORUM_REDIS_SERVER names another server program than Debian's redis-server, such as valkey-server.
"""

import os
import pathlib
import shutil
import subprocess
import tempfile
import time

from harness import Connection, RespError, encode, free_base_port, newer_server, wait_for

PROGRAM = os.environ.get("KVORUM_REDIS_SERVER", "redis-server")
NEWER_PROGRAM = newer_server("redis-server", "KVORUM_REDIS_SERVER")
LIBRARY = "#!lua name=greet\nredis.register_function('hello', function() return 'hi' end)"
DATABASES = (0, 2)


class Redis:
    def __init__(self, test, *flags, snapshot=None, program=PROGRAM, port=None):
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="kvorum-redis-"))
        test.addCleanup(shutil.rmtree, self.folder)
        if snapshot:
            shutil.copy(snapshot, self.folder / "dump.rdb")
        self.port = port or free_base_port(1)
        self.url = f"redis://127.0.0.1:{self.port}"
        # With the default appendfsync, a slow disk keeps acknowledged writes out of the file.
        self.process = subprocess.Popen(
            [program, "--port", str(self.port), "--bind", "127.0.0.1", "--dir", self.folder,
             "--save", "", "--repl-diskless-sync-delay", "0", "--sanitize-dump-payload", "yes",
             "--hz", "100", "--appendfsync", "no", *map(str, flags)], stdout=subprocess.DEVNULL)
        test.addCleanup(self.kill)
        self.client = test.enterContext(wait_for(lambda: Connection(self.port), program))
        self.ask = self.client.ask
        wait_for(lambda: self.ask("DBSIZE") >= 0, "the snapshot to load")

    def kill(self):
        self.process.kill()
        self.process.wait()

    def has(self, command):
        return self.ask("COMMAND", "INFO", command) != [None]

    def reads_our_field_ttls(self):
        return self.has("HEXPIRE") and "valkey_version" not in self.ask("INFO", "server")

    def save(self):
        wait_for(lambda: self.ask("SAVE"), "a snapshot")  # one for a replica may be in progress
        return self.folder / "dump.rdb"


def send_all(client, commands):
    for first in range(0, len(commands), 500):
        batch = commands[first:first + 500]
        client.send_raw(b"".join(encode(*command) for command in batch))
        for command in batch:
            reply = client.read()
            assert not isinstance(reply, RespError), (command[:2], reply)


def stream_commands():
    commands = [("XADD", "stream", f"{i // 3 + 1}-{i % 3}", "n", i, *(["x", ""] if i % 7 else []))
                for i in range(1500)]
    return commands + [
        ("XADD", "stream", "18446744073709551615-5", "a", "v" * 200, "b", "w" * 20_000),
        ("XGROUP", "CREATE", "stream", "workers", 0), ("XGROUP", "CREATE", "stream", "idle", "$"),
        ("XREADGROUP", "GROUP", "workers", "ann", "COUNT", 1100, "STREAMS", "stream", ">"),
        ("XCLAIM", "stream", "workers", "bob", 0, "3-0", "5-1"),
        ("XGROUP", "CREATECONSUMER", "stream", "workers", "nobody"),
        ("XACK", "stream", "workers", "2-0"), ("XDEL", "stream", "3-0", "400-1"),
        ("XTRIM", "stream", "MINID", 2),
        ("XADD", "emptied", "7-7", "f", "v"), ("XDEL", "emptied", "7-7"),
        ("XGROUP", "CREATE", "unused", "g", "$", "MKSTREAM")]


def fill(client, field_ttls=False):
    """Every type, in each encoding that the server has for it."""
    numbers = [0, -1, 127, 128, -4096, 4096, 2**15, -2**23, 2**23, 2**31, -2**63, "007", "1.0"]
    scores = ["-inf", "inf", 0, -1.5, 0.1, 1e300, 5e-324, 2**53]
    texts = ["", "s" * 64, "m" * 5000, os.urandom(300), b"\0\r\n\xff"]
    hour = int(time.time() * 1000) + 3_600_000
    send_all(client, [
        *(("SET", f"string:{i}", value) for i, value in enumerate(numbers + texts)),
        ("SET", "", "no name"), ("SET", 12, "a number"), ("SET", "k" * 500, "compressed"),
        ("SETBIT", "bitmap", 1_000_000, 1),
        ("RPUSH", "list", *numbers, *texts), ("RPUSH", "list:large", *range(5000), "l" * 20_000),
        ("SADD", "set:16", 1, -2), ("SADD", "set:32", 1, 2**20), ("SADD", "set:64", 1, -2**40),
        ("SADD", "set:short", "a", 1), ("SADD", "set:large", *range(3000), *texts),
        ("HSET", "hash", *(word for n in numbers for word in (n, n))),
        ("HSET", "hash:large", *(word for i in range(3000) for word in (i, texts[i % 2]))),
        ("ZADD", "zset", *(word for pair in zip(scores, numbers) for word in pair)),
        ("ZADD", "zset:large", *(word for i in range(3000) for word in (scores[i % 8], i))),
        ("PFADD", "hll:sparse", "a", "b"), ("PFADD", "hll:dense", *range(20_000)),
        ("GEOADD", "geo", 13.36, 38.11, "Palermo"), *stream_commands(),
        *(("PEXPIREAT", key, hour) for key in ("string:0", "list", "zset:large", "stream")),
        ("SELECT", 2), ("SET", "other", "database"), ("SELECT", 0)])
    if field_ttls:
        send_all(client, [("HPEXPIREAT", "hash", hour, "FIELDS", 1, 127),
                          ("HPEXPIREAT", "hash:large", hour, "FIELDS", 1500, *range(1500))])


def read_stream(client, key):
    def fields(reply, *names):
        return [dict(zip(reply[::2], reply[1::2]))[name] for name in names]

    groups = [fields(group, "name", "last-delivered-id", "consumers")
              for group in client.ask("XINFO", "GROUPS", key)]
    pending = [[(entry[0], entry[1], entry[3])
                for entry in client.ask("XPENDING", key, group[0], "-", "+", 10**6)]
               for group in groups]
    return (client.ask("XRANGE", key, "-", "+"), groups, pending,
            fields(client.ask("XINFO", "STREAM", key), "last-generated-id"))


def read_value(client, key):
    kind = client.ask("TYPE", key)
    if kind == "string":
        return client.ask("PFCOUNT" if key.startswith("hll:") else "GET", key)
    if kind == "hash":
        items = client.ask("HGETALL", key)
        client.send("HPEXPIRETIME", key, "FIELDS", len(items) // 2, *items[::2])
        deadlines = client.read()
        if isinstance(deadlines, RespError):  # the server has no field TTLs
            deadlines = [-1] * (len(items) // 2)
        return dict(zip(items[::2], zip(items[1::2], deadlines)))
    if kind == "zset":
        items = client.ask("ZRANGE", key, 0, -1, "WITHSCORES")
        return list(zip(items[::2], map(float, items[1::2])))
    if kind == "stream":
        return read_stream(client, key)
    return set(client.ask("SMEMBERS", key)) if kind == "set" else client.ask("LRANGE", key, 0, -1)


def contents(client):
    """Values, and TTLs in hours, by database and key."""
    found = {}
    for database in reversed(DATABASES):
        client.ask("SELECT", database)
        for key in client.ask("KEYS", "*"):
            ttl = client.ask("TTL", key)
            found[database, key] = (read_value(client, key), ttl if ttl < 0 else round(ttl / 3600))
    return found


def differences(first, second):
    ours, theirs = contents(first), contents(second)
    assert ours, "there is nothing to compare"
    return sorted(key for key in {*ours, *theirs} if ours.get(key) != theirs.get(key))
