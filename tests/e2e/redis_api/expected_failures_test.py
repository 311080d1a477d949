"""The list of expected failures agrees with the known issues, and hides no other failure."""
# Test group: everyday

import pathlib
import re
import unittest

from expected_failures import Failure, expecting, read_list
from harness import ROOT, path_of_test
from topologies import TOPOLOGIES


class List(unittest.TestCase):
    def test_each_failure_is_a_known_issue(self):
        page = " ".join(pathlib.Path(ROOT, "docs/known-issues.md").read_text().split())
        self.assertEqual([failure.known_issue for failure in read_list()
                          if f"- **{failure.known_issue}" not in page], [])

    def test_each_case_names_a_test_file_and_is_listed_once(self):
        cases = [case for failure in read_list() for case in failure.cases]
        self.assertCountEqual(cases, set(cases))
        for case in cases:
            found = re.fullmatch(rf"(?:(?:{'|'.join(TOPOLOGIES)})/)?(\w+)/\w+\.test_\w+", case)
            self.assertTrue(found and path_of_test(found[1]), case)


class ListedCase(unittest.TestCase):
    def problems(self, test):
        failure = Failure(cases=[], error="NOLEADER", reason="an example", known_issue="")
        case = type("Case", (unittest.TestCase,), {"runTest": expecting(failure, test)})
        result = case().run()
        return "".join(text for _, text in result.failures + result.errors)

    def test_the_listed_error_is_accepted_also_in_a_subtest(self):
        def in_subtest(case):
            with case.subTest():
                case.fail("NOLEADER")

        self.assertEqual(self.problems(lambda case: case.fail("NOLEADER")), "")
        self.assertEqual(self.problems(in_subtest), "")

    def test_another_error_fails(self):
        self.assertIn("AssertionError: OOM", self.problems(lambda case: case.fail("OOM")))

    def test_a_pass_fails(self):
        self.assertIn("passes now", self.problems(lambda case: None))


if __name__ == "__main__":
    unittest.main(verbosity=2)
