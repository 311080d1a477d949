"""Three nodes stay within their share of memory under a random mix of everything that takes some.

KVORUM_SEED selects the mix. The limit is a control group if this process may create one, and
otherwise a replaced /proc/meminfo, which only the nodes believe.
"""
# Test group: processes

import contextlib
import os
import pathlib
import random
import socket
import subprocess
import tempfile
import threading
import time
import unittest

from harness import BINARY, Cluster, RespError, encode, run, wait_for
from resources.memory_limit_test import peak_megabytes

SEED = int(os.environ.get("KVORUM_SEED", 1))
MB = 1 << 20
NODES = (1, 2, 3)
NOISE = random.Random(SEED).randbytes(4 * MB)
KEYSPACES = ("main", "db1", "db7", "fast", "merged")
SCRIPT = "local t = {} for i = 1, ARGV[1] do t[i] = string.rep('x', 1000) .. i end return #t"
# A node that is short of memory may refuse or delay a request.
EXPECTED_ERRORS = ("OOM", "TIMEOUT", "UNKNOWN", "NOLEADER", "NOQUORUM", "BUSY", "LOADING", "CLOCK")


@contextlib.contextmanager
def memory_limit(folder, limit):
    """Yields the words that run a command under the limit."""
    own = [line.split(":") for line in pathlib.Path("/proc/self/cgroup").read_text().split()]
    for _, controllers, path in own:
        name = "memory.limit_in_bytes" if controllers else "memory.max"
        group = pathlib.Path(f"/sys/fs/cgroup/{controllers}{path}/kvorum-test-{os.getpid()}")
        if controllers not in ("", "memory") or not (group.parent / name).exists():
            continue
        try:
            group.mkdir()
        except OSError:
            continue
        try:
            if (group / name).exists():
                (group / name).write_text(str(limit))
                yield ["sh", "-c", 'echo $$ > "$0" && exec "$@"', group / "cgroup.procs"]
                return
        finally:
            wait_for(lambda group=group: not (group / "cgroup.procs").read_text(), "an empty group")
            group.rmdir()
    yield unenforced_limit(folder, limit)


def unenforced_limit(folder, limit):
    """The arguments that run a command with a replaced /proc/meminfo."""
    (folder / "meminfo").write_text(f"MemTotal: {limit // 1024} kB\n")
    words = ["unshare", "--map-root-user", "--mount", "sh", "-c",
             'mount --bind "$0" /proc/meminfo && exec "$@"', folder / "meminfo"]
    if subprocess.run([*words, "true"], capture_output=True, check=False).returncode != 0:
        raise unittest.SkipTest("needs user namespaces")
    return words


class LimitedCluster(Cluster):
    def __init__(self, prefix, nodes=3, databases=16):
        self.prefix = prefix
        super().__init__(nodes, "--databases", databases)

    def run_limited(self, *args):
        subprocess.run([*self.prefix, BINARY, "cluster", *map(str, args), "--data", self.data],
                       capture_output=True, timeout=120, check=True)

    def start(self, *extra):
        self.run_limited("start", "--nodes", self.nodes, "--base-port", self.base, "--detach",
                         *extra)

    def restart(self, node):
        self.run_limited("restart", node)


