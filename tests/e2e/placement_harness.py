"""Clusters whose keyspace main has replicas=3, and clients that record a history on them."""

import collections
import itertools
import json
import pathlib
import random
import re
import tempfile
import threading
import time

from harness import Cluster, Connection, RespError, run, wait_for
from redis_cluster_harness import PORT_OFFSET, PartitionedCluster, key_per_partition, slot_of
from redis_source import send_all

PLACE = ("KV.KEYSPACE", "ALTER", "main", "replicas=3")
CONNECT_TIMEOUT = 0.3


def settle(cluster: Cluster, node: int = 1) -> None:
    run("members", "-p", cluster.port(node), "wait")


def place(cluster: Cluster, *keyspaces: str) -> None:
    for name in keyspaces or ["main"]:
        wait_for(lambda n=name: cluster.ask(1, "KV.KEYSPACE", "ALTER", n, "replicas=3"),
                 "replicas=3")
    settle(cluster)


def add_node(cluster):
    cluster.nodes += 1
    run("cluster", "add", "--data", cluster.data)


def place_and_move(cluster):
    """Gives three nodes the Cluster port, places main, and replaces node 1 with node 4. Returns a
    connection that reads main at node 4."""
    config = pathlib.Path(cluster.data, "cluster.toml")
    config.write_text(re.sub(r"resp_port = (\d+)",
                             lambda m: f"{m[0]}\nredis_cluster_port = {int(m[1]) + PORT_OFFSET}",
                             config.read_text()))
    for node in (1, 2, 3):
        cluster.restart(node)
    place(cluster)
    add_node(cluster)
    run("cluster", "remove", 1, "--data", cluster.data)
    connection = Connection(cluster.port(4) + PORT_OFFSET)
    connection.ask("READONLY")
    return connection


def placement(topology):
    """The nodes of each range of slots, from the reply to INFO topology."""
    rows = re.findall(r"first_slot=(\d+),last_slot=(\d+),.*resident=([\d+]+)", topology)
    return {range(int(first), int(last) + 1): set(map(int, nodes.split("+")))
            for first, last, nodes in rows}


def stored_keys(cluster: Cluster, node: int) -> int:
    """The keys in the node's replicas of ordered partitions."""
    return sum(map(int, re.findall(r"^partition:[1-9].* keys:(\d+)",
                                   cluster.ask(node, "KV.STATUS"), re.M)))


class PlacedCluster(PartitionedCluster):
    """Call place() on it once its cleanup is registered."""

    def fill(self, values: dict[str, str]) -> None:
        def attempt():
            owners = self.owners(tuple(range(1, self.nodes + 1)))
            commands = collections.defaultdict(list)
            for key, value in values.items():
                commands[owners[slot_of(key)]].append(("SET", key, value))
            for node, batch in commands.items():
                with Connection(self.cluster_port(node)) as connection:
                    try:
                        send_all(connection, batch)
                    except AssertionError as error:  # such as a leadership transfer
                        raise RespError(error) from error
            return True
        wait_for(attempt, "the keys to be written")


class NotExecuted(OSError):
    """The command was not sent, or was refused."""


class ClusterClient:
    """Follows redirections. Unlike stock clients, it never resends a command that may have run."""

    REFUSALS = ("CLUSTERDOWN", "LOADING")

    def __init__(self, addresses, timeout=15.0):
        self.addresses, self.timeout = addresses, timeout
        self.connections = {}
        self.owners = {}

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for connection in self.connections.values():
            connection.close()

    def ask_at(self, address, *args):
        if address not in self.connections:
            try:
                self.connections[address] = Connection(address[1], CONNECT_TIMEOUT, address[0])
                self.connections[address].sock.settimeout(self.timeout)
            except OSError as error:
                raise NotExecuted(error) from error
        try:
            return self.connections[address].ask(*args)
        except OSError:
            self.connections.pop(address).close()
            raise

    def ask(self, command, key, *args):
        tag = key.split("}")[0]
        address = self.owners.pop(tag, None) or random.choice(self.addresses)
        for _ in range(5):
            try:
                reply = self.ask_at(address, command, key, *args)
                self.owners[tag] = address
                return reply
            except RespError as error:
                code, *details = str(error).split()
                if code in self.REFUSALS:
                    raise NotExecuted(error) from error
                if code != "MOVED":
                    raise
                host, port = details[1].split(":")
                address = host, int(port)
        raise NotExecuted("too many redirections")

    def read(self, command, key, *args):
        return wait_for(lambda: [self.ask(command, key, *args)], f"{command} {key}")[0]


