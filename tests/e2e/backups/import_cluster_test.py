"""kvorum import, from all shards of a Redis Cluster."""
# Test group: processes

import contextlib
import random
import signal
import threading
import unittest

from harness import Connection, RespError, free_base_port, wait_for
from backups.import_test import ImportTest
from redis_source import LIBRARY, Redis, read_value, send_all

RANGES = (range(0, 5000), range(5000, 11000), range(11000, 16384))
TAGS = ("{b}", "{c}", "{a}")  # in the slots 3300, 7365 and 15495


class Node(Redis):
    def __init__(self, test):
        self.bus_port = free_base_port(1)
        super().__init__(test, "--cluster-enabled", "yes", "--cluster-port", self.bus_port)
        self.id = self.ask("CLUSTER", "MYID")

    def join(self, others):
        for other in others:
            self.ask("CLUSTER", "MEET", "127.0.0.1", other.port, other.bus_port)
        for node in (self, *others):
            wait_for(lambda: all(one.id in node.ask("CLUSTER", "NODES") for one in (self, *others)),
                     "the nodes to meet")

    def is_ready(self):
        return "cluster_state:ok" in self.ask("CLUSTER", "INFO")


class Writer:
    """Writes to random keys, and follows redirections."""

    def __init__(self, test, nodes):
        self.clients = {node.port: test.enterContext(Connection(node.port)) for node in nodes}
        self.rng = random.Random(3)
        self.writes = 0

    def write(self):
        key, word = self.rng.randrange(100), self.rng.randrange(50)
        command = self.rng.choice([
            ("INCR", f"n{{{key}}}"), ("SET", f"s{{{key}}}", word, "EX", 3600),
            ("APPEND", f"s{{{key}}}", word), ("DEL", f"s{{{key}}}"), ("RPUSH", f"l{{{key}}}", word),
            ("LPOP", f"l{{{key}}}"), ("HINCRBY", f"h{{{key}}}", word, 1),
            ("ZINCRBY", f"z{{{key}}}", 0.3, word), ("XADD", f"x{{{key}}}", "*", "n", word),
            ("EVAL", "redis.call('SADD', KEYS[1], ARGV[1]) redis.call('EXPIRE', KEYS[1], 3600)", 1,
             f"e{{{key}}}", word)])
        client = next(iter(self.clients.values()))
        while True:
            try:
                client.ask(*command)
                self.writes += 1
                return
            except RespError as error:
                assert str(error).startswith(("MOVED", "ASK")), error
                client = self.clients[int(str(error).rsplit(":", 1)[1])]
                client.ask("ASKING")

    def await_writes(self):
        enough = self.writes + 300
        wait_for(lambda: self.writes >= enough, "more writes")

    @contextlib.contextmanager
    def running(self):
        stop = threading.Event()

        def run():
            while not stop.wait(0.001):
                self.write()

        thread = threading.Thread(target=run)
        thread.start()
        try:
            self.await_writes()
            yield self
            self.await_writes()
        finally:
            stop.set()
            thread.join()


def open_slot(slot, source, destination):
    destination.ask("CLUSTER", "SETSLOT", slot, "IMPORTING", source.id)
    source.ask("CLUSTER", "SETSLOT", slot, "MIGRATING", destination.id)


def move_keys(source, destination, keys):
    source.ask("MIGRATE", "127.0.0.1", destination.port, "", 0, 10_000, "KEYS", *keys)


def move_slot(slot, source, destination):
    open_slot(slot, source, destination)
    while keys := source.ask("CLUSTER", "GETKEYSINSLOT", slot, 2):
        move_keys(source, destination, keys)
    for node in (destination, source):
        node.ask("CLUSTER", "SETSLOT", slot, "NODE", destination.id)


def contents(*clients):
    found = {}
    for client in clients:
        for key in client.ask("KEYS", "*"):
            found[key] = (read_value(client, key), client.ask("PEXPIRETIME", key))
    return found


