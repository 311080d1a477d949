"""The tutorial, the course formats and the sample of a comparison: the pages' commands, and the
outcomes that they state."""

import os
import re
import shlex
import socket
import subprocess
import tempfile
import unittest

from harness import BINARY, ClusterTest, run, wait_for

ROOT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..")
TOLD = re.compile(r' # (OK|[A-Z]{5,}|"[^"]+")')  # what a comment begins with if it is an outcome
FAILED = "(?m)^(ERR|kvorum:|bash:|curl:|visit.py:|Traceback)"
UNUSED_PORT = 3000  # above that of Redis clients; the harness keeps it free
THREE_BYTE_PORT = 4000  # likewise
END = "the command has ended"


def page(name):
    with open(os.path.join(ROOT, "docs", name), encoding="utf-8") as file:
        return file.read()


class PageTest(ClusterTest):
    def commands(self, name):
        for line in re.findall(r"^    (.+)", page(name), re.M):
            line = line.replace("11001", str(self.cluster.port(1) + THREE_BYTE_PORT))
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

    def follow(self, name):
        """Runs a page's commands, and returns the number of outcomes that it checked."""
        for folder in ("scenarios", "examples"):
            os.symlink(os.path.join(ROOT, folder), os.path.join(self.cluster.dir, folder))
        os.symlink(self.cluster.data, os.path.join(self.cluster.dir, "kvorum-data"))
        programs = tempfile.mkdtemp(dir=self.cluster.dir)
        os.symlink(os.path.abspath(BINARY), os.path.join(programs, "kvorum"))
        path = f"{programs}:{os.environ['PATH']}"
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


class Tutorial(PageTest):
    extra = ("--databases", "16")  # as `./dev up` has them

    def test_every_step(self):
        self.assertGreater(self.follow("getting-started/tutorial.md"), 25)


class CourseFormats(PageTest):
    extra = ("--level", "eventual", "-W", "2", "-R", "2", "--three-byte")

    def commands(self, name):
        """The test's cluster replaces the page's, and a socket the visualizer."""
        start, *others = super().commands(name)
        self.assertIn(f"kvorum cluster start {' '.join(self.extra)} ", start)
        port = self.visualizer.getsockname()[1]
        return [line.replace("127.0.0.1:1234", f"127.0.0.1:{port}") for line in others]

    def test_every_feature(self):
        self.visualizer = self.enterContext(socket.socket(type=socket.SOCK_DGRAM))
        self.visualizer.bind(("127.0.0.1", 0))
        self.visualizer.settimeout(10)
        self.assertGreater(self.follow("reference/older-systems.md"), 18)
        self.assertRegex(self.visualizer.recv(1024), b"^START,")


class Comparison(unittest.TestCase):
    def test_the_sample_is_what_its_command_prints(self):
        command, sample = re.search(r"`kvorum (run [^`]+)` prints [\w ]+:\n\n```\n(.*?)```",
                                    page("getting-started/scenarios.md"), re.S).groups()
        with tempfile.TemporaryDirectory() as folder:
            done = run(*shlex.split(command), "--out", folder, cwd=ROOT)
        self.assertIn(sample, done.stdout)


if __name__ == "__main__":
    unittest.main(verbosity=2)
