"""The Cluster port: redirects, commands that go to every master, and its configuration."""
# Test group: everyday

import contextlib
import os
import pathlib
import re
import socket
import subprocess
import unittest
from unittest import mock

from harness import Connection, RespError, encode, run, wait_for
from peers_harness import PeersTest
from redis_cluster_harness import (CLIENTS, PORT_OFFSET, ListWriter, PartitionedCluster,
                                   key_per_partition, slot_of)
from sentinel_harness import NODES
from servers import ServersTest

import redis  # the harness extends the path

KEYS = key_per_partition("key", 12)


def addresses_at(port):
    with Connection(port) as connection:
        return {(node[0], node[1]) for _, _, *nodes in connection.ask("CLUSTER", "SLOTS")
                for node in nodes}


def await_ports(ports):
    wait_for(lambda: addresses_at(ports[0]) == {("127.0.0.1", port) for port in ports},
             f"a slot map with the ports {ports}")


def with_client(test):
    """Runs a test on an empty keyspace, with a cluster client."""
    def run_test(self):
        self.cluster.ask(1, "FLUSHALL")
        with redis.RedisCluster("127.0.0.1", self.cluster.cluster_port(1)) as client:
            test(self, client)
    return run_test


class Commands(unittest.TestCase):
    """No slot moves: the leaders are balanced, and a busy machine starts no election."""

    @classmethod
    def setUpClass(cls):
        with mock.patch.dict(os.environ, KVORUM_ELECTION_TIMEOUT_MS="3s"):
            cls.cluster = PartitionedCluster(len(KEYS))
        cls.addClassCleanup(cls.cluster.destroy)

        def balanced_owners():
            owners = cls.cluster.owners()
            led = [owners[slot_of(key)] for key in KEYS]
            return all(led.count(node) == len(KEYS) // len(NODES) for node in NODES) and owners
        cls.owners = wait_for(balanced_owners, "balanced leaders")

    def connect(self, node):
        return self.enterContext(Connection(self.cluster.cluster_port(node)))

    def owned_by(self, node):
        return [key for key in KEYS if self.owners[slot_of(key)] == node]

    def busiest(self):
        return max(NODES, key=lambda node: len(self.owned_by(node)))

    def test_stock_clients_write_to_every_partition(self):
        self.cluster.owners()
        for name in sorted(CLIENTS.keys() - {"redisc", "phpredis"}):  # these need Go and PHP
            with self.subTest(name), contextlib.closing(ListWriter(self.cluster, name)) as writer:
                writer.await_progress()
                self.assertEqual(writer.lost_writes(1), set())

    def test_the_data_port_stays_a_single_server(self):
        self.assertRaises(RespError, self.cluster.ask, 1, "CLUSTER", "SLOTS")
        self.assertNotIn("cluster_enabled:1", self.cluster.ask(1, "INFO"))

    @with_client
    def test_other_nodes_redirect_except_for_reads_after_readonly(self, client):
        key = self.owned_by(1)[0]
        client.set(key, "old")
        moved = f"^MOVED {slot_of(key)} 127.0.0.1:{self.cluster.cluster_port(1)}$"
        other = self.connect(2)
        self.assertRaisesRegex(RespError, moved, other.ask, "GET", key)
        other.ask("READONLY")
        self.assertRaisesRegex(RespError, moved, other.ask, "SET", key, "new")
        self.assertEqual(other.ask("GET", key), "old")

    @with_client
    def test_crossslot_changes_nothing(self, client):
        node = self.busiest()
        first, second, *_ = self.owned_by(node)
        client.set(first, "old")
        connection = self.connect(node)
        for other in (second, self.owned_by(node % 3 + 1)[0]):
            for command in (("MSET", first, 1, other, 2), ("DEL", first, other),
                            ("RENAME", first, other),
                            ("EVAL", "redis.call('DEL', KEYS[1])", 2, first, other)):
                self.assertRaisesRegex(RespError, "^CROSSSLOT", connection.ask, *command)
        connection.send_raw(encode("MULTI") + encode("DEL", first) + encode("SET", second, 1)
                            + encode("EXEC"))
        self.assertIn("CROSSSLOT", str([connection.read() for _ in range(4)]))
        self.assertEqual(self.cluster.ask(1, "KEYS", "*"), [first])
        self.assertEqual(client.get(first), b"old")

    @with_client
    def test_a_pipeline_over_partitions_replies_in_order(self, client):
        pipeline = client.pipeline()
        expected = []
        for count in range(1, 41):
            for step, key in enumerate(KEYS, 1):
                pipeline.incrby(key, step).get(key)
                expected += [count * step, b"%d" % (count * step)]
        self.assertEqual(pipeline.execute(), expected)

    @with_client
    def test_scans_and_counts_over_all_masters_equal_the_data_ports(self, client):
        client.mset_nonatomic({f"key{number}": 1 for number in range(200)})
        keys = sorted(key.encode() for key in self.cluster.ask(1, "KEYS", "*"))
        self.assertEqual(len(keys), 200)
        self.assertEqual(sorted(set(client.scan_iter(count=7))), keys)
        self.assertEqual(sorted(set(client.keys(target_nodes=client.PRIMARIES))), keys)
        self.assertEqual(sorted(client.keys()), keys)
        self.assertEqual(client.dbsize(target_nodes=client.PRIMARIES), 200)
        for node in NODES:
            self.assertEqual(self.owners[slot_of(self.connect(node).ask("RANDOMKEY"))], node)

    @with_client
    def test_any_master_flushes_all_slots(self, client):
        for command in ("FLUSHDB", "FLUSHALL"):
            client.mset_nonatomic(dict.fromkeys(KEYS, 1))
            self.connect(1).ask(command)
            self.assertEqual(self.cluster.ask(1, "DBSIZE"), 0)
            client.mset_nonatomic(dict.fromkeys(KEYS, 1))
            client.execute_command(command, target_nodes=client.PRIMARIES)
            self.assertEqual(self.cluster.ask(1, "DBSIZE"), 0)

    @with_client
    def test_functions_and_scripts_load_on_every_master(self, client):
        client.function_load("#!lua name=counters\nredis.register_function('count', "
                             "function(keys) return redis.call('INCR', keys[1]) end)")
        digest = client.script_load("return redis.call('INCR', KEYS[1])")
        for key in KEYS:
            self.assertEqual(client.fcall("count", 1, key), 1)
            self.assertEqual(client.evalsha(digest, 1, key), 2)
            self.assertEqual(self.cluster.ask(1, "FCALL", "count", 1, key), 3)
        client.function_delete("counters")
        self.assertEqual(self.cluster.ask(1, "FUNCTION", "LIST"), [])

    @with_client
    def test_events_over_all_masters_equal_the_data_ports(self, client):
        subscribers = [(self.enterContext(self.cluster.connect(1)), KEYS)]
        for node in NODES:
            self.connect(node).ask("CONFIG", "SET", "notify-keyspace-events", "E$")
            subscribers.append((self.connect(node), self.owned_by(node)))
        for subscriber, _ in subscribers:
            subscriber.ask("SUBSCRIBE", "__keyevent@0__:set")
        for _ in range(2):  # a surplus event of the first round would show in the second
            for key in KEYS:
                client.set(key, 1)
            for subscriber, keys in subscribers:
                self.assertCountEqual([subscriber.read()[2] for _ in keys], keys)


class LocalCluster(unittest.TestCase):
    def test_added_and_restored_nodes_get_the_port(self):
        cluster = PartitionedCluster(1, nodes=1)
        self.addCleanup(cluster.destroy)
        run("cluster", "add", "--data", cluster.data)
        await_ports([cluster.cluster_port(1), cluster.cluster_port(2)])
        backup, restored = (pathlib.Path(cluster.dir, name) for name in ("backup", "restored"))
        run("backup", "-p", cluster.port(1), "--out", backup)
        cluster.stop()
        first = cluster.cluster_port(1)
        run("restore", backup, "--data", restored, "--base-port", cluster.base,
            "--sentinel", first, "--redis-cluster", first)
        self.assertEqual(re.findall(r"redis_cluster_port = (\d+)",
                                    (restored / "cluster.toml").read_text()),
                         [str(first + 2), str(first + 3)])


class Servers(ServersTest):
    def start_with_port(self, node, *flags, **environment):
        self.start(node, "--redis-cluster", str(self.port(node) + PORT_OFFSET), *flags,
                   **environment)

    def test_the_slot_map_and_redirects_have_the_announced_addresses(self):
        self.configure(["127.0.0.1"] * 3)
        self.start_with_port(1, "--announce", "one.test:7001")
        self.start_with_port(2, "--announce", "[fd00::2]:7002,redis-cluster=5")
        self.start_with_port(3, "--announce", "three.test")
        ports = [self.port(node) + PORT_OFFSET for node in NODES]
        expected = {("one.test", 7001 + PORT_OFFSET), ("fd00::2", 5), ("three.test", ports[2])}
        for port in ports:
            wait_for(lambda port=port: addresses_at(port) == expected, "the addresses")

        def redirect(port):
            with Connection(port) as connection:
                connection.send("GET", "k")
                return re.fullmatch(r"MOVED \d+ (.+):(\d+)", str(connection.read()))
        moved = wait_for(lambda: redirect(ports[0]) or redirect(ports[1]), "a redirect")
        self.assertIn((moved[1], int(moved[2])), expected)

    def test_a_node_starts_without_a_port_that_is_in_use(self):
        self.configure(["127.0.0.1"])
        with socket.create_server(("127.0.0.1", self.port(1) + PORT_OFFSET)):
            self.start_with_port(1)
            self.wait_for_writes()
        self.wait_for_log(1, "without a Cluster port; change redis_cluster_port")

    def test_the_port_requires_tls_and_a_permitted_user(self):
        with mock.patch.dict(os.environ, KVORUM_PASSWORD="secret"):
            run("init", "--folder", self.dir, "127.0.0.1")
        self.write("cluster.toml", re.sub(
            r"_port = ([789]001|26379)\n",
            lambda port: f"_port = {self.base + min(int(port[1]) - 7001, 3000)}\n",
            self.read("cluster.toml")))
        self.start_with_port(1)
        port, authority = self.port(1) + PORT_OFFSET, self.path("authority.pem")

        def cli(*args):
            return subprocess.run(["redis-cli", "-c", "-p", str(port), *args], text=True,
                                  capture_output=True, timeout=60).stdout.strip()
        tls = ("--tls", "--cacert", authority)
        for command in ("SET k v", "ACL SETUSER app on >word ~app:* +@all -@admin"):
            wait_for(lambda command=command: cli(*tls, "-a", "secret", *command.split()) == "OK",
                     command)
        self.assertIn("requires TLS", cli("PING"))
        self.assertIn("NOAUTH", cli(*tls, "CLUSTER", "SLOTS"))
        with redis.RedisCluster("127.0.0.1", port, username="app", password="word", ssl=True,
                                ssl_ca_certs=authority) as client:
            self.assertEqual(client.incr("app:visits"), 1)
        self.assertIn("NOPERM", cli(*tls, "--user", "app", "-a", "word", "GET", "k"))


class Peers(PeersTest):
    def test_the_port_comes_from_a_variable_and_shifts_for_a_node_that_joins(self):
        ports = [self.port(node) + PORT_OFFSET for node in (1, 2)]
        self.start(1, "--sentinel", "0", peers=self.peers(1),
                   KVORUM_REDIS_CLUSTER_PORT=str(ports[0]))
        self.wait_until_ready(1)
        self.assertNotIn("redis_cluster_port", self.read("node1/cluster.toml"))
        self.launch(2, "--join", self.peers(1), "--port", str(self.port(2)),
                    "--data", self.path("node2"))
        await_ports(ports)


if __name__ == "__main__":
    unittest.main(verbosity=2)
