"""The features of bench/interfaces.py. Each is a generator of interfaces and the actions to time.
What it does between them is preparation, and is not timed."""

import base64
import contextlib
import functools
import json
import os
import pathlib
import random
import tempfile
from collections.abc import Callable, Iterator
from typing import NamedTuple

from systems import key  # first: it puts tests/e2e on the path
from harness import Connection, encode, run
from interface_clients import Action, Client, Http, Memcached, Resp
from redis_cluster_harness import PartitionedCluster

HTTP_OFFSET, MEMCACHED_OFFSET = 2000, 3000
LEADER = 1  # of all partitions
VALUE_BYTES = 64
KEYS_PER_COMMAND = 100
Cases = Iterator[tuple[str, Action]]


def random_text(size: int) -> str:
    return base64.urlsafe_b64encode(os.urandom(size))[:size].decode()


class Setting(contextlib.ExitStack):
    """Empty keyspaces, connections to the leader, and a directory for files."""

    def __init__(self, cluster: PartitionedCluster, size: int) -> None:
        super().__init__()
        self.size = size
        self.keys = [key(number) for number in range(size)]
        self.folder = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory()))
        self.cluster = cluster
        cluster.lead(LEADER)
        self.port = cluster.port(LEADER)
        self.resp, self.leaderless = Resp(self.connect(self.port)), Resp(self.connect(self.port))
        self.leaderless.connection.ask("SELECT", "fast")
        self.leaderless.connection.ask("KV.LEVEL", "quorum")
        self.memcached = Memcached(self.connect(self.port + MEMCACHED_OFFSET))
        web = self.connect(self.port + HTTP_OFFSET)
        self.ordered_resp = {"RESP": self.resp,
                             "RESP at a follower": Resp(self.connect(cluster.port(LEADER + 1))),
                             "Cluster port": Resp(self.connect(cluster.cluster_port(LEADER)))}
        self.listing: dict[str, Resp | Http] = {
            **self.ordered_resp, "HTTP": Http(web, "keyspace=main"),
            "RESP, leaderless": self.leaderless,
            "HTTP, leaderless": Http(web, "keyspace=fast&level=quorum")}
        self.clients: dict[str, Client] = {**self.listing, "memcached": self.memcached}
        for client in (self.resp, self.leaderless):
            client.connection.ask("FLUSHDB")

    def connect(self, port: int) -> Connection:
        return self.enter_context(Connection(port, timeout=120))

    def groups(self) -> list[list[str]]:
        return [self.keys[first:first + KEYS_PER_COMMAND]
                for first in range(0, self.size, KEYS_PER_COMMAND)]

    def multi_set(self, client: Resp) -> Action:
        return client.pipelined(
            encode("MSET", *(word for name in group for word in (name, random_text(VALUE_BYTES))))
            for group in self.groups())

    def fill(self) -> None:
        for client in (self.resp, self.leaderless):
            self.multi_set(client)()

    def file(self, name: str, text: str) -> pathlib.Path:
        path = self.folder / name
        path.write_text(text)
        return path

    def tool(self, name: str, *args: object) -> Action:
        return functools.partial(run, name, "-p", self.port, *args)

    def shell(self, lines: Iterator[str]) -> Action:
        return self.tool("cli", "--file", self.file("commands", "\n".join(lines)))

    def script(self, call: str, groups: list[list[str]]) -> Action:
        """Makes the call for each key of a group, with a new value in ARGV[i]."""
        sha = self.resp.connection.ask(
            "SCRIPT", "LOAD", f"for i, key in ipairs(KEYS) do assert(redis.call({call})) end "
            "return 1")
        return self.resp.pipelined(
            encode("EVALSHA", sha, len(group), *group,
                   *(random_text(VALUE_BYTES) for _ in group if "ARGV" in call))
            for group in groups)


def write(at: Setting) -> Cases:
    at.fill()  # so that the first interface does not pay for creating the keys
    for name, client in at.clients.items():
        yield name, client.pipelined(client.put(one, random_text(VALUE_BYTES)) for one in at.keys)
    yield "MSET", at.multi_set(at.resp)
    yield "MSET, leaderless", at.multi_set(at.leaderless)
    yield "transaction", at.resp.pipelined(
        request for group in at.groups() for request in (
            encode("MULTI"), *(at.resp.put(one, random_text(VALUE_BYTES)) for one in group),
            encode("EXEC")))
    yield "script", at.script("'SET', key, ARGV[i]", at.groups())
    # The shell waits for each reply, so it gets fewer and longer commands.
    yield "MSET in kvorum cli", at.shell(
        "MSET " + " ".join(f"{one} {random_text(VALUE_BYTES)}" for one in group)
        for group in at.groups())


def read(at: Setting) -> Cases:
    at.fill()
    for name, client in at.clients.items():
        yield name, client.pipelined(map(client.get, at.keys))
    for name, resp in (("MGET", at.resp), ("MGET, leaderless", at.leaderless)):
        yield name, resp.pipelined(encode("MGET", *group) for group in at.groups())
    yield "memcached, all keys in one get", at.memcached.pipelined(
        [at.memcached.get(" ".join(at.keys))])
    yield "script", at.script("'GET', key", at.groups())
    yield "MGET in kvorum cli", at.shell("MGET " + " ".join(group) for group in at.groups())


