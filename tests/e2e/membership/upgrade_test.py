"""A rolling change from the last release to this program and back, under load."""
# Test group: processes

import os
import shutil
import subprocess
import threading
import unittest

from replication.cluster_test import Writer
from harness import BINARY, CLUSTER_VERSION, Cluster, RespError, encode, release, run, wait_for
from placement_harness import place, place_and_move
from redis_cluster_harness import PORT_OFFSET, key_per_partition

VERSION = int(CLUSTER_VERSION)
CREATE_MERGING = ("KV.KEYSPACE", "CREATE", "merged", "leaderless", "conflict=merge")

SCRIPT = """local n = redis.call('INCR', 'runs')
redis.call('HSET', 'results', ARGV[1], n)
redis.call('SADD', 'pool', math.random(1000), redis.call('TIME')[2])
redis.call('SET', 'last', redis.call('SPOP', 'pool'), 'PX', 20)
redis.call('INCRBYFLOAT', 'sum', 0.1)
redis.call('SETBIT', 'bits', n * 997 % 1000000, 1)
redis.call('RPUSH', 'probes', type(redis.pcall('XADD', 'stream', '*', 'n', n)))
if math.random(5) == 1 then error('undone') end
return n"""


class ScriptRunner(threading.Thread):
    """Runs SCRIPT through one node until it is stopped, and remembers the replies."""

    def __init__(self, cluster, node):
        super().__init__(daemon=True)
        self.cluster, self.node = cluster, node
        self.acknowledged = {}
        self.ending = threading.Event()

    def run(self):
        attempt = 0
        while not self.ending.wait(0.002):
            attempt += 1
            name = f"{self.node}:{attempt}"
            try:
                self.acknowledged[name] = self.cluster.ask(self.node, "EVAL", SCRIPT, 0, name)
            except (RespError, OSError):
                pass


