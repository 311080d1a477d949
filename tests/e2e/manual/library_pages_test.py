"""The examples of the manual's pages for libraries, on a cluster that requires a login, and the
jobs of all users that the manual defines."""
# Test group: processes

import base64
import os
import pathlib
import re
import shlex
import tempfile
import unittest
import urllib.request
from unittest import mock

from harness import ClusterTest, RespError, free_base_port, node_clients
from page_runner import ROOT, PageRunner
from sentinel_harness import NODES
from survival_harness import NEWER_PYTHON, ReachableCluster, start_haproxy


class SecuredCluster(ReachableCluster):
    def start(self, *extra):
        super().start("--requirepass", "--databases", 16, *extra)


class LibraryPages(unittest.TestCase):
    def follow(self, name, outcomes, programs="/usr/bin"):
        self.enterContext(mock.patch.dict(
            os.environ, KVORUM_PASSWORD="operator", REDISCLI_AUTH="operator",
            PATH=f"{programs}:{os.environ['PATH']}"))
        cluster = SecuredCluster(partitions=1)
        self.addCleanup(cluster.destroy)
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "node_modules").symlink_to(os.path.join(node_clients(), "node_modules"))
        ports = {6379: start_haproxy(self, folder, cluster.proxy_settings()),
                 8000: free_base_port(1),
                 **{26378 + node: cluster.sentinel_port(node) for node in NODES}}
        replacements = {str(old): str(new) for old, new in ports.items()}
        with PageRunner(folder, cluster.base, replacements) as reader:
            self.assertEqual(reader.follow(f"developing/{name}.md"), outcomes)

    def test_bullmq(self):
        self.follow("bullmq", 4)

    @unittest.skipUnless(os.path.exists(NEWER_PYTHON), "needs Celery 5.6")
    def test_celery(self):
        self.follow("celery", 5, os.path.dirname(NEWER_PYTHON))

    def test_sidekiq(self):
        self.follow("sidekiq", 3)

    def test_caches_and_sessions(self):
        self.follow("caches", 8)


def documented_users():
    """The rules with which a page first names a user, by page and name."""
    users = {}
    for path in (pathlib.Path(ROOT, "README.md"), *pathlib.Path(ROOT, "docs").rglob("*.md")):
        text = path.read_text(encoding="utf-8")
        for name, rules in re.findall(r"(?i)ACL SETUSER +([\w.-]+) +([^`#\n]+)", text):
            if name not in ("default", "name"):  # the built-in user, and a placeholder
                users.setdefault((path.stem, name), shlex.split(rules))
    return users


class DocumentedUsers(ClusterTest):
    nodes = 1
    extra = ("--databases", "16")

    def login(self, name):
        client = self.enterContext(self.cluster.connect(1))
        client.ask("AUTH", name, "test")
        return client

    def http_get(self, name, path):
        login = base64.b64encode(f"{name}:test".encode()).decode()
        request = urllib.request.Request(f"http://127.0.0.1:{self.cluster.port(1) + 2000}{path}",
                                         headers={"Authorization": f"Basic {login}"})
        with urllib.request.urlopen(request, timeout=15) as response:
            return response.read().decode()

    def application(self, name, *databases):
        """What any library may do with its data, also through Sentinel."""
        client = self.login(name)
        self.assertEqual(client.ask("ROLE")[0], "master")
        self.assertIn("role:master", client.ask("INFO"))
        key = f"{name}:key"
        for database in databases:
            client.ask("SELECT", database)
            self.assertEqual(client.ask("SET", key, "v", "EX", 600), "OK")
            self.assertEqual(client.ask("EVAL", "return redis.call('GET', KEYS[1])", 1, key), "v")
        self.assertRaisesRegex(RespError, "NOPERM", client.ask, "FLUSHALL")

    def library(self, name):
        self.assertTrue(hasattr(LibraryPages, f"test_{name}"), "no test runs its library")

    def read_over_http(self, name):
        self.cluster.ask(1, "SET", "greeting", "hi")
        self.assertIn("hi", self.http_get(name, "/v1/kv/greeting"))

    def scrape(self, name):
        self.assertRegex(self.http_get(name, "/metrics"), r"kvorum_data_available\S* 1\n")

    def read_sequentially(self, name, *further_rules):
        self.cluster.ask(1, "ACL", "SETUSER", name, *further_rules)
        receipt = self.login(name).ask("KV.RECEIPT", "GET", "k")
        self.assertRegex(str(receipt), r"'asked', 'sequential'.*'source', 'user'")

    def test_each_can_do_its_job(self):
        jobs = {
            ("bullmq", "bullmq"): (self.library,),
            ("celery", "celery"): (self.library,),
            ("sidekiq", "sidekiq"): (self.application, 9),  # Debian's Sidekiq sends no ROLE
            ("caches", "web"): (self.application, 10, 11),
            ("security", "shop"): (self.application, 2),
            ("sharing", "cache"): (self.application, 4),
            ("sharing", "queue"): (self.application, 5),
            ("sharing", "sessions"): (self.application, 6),
            ("http", "viewer"): (self.read_over_http,),
            ("monitoring", "prometheus"): (self.scrape,),
            ("regions", "nearby"): (self.read_sequentially,),
            ("policies", "reports"): (self.read_sequentially, "on", "~*", "+get"),
        }
        users = documented_users()
        self.assertEqual(set(users), set(jobs), "each user of the manual needs a job here")
        for (page, name), (job, *arguments) in jobs.items():
            with self.subTest(page=page, user=name):
                self.cluster.ask(1, "ACL", "SETUSER", name, "reset", *users[page, name], ">test")
                job(name, *arguments)


if __name__ == "__main__":
    unittest.main(verbosity=2)