def delete(at: Setting) -> Cases:
    for name, client in at.clients.items():
        at.multi_set(at.leaderless if "leaderless" in name else at.resp)()
        yield name, client.pipelined(map(client.delete, at.keys))


def increment(at: Setting) -> Cases:
    counters = at.keys[:at.size // 10]
    at.resp.pipelined(at.resp.put(one, "1") for one in counters)()
    for name, client in at.ordered_resp.items():
        yield name, client.pipelined(encode("INCR", one) for one in counters)
    yield "memcached", at.memcached.pipelined(f"incr {one} 1\r\n".encode() for one in counters)
    yield "script", at.script("'INCR', key", [[one] for one in counters])


def large_value(at: Setting) -> Cases:
    """Writes and reads ten values of 20 bytes per unit of size."""
    for name, client in at.clients.items():
        actions = [client.pipelined([request]) for one in at.keys[:10]
                   for request in (client.put(one, random_text(20 * at.size)), client.get(one))]
        yield name, functools.partial(run_all, actions)


def run_all(actions: list[Action]) -> None:
    for action in actions:
        action()


def list_keys(at: Setting) -> Cases:
    def expect_all(count: Callable[[], int]) -> None:
        if (found := count()) < at.size:
            raise SystemExit(f"a listing has {found} of {at.size} keys")

    at.fill()
    for name, client in at.listing.items():
        yield name, functools.partial(expect_all, client.list_keys)
    yield "KEYS", functools.partial(expect_all, lambda: len(at.resp.connection.ask("KEYS", "key*")))


def read_hash(at: Setting) -> Cases:
    at.resp.pipelined(encode("HSET", "hash", one, random_text(VALUE_BYTES)) for one in at.keys)()
    for name, client in at.ordered_resp.items():
        yield name, client.pipelined([encode("HGETALL", "hash")])
    yield "kvorum cli", at.tool("cli", "HGETALL", "hash")
    commands = at.file("commands", "HELLO 3\nHGETALL hash")
    for flag in ("--json", "--table"):
        yield f"kvorum cli {flag}, RESP3", at.tool("cli", flag, "--file", commands)


def copy(at: Setting) -> Cases:
    at.multi_set(at.resp)()
    backup, rdb = at.folder / "backup", at.folder / "dump.rdb"
    yield "kvorum backup", at.tool("backup", backup)
    yield "kvorum export", at.tool("export", rdb)
    yield "kvorum restore", functools.partial(run, "restore", backup, "--data", at.folder / "new")
    for name, file in (("an RDB file", rdb), ("a backup", backup)):
        at.resp.connection.ask("FLUSHDB")
        yield f"kvorum import of {name}", at.tool("import", file, "--only-db", 0)
    yield "kvorum import --verify-only", at.tool("import", rdb, "--verify-only")


def history(operations: int, clients: int) -> str:
    """Sequential, but not linearizable: a client reads from a replica that it lets lag."""
    generator = random.Random(operations)
    states: list[dict[str, int]] = [{}]
    positions = [0] * clients
    lines = []
    for number in range(operations):
        client, name = generator.randrange(clients), key(generator.randrange(16))
        op = generator.choice(("put", "get", "get"))
        if op == "put":
            states.append({**states[-1], name: number})
        lag = generator.randrange(20) if op == "get" else 0
        positions[client] = max(positions[client], len(states) - 1 - lag)
        lines.append(json.dumps({
            "client": client, "op": op, "key": name, "value": states[positions[client]].get(name),
            "ok": True, "start_ns": 2 * number, "end_ns": 2 * number + 1}))
    return "\n".join(lines)


def check(at: Setting) -> Cases:
    for name, clients in (("10 clients", 10), ("20 operations per client", at.size // 20 + 1)):
        file = at.file("history.jsonl", history(at.size, clients))
        for model in ("sequential", "causal", "cm", "session", "prefix", "all"):
            yield f"{model}, {name}", functools.partial(run, "check", "--model", model, file)


def scenario(at: Setting) -> Cases:
    count = at.size // 10
    requests = [{"type": "put", "key": one, "value": random_text(16)} for one in at.keys[:count]]
    for name, fields in (
            ("a workload", {"workload": {"clients": 1, "operations": count, "keys": 10}}),
            ("listed requests", {"clients": [{"requests": requests}]}),
            ("initial values", {"clients": [{"requests": [{"type": "get", "key": key(0)}]}],
                                "initial": {one["key"]: one["value"] for one in requests}})):
        yield f"kvorum run --sim, {name}", functools.partial(
            run, "run", at.file("scenario.json", json.dumps(fields)), "--sim", "--seed", 1,
            "--out", at.folder / name)


class Feature(NamedTuple):
    cases: Callable[[Setting], Cases]
    uses_nodes: bool = True
    is_constant: bool = False  # its cost must not grow with the size
    is_chain: bool = False  # an action needs the result of an earlier one
    rows_are_alike: bool = True  # all its interfaces do the same work
    allows_feed: bool = True  # which idle watchers need


INTERFACE_FEATURES = {
    "write": Feature(write), "read": Feature(read), "delete": Feature(delete),
    "increment": Feature(increment), "large-value": Feature(large_value),
    "list": Feature(list_keys), "hash": Feature(read_hash),
    "copy": Feature(copy, is_chain=True, allows_feed=False),  # an export refuses it
    "check": Feature(check, uses_nodes=False), "scenario": Feature(scenario, uses_nodes=False)}