class Upgrade(unittest.TestCase):
    def cluster_command(self, program, *words):
        done = subprocess.run([program, "cluster", *map(str, words), "--data", self.cluster.data],
                              capture_output=True, text=True, timeout=120)
        self.assertEqual(done.returncode, 0, done.stderr)

    def setUp(self):
        self.cluster = Cluster()
        self.addCleanup(self.cluster.destroy)
        self.cluster.stop()
        for node in (1, 2, 3):
            shutil.rmtree(os.path.join(self.cluster.data, f"node{node}"))
        os.remove(os.path.join(self.cluster.data, "formed"))
        self.cluster_command(release(), "start", "--detach")
        self.writers = [Writer(self.cluster, node, f"w{node}") for node in (1, 2, 3)]
        for writer in self.writers:
            writer.start()

    def change(self, node, program):
        self.cluster_command(program, "restart", node)
        before = {w: len(w.acknowledged) for w in self.writers + self.runners}
        wait_for(lambda: all(len(w.acknowledged) > before[w] + 100 for w in before),
                 "writes at all nodes")

    def check(self):
        for writer in self.writers:
            writer.stop()
        for node in (1, 2, 3):
            with self.cluster.connect(node) as connection:
                self.check_writes(connection)

    def check_writes(self, connection):
        written = [pair for writer in self.writers for pair in writer.acknowledged.items()]
        for first in range(0, len(written), 500):
            batch = written[first:first + 500]
            connection.send_raw(b"".join(encode("GET", key) for key, _ in batch))
            for key, value in batch:
                self.assertEqual(connection.read(), value, key)

    def check_scripts(self):
        for runner in self.runners:
            runner.ending.set()
            runner.join(30)
            stored = self.cluster.ask(runner.node, "HMGET", "results", *runner.acknowledged)
            self.assertEqual(stored, [str(n) for n in runner.acknowledged.values()])
        self.assertEqual(int(self.cluster.ask(1, "GET", "runs") or 0),
                         self.cluster.ask(1, "HLEN", "results"))
        wait_for(lambda: len({self.cluster.ask(node, "KV.DIGEST") for node in (1, 2, 3)}) == 1,
                 "equal digests")
        for node in (1, 2, 3):  # a repair would have hidden a difference
            with open(os.path.join(self.cluster.data, f"node{node}.log"), errors="replace") as log:
                self.assertNotIn("ALARM", log.read())

    def test_there_and_back_and_there_again(self):
        before = self.cluster.status(1)["cluster-version"]
        self.runners = [ScriptRunner(self.cluster, node) for node in (1, 2, 3)]
        for runner in self.runners:
            runner.start()
        for node in (1, 2):
            self.change(node, BINARY)
        self.assertEqual(self.cluster.status(1)["cluster-version"], before)
        with self.cluster.connect(1) as connection:  # nothing here may prevent the rollback
            for command in ("WATCH absent", "MULTI", "INCR watched"):
                connection.ask(*command.split())
            self.assertEqual(connection.ask("EXEC"), [1])
        self.check_merging()
        for node in (2, 1):
            self.change(node, release())
        for node in (3, 1, 2):
            self.change(node, BINARY)
        wait_for(lambda: self.cluster.status(3)["cluster-version"] == CLUSTER_VERSION,
                 "the newer version")
        self.change(1, BINARY)
        self.check()
        self.check_scripts()
        self.check_merged_value(3)
        if int(before) < VERSION:
            self.check_older_program_refuses_backups()
            self.check_older_program_is_locked_out()
        else:
            self.cluster_command(release(), "restart", 3)
            self.check_merged_value(3)
        with place_and_move(self.cluster) as connection:
            self.check_writes(connection)

    def check_merging(self):
        with self.cluster.connect(3) as connection:
            connection.ask(*CREATE_MERGING)
            wait_for(lambda: connection.ask("SELECT", "merged"), "the keyspace")
            self.assertEqual(connection.ask("KV.AT", "quorum", "INCRBY", "n", 5), 5)
        with self.cluster.connect(1) as connection:  # node 3 must be able to store the hash
            wait_for(lambda: connection.ask("SELECT", "merged"), "the keyspace")
            self.assertEqual(connection.ask("KV.AT", "all", "HSET", "h", "f", "v"), 1)
            self.assertEqual(connection.ask("KV.AT", "all", "EXPIRE", "h", 3600), 1)
            self.assertEqual(sorted(connection.ask("KV.AT", "all", "KEYS", "*")), ["h", "n"])

    def check_merged_value(self, node):
        with self.cluster.connect(node) as connection:
            wait_for(lambda: connection.ask("SELECT", "merged"), "the keyspace")
            wait_for(lambda: connection.ask("KV.AT", "quorum", "GET", "n") == "5", "the counter")
            self.assertEqual(connection.ask("KV.AT", "quorum", "HGET", "h", "f"), "v")

    def check_older_program_refuses_backups(self):
        file = os.path.join(self.cluster.dir, "backup")
        for node in (1, 2, 3):  # a refilling replica makes a backup incomplete
            run("ready", "-p", self.cluster.port(node), "--wait", "60s")
        run("backup", "-p", self.cluster.port(3), "--out", file)
        done = subprocess.run([release(), "restore", file, "--data", file + ".restored"],
                              capture_output=True, text=True, timeout=60)
        self.assertNotEqual(done.returncode, 0)
        self.assertIn(f"the backup has cluster version {VERSION}", done.stderr)

    def check_older_program_is_locked_out(self):
        self.assertEqual(self.cluster.ask(3, "HSET", "hash", "field", "value"), 1)
        self.cluster.kill(3)
        done = subprocess.run(
            [release(), "server", "--node", "3",
             "--data", os.path.join(self.cluster.data, "node3"),
             "--config", os.path.join(self.cluster.data, "cluster.toml")],
            capture_output=True, text=True, timeout=60)
        self.assertNotEqual(done.returncode, 0)
        self.assertRegex(done.stderr,
                         "has format [5-8]; this program knows|"
                         f"the cluster version is {VERSION}, but this")
        self.cluster.restart(3)
        wait_for(lambda: self.cluster.ask(3, "HGET", "hash", "field") == "value", "the last write")


