"""How the number of I/O threads is chosen, and that they serve every kind of client."""
# Test group: everyday

import os
import signal
import socket
import subprocess
import tempfile
import unittest
import urllib.request

from harness import BINARY, Connection, encode, free_base_port, run, thread_cpu_seconds, wait_for

ENVIRONMENT = {name: value for name, value in os.environ.items() if name != "KVORUM_IO_THREADS"}


class IoThreads(unittest.TestCase):
    def setUp(self):
        self.folder = self.enterContext(tempfile.TemporaryDirectory(prefix="kvorum-test-"))
        self.port = free_base_port(1)

    def arguments(self, setting):
        config = os.path.join(self.folder, "cluster.toml")
        with open(config, "w") as file:
            file.write(f'cluster = "10"\nstore = "mem"\n{setting}\n[[node]]\nid = 1\n'
                       f"resp_port = {self.port}\npeer_port = {self.port + 1000}\n"
                       f"http_port = {self.port + 2000}\nmemcached_port = {self.port + 3000}\n")
        return ["server", "--node", "1", "--config", config, "--init", "--data",
                os.path.join(self.folder, "data")]

    def start(self, setting, *flags, prefix=(), **variables):
        server = subprocess.Popen([*prefix, BINARY, *self.arguments(setting), *flags],
                                  stderr=subprocess.DEVNULL, env={**ENVIRONMENT, **variables})
        self.addCleanup(server.wait)
        self.addCleanup(server.kill)
        wait_for(lambda: self.ask("SET", "k", "v"), "the node")
        return server

    def ask(self, *args):
        with Connection(self.port) as connection:
            return connection.ask(*args)

    def threads_with(self, *args, **more):
        server = self.start(*args, **more)
        count = len(thread_cpu_seconds(server.pid)[1])
        server.send_signal(signal.SIGTERM)
        self.assertEqual(server.wait(), 0)
        return count

    def test_the_flag_overrides_the_environment_which_overrides_the_configuration(self):
        setting = "io_threads = 3"
        self.assertEqual(self.threads_with(setting), 3)
        self.assertEqual(self.threads_with(setting, KVORUM_IO_THREADS="2"), 2)
        self.assertEqual(self.threads_with(setting, "--io-threads", "0", KVORUM_IO_THREADS="2"), 0)

    def test_a_node_on_one_core_starts_none_by_default(self):
        core = str(min(os.sched_getaffinity(0)))
        self.assertEqual(self.threads_with("", prefix=("taskset", "-c", core)), 0)

    def test_a_bad_number_is_refused(self):
        for setting, flags, variables, name in [
                ("io_threads = 65", (), {}, "io_threads must be from 0 to 64"),
                ("", ("--io-threads", "-1"), {}, "--io-threads"),
                ("", (), {"KVORUM_IO_THREADS": "65"}, "KVORUM_IO_THREADS"),
                ("", (), {"KVORUM_IO_THREADS": "many"}, "KVORUM_IO_THREADS")]:
            done = run(*self.arguments(setting), *flags, check=False,
                       env={**ENVIRONMENT, **variables})
            self.assertEqual(done.returncode, 2)
            self.assertIn(name, done.stderr)

    def test_every_port_and_the_unix_socket_are_served(self):
        path = os.path.join(self.folder, "socket")
        self.start("io_threads = 2", "--unix-socket", path)
        with urllib.request.urlopen(f"http://127.0.0.1:{self.port + 2000}/v1/kv/k") as response:
            self.assertEqual(response.read(), b"v")
        with Connection(self.port + 3000) as memcached:
            memcached.send_raw(b"get k\r\nquit\r\n")
            self.assertEqual(memcached.file.read(), b"VALUE k 0 1\r\nv\r\nEND\r\n")
        with socket.socket(socket.AF_UNIX) as local:
            local.connect(path)
            local.sendall(encode("CLIENT", "INFO") + encode("QUIT"))
            self.assertIn(f"laddr={path}:0 ".encode(), local.makefile("rb").read())

    def test_a_thread_without_work_does_not_run(self):
        server = self.start("io_threads = 2")
        idle, busy = (self.enterContext(Connection(self.port)) for _ in range(2))
        idle.ask("PING")

        def threads_that_run():
            before = thread_cpu_seconds(server.pid)[1]
            for _ in range(500):
                busy.ask("GET", "k")
            after = thread_cpu_seconds(server.pid)[1]
            return sum(one != other for one, other in zip(before, after, strict=True))

        wait_for(lambda: threads_that_run() == 1, "one thread to work and the other to sleep")


if __name__ == "__main__":
    unittest.main()
