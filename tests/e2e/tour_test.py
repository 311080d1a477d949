"""The tutorial and the experiments of docs/getting-started/: their commands, and the outcomes that
the comments state."""

import os
import re
import subprocess
import unittest

from harness import BINARY, ClusterTest, wait_for

ROOT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..")
TOLD = re.compile(r' # (OK|[A-Z]{5,}|"[^"]+")')  # what a comment begins with if it is an outcome
FAILED = "(?m)^(ERR|kvorum:|bash:|curl:|visit.py:|Traceback)"
UNUSED_PORT = 3000  # above that of Redis clients; the harness keeps it free
END = "the command has ended"


class Tour(ClusterTest):
    extra = ("--databases", "16")  # as `./dev up` has them

    def commands(self, name):
        with open(os.path.join(ROOT, "docs", "getting-started", name), encoding="utf-8") as file:
            page = file.read()
        for line in re.findall(r"^    (.+)", page, re.M):
            for node in (1, 2, 3):
                line = line.replace(f"700{node}", str(self.cluster.port(node)))
                line = line.replace(f"900{node}", str(self.cluster.port(node) + 2000))
            line = line.replace(" 8000", f" {self.cluster.port(1) + UNUSED_PORT}")
            yield line.replace("kvorum cli", f"kvorum cli -p {self.cluster.port(1)}")

    def run_in(self, shell, line):
        """One line in a shell that stays, since later lines use its variables."""
        shell.stdin.write(f"{line}\necho; echo {END}\n")
        shell.stdin.flush()
        return "".join(iter(shell.stdout.readline, f"{END}\n"))

    def test_the_tutorial(self):
        self.assertGreater(self.follow("tutorial.md"), 5)

    def test_the_experiments(self):
        self.assertGreater(self.follow("experiments.md"), 18)

    def follow(self, name):
        """Runs a page's commands, and returns the number of outcomes that it checked."""
        for folder in ("scenarios", "examples"):
            os.symlink(os.path.join(ROOT, folder), os.path.join(self.cluster.dir, folder))
        os.symlink(self.cluster.data, os.path.join(self.cluster.dir, "kvorum-data"))
        path = f"{os.path.dirname(os.path.abspath(BINARY))}:{os.environ['PATH']}"
        shell = subprocess.Popen(["bash"], cwd=self.cluster.dir, text=True, stdin=subprocess.PIPE,
                                 stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                 env={**os.environ, "PATH": path})
        self.addCleanup(shell.communicate, "kill $(jobs -p)\n")  # a failed step may leave some
        checked = 0
        for line in self.commands(name):
            if line.startswith("PATH="):
                continue
            told = TOLD.search(line)
            if not told:
                self.assertNotRegex(self.run_in(shell, line), FAILED, line)
                continue
            checked += 1
            words = told[1].strip('"')
            if " get " in line:  # right after a fault has ended, others may not have heard yet
                wait_for(lambda line=line, words=words: words in self.run_in(shell, line), line)
            else:
                self.assertIn(words, self.run_in(shell, line), line)
        return checked


if __name__ == "__main__":
    unittest.main(verbosity=2)
