"""Runs every example of `kvorum --help` in bash. Only the ports are replaced, by free ones."""
# Test group: check

import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

from harness import BINARY, DEADLINE, Connection, free_base_port, run, wait_for
from history_harness import History
from redis_source import Redis

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path.append(str(ROOT / "tests" / "course_formats"))

import command_line  # noqa: E402

# In each list, an example may depend on the earlier ones.
OFFLINE = ["init", "check", "completion", "help"]
EXPERIMENTS = ["demo", "run", "sim"]
CLIENTS = ["", "ready", "cli", "advise", "members", "members list", "members can-stop", "backup",
           "restore", "export", "import", "bench", "status"]
LOCAL_CLUSTER = ["cluster start", "cluster status", "cluster kill", "cluster restart",
                 "cluster add", "cluster remove", "cluster stop", "cluster"]
MEMBERSHIP = ["members wait", "members cancel", "members replace", "members remove"]


def examples(command):
    text = run(*command.split(), "--help").stdout
    return [line.strip() for line in command_line.section(text, "Examples").splitlines()]


class Examples(unittest.TestCase):
    def setUp(self):
        self.dir = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="kvorum-")))
        (self.dir / "bin").mkdir()
        (self.dir / "bin" / "kvorum").symlink_to(os.path.abspath(BINARY))
        self.environment = {**os.environ, "PATH": f"{self.dir / 'bin'}:{os.environ['PATH']}"}
        self.base = free_base_port(9)
        self.ports = {7001 + i: self.base + i for i in range(9)}
        for name in ("kvorum-data", "trial"):
            self.addCleanup(run, "cluster", "stop", "--data", self.dir / name, check=False)

    def start(self, example, output):
        if "--base-port" not in example:
            example = example.replace("kvorum cluster start",
                                      "kvorum cluster start --base-port 7001")
        line = re.sub(r"\b(700\d|6379)\b", lambda port: str(self.ports[int(port[0])]), example)
        return subprocess.Popen(["bash", "-o", "pipefail", "-c", line], cwd=self.dir, text=True,
                                env=self.environment, stdin=subprocess.DEVNULL, stdout=output,
                                stderr=subprocess.STDOUT)

    def succeed(self, example):
        with self.start(example, subprocess.PIPE) as process:
            output = process.communicate(timeout=2 * DEADLINE)[0]
        self.assertEqual(process.returncode, 0, f"{example}\n{output}")

    def run_examples(self, commands):
        for command in commands:
            self.assertTrue(examples(command), command)
            for example in examples(command):
                if command == "backup" and "--follow" in example:
                    self.record_history(example)
                else:
                    self.succeed(example)

    def record_history(self, example):
        follower = self.serve(example, self.base)
        wait_for(History(self.dir / "history").periods, "a usable history")
        follower.terminate()
        self.assertEqual(follower.wait(DEADLINE), 0)

    def serve(self, example, port):
        server = self.enterContext(self.start("exec " + example, subprocess.DEVNULL))
        self.addCleanup(server.kill)
        run("ready", "-p", port, "--wait", DEADLINE)
        return server

    def test_no_command_is_left_out(self):
        self.assertCountEqual(
            [*OFFLINE, *EXPERIMENTS, *CLIENTS, *LOCAL_CLUSTER, *MEMBERSHIP, "server", "recover",
             "audit"],
            [" ".join(words) for words, _ in command_line.help_texts()])

    def test_offline_commands(self):
        shutil.copy(ROOT / "tests/histories/good-register.jsonl", self.dir / "history.jsonl")
        self.run_examples(OFFLINE)

    def test_experiments(self):
        (self.dir / "scenarios").symlink_to(ROOT / "scenarios")
        self.run_examples(EXPERIMENTS)

    def test_clients(self):
        source = Redis(self)
        source.ask("SET", "imported", "yes")
        self.ports[6379] = source.port
        self.run_examples(CLIENTS)
        with Connection(self.base) as connection:
            self.assertEqual(connection.ask("GET", "imported"), "yes")

    def test_audit(self):
        self.succeed("kvorum cluster start --detach")
        self.serve("redis-cli -p 7001 -r -1 -i 0.01 GET cache:home", self.base)
        self.run_examples(["audit"])

    def test_local_cluster(self):
        self.run_examples(LOCAL_CLUSTER)

    def test_server_with_a_configuration(self):
        (self.dir / "cluster.toml").write_text(
            f'cluster = "00000000000000aa"\n[[node]]\nid = 1\nhost = "127.0.0.1"\n'
            f"resp_port = {self.base}\npeer_port = {self.base + 1000}\n")
        server = self.serve(examples("server")[0], self.base)
        server.terminate()
        self.assertEqual(server.wait(DEADLINE), 0)

    def test_membership(self):
        self.succeed("kvorum cluster start --detach")
        _, joining = examples("server")
        self.serve(joining, self.base + 3)
        self.run_examples(MEMBERSHIP)

    def test_recovery(self):
        self.succeed("kvorum cluster start --detach && kvorum cluster stop")
        for lost in ("node2", "node3"):
            shutil.rmtree(self.dir / "kvorum-data" / lost)
        majority, password = examples("recover")
        self.succeed(f"{majority} && kvorum cluster stop && {password}")


if __name__ == "__main__":
    unittest.main(verbosity=2)
