"""What an older version stored opens whole, and goes on from there.

tests/released/ has the data of three nodes, one of them ended by `kill -9`: keyspaces of every
kind, a deadline, keys of any bytes. The numbers below are what that version itself read from it.
The data of 0.2.0 also has collections, a user, a script and a function. The log of its node 3 ends
in scripts that failed, and in an EXEC that ran although a watched key was created and deleted.
Replay must give the same results.
"""
# Test group: processes

import hashlib
import json
import os
import re
import tarfile
import tempfile
import unittest

from harness import CLUSTER_VERSION, Cluster, free_base_port, run, wait_for
from placement_harness import place_and_move

DATA = os.path.join(os.path.dirname(__file__), "../released")
READ = {"string": ["GET"], "hash": ["HGETALL"], "set": ["SMEMBERS"], "list": ["LRANGE", 0, -1],
        "zset": ["ZRANGE", 0, -1, "WITHSCORES"]}
HELD = {
    "0.1.0": {
        "port": 8301,
        "deadline": 4102444800000,
        "keyspaces": {
            "main": (
                347, "909aab49887e4c129b27ecba453b2386510974bafb99420af56e13bae033c8eb"),
            "fast": (
                240, "39cd398d801841a08d7ecca70e08c114034751bf3d1ca93e4297c76328c66de0"),
            "carts": (
                50, "d958cf30756070568f3d22e9f5133133590de17d14cfba9e30701499a3c3975f"),
            "orders": (
                200, "afee05dd15076453793bed38ec20cb2caa2b466c1f36115d4076d128cf5a90d1"),
        },
    },
    "0.2.0": {
        "port": 23401,
        "deadline": 4102444800000,
        "keyspaces": {
            "main": (
                38, "ff1e4e766cfe447e561b2df31ad5bf80a43f026c10bb3ea00565d3981e5b8ec8"),
            "1": (
                20, "9887c2b915be96a82a351c07baf2f2ccd6493e78f0894d5dd35dab4a16ce70e9"),
            "orders": (
                20, "4101593f5ebedeaee1761f5f09f725c4617d7ba8f989a8db6920f1625dd79d81"),
            "fast": (
                20, "1a3f252215c4cc2a6825d672777fd035e33e0d802a8d24a245b454a7088278ee"),
            "talk": (
                20, "dfa2b97e9fda6dcf115b2185e841e9b285090f80ba37ecdc59a453821d81487c"),
        },
        "replies": [
            ("EVALSHA 59b6ab2fbe0ee4b25733de0f62e6cda4899ef8e9 0", 7),
            ("FCALL eight 0", 8),
            ("ACL USERS", ["default", "reader"]),
            ("MGET watched failed", ["ran", None]),
        ],
    },
}


def text(value):
    """Bytes, as they were read, in a form that JSON has."""
    return value.encode("utf-8", "surrogateescape").decode("latin1")


def read_value(connection, key):
    """A string, its sorted siblings, or the elements of a collection."""
    kind = connection.ask("TYPE", key)
    command, *args = READ[kind]
    value = connection.ask(command, key, *args)
    if not isinstance(value, list):
        return text(value)
    elements = list(map(text, value))
    if kind == "hash":
        return dict(zip(elements[::2], elements[1::2]))
    return elements if kind in ("list", "zset") else sorted(elements)


def contents(connection, keyspace):
    """How many keys it has, and a checksum of them with their values."""
    connection.ask("SELECT", keyspace)
    connection.ask("KV.LEVEL", "READ", "quorum")
    found, cursor = [], None
    while cursor != "0":
        cursor, keys = connection.ask("SCAN", cursor or "0", "COUNT", 500)
        found += keys
    return summary(connection, found)


def summary(connection, keys):
    rows = {text(key): read_value(connection, key) for key in keys}
    return len(rows), hashlib.sha256(json.dumps(rows, sort_keys=True).encode()).hexdigest()


class Stored(Cluster):
    """Nodes on a copy of that data."""

    def __init__(self, version):
        self.nodes = 3
        self.dir = tempfile.mkdtemp(prefix="kvorum-test-")
        self.data = os.path.join(self.dir, "data")
        self.base = free_base_port()
        with tarfile.open(os.path.join(DATA, version + ".tar.xz")) as archive:
            archive.extractall(self.dir)
        config = os.path.join(self.data, "cluster.toml")
        with open(config, encoding="utf-8") as file:
            lines = file.read()
        shift = self.base - HELD[version]["port"]
        with open(config, "w", encoding="utf-8") as file:
            file.write(re.sub(r"(_port = )(\d+)", lambda m: m[1] + str(int(m[2]) + shift), lines))
        self.restart_all()

    def restart_all(self):
        run("cluster", "start", "--data", self.data, "--detach")


class Released(unittest.TestCase):
    def test_its_data_is_whole_at_every_node(self):
        for version, held in HELD.items():
            cluster = Stored(version)
            self.addCleanup(cluster.destroy)
            for node in (1, 2, 3):
                with cluster.connect(node) as connection:
                    self.assertEqual(connection.ask("PEXPIRETIME", "ttl"), held["deadline"])
                    for command, reply in held.get("replies", []):
                        self.assertEqual(connection.ask(*command.split()), reply, command)
                    for keyspace, want in held["keyspaces"].items():
                        # After so long, a node first makes sure that it has not been fenced.
                        found = wait_for(lambda k=keyspace: contents(connection, k), keyspace)
                        self.assertEqual(found, want, f"{version}, node {node}, {keyspace}")
            wait_for(lambda c=cluster: c.status(1)["cluster-version"] == CLUSTER_VERSION,
                     "the newer version")
            cluster.stop()
            cluster.restart_all()
            with cluster.connect(1) as connection:
                self.assertEqual(contents(connection, "main"), held["keyspaces"]["main"])

    def test_its_data_can_be_placed_and_moved(self):
        for version, held in HELD.items():
            cluster = Stored(version)
            self.addCleanup(cluster.destroy)
            keys = cluster.ask(1, "KEYS", "*")
            with place_and_move(cluster) as connection:
                self.assertEqual(summary(connection, keys), held["keyspaces"]["main"], version)
                self.assertEqual(connection.ask("PEXPIRETIME", "ttl"), held["deadline"])
            cluster.stop()


if __name__ == "__main__":
    unittest.main(verbosity=2)
