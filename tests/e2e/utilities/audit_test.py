"""`kvorum audit` on real nodes. audit_faults_test.py has the long tests."""
# Test group: everyday

import json
import os
import unittest
from unittest import mock

from utilities import command_line_test
from audit_harness import ALL_KEYS, Audit
from harness import BINARY, ClusterTest, RespError, free_base_port, run, wait_for
from sentinel_harness import NODES, FailoverCluster


def write_and_read(cluster, nodes=NODES, prefix="item:", keys=10):
    """Sends two requests for each node and key."""
    for node in nodes:
        with cluster.connect(node) as client:
            for key in range(keys):
                client.ask("SET", f"{prefix}{key}", "a secret value")
                client.ask("GET", f"{prefix}{key}")


class Flags(command_line_test.InDirectory):
    def test_bad_values_get_one_error(self):
        port = free_base_port()
        for flag, values in {"--sample": ("0", "1/0", "2/3", "1/-1", "1/x", "1/" + "9" * 30),
                             "--for": ("0s", "soon"), "--out": ("-",)}.items():
            for value in values:
                self.assertIn(flag, self.refused("audit", "-p", port, flag, value))
        self.assertIn("none/file", self.refused("audit", "-p", port, "--out", "none/file"))

    def test_without_a_cluster_there_is_no_verdict_and_no_file(self):
        port = free_base_port()
        done = run("audit", "-p", port, "--out", "file", cwd=self.dir, check=False)
        self.assertEqual((done.returncode, done.stdout, os.listdir(self.dir)), (3, "", []))
        self.assertIn(str(port), done.stderr)


class Healthy(command_line_test.InDirectory):
    @classmethod
    def setUpClass(cls):
        cls.cluster = FailoverCluster(3)
        cls.addClassCleanup(cls.cluster.destroy)
        cls.command = ("audit", "-p", str(cls.cluster.port(2)))

    def test_an_idle_cluster_gives_no_evidence(self):
        done = run(*self.command, "--for", "200ms", check=False)
        self.assertEqual(done.returncode, 3)
        self.assertRegex(done.stdout, "^unknown")

    def test_it_checks_every_request_and_saves_no_value(self):
        file = self.dir / "saved.audit"
        audit = Audit(self, self.cluster, "--out", file)
        write_and_read(self.cluster)
        self.assertRegex(audit.finish(0), r"^no violation in \d\d compared requests, of 60 checked")
        self.assertIn("item:", file.read_text())
        self.assertNotRegex(file.read_text(), "secret|item:1")
        again = json.loads(run("check", "--model", "positions", "--json", file).stdout)
        self.assertEqual(again["checked"], 60)

    def test_a_prefix_and_a_sample_select_the_same_keys_at_all_nodes(self):
        audit = Audit(self, self.cluster, "--prefix", "item:", "--sample", "1/2", "--json")
        write_and_read(self.cluster, keys=40)
        write_and_read(self.cluster, prefix="other:")
        report = audit.finish(0)
        self.assertEqual({row["prefix"] for row in report["rows"]}, {"item:"})
        self.assertEqual(report["seen"], 240)
        self.assertIn(report["checked"], range(6, 240, 6))

    def test_unchecked_requests_are_named(self):
        self.cluster.ask(1, "KV.KEYSPACE", "CREATE", "merged", "leaderless", "conflict=merge")
        audit = Audit(self, self.cluster, "--json")
        with self.cluster.connect(1) as client:
            client.ask("SELECT", "merged")
            client.ask("INCR", "visits")
        self.assertEqual(audit.finish(3)["unchecked"], {"conflict_rule": 1})

    def test_weak_traffic_alone_says_why_the_result_is_unknown(self):
        audit = Audit(self, self.cluster)
        self.cluster.ask(1, "KV.AT", "prefix", "GET", "item:1")
        self.assertRegex(audit.finish(3), r"^unknown: .* of its level \(prefix\)")

    def test_a_key_that_is_written_with_a_context_is_unchecked(self):
        self.cluster.ask(1, "KV.KEYSPACE", "CREATE", "lww", "leaderless")
        audit = Audit(self, self.cluster, "--json")
        with self.cluster.connect(1) as client:
            client.ask("SELECT", "lww")
            client.ask("SET", "k", 1)
            receipt = client.ask("KV.RECEIPT")
            context = dict(zip(receipt[::2], receipt[1::2]))["context"]
            client.ask("KV.CONTEXT", context, "SET", "k", 2)
        self.assertEqual(audit.finish(3)["unchecked"], {"context": 2})

    def test_a_second_audit_is_refused_and_the_first_goes_on(self):
        audit = Audit(self, self.cluster, "--json")
        done = run(*self.command, check=False)
        self.assertEqual((done.returncode, done.stdout), (3, ""))
        self.assertIn("another audit", done.stderr)
        write_and_read(self.cluster)
        self.assertEqual(audit.finish(0)["checked"], 60)

    def test_it_needs_the_permissions_that_the_manual_names(self):
        rules = ("ACL", "SETUSER", "auditor", "on", ">pw", "%R~*")
        with mock.patch.dict(os.environ, KVORUM_USER="auditor", KVORUM_PASSWORD="pw"):
            self.cluster.ask(1, *rules)
            for command in ("kv.members", "kv.audit"):
                self.assertIn(command, self.refused(*self.command).lower())
                self.cluster.ask(1, *rules, f"+{command}")
            audit = Audit(self, self.cluster)
        write_and_read(self.cluster)
        audit.finish(0)

    def test_a_full_disk_is_an_error_after_the_report(self):
        audit = Audit(self, self.cluster, "--out", "/dev/full")
        write_and_read(self.cluster)
        self.assertIn("no violation", audit.finish(2))
        self.assertIn("/dev/full: No space", audit.log())

    def test_a_terminal_shows_progress(self):
        terminal = self.on_terminal(os.path.abspath(BINARY), *self.command)
        command_line_test.read_until(terminal, b"Auditing 3 of 3 nodes for 60 s")
        write_and_read(self.cluster)
        command_line_test.read_until(terminal, b"recorded 60 of 60 requests")


