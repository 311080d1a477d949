"""Celery with a distant node, and with a node that loses its majority."""
# Test group: processes

import pathlib
import shutil
import tempfile
import unittest

from harness import wait_for
from placement_harness import place
from queue_harness import ApplicationTest, command_for
from sentinel_harness import FailoverCluster
from survival_harness import OUTAGE_SECONDS, Client, libraries, lose_majority


class DistantFollower(ApplicationTest):
    """Celery subscribes to a result and reads it at once, without awaiting the confirmation."""

    def start_servers(self):
        self.cluster = FailoverCluster(3, "--databases", 2)
        self.addCleanup(self.cluster.destroy)
        self.ports = [self.cluster.port(1)] * 3
        place(self.cluster, "main")
        for node, database in ((1, 0), (3, 1)):  # the distant node leads another database
            with self.cluster.connect(node) as connection:
                connection.ask("SELECT", database)
                wait_for(lambda: connection.ask("KV.LEAD"), "the leadership")
        self.cluster.ask(3, "KV.FAULT", "DELAY", 3, "*", "75ms")

    def test_200_calls_of_get_return(self):
        self.spawn([*command_for("celery_app.py"), "work"])
        self.run_to_end("celery_app.py", "call")


class WithoutProxy(unittest.TestCase):
    """HAProxy and Sentinel close a worker's connections before its BRPOP can time out."""

    def test_an_idle_worker_survives_the_loss_of_the_majority(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        cluster = FailoverCluster()
        self.addCleanup(cluster.destroy)
        cluster.lead(1)
        clients = [Client(library, "direct", False, [cluster.port(3)], folder)
                   for library in libraries()
                   if library.name.startswith("Celery") and shutil.which(library.command[0])]
        for client in clients:
            self.addCleanup(client.stop)
            wait_for(client.works, "the first job")
        lose_majority(cluster, OUTAGE_SECONDS)
        for client in clients:
            with self.subTest(client.name):
                client.probe()
                wait_for(lambda: client.has_exited() or client.works(), "a job after the outage")
                self.assertFalse(client.has_exited(), client.output())


if __name__ == "__main__":
    unittest.main(verbosity=2)