class Workload:
    """Clients that append to and read shared keys, one partition after the other. A client stays
    with a partition until it succeeds there, so its gaps show the outage of any partition."""

    CLIENTS = 3
    KEY_SECONDS = 5  # then new keys are used, so that values stay short
    operations = ("append", "get")  # each is equally likely

    def __init__(self, addresses, partitions):
        self.addresses = addresses
        self.tags = key_per_partition("tag", partitions)
        self.history = []
        self.unexpected = set()
        self.numbers = itertools.count()
        self.stopping = threading.Event()
        self.start()

    def start(self):
        self.stopping.clear()
        self.successes = [[] for _ in range(self.CLIENTS)]
        self.threads = [threading.Thread(target=self.run, args=(times,), daemon=True)
                        for times in self.successes]
        for thread in self.threads:
            thread.start()

    def stop(self):
        self.stopping.set()
        for thread in self.threads:
            thread.join()

    def connect(self):
        return ClusterClient(self.addresses, timeout=2)

    def run(self, times):
        name = next(self.numbers)
        with self.connect() as client:
            while not self.stopping.wait(0.01):
                tag = self.tags[len(times) % len(self.tags)]
                key = f"{{{tag}}}{int(time.monotonic() / self.KEY_SECONDS)}"
                if self.record(client, name, random.choice(self.operations), key):
                    times.append(time.monotonic())
                else:
                    name = next(self.numbers)  # its last operation may still be pending

    def record(self, client, name, op, key):
        entry = {"client": name, "op": op, "key": key, "ok": None,
                 "start_ns": time.monotonic_ns(), "end_ns": None}
        try:
            if op == "get":
                entry["value"] = client.ask("GET", key)
            else:
                entry["value"] = f"<{next(self.numbers)}>"
                client.ask("APPEND", key, entry["value"])
            entry.update(ok=True, end_ns=time.monotonic_ns())
        except NotExecuted:
            return False
        except RespError as error:
            if not str(error).startswith("UNKNOWN"):
                self.unexpected.add(str(error))
        except OSError:
            pass
        if "value" in entry:
            self.history.append(entry)
        return entry["ok"]

    def await_progress(self, rounds=2):
        goals = [len(times) + rounds * len(self.tags) for times in self.successes]
        wait_for(lambda: all(len(times) >= goal for times, goal in zip(self.successes, goals)),
                 "replies from every partition")

    def check(self, model="linearizable"):
        """Stops, reads every key once more, and returns the checker's verdict, which must be ok."""
        self.stop()
        with ClusterClient(self.addresses) as client:
            name = next(self.numbers)
            for key in {entry["key"] for entry in self.history}:
                wait_for(lambda k=key: self.record(client, name, "get", k), f"a read of {key}")
        with tempfile.NamedTemporaryFile("w", suffix=".jsonl") as file:
            file.writelines(json.dumps(entry) + "\n" for entry in self.history)
            file.flush()
            verdict = run("check", "--model", model, file.name).stdout
        assert not self.unexpected, self.unexpected
        return verdict.split(": ", 1)[1].strip()


class DataPortClient(ClusterClient):
    REFUSALS = ("NOLEADER", "TIMEOUT", "STALE", "LOADING")


class DataPortWorkload(Workload):
    """Its clients outwait the request timeout, so the history also checks the definite errors."""

    CLIENTS = 6

    def connect(self):
        return DataPortClient(self.addresses)
