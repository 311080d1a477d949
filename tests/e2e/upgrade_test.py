"""A rolling change from an older program to this one and back, under load.

KVORUM_RELEASED lists the older programs, separated by colons. Without it there is nothing to test.
"""
# Test group: check

import os
import shutil
import subprocess
import threading
import unittest

from audit_harness import Audit
from cluster_test import Writer
from harness import BINARY, CLUSTER_VERSION, RELEASES, Cluster, RespError, encode, run, wait_for
from placement_harness import place, place_and_move
from redis_cluster_harness import PORT_OFFSET, key_per_partition

VERSION = int(CLUSTER_VERSION)
BACKUP_VERSION, MERGING_VERSION = 6, 7  # the first ones with these features

RESTORES_DENSE_VERSIONS = range(7, 18)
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


@unittest.skipUnless(RELEASES, "KVORUM_RELEASED names no older program")
class Upgrade(unittest.TestCase):
    released = None

    def __str__(self):
        return f"{super().__str__()} from {self.released}"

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
        self.cluster_command(self.released, "start", "--detach")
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
        wait_for(lambda: self.cluster.status(1).get("cluster-version") != "1", "its own version")
        before = self.cluster.status(1).get("cluster-version", "1")  # 0.1.0 reports none
        self.runners = [ScriptRunner(self.cluster, node) for node in (1, 2, 3) if before != "1"]
        for runner in self.runners:
            runner.start()
        for node in (1, 2):
            self.change(node, BINARY)
        self.assertEqual(self.cluster.status(1)["cluster-version"], before)
        if int(before) < MERGING_VERSION:
            with self.assertRaisesRegex(RespError, "^REFUSED conflict=merge .*all nodes"):
                self.cluster.ask(1, *CREATE_MERGING)
        if before != "1":  # this must not log anything that prevents the rollback
            with self.cluster.connect(1) as connection:
                for command in ("WATCH absent", "MULTI", "INCR watched"):
                    connection.ask(*command.split())
                self.assertEqual(connection.ask("EXEC"), [1])
        if int(before) in RESTORES_DENSE_VERSIONS:
            self.check_restore_stores_zeros()
        for node in (2, 1):
            self.change(node, self.released)
        for node in (3, 1, 2):
            self.change(node, BINARY)
        wait_for(lambda: self.cluster.status(3)["cluster-version"] == CLUSTER_VERSION,
                 "the newer version")
        self.change(1, BINARY)
        self.check()
        self.check_scripts()
        self.check_merging()
        if int(before) < VERSION:
            if int(before) >= BACKUP_VERSION:
                self.check_older_program_refuses_backups()
            self.check_older_program_is_locked_out()
        else:
            self.cluster_command(self.released, "restart", 3)
            self.check_merged_value(3)
        with place_and_move(self.cluster) as connection:
            self.check_writes(connection)

    def check_restore_stores_zeros(self):
        """As the older node does. check_scripts() compares the digests later."""
        script = "redis.call('RESTORE', KEYS[2], 0, redis.call('DUMP', KEYS[1]))"
        with self.cluster.connect(1) as connection:
            connection.ask("SETBIT", "bitmap", 800_000, 1)
            connection.send("DUMP", "bitmap")
            payload = connection.file.read(int(connection.file.readline()[1:]) + 2)[:-2]
            connection.ask("RESTORE", "direct", 0, payload)
            connection.ask("EVAL", script, 2, "bitmap", "scripted")
            for key in ("direct", "scripted"):
                self.assertGreater(connection.ask("MEMORY", "USAGE", key), 100_000)

    def check_merging(self):
        with self.cluster.connect(3) as connection:
            connection.ask(*CREATE_MERGING)
            wait_for(lambda: connection.ask("SELECT", "merged"), "the keyspace")
            self.assertEqual(connection.ask("KV.AT", "quorum", "INCRBY", "n", 5), 5)

    def check_merged_value(self, node):
        with self.cluster.connect(node) as connection:
            wait_for(lambda: connection.ask("SELECT", "merged"), "the keyspace")
            wait_for(lambda: connection.ask("KV.AT", "quorum", "GET", "n") == "5", "the counter")

    def check_older_program_refuses_backups(self):
        file = os.path.join(self.cluster.dir, "backup")
        run("backup", "-p", self.cluster.port(3), "--out", file)
        done = subprocess.run([self.released, "restore", file, "--data", file + ".restored"],
                              capture_output=True, text=True, timeout=60)
        self.assertNotEqual(done.returncode, 0)
        self.assertIn(f"the backup has cluster version {VERSION}", done.stderr)

    def check_older_program_is_locked_out(self):
        self.assertEqual(self.cluster.ask(3, "HSET", "hash", "field", "value"), 1)
        self.cluster.kill(3)
        done = subprocess.run(
            [self.released, "server", "--node", "3",
             "--data", os.path.join(self.cluster.data, "node3"),
             "--config", os.path.join(self.cluster.data, "cluster.toml")],
            capture_output=True, text=True, timeout=60)
        self.assertNotEqual(done.returncode, 0)
        self.assertRegex(done.stderr,
                         "has format [5-8]; this program knows|"
                         f"the cluster version is {VERSION}, but this")
        self.cluster.restart(3)
        wait_for(lambda: self.cluster.ask(3, "HGET", "hash", "field") == "value", "the last write")


