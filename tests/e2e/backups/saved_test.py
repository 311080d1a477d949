"""Scripts, settings and links from files, however people's programs saved them."""
# Test group: everyday

import json
import os
import shutil
import tempfile
import unittest

from harness import ClusterTest, free_base_port, run

ENCODINGS = ("utf-8", "utf-8-sig")
ENDS = ("\n", "\r\n")


def saved(text):
    """The text's bytes in every encoding and with every line end."""
    for encoding in ENCODINGS:
        for end in ENDS:
            yield f"{encoding} {end!r}", text.replace("\n", end).encode(encoding)


class Folder(unittest.TestCase):
    def setUp(self):
        self.dir = tempfile.mkdtemp(prefix="kvorum-saved-")
        self.addCleanup(shutil.rmtree, self.dir)

    def write(self, name, data):
        path = os.path.join(self.dir, name)
        with open(path, "wb") as file:
            file.write(data)
        return path


class Scripts(ClusterTest):
    nodes = 1

    def test_every_command_runs(self):
        path = os.path.join(self.cluster.dir, "script")
        for name, data in saved("put a 1\nget a\nput b 2\n"):
            with open(path, "wb") as file:
                file.write(data)
            with self.subTest(name):
                done = run("cli", "-p", self.cluster.port(1), "--file", path)
                self.assertEqual((done.stdout, done.stderr), ('OK\n"1"\nOK\n', ""))

    def test_of_a_pipe_too(self):
        port = self.cluster.port(1)
        for text in ("\ufeffput a 1\nget a\n", "put a 1\r\nget a"):
            self.assertEqual(run("cli", "-p", port, input=text).stdout, 'OK\n"1"\n')

    def test_a_folder_is_none(self):
        done = run("cli", "-p", self.cluster.port(1), "--file", self.cluster.dir, check=False)
        self.assertEqual(done.returncode, 2)
        self.assertIn(f"{self.cluster.dir}: it is a directory", done.stderr)


class Runs(Folder):
    def test_links_and_scenarios(self):
        requests = [{"type": "put", "key": "a", "value": 1}, {"type": "get", "key": "a"}]
        clients = [{"node": 1, "requests": requests}]
        scenario = json.dumps({"nodes": 3, "clients": clients}, indent=1)
        links = "1 2\n1 127.0.0.1 4960\n2 127.0.0.1 4961\n3 127.0.0.1 4962\n"
        for (name, some), (_, others) in zip(saved(scenario), saved(links)):
            with self.subTest(name):
                run("run", self.write("scenario.json", some), "--sim", "--unit", "ms",
                    "--links", self.write("links.config", others),
                    "--out", os.path.join(self.dir, "out"))


class Settings(Folder):
    def refused(self, text):
        path = self.write("cluster.toml", text.encode())
        done = run("server", "--node", 99, "--config", path, "--data", os.path.join(self.dir, "n"),
                   check=False)
        self.assertEqual(done.returncode, 2)
        return done.stderr.replace(path, "FILE")

    def test_are_read(self):
        text = 'cluster = "abc"\n[[node]]\nid = 1\nresp_port = 7001\npeer_port = 8001\n'
        for name, data in saved(text):
            path = self.write("cluster.toml", data)
            with self.subTest(name):
                done = run("server", "--node", 99, "--config", path, "--data", self.dir,
                           check=False)
                self.assertEqual(done.stderr, f"kvorum: {path} has no node 99\n")

    def test_slips_are_named(self):
        self.assertEqual(self.refused("cluster = abc\n"),
                         'kvorum: FILE:1: a string needs quotes: cluster = "abc"\n')
        self.assertEqual(self.refused('cluster = "abc"\n[node]\nid = 1\n'),
                         "kvorum: FILE:2: each node must begin with [[node]]\n")
        done = run("server", "--node", 1, "--config", self.dir, "--data", self.dir, check=False)
        self.assertEqual(done.stderr, f"kvorum: {self.dir}: it is a directory\n")


class Hosts(Folder):
    def test_a_cluster_on_the_loopback_address_of_ipv6(self):
        if not os.path.exists("/proc/net/if_inet6"):
            self.skipTest("this machine has no IPv6")
        base = free_base_port(1)
        data = os.path.join(self.dir, "data")
        os.mkdir(data)
        self.write("data/cluster.toml",
                   f'cluster = "abc"\nstore = "mem"\n[[node]]\nid = 1\nhost = "::1"\n'
                   f"resp_port = {base}\npeer_port = {base + 1000}\n".encode())
        self.addCleanup(run, "cluster", "stop", "--data", data, check=False)
        started = run("cluster", "start", "--data", data, "--detach").stdout
        self.assertIn(f"redis-cli -h ::1 -p {base} set k v", started)
        self.assertEqual(run("cli", "-h", "::1", "-p", base, "put", "a", "1").stdout, "OK\n")


if __name__ == "__main__":
    unittest.main()
