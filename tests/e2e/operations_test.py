"""docs/operating/configuration.md and docs/operating/monitoring.md list every setting,
status field and metric."""

import os
import re
import unittest
import urllib.error
import urllib.request

from harness import ClusterTest, RespError, wait_for

DOCS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "docs")


def read(name):
    with open(os.path.join(DOCS, name), encoding="utf-8") as file:
        return file.read()


def table_words(page, heading):
    """What stands in backquotes in the tables below that heading."""
    section = read(page).split(f"\n## {heading}\n")[1].split("\n## ")[0]
    rows = [line for line in section.splitlines() if line.startswith("|")]
    return {word for row in rows for word in re.findall(r"`(\w[\w-]*)[^`]*`", row)}


class Page(ClusterTest):
    def test_configuration(self):
        keys = set(re.findall(r"^(?:# )?(\w+) = ", read("cluster.example.toml"), re.M))
        self.assertGreater(len(keys), 15)
        self.assertEqual(keys - table_words("operating/configuration.md", "Configuration"), set())

    def test_status(self):
        self.cluster.ask(1, "SET", "k", "v")
        told = set(re.findall(r"([\w-]+):", self.cluster.ask(self.cluster.leader(), "KV.STATUS")))
        self.assertIn("lag", told)
        self.assertEqual(told - table_words("operating/monitoring.md", "Node status"), set())

    def http(self, node, path):
        """The status and the text."""
        address = f"http://127.0.0.1:{self.cluster.port(node) + 2000}{path}"
        try:
            with urllib.request.urlopen(address, timeout=15) as answer:
                return answer.status, answer.read().decode()
        except urllib.error.HTTPError as refused:
            return refused.code, refused.read().decode()

    def test_info(self):
        self.cluster.ask(1, "SET", "k", "v")
        told = set(re.findall(r"^([a-z_]+):", self.cluster.ask(1, "INFO"), re.M))
        obvious = {"redis_version", "kvorum_version", "redis_mode", "blocked_clients", "maxmemory",
                   "maxmemory_policy", "loading", "rdb_bgsave_in_progress", "aof_enabled",
                   "aof_rewrite_in_progress", "evicted_keys", "role", "connected_slaves",
                   "used_cpu_sys", "used_cpu_user"}
        self.assertIn("lag", told)
        self.assertEqual(told - obvious - table_words("operating/monitoring.md", "INFO"), set())

    def test_readiness(self):
        self.assertEqual(self.http(1, "/readyz"), (200, '{"reads":"ready","writes":"ready"}\n'))
        self.cluster.kill(2)
        self.cluster.kill(3)
        wait_for(lambda: self.http(1, "/readyz")[0] == 503, "a node without a majority")
        self.assertEqual(self.http(1, "/readyz/writes")[0], 503)
        self.assertIn('"reads":"no-leader"', self.http(1, "/readyz/reads")[1])
        self.assertEqual(self.http(1, "/healthz")[0], 200)
        self.cluster.restart(2)
        wait_for(lambda: self.http(1, "/readyz")[0] == 200, "a majority is back")
        self.assertEqual(self.cluster.ask(1, "SET", "k", "v"), "OK")

    def test_metrics(self):
        leader = self.cluster.leader()  # who alone knows how far the others are
        self.cluster.ask(leader, "SET", "k", "v")
        with self.assertRaises(RespError):
            self.cluster.ask(leader, "GET")
        names = set(re.findall(r"^# TYPE (\w+)", self.http(leader, "/metrics")[1], re.M))
        named = {word for word in table_words("operating/monitoring.md", "Prometheus metrics")
                 if "_" in word}
        self.assertEqual(names, named - {"kvorum_tls_certificate_expiry_timestamp_seconds"})


if __name__ == "__main__":
    unittest.main(verbosity=2)
