"""The README and the pages that it sends a new user to: their commands, in reading order."""
# Test group: everyday

import os
import tempfile
import unittest

from harness import free_base_port
from page_runner import PageRunner

DEV_UP = "kvorum cluster start --detach --databases 16"


class Pages(unittest.TestCase):
    def reader(self, base, replacements):
        folder = self.enterContext(tempfile.TemporaryDirectory(prefix="kvorum-test-"))
        return self.enterContext(PageRunner(folder, base, replacements))

    def test_the_readme_and_then_the_pages_that_use_its_cluster(self):
        reader = self.reader(free_base_port(), {"./dev up": DEV_UP, "./dev test": "true"})
        self.assertGreater(reader.follow(os.path.join("..", "README.md")), 10)
        code, output = reader.run_line(reader.localized("kvorum cluster start --detach"))
        self.assertEqual(code, 0, output)  # the README ends by stopping the nodes
        self.assertGreater(reader.follow("developing/keyspaces.md"), 8)
        self.assertGreater(reader.follow("operating/checklist.md"), 2)


if __name__ == "__main__":
    unittest.main(verbosity=2)