class MixedForwarding(unittest.TestCase):
    """Node 1 lacks a partition, and runs another program than all replicas of that partition."""

    def setUp(self):
        self.cluster = cluster = Cluster(4)
        self.addCleanup(cluster.destroy)
        cluster.stop()
        shutil.rmtree(cluster.data)
        subprocess.run([release(), "cluster", "start", "--nodes", "4", "--partitions", "4",
                        "--base-port", str(cluster.base), "--data", cluster.data, "--detach",
                        "--redis-cluster", str(cluster.base + PORT_OFFSET), "--databases", "1"],
                       capture_output=True, timeout=120, check=True)
        place(cluster)
        cluster.ask(1, "KV.KEYSPACE", "ALTER", "main", "scope=partition")

    def upgrade(self, *nodes):
        for node in nodes:
            self.cluster.restart(node)
        wait_for(lambda: self.cluster.ask(1, "FLUSHDB") == "OK", "all partitions")
        wait_for(lambda: self.cluster.ask(1, "KV.STATUS").count("\npartition:") == 4,
                 "node 1 with only group 0 and three partitions")

    def check_forwarding(self):
        keys = key_per_partition("key", 4)
        value = "v" * 300_000  # more than the window of a lane
        steps = [(("MSET", *(arg for key in keys for arg in (key, value))), "OK"),
                 (("MGET", *keys), [value] * 4), (("DBSIZE",), 4), (("DEL", *keys), 4)]
        for key in keys:
            steps += [(("WATCH", key), "OK"), (("MULTI",), "OK"), (("RPUSH", key, "a"), "QUEUED"),
                      (("EXEC",), [1]), (("BLPOP", key, 1), [key, "a"]),
                      (("EVAL", "return redis.call('INCR', KEYS[1])", 1, key), 1)]
        steps += [(("INCR", key), count) for count in range(2, 50) for key in keys]
        with self.cluster.connect(1) as connection:
            connection.send_raw(b"".join(encode(*command) for command, _ in steps))
            for command, reply in steps:
                self.assertEqual(connection.read(), reply, command[:2])

    def test_from_this_program_to_an_older_one(self):
        self.upgrade(1)
        self.check_forwarding()

    def test_from_an_older_program_to_this_one(self):
        self.upgrade(2, 3, 4)
        self.check_forwarding()


class SkippedRelease(unittest.TestCase):
    """One node of a running cluster gets this program, although a release lies between the two."""

    def run_older(self, *words):
        subprocess.run([self.older, "cluster", *map(str, words), "--data", self.cluster.data],
                       capture_output=True, timeout=120, check=True)

    def check_refusal(self):
        done = run("server", "--node", 3, "--data", os.path.join(self.cluster.data, "node3"),
                   "--config", os.path.join(self.cluster.data, "cluster.toml"), check=False)
        self.assertEqual(done.returncode, 1)
        self.assertRegex(done.stderr, r"node [12] runs cluster version \d+.*one release at a time"
                                      ".*missing members.*stop all nodes")

    def test_it_exits_with_advice_and_the_older_program_opens_the_directory_again(self):
        self.cluster = cluster = Cluster()
        self.addCleanup(cluster.destroy)
        self.older = release(1)
        cluster.stop()
        shutil.rmtree(cluster.data)
        self.run_older("start", "--nodes", 3, "--base-port", cluster.base, "--detach")
        cluster.ask(3, "SET", "k", "v")
        self.run_older("kill", 3)
        self.check_refusal()
        self.run_older("restart", 3)
        wait_for(lambda: cluster.ask(3, "GET", "k") == "v", "the older program")
        self.run_older("kill", 3)
        shutil.rmtree(os.path.join(cluster.data, "node3"))
        self.check_refusal()

    def test_a_joiner_is_refused_before_it_becomes_a_member(self):
        self.cluster = cluster = Cluster()
        self.addCleanup(cluster.destroy)
        cluster.stop()
        shutil.rmtree(cluster.data)
        self.older = release(1)
        self.run_older("start", "--nodes", 3, "--base-port", cluster.base, "--detach")
        done = run("server", "--join", f"127.0.0.1:{cluster.port(1)}", "--port", cluster.port(4),
                   "--data", os.path.join(cluster.dir, "joiner"), check=False)
        self.assertEqual(done.returncode, 1)
        self.assertIn("Upgrade the cluster first", done.stderr)
        self.assertNotIn(str(cluster.port(4)), str(cluster.ask(1, "KV.MEMBERS")))


if __name__ == "__main__":
    unittest.main(verbosity=2)