@unittest.skipUnless(RELEASES, "KVORUM_RELEASED names no older program")
class MixedRecovery(unittest.TestCase):
    """Node 1 runs this program and has a damaged replica. Node 2 runs an older one."""

    released = None

    def test_the_recovery_changes_nothing_until_all_survivors_can_choose(self):
        cluster = Cluster(4)
        self.addCleanup(cluster.destroy)
        cluster.stop()
        shutil.rmtree(cluster.data)
        subprocess.run([self.released, "cluster", "start", "--nodes", "4", "--base-port",
                        str(cluster.base), "--data", cluster.data, "--detach"],
                       capture_output=True, timeout=120, check=True)
        cluster.restart(1)
        wait_for(lambda: cluster.ask(1, "SET", "k", "v") == "OK", "a write")
        wait_for(lambda: cluster.ask(2, "GET", "k") == "v", "the write on node 2")
        cluster.kill(3)
        cluster.kill(4)
        cluster.ask(1, "KV.FAULT", "CORRUPT", 1, "k", "SILENT")
        wait_for(lambda: "integrity:damaged" in cluster.ask(1, "KV.STATUS"), "the alarm")
        for relay in (1, 2):
            done = run("recover", "-p", cluster.port(relay), "--yes", check=False)
            self.assertNotEqual(done.returncode, 0)
            self.assertRegex(done.stderr, "node 2 runs an earlier release.*nothing was changed")
        cluster.restart(2)
        run("recover", "-p", cluster.port(1), "--yes")
        wait_for(lambda: cluster.ask(1, "GET", "k") == "v", "the repair")


@unittest.skipUnless(RELEASES, "KVORUM_RELEASED names no older program")
class MixedForwarding(unittest.TestCase):
    """Node 1 lacks a partition, and runs another program than all replicas of that partition."""

    released = None

    def setUp(self):
        self.cluster = cluster = Cluster(4)
        self.addCleanup(cluster.destroy)
        cluster.stop()
        shutil.rmtree(cluster.data)
        subprocess.run([self.released, "cluster", "start", "--nodes", "4", "--partitions", "4",
                        "--base-port", str(cluster.base), "--data", cluster.data, "--detach",
                        "--redis-cluster", str(cluster.base + PORT_OFFSET)],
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

    def test_an_audit_names_the_nodes_that_cannot_record(self):
        if self.cluster.ask(2, "COMMAND", "DOCS", "KV.AUDIT"):
            self.skipTest("the older program can record")
        self.upgrade(1)
        audit = Audit(self, self.cluster)
        self.check_forwarding()
        self.assertRegex(audit.finish(3), "(?s)^no violation.*node 2[^\n]*older release")


def forwards(released):
    """Whether that program forwards commands, which came with KV.KEYSPACE's option `scope`."""
    with open(released, "rb") as program:
        return b"scope=partition" in program.read()


def recovers_without_a_choice(released):
    """Whether that program recovers placed partitions, but has no CHOOSE step."""
    usage = subprocess.run([released, "recover", "--help"], capture_output=True, text=True).stdout
    return "--empty-lost-partitions" in usage and "--salvage" not in usage


def load_tests(loader, default_tests, _):
    """Each test runs once from each older program."""
    tests = unittest.TestSuite()
    for released in RELEASES:
        for case, applies in ((Upgrade, True), (MixedForwarding, forwards(released)),
                              (MixedRecovery, recovers_without_a_choice(released))):
            for test in loader.loadTestsFromTestCase(case) if applies else ():
                test.released = released
                tests.addTest(test)
    return tests if RELEASES else default_tests


if __name__ == "__main__":
    unittest.main(verbosity=2)
