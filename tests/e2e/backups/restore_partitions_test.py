"""kvorum restore --partitions, with real processes and files."""
# Test group: processes

import os
import pathlib
import re
import subprocess
import tempfile
import unittest

from harness import BINARY, Cluster, ClusterTest, RespError, free_base_port, run, wait_for

NODES = (1, 2, 3)
DEADLINE_MS = 4102444800000
COUNTERS = [f"counter{i}" for i in range(12)]
CLIENT = 77
LIBRARY = """#!lua name=l
redis.register_function('get', function(k) return redis.call('GET', k[1]) end)"""


class Restored(Cluster):
    def __init__(self, file, *flags):
        self.nodes = len(NODES)
        self.dir = tempfile.mkdtemp(prefix="kvorum-test-")
        self.data = os.path.join(self.dir, "data")
        self.base = free_base_port()
        self.notes = run("restore", *flags, file, "--data", self.data, "--nodes", self.nodes,
                         "--base-port", self.base).stderr


def write_every_type(client, size):
    """Returns commands that read it all."""
    names = [f"element-{i:040}" for i in range(size)]
    pairs = [word for i, name in enumerate(names) for word in (i, name)]
    string, bits, fields, items, members, scores, stream = keys = [
        f"{kind}:{size}" for kind in ("string", "bits", "hash", "list", "set", "zset", "stream")]
    client.ask("SETRANGE", string, 100 * size, "".join(names))
    client.ask("SETBIT", bits, size ** 3 * 10, 1)
    client.ask("HSET", fields, *pairs)
    client.ask("HPEXPIREAT", fields, DEADLINE_MS, "FIELDS", 1, 0)
    client.ask("RPUSH", items, *names)
    client.ask("SADD", members, *names)
    client.ask("ZADD", scores, *pairs)
    client.ask("EVAL", "for i, v in ipairs(ARGV) do redis.call('XADD', KEYS[1], i, 'f', v) end",
               1, stream, *names)
    client.ask("XGROUP", "CREATE", stream, "group", 0)
    client.ask("XREADGROUP", "GROUP", "group", "consumer", "STREAMS", stream, ">")
    for key in keys[::2]:
        client.ask("PEXPIREAT", key, DEADLINE_MS)
    return [("GET", string), ("BITPOS", bits, 1), ("HGETALL", fields),
            ("HPEXPIRETIME", fields, "FIELDS", 2, 0, 1), ("LRANGE", items, 0, -1),
            ("SMEMBERS", members), ("ZRANGE", scores, 0, -1, "WITHSCORES"),
            ("XRANGE", stream, "-", "+"), ("XPENDING", stream, "group"),
            *(("PEXPIRETIME", key) for key in keys)]


def replies(cluster, node, commands):
    with cluster.connect(node) as client:
        return [client.ask(*command) for command in commands]