class RedisCluster(ImportTest):
    def start_shards(self):
        nodes = [Node(self) for _ in RANGES]
        for epoch, (node, slots) in enumerate(zip(nodes, RANGES), 1):
            node.ask("CLUSTER", "SET-CONFIG-EPOCH", epoch)
            node.ask("CLUSTER", "ADDSLOTS", *slots)
        nodes[1].join(nodes[:1])
        nodes[2].join(nodes[:2])
        wait_for(lambda: all(node.is_ready() for node in nodes), "the cluster")
        for node, tag in zip(nodes, TAGS):
            send_all(node.client, [("FUNCTION", "LOAD", LIBRARY), ("RPUSH", f"{tag}1", 1, 2),
                                   ("RPUSH", f"{tag}2", 3)])
        return nodes

    def add_node(self, nodes):
        node = Node(self)
        node.join(nodes)
        wait_for(node.is_ready, "the new node")
        return node

    def expect_copy_of(self, nodes):
        self.assertEqual(contents(self.kvorum), contents(*(node.client for node in nodes)))

    def test_three_shards_under_write_load_are_copied_exactly(self):
        nodes = self.start_shards()
        with Writer(self, nodes).running() as writer:
            process = self.follow(nodes[1], "--verify")
            writer.await_writes()
            nodes[0].ask("FLUSHALL")
            nodes[2].ask("CLIENT", "KILL", "TYPE", "replica")
        self.assertNotIn("Compared", self.finish(process, 0, "no differences"))
        self.expect_copy_of(nodes)
        self.assertEqual(self.kvorum.ask("EXISTS", "{b}1", "{c}1", "{a}1"), 2)
        self.expect(0, "and 1 function library from 3 shards", nodes[0].url, "--replace")
        self.expect_copy_of(nodes)
        self.kvorum.ask("DEL", "{a}2")
        self.expect(1, "key {a}2: it is missing", nodes[0].url, "--verify-only")

    def test_slots_move_to_an_old_and_a_new_shard(self):
        nodes = self.start_shards()
        nodes.append(self.add_node(nodes))
        slots = [nodes[0].ask("CLUSTER", "KEYSLOT", tag) for tag in (*range(100), TAGS[0])]
        process = self.follow(nodes[0], "--verify")
        with Writer(self, nodes).running():
            for i, slot in enumerate(slot for slot in slots if slot in RANGES[0]):
                move_slot(slot, nodes[0], nodes[1 if i < 15 else 3])
        self.assertIn("moves slots", self.finish(process, 0, "no differences"))
        self.expect_copy_of(nodes)

    def test_a_slot_that_is_half_moved_is_complete(self):
        nodes = self.start_shards()
        open_slot(3300, nodes[0], nodes[2])
        move_keys(nodes[0], nodes[2], ["{b}1"])
        # As if the key had moved between the two snapshots.
        nodes[0].ask("MIGRATE", "127.0.0.1", nodes[2].port, "{b}2", 0, 10_000, "COPY")
        send_all(nodes[2].client, [("ASKING",), ("RPUSH", "{b}2", 4)])
        self.expect(0, "Verified 6 keys", nodes[1].url, "--verify")
        self.assertEqual([self.kvorum.ask("LRANGE", key, 0, -1) for key in ("{b}1", "{b}2")],
                         [["1", "2"], ["3", "4"]])

    def add_replica(self, nodes):
        replica = self.add_node(nodes)
        replica.ask("CLUSTER", "REPLICATE", nodes[0].id)
        wait_for(lambda: replica.ask("DBSIZE") == 2, "the replica")
        for node in nodes:
            wait_for(lambda: "slave" in node.ask("CLUSTER", "NODES"), "the replica to be known")
        return replica

    def test_the_stream_continues_after_a_planned_failover(self):
        nodes = self.start_shards()
        replica = self.add_replica(nodes)
        process = self.follow(nodes[0])
        with Writer(self, [*nodes, replica]).running():
            replica.ask("CLUSTER", "FAILOVER")
            wait_for(lambda: nodes[0].ask("ROLE")[0] == "slave", "the failover")
        self.assertNotIn("Compared", self.finish(process, 0, f"{replica.port}, which continues"))
        self.expect_copy_of([replica, *nodes[1:]])

    def test_a_failover_that_loses_writes_stops_the_import(self):
        nodes = self.start_shards()
        replica = self.add_replica(nodes)
        process = self.follow(nodes[0])
        with Writer(self, nodes).running():
            pass
        replica.process.send_signal(signal.SIGSTOP)
        nodes[0].ask("CLIENT", "KILL", "TYPE", "replica")
        nodes[0].ask("SET", "{b}lost", 1)
        wait_for(lambda: self.kvorum.ask("EXISTS", "{b}lost"), "the write that the replica lacks")
        nodes[0].kill()
        replica.process.send_signal(signal.SIGCONT)
        replica.ask("CLUSTER", "FAILOVER", "TAKEOVER")
        replica.ask("RPUSH", "{b}1", "after")
        self.finish(process, 1, f"{replica.port} came back with another history", None)
        self.assertEqual(self.kvorum.ask("EXISTS", "{b}lost"), 1)

    def test_a_cluster_that_lacks_slots_is_refused(self):
        node = Node(self)
        node.ask("CLUSTER", "ADDSLOTS", *range(100, 16384))
        self.expect_nothing_written(2, "serves only 16,284 of", node.url)
        node.ask("ACL", "SETUSER", "copier", "on", ">pw", "+psync", "+replconf")
        self.expect_nothing_written(2, "allow its user CLUSTER NODES",
                                    node.url.replace("//", "//copier:pw@"))


if __name__ == "__main__":
    unittest.main(verbosity=2)
