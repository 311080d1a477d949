"""The examples of the manual's pages for libraries, on a cluster that requires a login."""
# Test group: processes

import os
import pathlib
import tempfile
import unittest
from unittest import mock

from harness import free_base_port, node_clients
from page_runner import PageRunner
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


if __name__ == "__main__":
    unittest.main(verbosity=2)
