"""The programs of docs/developing/connect.md and examples/count/, as they stand there, while the
node that they talk to dies."""
# Test group: processes

import os
import re
import signal
import subprocess
import tempfile
import unittest

from audit_harness import Audited
from harness import ROOT, ClusterTest, node_clients, wait_for

PAGE = os.path.join(ROOT, "docs", "developing", "connect.md")
DEBIAN_PYTHON = "/usr/bin/python3"  # the one that sees Debian's python3-redis


def source(name):
    """The Python program is on the page, and the others are examples."""
    if name != "count.py":
        with open(os.path.join(ROOT, "examples", "count", name),
                  encoding="utf-8") as file:
            return file.read()
    with open(PAGE, encoding="utf-8") as file:
        program, = re.findall(r"^## [^\n]*\n\n```python\n(.*?)^```$", file.read(), re.M | re.S)
    return program


class Programs(Audited, ClusterTest):
    def start(self, name, *command, **environment):
        """The program of that name, with this cluster's ports in place of the page's."""
        program = source(name)
        for node in (1, 2, 3):
            self.assertIn(f"700{node}", program)
            program = program.replace(f"700{node}", str(self.cluster.port(node)))
        folder = tempfile.mkdtemp(dir=self.cluster.dir)
        with open(os.path.join(folder, name), "w", encoding="utf-8") as file:
            file.write(program)
        os.symlink(os.path.join(node_clients(), "node_modules"),
                   os.path.join(folder, "node_modules"))
        process = subprocess.Popen([*command, name], cwd=folder, text=True,
                                   stdout=subprocess.PIPE, env={**os.environ, **environment})
        self.addCleanup(process.stdout.close)
        self.addCleanup(process.kill)
        return process

    def counts_through_a_death(self, process):
        """The node that the program began with dies amid its work."""
        victim = self.cluster.pid(1)
        wait_for(lambda: process.poll() is not None
                 or int(self.cluster.ask(2, "GET", "visits") or 0) >= 50, "the first visits")
        os.kill(victim, signal.SIGKILL)
        self.assertIsNone(process.poll(), "the program had ended before the node died")
        out, _ = process.communicate(timeout=120)
        self.assertEqual((process.returncode, out.split()[0]), (0, "1000"), out)
        self.assertEqual(self.cluster.ask(2, "GET", "visits"), "1000")

    def test_python(self):
        self.counts_through_a_death(self.start("count.py", DEBIAN_PYTHON))

    def test_javascript(self):
        self.counts_through_a_death(self.start("count.mjs", "node"))

    def test_go(self):
        self.counts_through_a_death(self.start(
            "count.go", "go", "run", GO111MODULE="off", GOPATH="/usr/share/gocode",
            GOCACHE=os.path.join(self.cluster.dir, "go")))


if __name__ == "__main__":
    unittest.main(verbosity=2)
