"""The operator's guides: their commands in reading order, and the outcomes that they state.

tour_test and readme_test follow the guides to limits, eviction, sharing, scaling and regions, and
the checklist. The guides to backups and imports run in the tests of those features.
"""
# Test group: check

import os
import pathlib
import re
import tempfile
import unittest

from harness import free_base_port, wait_for
from page_runner import ROOT, PageRunner, page

NODES = 5  # three at first, and two that join
SENTINEL = 3000  # above the port of Redis clients; the harness keeps it free
CLIENT = re.compile(r"redis-cli|curl|kvorum (?!cluster|init)")


class Operator(PageRunner):
    """Follows pages that name other machines, or whose commands write the default ports into a
    configuration, on this machine and on the test's ports."""

    def __init__(self, folder):
        base = free_base_port(NODES)
        self.spare_ports = iter(range(base + 3, base + NODES))
        super().__init__(folder, base, {
            "-h 10.0.0.1": f"-p {base}", "10.0.0.1:7001": f"127.0.0.1:{base}",
            "/usr/share/kvorum": os.path.join(ROOT, "packaging"),
            **{str(26379 + i): str(base + SENTINEL + i) for i in range(3)}})

    def localized(self, line):
        line = super().localized(line).strip()
        if "10.0.0." in line or (CLIENT.search(line) and not self.names_own_port(line)):
            raise AssertionError(f"this command might not go to the test's nodes: {line}")
        if line.startswith("kvorum server"):  # a reader would start it on a new machine
            port = next(self.spare_ports)
            line = line.replace("/var/lib/kvorum", f"node{port}")
            return (f"{line} --port {port} --sentinel 0 >node{port}.log 2>&1 & "
                    f"kvorum ready -h 127.0.0.1 -p {port} --wait 1m")
        return line

    def names_own_port(self, line):
        return any(port in self.replacements.values() for port in re.findall(r"\d+", line))

    def run_line(self, line):
        result = super().run_line(line)
        if found := re.search(r"kvorum init .*--folder (\S+)", line):
            config = pathlib.Path(self.folder, found[1], "cluster.toml")
            config.write_text(self.replaced(config.read_text()))
        return result

    def expect(self, line, pattern, **options):
        check = super().expect
        if line.startswith(("kvorum status", "curl")):  # these observe a state that takes a moment
            wait_for(lambda: check(line, pattern) or True, pattern)
        else:
            check(line, pattern, **options)

    def follow(self, name, without=()):
        """Joins continued lines, and leaves out the sections with the headings in `without`."""
        sections = re.split(r"^(?=#+ )", page(name).replace("\\\n", ""), flags=re.M)
        kept = [text for text in sections if text.split("\n")[0].lstrip("# ") not in without]
        excerpt = pathlib.Path(self.folder, "excerpt")
        excerpt.write_text("".join(kept), encoding="utf-8")
        return super().follow(str(excerpt))


class Guides(unittest.TestCase):
    def setUp(self):
        folder = self.enterContext(tempfile.TemporaryDirectory(prefix="kvorum-test-"))
        self.reader = self.enterContext(Operator(folder))

    def succeeds(self, line):
        code, output = self.reader.run_line(self.reader.localized(line))
        self.assertEqual(code, 0, output)
        return output

    def dev_up(self):
        self.succeeds("kvorum cluster start --detach --databases 16 --sentinel 26379")

    def test_security(self):
        self.assertGreaterEqual(self.reader.follow("operating/security.md"), 12)

    def test_monitoring_healing_and_sentinel(self):
        self.dev_up()
        for name, outcomes in (("monitoring", 9), ("healing", 1), ("sentinel", 3)):
            with self.subTest(name):
                self.assertGreaterEqual(self.reader.follow(f"operating/{name}.md"), outcomes)

    def test_membership(self):
        self.dev_up()
        # These two need other clusters, and run in hosts_test and members_test.
        self.reader.follow("operating/membership.md",
                           without=("Adding a node to a secured cluster", "On one machine"))
        listed = self.succeeds("kvorum members -p 7001")
        self.assertEqual(re.findall(r"^(\d) +\S+ +active", listed, re.M), ["1", "4", "5"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
