"""The generated pages of docs/reference/ agree with the program, and the examples of the guides
for developers run in reading order."""
# Test group: everyday

import os
import pathlib
import sys
import tempfile
import unittest
from unittest import mock

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "course_formats"))

import lab  # noqa: E402, F401  first: it tells Python where the other modules are
import pages  # noqa: E402
from harness import ClusterTest, free_base_port, node_clients  # noqa: E402
from page_runner import ROOT, PageRunner, cluster_ports  # noqa: E402


class Manual(ClusterTest):
    nodes = 1

    def test_the_page_of_commands_is_as_the_server_says(self):
        connection = self.cluster.connect(1)
        self.addCleanup(connection.close)
        self.assertEqual(pages.read(pages.API_PAGE), pages.api_page(connection.ask),
                         "docs/reference/commands.md is old; ./dev docs")


class WithoutCluster(unittest.TestCase):
    def test_the_page_of_the_command_line_is_as_the_help_says(self):
        self.assertEqual(pages.read(pages.COMMAND_LINE_PAGE), pages.command_line_page(),
                         "docs/reference/command-line.md is old; ./dev docs")

    def test_the_page_of_errors_is_as_the_error_table_says(self):
        self.assertEqual(pages.read(pages.ERRORS_PAGE), pages.errors_page(),
                         "docs/reference/errors.md is old; ./dev docs")


class Guides(ClusterTest):
    extra = ("--databases", "16")  # as `./dev up` has them
    outcomes = {  # in reading order, each with the number of outcomes that it states
        "developing/connect.md": 4,
        "developing/advisor.md": 3,
        "developing/audit.md": 2,
        "developing/queues.md": 5,
        "developing/pubsub.md": 12,
        "developing/http.md": 12,
        "developing/feeds.md": 8,
        "developing/coordination.md": 16,
    }

    def test_one_after_the_other_on_the_same_cluster(self):
        # Debian's Python is the one that sees python3-redis.
        self.enterContext(mock.patch.dict(os.environ, PATH=f"/usr/bin:{os.environ['PATH']}"))
        os.symlink(f"{node_clients()}/node_modules", f"{self.cluster.dir}/node_modules")
        with PageRunner(self.cluster.dir, self.cluster.base, {}) as reader:
            for name, outcomes in self.outcomes.items():
                with self.subTest(name):
                    self.assertEqual(reader.follow(name), outcomes)


class GuidesWithTheirOwnCluster(unittest.TestCase):
    def reader(self, base, replacements):
        folder = self.enterContext(tempfile.TemporaryDirectory(prefix="kvorum-test-"))
        return self.enterContext(PageRunner(folder, base, replacements))

    def test_cluster_clients(self):
        base = free_base_port()
        port = cluster_ports(7001, base)["11001"]  # the last range that the harness reserves
        reader = self.reader(base, {
            "./dev up": f"kvorum cluster start --detach --redis-cluster {port}",
            "12001": port, "12002": str(int(port) + 1)})
        self.assertEqual(reader.follow("developing/cluster-clients.md"), 2)

    def test_migrating(self):
        reader = self.reader(free_base_port(), {})
        code, output = reader.run_line(
            reader.localized("kvorum cluster start --databases 1 --detach"))
        self.assertEqual(code, 0, output)
        self.assertEqual(reader.follow("developing/migrating.md"), 3)


class EveryGuide(unittest.TestCase):
    def test_some_test_follows_it(self):
        here = pathlib.Path(__file__).parent
        tests = "".join((here / f"{name}_test.py").read_text()
                        for name in ("manual", "tour", "library_pages"))
        for guide in pathlib.Path(ROOT, "docs", "developing").glob("*.md"):
            self.assertTrue(f'"developing/{guide.name}"' in tests
                            or f'follow("{guide.stem}"' in tests, f"no test runs {guide.name}")


if __name__ == "__main__":
    unittest.main(verbosity=2)