class Mix:
    """One client's requests. All clients append their large values to `written`."""

    def __init__(self, cluster, nodes, seed, written):
        self.cluster, self.nodes, self.written = cluster, nodes, written
        self.random = random.Random(seed)
        self.readers = []

    def write_large(self, client, keyspace):
        for _ in range(8):
            key = f"large:{self.random.getrandbits(48)}"
            value = NOISE[:self.random.choice([MB // 10, MB, MB, 4 * MB])]
            client.ask("SET", key, value)
            self.written.append((keyspace, key, len(value)))

    def write_small(self, client, _):
        client.send_raw(b"".join(encode("SET", self.random.getrandbits(20), "v" * 100)
                                 for _ in range(1000)))
        for reply in [client.read() for _ in range(1000)]:
            if isinstance(reply, RespError):
                raise reply

    def some_keys(self, keyspace, count):
        keys = [(key, size) for space, key, size in self.written if space == keyspace]
        return self.random.choices(keys, k=count) if keys else []

    def read_cold(self, client, keyspace):
        for key, size in self.some_keys(keyspace, 8):
            found = client.ask("KV.AT", "quorum" if keyspace in ("fast", "merged") else
                               "linearizable", "GETRANGE", key, size - 5, -1)
            assert found.encode("utf-8", "surrogateescape") == NOISE[size - 5:size]

    def read_slowly(self, _, keyspace):
        for _ in range(20):
            reader = socket.create_connection(
                ("127.0.0.1", self.cluster.port(self.random.choice(self.nodes))))
            self.readers.append(reader)
            reader.sendall(encode("SELECT", keyspace) + b"".join(
                encode("GET", key) for key, _ in self.some_keys(keyspace, 30)))
        while len(self.readers) > 100:
            self.readers.pop(0).close()

    def run_script(self, client, _):
        client.ask("SELECT", "main")
        client.ask("EVAL", SCRIPT, 0, 10_000)

    def step(self):
        keyspace = self.random.choice(KEYSPACES)
        action = self.random.choice([self.write_large] * 4 + [
            self.write_small, self.read_cold, self.read_slowly, self.run_script])
        try:
            with self.cluster.connect(self.random.choice(self.nodes), 60) as client:
                client.ask("SELECT", keyspace)
                client.ask("KV.LEVEL", "WRITE", "quorum")
                action(client, keyspace)
        except RespError as error:
            if not str(error).startswith(EXPECTED_ERRORS):
                raise
            time.sleep(0.1)
        except OSError:  # a node disconnects its largest clients
            time.sleep(0.1)


class MemoryShare(unittest.TestCase):
    def write(self, nodes, total_bytes):
        """Runs three clients until so much has been written in all."""
        failures = []
        deadline = time.monotonic() + 240

        def client(seed):
            mix = Mix(self.cluster, nodes, seed, self.written)
            try:
                while sum(size for *_, size in self.written) < total_bytes and not failures:
                    self.assertLess(time.monotonic(), deadline, "the writes make no progress")
                    mix.step()
            except (AssertionError, RespError) as failure:
                failures.append(failure)
            for reader in mix.readers:
                reader.close()

        threads = [threading.Thread(target=client, args=(f"{SEED} {total_bytes} {number}",))
                   for number in range(3)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        self.assertEqual(failures, [])

    def note_peaks(self, after, nodes=NODES):
        for node in nodes:
            self.assertIsNotNone(self.cluster.pid(node), f"node {node} ended before {after}")
            self.peaks[after, node] = peak_megabytes(self.cluster, node)

    def check(self, share):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.cluster = LimitedCluster(self.enterContext(memory_limit(folder, 3 * share)))
        self.addCleanup(self.cluster.destroy)
        self.written, self.peaks = [], {}
        wait_for(lambda: self.cluster.ask(1, "KV.KEYSPACE", "CREATE", "merged", "leaderless",
                                          "conflict=merge"), "the keyspace")
        self.cluster.ask(1, "CONFIG", "SET", "script_timeout_ms", 60_000)  # for a busy machine
        self.write(NODES, share * 3 // 4)
        self.note_peaks("the first writes")
        self.cluster.kill(3)
        self.write((1, 2), share * 5 // 4)  # more than the logs keep, so node 3 needs snapshots
        self.cluster.restart(3)
        self.write((1, 2), share * 3 // 2)
        wait_for(lambda: self.cluster.ask(3, "DBSIZE") is not None, "node 3", 120)
        wait_for(lambda: run("backup", "-p", self.cluster.port(1), "--out", folder / "backup",
                             check=False).returncode == 0, "a complete backup", 300)
        self.note_peaks("the snapshots and the backup")
        self.cluster.kill(1)
        self.cluster.restart(1)
        wait_for(lambda: self.cluster.ask(1, "DBSIZE") is not None, "node 1", 120)
        self.note_peaks("the restart")
        print(self.peaks)
        self.assertLess(max(self.peaks.values()), share // MB, self.peaks)

    def test_a_share_of_256_mb(self):
        self.check(256 * MB)

    def test_a_share_of_1_gib(self):
        self.check(1024 * MB)


if __name__ == "__main__":
    unittest.main(verbosity=2)
