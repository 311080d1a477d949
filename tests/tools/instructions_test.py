#!/usr/bin/env python3
"""The steps and the arithmetic of bench/instructions.py. A script stands in for valgrind."""

import io
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest

BENCH = pathlib.Path(__file__).resolve().parents[2] / "bench"
sys.dont_write_bytecode = True
sys.path.insert(0, str(BENCH))
import instructions  # noqa: E402

VALGRIND = """#!/bin/sh
for argument; do
  case $argument in --callgrind-out-file=*) profile=${argument#*=} ;; esac
done
exec "$argument" "$profile"
"""


def parse(steps):
    stream = io.BytesIO(steps)
    for line in stream:
        name, *arguments = line.decode().split()
        if name == "send":
            arguments = [int(argument) for argument in arguments]
            stream.read(arguments.pop())
        yield name, arguments


class Steps(unittest.TestCase):
    def test_each_role_is_counted_for_the_same_requests_at_any_depth(self):
        for depth in (1, 7, 16, 64):
            counted, role, clients = {}, None, []
            steps = instructions.all_steps(instructions.LOADS[0], depth, None)
            for name, arguments in parse(steps):
                if name == "count":
                    role = arguments[0]
                elif name == "dump":
                    role = None
                elif name == "wait":
                    clients = []
                elif role:
                    node, client, requests = arguments
                    self.assertEqual((name, node), ("send", 0))
                    self.assertLessEqual(requests, depth)
                    self.assertNotIn(client, clients)
                    clients.append(client)
                    counted[role] = counted.get(role, 0) + requests
            total = instructions.ROUNDS * instructions.REQUESTS
            self.assertEqual(counted, {"leader": total, "follower": total})


class Report(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.script("valgrind", VALGRIND)

    def script(self, name, text):
        path = self.directory / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        path.chmod(0o755)

    def build(self, name, leader, follower):
        total = instructions.ROUNDS * instructions.REQUESTS
        self.script(f"{name}/bench/request_path",
                    f'#!/bin/sh\necho "totals: {leader * total}" >"$1.1"\n'
                    f'echo "totals: {2 * follower * total}" >"$1.2"\n')

    def compare(self, this, other):
        environment = os.environ | {"PATH": f"{self.directory}:{os.environ['PATH']}",
                                    "KVORUM_BIN": f"{self.directory}/{this}/bench/request_path"}
        return subprocess.run(
            [sys.executable, "-B", BENCH / "instructions.py", "--only", "HSET", "--against",
             self.directory / other / "src/app/kvorum"],
            env=environment, capture_output=True, text=True, check=False)

    def test_counts_are_per_request_and_per_follower(self):
        self.build("new", 5050, 3000)
        self.build("old", 5000, 4000)
        self.assertEqual(self.compare("new", "old").stdout.splitlines()[1].split(),
                         ["HSET", "5,050", "5,000", "1.010", "3,000", "4,000", "0.750"])

    def test_only_the_other_build_may_lack_a_command(self):
        self.build("new", 5000, 3000)
        self.script("old/bench/request_path", "#!/bin/sh\necho ERR unknown command\nexit 3\n")
        self.assertEqual(self.compare("new", "old").stdout.splitlines()[1].split(),
                         ["HSET", "5,000", "-", "-", "3,000", "-", "-"])
        self.assertIn("HSET failed:\nERR unknown command", self.compare("old", "new").stderr)

    def test_a_build_without_the_driver_is_refused(self):
        self.build("new", 5000, 3000)
        self.assertIn("has no bench/request_path", self.compare("new", "old").stderr)


if __name__ == "__main__":
    unittest.main()