class RestorePartitions(ClusterTest):
    nodes = 1

    def setUp(self):
        super().setUp()
        self.folder = pathlib.Path(self.cluster.dir)
        self.file = self.folder / "backup"
        self.cluster.ask(1, "KV.KEYSPACE", "CREATE", "orders", "ordered", "partitions=3")

    def back_up(self, cluster):
        for node in range(1, cluster.nodes + 1):  # a refilling replica makes a backup incomplete
            run("ready", "-p", cluster.port(node), "--wait", "60s")
        run("backup", "-p", cluster.port(1), "--out", self.file)

    def divide(self, cluster, *flags):
        self.back_up(cluster)
        cluster.stop()
        restored = Restored(self.file, *flags)
        self.addCleanup(restored.destroy)
        restored.start()
        return restored

    def fill(self):
        """Returns commands whose replies a restore must preserve."""
        commands = []
        with self.cluster.connect(1) as client:
            script = client.ask("SCRIPT", "LOAD", "return redis.call('GET', KEYS[1])")
            client.ask("FUNCTION", "LOAD", LIBRARY)
            for keyspace in ("main", "orders"):
                client.ask("SELECT", keyspace)
                client.ask("FLUSHDB")  # begins another generation
                commands += [("SELECT", keyspace), *write_every_type(client, 2),
                             *write_every_type(client, 500)]
                client.ask("KV.ONCE", "OPEN", CLIENT)
                for number, key in enumerate(COUNTERS, 1):
                    commands += [("KV.ONCE", CLIENT, f"{number}:1", "INCR", key),
                                 ("EVALSHA", script, 1, key), ("FCALL", "get", 1, key)]
                commands += [("DBSIZE",), ("KV.DIGEST",)]
            client.ask("SELECT", "fast")
            client.ask("SET", "k", "v")
        return [*commands, ("SELECT", "fast"), ("GET", "k")]

    def expect_replicas(self, cluster, partitions, commands, expected):
        for node in NODES:
            for command, got, want in zip(commands, replies(cluster, node, commands), expected):
                self.assertEqual(got, want, command)
            wait_for(lambda n=node: "verified:0" not in cluster.ask(n, "KV.STATUS"), "the checks")
            checks = re.findall(r"integrity:(\S+).* repairs:(\d+)", cluster.ask(node, "KV.STATUS"))
            self.assertEqual(checks, [("ok", "0")] * (1 + partitions))

    def test_everything_survives_a_division_a_restart_and_another_division(self):
        commands = self.fill()
        expected = replies(self.cluster, 1, commands)
        first = self.divide(self.cluster, "--partitions", "main=4")
        self.assertRegex(first.notes, r"(?s)'main' gets 4 partitions instead of 1.*hash tag.*MGET")
        self.expect_replicas(first, 4 + 3, commands, expected)
        with self.assertRaisesRegex(RespError, "CROSSSLOT"):
            first.ask(1, "MGET", *COUNTERS)

        with first.connect(2) as client:
            commands = write_every_type(client, 300) + commands
            client.ask("LPOP", "list:500", 200)
        expected = replies(first, 1, commands)
        for node in NODES:
            first.kill(node)
        first.stop()
        first.start()
        self.expect_replicas(first, 4 + 3, commands, expected)

        second = self.divide(first, "--partitions", "orders=6", "--partitions", "main=12")
        self.expect_replicas(second, 12 + 6, commands, expected)
        second.ask(1, "KV.KEYSPACE", "CREATE", "later", "ordered")
        self.assertEqual(replies(second, 1, [("SELECT", "later"), ("DBSIZE",)]), ["OK", 0])

    def test_bad_input_changes_nothing(self):
        self.back_up(self.cluster)
        new = self.folder / "new"
        for value, cause in (("12", "KEYSPACE=COUNT"), ("orders=4", "a multiple of 3"),
                             ("main=1025", "from 1 to 1024"), ("other=2", "no keyspace 'other'"),
                             ("fast=24", "leaderless"), ("main=2,main=4", "more than once")):
            done = run("restore", self.file, "--data", new, "--partitions", value, check=False)
            self.assertEqual((done.returncode, len(done.stderr.splitlines())), (2, 1), done.stderr)
            self.assertIn(cause, done.stderr)
            self.assertFalse(new.exists())

    def test_nodes_with_different_counts_refuse_each_other(self):
        self.back_up(self.cluster)
        port, config, log = free_base_port(), self.folder / "new.toml", self.folder / "log"
        config.write_text('cluster = "aa"\n' + "".join(
            f"[[node]]\nid = {node}\nresp_port = {port + node}\npeer_port = {port + 1000 + node}\n"
            for node in (1, 2)))
        for node in (1, 2):
            flags = ["--config", config, "--node", str(node), "--data", self.folder / str(node)]
            run("restore", self.file, *flags, "--partitions", f"main={2 * node}")
            server = subprocess.Popen([BINARY, "server", "--init", *flags],
                                      stderr=self.enterContext(log.open("a")))
            self.addCleanup(server.wait)
            self.addCleanup(server.kill)
        wait_for(lambda: "the peer was restored from" in log.read_text(), "the refusal")


if __name__ == "__main__":
    unittest.main(verbosity=2)
