"""Applications on their default settings run unchanged while `main` is split, placed and moved."""
# Test group: processes

import concurrent.futures
import json
import os
import subprocess
import threading
import unittest
from unittest import mock

from audit_harness import audited
from full_queue_harness import await_newest_version
from harness import DEADLINE, RespError, wait_for
from placement_harness import add_node, place, settle, stored_keys
from queue_harness import command_for
from redis_cluster_harness import ListWriter, PartitionedCluster
from sentinel_harness import ClientProcess
from split_harness import HOUR, SPLIT, await_switch, check_no_alarm, describe, plan, start

SCOPE = "partition"  # the default pipeline of redis-py is a MULTI


class Program:
    """A process that reads its standard input. It must print nothing on its standard error."""

    def __init__(self, test, file, *arguments):
        self.test = test
        self.errors = test.enterContext(open(os.path.join(test.cluster.dir, f"{file}.log"), "a+"))
        self.process = test.enterContext(subprocess.Popen(
            [*command_for(file), *map(str, arguments)], text=True, bufsize=1,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self.errors))
        test.addCleanup(self.process.kill)

    def check_running(self):
        has_exited = self.process.poll() is not None
        self.errors.seek(0)
        self.test.assertEqual(self.errors.read(), "")
        self.test.assertFalse(has_exited, self.process.args)

    def read_line(self):
        line = self.process.stdout.readline()
        self.check_running()
        return line


class Queue(Program):
    """A BullMQ producer and worker."""

    def __init__(self, test, node, prefix):
        super().__init__(test, "shared_queue.js", "steady", test.cluster.port(node), 0, prefix)
        self.completed = f"{prefix}:jobs:completed"
        test.assertEqual(self.read_line(), "ready\n")

    def count(self):
        self.check_running()
        return self.test.cluster.ask(1, "ZCARD", self.completed)

    def await_progress(self):
        goal = self.count() + 10
        wait_for(lambda: self.count() >= goal, "completed jobs")

    def finish(self):
        """The program checks the result of each job."""
        self.check_running()
        added, _ = self.process.communicate(timeout=DEADLINE)
        self.errors.seek(0)
        self.test.assertEqual((self.process.returncode, self.errors.read()), (0, ""))
        self.test.assertEqual(self.test.cluster.ask(1, "ZCARD", self.completed), int(added))


class SessionSite(Program):
    """Visitors keep logging in. The site of Node.js also counts them with a rate limiter."""

    VISITS_PER_ADDRESS = 50  # fewer than the limiter allows

    def __init__(self, test, node, file):
        super().__init__(test, file, f"redis://127.0.0.1:{test.cluster.port(node)}", HOUR)
        self.has_limiter = file.endswith(".js")
        self.sessions = []
        self.stopping = threading.Event()
        test.addCleanup(self.stopping.set)
        executor = concurrent.futures.ThreadPoolExecutor(1)
        self.visits = executor.submit(self.visit)
        executor.shutdown(wait=False)

    def ask(self, action, name):
        print(action, name, file=self.process.stdin)
        return json.loads(self.process.stdout.readline())

    def visit(self):
        while not self.stopping.wait(0.1):
            session = self.ask("login", "-")
            self.test.assertTrue(self.ask("save", session), "a new session is missing")
            if self.has_limiter:
                address, earlier = divmod(len(self.sessions), self.VISITS_PER_ADDRESS)
                self.test.assertEqual(self.ask("count", f"address{address}"), earlier + 1)
            self.sessions.append(session)

    def await_progress(self):
        goal = len(self.sessions) + 5
        wait_for(lambda: len(self.sessions) >= goal or self.visits.done(), "logins")
        self.check_running()
        if self.visits.done():
            self.visits.result()

    def finish(self):
        self.stopping.set()
        self.visits.result(DEADLINE)
        self.test.assertEqual([one for one in self.sessions if not self.ask("exists", one)], [])
        self.check_running()


class Applications(unittest.TestCase):
    def setUp(self):
        self.enterContext(mock.patch.dict(os.environ, NODE_NO_WARNINGS="1"))
        self.cluster = PartitionedCluster(1)
        self.addCleanup(self.cluster.destroy)
        await_newest_version(self.cluster)

    def start_clients(self):
        """Two caches, and a cluster client with a list in each of the final partitions."""
        cluster = self.cluster
        clients = []
        for node, file in ((1, "cache_site.py"), (2, "cache_site.js")):
            url = f"redis://127.0.0.1:{cluster.port(node)}"
            clients.append(ClientProcess(file, [*command_for(file), url], cluster.dir))
            self.addCleanup(clients[-1].close)
        cluster.owners()
        with mock.patch.object(cluster, "partitions", 12):
            clients.append(ListWriter(cluster, "ioredis"))
        self.addCleanup(clients[-1].close)
        return clients

    def test_they_see_no_error_and_lose_no_write_through_two_splits_and_three_new_nodes(self):
        def await_progress():
            for application in (*programs, *clients):
                application.await_progress()
            self.assertEqual([client.messages for client in clients], [""] * len(clients))

        cluster = self.cluster
        with audited(self, cluster):
            programs = [Queue(self, 3, "{bull}"), SessionSite(self, 1, "session_site.js"),
                        SessionSite(self, 2, "session_site.py")]
            clients = self.start_clients()
            for partitions in (4, 12):
                plan(cluster, partitions, SCOPE)
                await_progress()
                fields = describe(cluster)
                self.assertEqual(fields["split-crossslot"], 0, fields)
                start(cluster)
                await_switch(cluster, partitions)
                await_progress()
            place(cluster)
            for _ in range(3):
                add_node(cluster)
                await_progress()
            settle(cluster)
            await_progress()
            for node in (4, 5, 6):
                self.assertGreater(stored_keys(cluster, node), 0)
            self.assertEqual(clients[-1].lost_writes(6), set())
            for program in programs:
                program.finish()
        check_no_alarm(cluster)

    def test_start_refuses_for_bullmq_without_a_hash_tag_and_names_the_command(self):
        cluster = self.cluster
        queue = Queue(self, 2, "bull")
        plan(cluster, 4, SCOPE)
        wait_for(lambda: describe(cluster)["split-crossslot"], "a counted command")
        with self.assertRaisesRegex(RespError, r"^REFUSED .*CROSSSLOT.*most recently EVAL(SHA)?\."):
            cluster.ask(1, *SPLIT, "START")
        fields = describe(cluster)
        self.assertEqual((fields["partitions"], fields["split"]), (1, "plan"))
        queue.await_progress()
        queue.finish()


if __name__ == "__main__":
    unittest.main(verbosity=2)
