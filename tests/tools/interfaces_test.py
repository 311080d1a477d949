#!/usr/bin/env python3
"""The verdicts of bench/interfaces.py, and the rows of bench/levels.py."""

import argparse
import pathlib
import sys
import unittest

sys.dont_write_bytecode = True
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "bench"))
import interfaces  # noqa: E402
import levels  # noqa: E402
from interfaces import Cost  # noqa: E402


def verdict(feature, small, large):
    return interfaces.Row(feature, "RESP", "alone", small, large, large.cpu_ms).cells()[-1]


class Verdicts(unittest.TestCase):
    def test_one_long_iteration_in_any_round_fails_a_row(self):
        quick, slow = Cost(1, 1, iteration_cpu_ms=10), Cost(1, 1, iteration_cpu_ms=11)
        self.assertEqual(verdict("read", quick, quick), "")
        self.assertEqual(verdict("read", interfaces.summary([quick, slow, quick]), quick), "FAILED")
        self.assertEqual(verdict("read", quick, slow), "FAILED")

    def test_a_preempted_iteration_does_not_fail_a_row(self):
        preempted = Cost(1, 60, iteration_cpu_ms=2, iteration_ms=50)
        self.assertEqual(verdict("read", preempted, preempted), "")

    def test_growth_is_compared_with_what_the_feature_expects(self):
        self.assertEqual(verdict("read", Cost(1, 1), Cost(19, 19)), "")
        self.assertEqual(verdict("read", Cost(1, 1), Cost(21, 21)), "steep")
        self.assertEqual(verdict("rename", Cost(1, 1), Cost(3, 3)), "steep")


class Levels(unittest.TestCase):
    def test_every_level_is_read_and_ordered_writes_run_once(self):
        cases = levels.cases_of(argparse.Namespace(command=None, clients=[1], depth=[1], levels=[]))
        self.assertEqual([case.level for case in cases if case.command == "GET"],
                         list(levels.LEVELS))
        self.assertEqual([case.level for case in cases if case.command == "SET"],
                         ["linearizable", "eventual", "session", "causal", "quorum", "all"])


if __name__ == "__main__":
    unittest.main()
