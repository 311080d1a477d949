"""`kvorum audit` under crashes, membership changes, distance and overload."""
# Test group: processes

import json
import random
import shutil
import signal
import subprocess
import threading
import unittest

from audit_harness import ALL_KEYS, Audit
from utilities.audit_test import write_and_read
from harness import DEADLINE, ClusterTest, encode, run, wait_for
from queue_harness import ApplicationTest, command_for
from sentinel_harness import FailoverCluster
from topologies import CrashAtFollowers


def checked(report, prefix):
    return sum(row["checked"] for row in report["rows"] if row["prefix"] == prefix)


def nodes_with_gaps(report):
    return {gap["node"] for gap in report["gaps"]}


class LeaderCrash(CrashAtFollowers, ApplicationTest):
    """Like every application test, these run under an audit."""

    def test_bullmq(self):
        self.run_queue("bullmq.js", None)

    def test_django_sessions(self):
        sites = [self.enterContext(subprocess.Popen(
            [*command_for("session_site.py"), f"redis://127.0.0.1:{port}", "3600"], text=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE)) for port in self.ports[1:]]

        def request(site, action, name="-"):
            print(action, name, file=sites[site].stdin, flush=True)
            return json.loads(sites[site].stdout.readline())

        victim = self.victim()
        for visit in range(200):
            session = request(0, "login")
            if visit == 100:
                self.cluster.crash(victim)
            self.assertTrue(request(1, "save", session))
            request(0, "logout", session)
            self.assertFalse(request(1, "exists", session))


class Members(ClusterTest):
    cluster_type = FailoverCluster

    def setUp(self):
        super().setUp()
        self.cluster.lead(2)

    def test_the_first_node_restarts_and_another_joins_and_leaves(self):
        audit = Audit(self, self.cluster, "--json")
        self.cluster.kill(1)
        audit.await_log("node 1 is not being recorded")
        self.cluster.restart(1)
        run("cluster", "add", "--data", self.cluster.data)
        for node in (1, 4):
            audit.await_log(f"node {node} is being recorded")
        write_and_read(self.cluster, (1, 4))
        run("cluster", "remove", 4, "--data", self.cluster.data)
        report = audit.finish(0)
        self.assertEqual(checked(report, "item:"), 40)
        self.assertEqual(nodes_with_gaps(report) - {4}, {1})
        self.assertIn("node 4 joined", report["notes"][0])

    def test_it_follows_a_recovery(self):
        audit = Audit(self, self.cluster, "--json")
        self.cluster.ask(1, "KV.FAULT", "cut", 1, "*")
        write_and_read(self.cluster, (2, 3))  # the recovery loses these writes
        for node in (2, 3):
            self.cluster.kill(node)
        wait_for(lambda: run("recover", "-p", self.cluster.port(1), "--yes",
                             check=False).returncode == 0, "the recovery")
        threading.Event().wait(1)  # the tool reads the members twice a second
        write_and_read(self.cluster, (1,), "after:")
        report = audit.finish(0)
        self.assertEqual((checked(report, "after:"), nodes_with_gaps(report)), (20, {2, 3}))

    def test_the_loss_of_all_nodes_makes_it_incomplete(self):
        audit = Audit(self, self.cluster)
        write_and_read(self.cluster)
        self.cluster.stop()
        self.assertIn("incomplete: no node was being recorded", audit.finish(3))

    def test_a_gap_names_another_cluster_that_took_the_addresses(self):
        audit = Audit(self, self.cluster, "--json")
        self.cluster.stop()
        shutil.rmtree(self.cluster.data)
        self.cluster.start()
        for node in (1, 2, 3):
            audit.await_log(f"{self.cluster.port(node)} is in another cluster")
        for gap in audit.finish(3)["gaps"]:
            self.assertIn("recovered or restored", gap["reason"])

    def test_the_others_are_polled_while_a_node_is_frozen(self):
        audit = Audit(self, self.cluster, "--json")
        self.cluster.signal(1, signal.SIGSTOP)
        self.cluster.ask(2, "SET", "item:1", 1)
        threading.Event().wait(1)
        self.cluster.ask(3, "GET", "item:1")
        report = audit.finish(0)  # without a poll between them, the two would not be comparable
        self.assertEqual((report["compared"], nodes_with_gaps(report)), (1, {1}))

    def test_a_node_that_is_frozen_at_the_start_is_recorded_when_it_continues(self):
        self.cluster.signal(1, signal.SIGSTOP)
        audit = Audit(self, self.cluster, "--json")
        self.cluster.signal(1, signal.SIGCONT)
        audit.await_log("node 1 is being recorded")
        write_and_read(self.cluster)
        report = audit.finish(0)
        self.assertEqual((report["checked"], nodes_with_gaps(report)), (60, {1}))

    def test_behind_a_slow_link_it_counts_the_stale_reads_that_clients_see(self):
        for node in (1, 2):
            self.cluster.ask(3, "KV.FAULT", "delay", 3, node, "100ms")
        writer, reader = (self.enterContext(self.cluster.connect(node)) for node in (2, 3))
        audit = Audit(self, self.cluster, *ALL_KEYS, "--json")
        keys = [f"page:{number}" for number in range(20)]
        choose = random.Random(1).choice
        latest, stale = {}, 0
        for version in range(1000):
            key = choose(keys)
            writer.ask("SET", key, version)
            latest[key] = str(version)
            threading.Event().wait(0.005)
            key = choose(keys)
            stale += reader.ask("KV.AT", "sequential", "GET", key) != latest.get(key)
        counted = audit.finish(0)["stale"]
        print(f"stale reads: the clients saw {stale}, and the audit counted {counted}")
        self.assertGreater(stale, 50)
        self.assertAlmostEqual(counted, stale, delta=0.2 * stale)


class Overload(ClusterTest):
    nodes = 1

    def read(self, thousands):
        requests = b"".join(encode("GET", f"item:{key}") for key in range(1000))
        with self.cluster.connect(1) as client:
            for _ in range(thousands):
                client.send_raw(requests)
                self.assertEqual(client.file.read(5000), b"$-1\r\n" * 1000)

    def test_clients_do_not_wait_for_a_suspended_audit(self):
        audit = Audit(self, self.cluster, *ALL_KEYS, "--json")
        audit.process.send_signal(signal.SIGSTOP)
        self.read(300)
        audit.process.send_signal(signal.SIGCONT)
        report = audit.finish(0)
        self.assertGreater(report["dropped"], 0)
        self.assertEqual(report["checked"] + report["dropped"], 300_000)

    def test_the_default_sample_shrinks_when_traffic_begins(self):
        audit = Audit(self, self.cluster, "--json")
        self.read(1000)
        report = audit.finish(0)
        print({name: report[name] for name in ("seen", "checked", "sample", "duration_ns")})
        self.assertGreater(report["sample"], 1)
        self.assertLess(report["checked"], report["seen"] / 2)

    def test_it_stops_at_the_record_limit(self):
        audit = Audit(self, self.cluster, *ALL_KEYS, "--json")
        wait_for(lambda: self.read(100) or audit.process.poll(), "the limit", 8 * DEADLINE)
        report = audit.finish(3)
        self.assertEqual((report["answer"], report["checked"] // 1_000_000), ("ok", 5))
        self.assertIn("limit of 5,000,000 records", audit.log())


if __name__ == "__main__":
    unittest.main(verbosity=2)
