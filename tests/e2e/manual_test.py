"""The generated pages of docs/reference/ agree with the program."""
# Test group: everyday

import os
import sys
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "seeds"))

import lab  # noqa: E402, F401  first: it tells Python where the other modules are
import pages  # noqa: E402
from harness import ClusterTest  # noqa: E402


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


if __name__ == "__main__":
    unittest.main(verbosity=2)
