"""docs/getting-started/tutorial.md up to "Scenarios": its commands, and what their comments say
of the outcome."""

import os
import re
import subprocess
import unittest

from harness import BINARY, ClusterTest, wait_for

PAGE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "docs",
                    "getting-started", "tutorial.md")
TOLD = re.compile(r' # (OK|[A-Z]{5,}|"[^"]+")')  # what a comment begins with if it is an outcome
FAILED = "(?m)^(ERR|kvorum:|bash:|curl:)"
END = "the command has ended"


class Tour(ClusterTest):
    extra = ("--databases", "16")  # as `./dev up` has them

    def commands(self):
        with open(PAGE, encoding="utf-8") as file:
            page = file.read().split("\n## Scenarios\n")[0]
        for line in re.findall(r"^    (.+)", page, re.M):
            for node in (1, 2, 3):
                line = line.replace(f"700{node}", str(self.cluster.port(node)))
                line = line.replace(f"900{node}", str(self.cluster.port(node) + 2000))
            yield line.replace("kvorum cli ", f"kvorum cli -p {self.cluster.port(1)} ")

    def run_in(self, shell, line):
        """One line in a shell that stays, since later lines use its variables."""
        shell.stdin.write(f"{line}\necho; echo {END}\n")
        shell.stdin.flush()
        return "".join(iter(shell.stdout.readline, f"{END}\n"))

    def test_it(self):
        os.symlink(self.cluster.data, os.path.join(self.cluster.dir, "kvorum-data"))
        path = f"{os.path.dirname(os.path.abspath(BINARY))}:{os.environ['PATH']}"
        shell = subprocess.Popen(["bash"], cwd=self.cluster.dir, text=True, stdin=subprocess.PIPE,
                                 stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                 env={**os.environ, "PATH": path})
        self.addCleanup(shell.communicate)
        checked = 0
        for line in self.commands():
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
        self.assertGreater(checked, 12)


if __name__ == "__main__":
    unittest.main(verbosity=2)
