"""A damaged replica is detected and repaired under load, with real processes."""
# Test group: processes

import threading
import unittest
import urllib.error
import urllib.request
from concurrent.futures import ThreadPoolExecutor

from harness import ClusterTest, RespError, wait_for

NODES = (1, 2, 3)


class Repair(ClusterTest):
    def setUp(self) -> None:
        super().setUp()
        self.cluster.ask(1, "MSET", "a", "good", "b", "good")
        self.cluster.ask(1, "RPUSH", "list", *["x" * 1000] * 1000)
        self.expect_good_values()

    def expect_good_values(self) -> None:
        for node in NODES:
            self.assertEqual(self.cluster.ask(node, "MGET", "a", "b"), ["good", "good"])
            self.assertEqual(self.cluster.ask(node, "LLEN", "list"), 1000)

    def http(self, node: int, path: str) -> str:
        address = f"http://127.0.0.1:{self.cluster.port(node) + 2000}{path}"
        with urllib.request.urlopen(address, timeout=15) as response:
            return str(response.read().decode())

    def metric(self, node: int, name: str) -> float:
        series = f'kvorum_partition_{name}{{partition="1"}} '
        return float(self.http(node, "/metrics").split(series)[1].split()[0])

    def increment(self, node: int, stop: threading.Event) -> tuple[int, int]:
        """Returns the numbers of acknowledged writes and of writes with an unknown outcome."""
        acknowledged = unknown = 0
        with self.cluster.connect(node) as client:
            while not stop.is_set():
                try:
                    client.ask("INCR", "counter")
                    acknowledged += 1
                except RespError as error:
                    unknown += str(error).startswith("UNKNOWN")
        return acknowledged, unknown

    def repair_under_load(self, victim: int, *mode: str) -> None:
        stop = threading.Event()
        with ThreadPoolExecutor() as pool:
            clients = [pool.submit(self.increment, node, stop) for node in NODES]
            try:
                self.cluster.ask(victim, "KV.FAULT", "CORRUPT", 1, "a", *mode)
                wait_for(lambda: self.metric(victim, "repairs_total"), "the repair")
            finally:
                stop.set()
        acknowledged, unknown = map(sum, zip(*(client.result() for client in clients)))
        self.assertEqual(sum(self.metric(node, "repairs_total") for node in NODES), 1)
        self.expect_good_values()
        self.cluster.kill(victim)
        self.cluster.restart(victim)
        wait_for(lambda: self.metric(victim, "verified_index"), "a check after the restart")
        self.assertEqual(self.metric(victim, "repairs_total"), 0)
        counter = int(self.cluster.ask(victim, "GET", "counter"))
        self.assertTrue(0 < acknowledged <= counter <= acknowledged + unknown)

    def test_a_follower_with_a_flipped_bit(self) -> None:
        self.repair_under_load(self.cluster.leader() % 3 + 1, "SILENT")

    def test_a_leader_that_differs(self) -> None:
        self.repair_under_load(self.cluster.leader())

    def test_the_operator_chooses_when_no_digest_has_a_majority(self) -> None:
        self.cluster.kill(3)
        self.cluster.ask(1, "KV.FAULT", "CORRUPT", 1, "a")
        wait_for(lambda: self.metric(2, "alarm"), "the alarm")
        with self.assertRaisesRegex(urllib.error.HTTPError, "503"):
            self.http(2, "/readyz")
        self.assertEqual(self.cluster.ask(2, "KV.REPAIR", "KEEP", 1), "OK")
        wait_for(lambda: self.metric(1, "repairs_total"), "the repair")
        self.cluster.restart(3)
        wait_for(lambda: all(self.http(node, "/readyz") for node in NODES), "readiness")
        self.expect_good_values()


if __name__ == "__main__":
    unittest.main()
