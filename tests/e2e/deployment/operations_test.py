"""The manual lists every setting, status field and metric."""
# Test group: processes

import calendar
import os
import re
import subprocess
import time
import unittest
import urllib.error
import urllib.request

from harness import BINARY, ROOT, ClusterTest, RespError, run, wait_for
from zoned_nodes import ZonedNodes

DOCS = os.path.join(ROOT, "docs")


def read(name):
    with open(os.path.join(DOCS, name), encoding="utf-8") as file:
        return file.read()


def table_words(page, heading):
    """What stands in backquotes in the tables below that heading."""
    section = read(page).split(f"\n## {heading}\n")[1].split("\n## ")[0]
    rows = [line for line in section.splitlines() if line.startswith("|")]
    return {word for row in rows for word in re.findall(r"`(\w[\w-]*)[^`]*`", row)}


def documented_metrics():
    return set(re.findall(r"`((?:kvorum|process)_\w+)", read("reference/metrics.md")))


def placement_metrics():
    return {word for word in table_words("reference/metrics.md", "Metrics of placement")
            if word.startswith("kvorum_")}


class Zones(unittest.TestCase):
    def test_metrics_and_the_member_list_show_zones_and_moves(self):
        cluster = ZonedNodes(partitions=2)
        self.addCleanup(cluster.destroy)
        cluster.bootstrap()
        for key in "bd":  # one in each partition
            cluster.ask(1, "SET", key, "v" * 200_000)
        cluster.place()
        cluster.ask(1, "CONFIG", "SET", "replica-move-rate", "64kb")
        cluster.add("east")

        def metrics():
            with urllib.request.urlopen(f"http://127.0.0.1:{cluster.port(4) + 2000}/metrics",
                                        timeout=15) as answer:
                return answer.read().decode()
        wait_for(lambda: 'replica="4",state="arriving"} 1' in metrics(), "a move")
        waited = cluster.members("wait", 4)
        self.assertNotIn("no vote", waited.stderr)
        self.assertRegex(waited.stdout, r"link +zone\n(.*\n){3}4 .* learner +up +east\n")
        wait_for(lambda: metrics().count('state="resident"') == 6, "the end of the move")
        text = metrics()
        self.assertLessEqual(placement_metrics(), set(re.findall(r"^# TYPE (\w+)", text, re.M)))
        for line in ('member_zone{member="2",zone="west"} 1',
                     'placement_last_slot{keyspace="main",partition="2"} 16383',
                     'placement_keys{keyspace="main",partition="1"} 1',
                     'placement_keys{keyspace="main",partition="2"} 1'):
            self.assertIn(f"kvorum_{line}\n", text)


class Page(ClusterTest):
    def test_configuration(self):
        keys = set(re.findall(r"^(?:# )?(\w+) = ", read("cluster.example.toml"), re.M))
        self.assertGreater(len(keys), 15)
        self.assertEqual(keys - table_words("operating/configuration.md", "Configuration"), set())

    def test_status(self):
        self.cluster.ask(1, "SET", "k", "v")
        status = re.sub(r"(?m)^note: .*", "", self.cluster.ask(self.cluster.leader(), "KV.STATUS"))
        told = set(re.findall(r"([\w-]+):", status))
        self.assertIn("lag", told)
        self.assertEqual(told - table_words("reference/status.md", "Node status"), set())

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
        described = (table_words("reference/status.md", "INFO")
                     | table_words("reference/metrics.md", "Metrics of a node")
                     | table_words("reference/metrics.md", "Metrics of the cluster"))
        self.assertEqual(told - obvious - described, set())

    def test_resetstat_resets_the_longest_iteration(self):
        with self.cluster.connect(1) as client:
            client.send_raw(b"INFO stats\r\nCONFIG RESETSTAT\r\nINFO stats\r\n")  # one iteration
            before, _, after = client.read(), client.read(), client.read()
        for field in ("longest_iteration_usec", "longest_iteration_cpu_usec"):
            self.assertRegex(before, f"{field}:[1-9]")
            self.assertIn(f"{field}:0\r", after)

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
        self.cluster.ask(leader, "CONFIG", "RESETSTAT")  # starting the cluster has read a key
        self.cluster.ask(leader, "KV.KEYSPACE", "CREATE", "cache", "maxmemory=1mb")
        self.cluster.ask(leader, "SET", "k", "v")
        with self.assertRaises(RespError):
            self.cluster.ask(leader, "GET")
        with self.assertRaises(RespError):
            self.cluster.ask(leader, "UNHEARD")
        self.cluster.ask(leader, "MGET", "k", "k", "missing")
        text = self.http(leader, "/metrics")[1]
        for line in ("keyspace_hits_total 2", "keyspace_misses_total 1", "expired_keys_total 0",
                     'command_calls_total{command="mget"} 1',
                     'command_rejected_calls_total{command="get"} 1',
                     'command_failed_calls_total{command="mget"} 0'):
            self.assertIn(f"\nkvorum_{line}\n", text)
        self.assertNotIn("unheard", text.lower())
        names = set(re.findall(r"^# TYPE (\w+)", text, re.M))
        self.assertEqual(names, documented_metrics() - placement_metrics()
                         - {"kvorum_tls_certificate_expiry_timestamp_seconds"})

    def metric(self, node, name):
        text = self.http(node, "/metrics")[1]
        found = re.search(rf"^{name}(?:{{.*}})? (\S+)$", text, re.M)
        return float(found[1]) if found else None

    def test_all_nodes_report_the_last_completed_backup_after_a_restart(self):
        name = "kvorum_last_backup_timestamp_seconds"
        wait_for(lambda: self.metric(2, "kvorum_cluster_version") >= 7, "the cluster version")
        with open("/dev/full", "wb") as full:
            failed = subprocess.run([BINARY, "backup", "-p", str(self.cluster.port(2)), "--out",
                                     "-"], stdout=full, stderr=subprocess.DEVNULL, check=False)
        self.assertEqual((failed.returncode, self.metric(2, name)), (1, 0))
        done = run("backup", "-p", self.cluster.port(3), "--out", self.cluster.dir + "/backup")
        self.assertNotIn("recorded", done.stderr)
        taken = calendar.timegm(time.strptime(done.stderr.split(" at ")[-1].strip(),
                                              "%Y-%m-%d %H:%M:%S UTC"))
        self.cluster.stop()
        self.cluster.start()
        wait_for(lambda: [self.metric(node, name) for node in (1, 2, 3)] == [taken] * 3, "the time")

    def test_metrics_follow_a_cluster_that_grows_to_six_nodes(self):
        before = self.metric(1, "kvorum_member_list_version")
        self.cluster.nodes = 6
        for _ in range(3):
            run("cluster", "add", "--data", self.cluster.data)
        nodes = range(1, 7)
        wait_for(lambda: self.metric(1, "kvorum_membership_changing") == 0, "the last change")
        self.assertEqual(self.metric(1, "kvorum_members"), 6)
        self.assertGreater(self.metric(1, "kvorum_member_list_version"), before)
        wait_for(lambda: all(self.http(node, "/readyz")[0] == 200 for node in nodes), "readiness")
        wait_for(lambda: sorted(
            (self.metric(node, "kvorum_voter"), self.metric(node, "kvorum_voter_expected"))
            for node in nodes) == [(0, 0)] + [(1, 1)] * 5, "five voters, and a node that is none")


if __name__ == "__main__":
    unittest.main(verbosity=2)
