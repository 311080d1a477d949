"""Stock clients, configured as docs/developing/connect.md says, continue when their node fails."""
# Test group: processes

import os
import signal
import unittest

from audit_harness import audited
from harness import wait_for
from sentinel_harness import CLIENTS, SentinelCluster, Writer, others
from survival_harness import NEWER_PYTHON

# A fault meets a command in flight. Between commands, the pool would replace the connection.
BLOCKING_LOOP = """
import sys
while True:
    client.blpop("empty", 0.05)
    print("count", client.incr(sys.argv[1]), flush=True)"""


class StockClients(unittest.TestCase):
    def setUp(self):
        self.cluster = SentinelCluster()
        self.addCleanup(self.cluster.destroy)
        self.enterContext(audited(self, self.cluster))

    def start(self, name, setup="", **options):
        writer = Writer(self.cluster, name, setup, **options)
        self.addCleanup(writer.close)
        writer.await_progress()
        return writer

    def continue_through(self, fault, repair):
        writers = [self.start(name) for name in CLIENTS]
        with self.subTest("redis-py 7.4"):
            if not os.path.exists(NEWER_PYTHON):
                self.skipTest("needs redis-py 7.4")
            writers.append(self.start("redis-py", key="redis-py-7.4", loop=BLOCKING_LOOP,
                                      interpreter=NEWER_PYTHON))
        for _ in range(2):
            victim = self.cluster.primary()
            fault(victim)
            wait_for(lambda: self.cluster.primary(others(victim)) != victim, "a new primary")
            for writer in writers:
                writer.await_progress()
                counts = list(writer.counts)
                self.assertEqual(counts, sorted(set(counts)), "an acknowledged write was lost")
            repair(victim)

    def test_the_primary_is_killed(self):
        self.continue_through(self.cluster.crash, self.cluster.revive)

    def test_the_primary_is_partitioned(self):
        self.continue_through(self.cluster.isolate, self.cluster.heal)

    def test_the_primary_freezes(self):
        self.continue_through(lambda node: self.cluster.signal(node, signal.SIGSTOP),
                              lambda node: self.cluster.signal(node, signal.SIGCONT))

    def test_moving_takes_node_redis_through_a_rolling_restart_without_an_error(self):
        self.cluster.ask(1, "CONFIG", "SET", "maint_notifications", "yes")
        writer = self.start("node-redis", f"""
            import {{ createClient }} from "redis";
            const url = "redis://127.0.0.1:{self.cluster.port(1)}";
            const client = await createClient({{ url, RESP: 3 }}).connect();""")
        for node in (1, 2, 3):
            self.cluster.primary()
            self.cluster.terminate(node)
            wait_for(lambda: self.cluster.pid(node) is None, "the node's exit")
            writer.await_progress()
            self.cluster.revive(node)
        counts = list(writer.counts)
        self.assertEqual(counts, list(range(1, len(counts) + 1)))


if __name__ == "__main__":
    unittest.main(verbosity=2)
