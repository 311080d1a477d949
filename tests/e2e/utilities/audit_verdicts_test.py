"""`kvorum audit` reports what its clients saw: stale reads, lost writes and a broken lease."""
# Test group: processes

import os
import shutil
import signal
import threading
import unittest

from utilities import audit_test
from audit_harness import ALL_KEYS, Audit
from harness import ClusterTest, encode, wait_for
from sentinel_harness import NODES, FailoverCluster

ROUNDS = 40
READ_SCRIPT = "return redis.call('get', KEYS[1])"


class Case(ClusterTest):
    cluster_type = FailoverCluster

    def client(self, node, keyspace):
        client = self.enterContext(self.cluster.connect(node))
        wait_for(lambda: client.ask("SELECT", keyspace), "the keyspace")
        return client


class StaleReads(Case):
    def count(self, keyspace, level, script=None):
        """Node 3 is behind. Each kind of read has its own prefix, and is sometimes current."""
        self.cluster.lead(1)
        writer, reader = self.client(1, keyspace), self.client(3, keyspace)
        for node in (1, 2):
            self.cluster.ask(node, "KV.FAULT", "delay", 3, node, "100ms")

        def read(*command):
            return reader.ask("KV.AT", level, *command)
        kinds = {
            "one:": lambda key: read("GET", key),
            "new:": lambda key: read("GET", key),
            "many:": lambda key: read("MGET", "many:fixed", key, "many:absent")[1],
        }
        if script:
            kinds["script:"] = lambda key: read(script, READ_SCRIPT, 1, key)
        seen = dict.fromkeys(kinds, 0)
        audit = Audit(self, self.cluster, *ALL_KEYS, "--json")
        for version in range(ROUNDS):
            keys = {prefix: f"{prefix}{version if prefix == 'new:' else 0}" for prefix in kinds}
            for key in keys.values():
                writer.ask("SET", key, version, "EX", 600)
            threading.Event().wait(0.3 if version % 4 == 0 else 0.01)
            for prefix, key in keys.items():
                seen[prefix] += kinds[prefix](key) != str(version)
        report = audit.finish(0, 3)
        for prefix, stale in seen.items():
            counted = sum(row["stale"] for row in report["rows"] if row["prefix"] == prefix)
            print(f"{keyspace} {prefix} the client saw {stale}, and the audit counted {counted}")
            self.assertGreater(stale, ROUNDS / 4)
            self.assertAlmostEqual(counted, stale, delta=0.1 * stale)

    def test_ordered(self):
        self.count("main", "prefix", "EVAL_RO")

    def test_last_write_wins(self):
        self.cluster.ask(1, "KV.KEYSPACE", "CREATE", "lww", "leaderless")
        self.count("lww", "eventual")

    def test_merging(self):
        self.cluster.ask(1, "KV.KEYSPACE", "CREATE", "merged", "leaderless", "conflict=merge",
                         "conditions=local")
        self.count("merged", "eventual", "EVAL_RO")


class LostWrites(Case):
    def copy_data(self):
        """Putting these copies back loses the later writes, as a power failure does."""
        directories = [os.path.join(self.cluster.data, f"node{node}") for node in NODES]
        for node in NODES:
            self.cluster.signal(node, signal.SIGSTOP)
        copies = {one: shutil.copytree(one, one + ".copy") for one in directories}
        for node in NODES:
            self.cluster.signal(node, signal.SIGCONT)
        return copies

    def crash_after_writes(self, durability, loses_power=False):
        """Returns the number of keys that are missing afterwards, and the report."""
        keyspace = "lww"
        self.cluster.ask(1, "KV.KEYSPACE", "CREATE", keyspace, "leaderless",
                         f"durability={durability}")
        writer = self.client(1, keyspace)
        wait_for(lambda: writer.ask("KV.AT", "all", "SET", "warm", 1), "all replicas")
        earlier = self.copy_data() if loses_power else {}
        audit = Audit(self, self.cluster, *ALL_KEYS, "--json")
        for key in range(50):
            writer.ask("KV.AT", "w=2", "SET", f"order:{key}", "paid")
        self.cluster.ask(1, "BLPOP", "nothing", 0.3)  # the tool polls meanwhile
        for node in NODES:  # or the others would write their data when the first one dies
            self.cluster.signal(node, signal.SIGSTOP)
        for node in NODES:
            self.cluster.kill(node)
        for directory, copy in earlier.items():
            shutil.rmtree(directory)
            shutil.move(copy, directory)
        for node in NODES:
            self.cluster.restart(node)
        audit.await_log("node 1 is being recorded")
        reader = self.client(1, keyspace)
        wait_for(lambda: reader.ask("KV.AT", "all", "SET", "warm", 2), "all replicas")
        missing = sum(reader.ask("KV.AT", "all", "GET", f"order:{key}") is None
                      for key in range(50))
        return missing, audit.finish(0)

    def test_a_permitted_loss_is_reported_and_is_no_violation(self):
        missing, report = self.crash_after_writes("interval:10s", loses_power=True)
        self.assertGreater(missing, 0)
        self.assertEqual(report["lost_writes"]["permitted"], missing, report)
        self.assertIn(f"{missing} lost write", report["detail"])

    def test_killed_processes_lose_no_write(self):
        missing, report = self.crash_after_writes("interval:10s")
        self.assertEqual((missing, sum(report["lost_writes"].values())), (0, 0))


class BusyCluster(Case):
    read_at_a_deposed_leader = audit_test.Faulty.read_at_a_deposed_leader

    def read_weakly(self, stop):
        """About 30,000 reads a second."""
        requests = b"".join(encode("KV.AT", "prefix", "GET", f"page:{key}") for key in range(1000))
        with self.cluster.connect(3) as client:
            while not stop.wait(0.025):
                client.send_raw(requests)
                client.file.read(5000)

    def test_the_default_sample_catches_a_broken_lease_beside_many_weak_reads(self):
        stop = threading.Event()
        reader = threading.Thread(target=self.read_weakly, args=(stop,))
        reader.start()
        self.addCleanup(reader.join)
        self.addCleanup(stop.set)
        audit = Audit(self, self.cluster, "--json")
        wait_for(lambda: self.read_at_a_deposed_leader("lease") == "old", "a stale read")
        report = audit.finish(1)
        print(f"{report['seen'] * 10**9 // report['duration_ns']} requests a second")
        self.assertGreater(report["class_samples"]["weak"], 1)
        self.assertEqual(report["examples"][0]["later"]["key_name"], "stock:1")


if __name__ == "__main__":
    unittest.main(verbosity=2)
