"""What every release stored opens whole: its directories, its unreplayed logs and its backup.

tests/released/make.py describes the samples.
"""
# Test group: processes

import pathlib
import re
import shutil
import unittest

from harness import CLUSTER_VERSION, ROOT, Cluster, run, wait_for
from placement_harness import place_and_move
from released_harness import DEADLINE_MS, TAIL_WRITES, Sample, contents, samples, summary
from replay_cases import CASES, WITHOUT_CASE, read_case, run_case

NODES = (1, 2, 3)


class Released(unittest.TestCase):
    release = None

    def __str__(self):
        return f"{super().__str__()} of {self.release}"

    def setUp(self):
        self.stored = samples()[self.release]
        self.cluster = Sample(self.release)
        self.addCleanup(self.cluster.destroy)

    def check_contents(self, *nodes):
        for node in nodes:
            found = contents(self.cluster, node, self.release, self.stored["keyspaces"],
                             self.stored["reads"])
            for part, values in found.items():
                self.assertEqual(values, self.stored[part], f"{part} at node {node}")

    def ask_tail(self, node, *command):
        with self.cluster.connect(node) as connection:
            connection.ask("SELECT", "tail")
            return connection.ask(*command)

    def check_tail(self, first, last, value):
        """Two nodes decide whether the tail is committed, and the third has to follow."""
        for node in first:
            self.cluster.start_one(node)
        self.assertEqual(wait_for(lambda: self.ask_tail(first[0], "GET", "n"), "a leader"), value)
        self.assertEqual(self.ask_tail(first[0], "RPUSH", "list", "a"), 1)
        self.cluster.start_one(last)
        self.assertEqual(wait_for(lambda: self.ask_tail(last, "GET", "n"), "the last node"), value)
        wait_for(lambda: len({self.ask_tail(node, "KV.DIGEST") for node in NODES}) == 1,
                 "equal digests")

    def test_its_directories_open_whole_and_keep_a_tail_that_the_next_leader_has(self):
        first, last = (node for node in NODES if node != self.stored["tail"])
        self.check_tail((self.stored["tail"], first), last, str(TAIL_WRITES))
        self.check_contents(*NODES)
        self.assertEqual(self.cluster.digests(), {self.stored["digest"]})
        wait_for(lambda: self.cluster.status(1)["cluster-version"] == CLUSTER_VERSION,
                 "the newest version")
        self.assertNotIn("ALARM", self.cluster.logs())
        self.cluster.stop()
        self.cluster.start_all()
        self.check_contents(1)

    def test_a_tail_that_the_next_leader_lacks_is_dropped(self):
        others = [node for node in NODES if node != self.stored["tail"]]
        self.check_tail(others, self.stored["tail"], "0")

    def test_its_data_can_be_placed_and_moved(self):
        self.cluster.start_all()
        keys = self.cluster.ask(1, "KEYS", "*")
        with place_and_move(self.cluster) as connection:
            self.assertEqual(summary(connection, keys), self.stored["keyspaces"]["main"])
            self.assertEqual(connection.ask("PEXPIRETIME", "old:ttl"), DEADLINE_MS)

    def test_its_backup_is_restored_whole(self):
        shutil.rmtree(self.cluster.data)
        run("restore", self.cluster.backup, "--data", self.cluster.data, "--nodes", 3,
            "--base-port", self.cluster.base)
        self.cluster.start_all()
        self.check_contents(*NODES)

    def test_each_replay_rule_changes_the_result_of_its_case(self):
        self.cluster.start_all()
        fresh = Cluster(1)
        self.addCleanup(fresh.destroy)
        with self.cluster.connect(1) as replayed, fresh.connect(1) as connection:
            for rule in (rule for rule, case in CASES.items() if case[0] == self.release):
                run_case(connection, rule)
                with self.subTest(rule):
                    self.assertNotEqual(read_case(connection, rule), read_case(replayed, rule))


class Rules(unittest.TestCase):
    def test_each_has_a_case_or_a_reason(self):
        header = pathlib.Path(ROOT, "src/kv/legacy/rules.h").read_text()
        rules = re.findall(r"^inline bool (?!predates_)(\w+)", header, re.M)
        self.assertEqual(set(rules) - set(CASES), set(WITHOUT_CASE))


def load_tests(loader, *_):
    """Each test runs once for each sample that it applies to."""
    tests = loader.loadTestsFromTestCase(Rules)
    for release in samples():
        for test in loader.loadTestsFromTestCase(Released):
            test.release = release
            lacks_backup = "backup" in test.id() and release in ("0.1.0", "0.2.0")
            lacks_cases = "rule" in test.id() and release not in {c[0] for c in CASES.values()}
            if not lacks_backup and not lacks_cases:
                tests.addTest(test)
    return tests


if __name__ == "__main__":
    unittest.main(verbosity=2)