class Faulty(ClusterTest):
    cluster_type = FailoverCluster

    def test_a_node_that_is_down_throughout_makes_the_audit_incomplete(self):
        self.cluster.lead(1)
        self.cluster.kill(3)
        audit = Audit(self, self.cluster)
        write_and_read(self.cluster, (1, 2))
        self.assertRegex(audit.finish(3), "(?s)^no violation in .* of 40 checked.*node 3")
        self.assertIn("incomplete: node 3 was never recorded", audit.log())

    def read_at_a_deposed_leader(self, level):
        """Node 1 has a slow clock, so it trusts its lease after the others have moved on."""
        self.cluster.ask(1, "KV.FAULT", "heal")
        self.cluster.lead(1)
        self.cluster.ask(1, "SET", "stock:1", "old")
        self.cluster.ask(1, "KV.FAULT", "rate", 1, "2%")
        self.cluster.ask(1, "KV.FAULT", "cut", 1, "*")
        wait_for(lambda: self.cluster.ask(2, "SET", "stock:1", "new"), "a new leader")
        # The tool can order two nodes' requests only if it has polled between them.
        self.cluster.ask(2, "BLPOP", "nothing", 1)
        with self.cluster.connect(1, timeout=1) as client:
            try:
                return client.ask("KV.AT", level, "GET", "stock:1")
            except (TimeoutError, RespError):
                return None

    def test_a_slow_clock_violates_lease(self):
        file = os.path.join(self.cluster.data, "saved.audit")
        audit = Audit(self, self.cluster, *ALL_KEYS, "--out", file)
        wait_for(lambda: self.read_at_a_deposed_leader("lease") == "old", "a stale read")
        report = audit.finish(1)
        self.assertRegex(report, "^1 violation in ")
        for part in ("read at lease, keyspace main, key stock:1", "node 2",
                     "likely cause: the clock of node 1"):
            self.assertIn(part, report)
        self.assertRegex(report, r"\d\d:\d\d:\d\d\.\d{3} UTC, node 1, client id=\d+ addr=127")
        again = run("check", "--model", "positions", file, check=False).stdout
        self.assertIn(" UTC, node 1, session ", again)
        with open(file) as saved:
            self.assertNotRegex(saved.read(), "stock:1|addr=")

    def test_a_slow_clock_does_not_violate_linearizable(self):
        audit = Audit(self, self.cluster, *ALL_KEYS)
        self.assertIsNone(self.read_at_a_deposed_leader("linearizable"))
        self.cluster.ask(1, "KV.FAULT", "heal")
        self.assertEqual(wait_for(lambda: self.cluster.ask(1, "GET", "stock:1"), "a read"), "new")
        audit.finish(0)


if __name__ == "__main__":
    unittest.main(verbosity=2)
