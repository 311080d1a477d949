"""A change feed records a million simultaneous expiries."""
# Test group: processes

import re
import time
import unittest

from harness import ClusterTest, wait_for

NODES = (1, 2, 3)
KEYS = 1_000_000
BATCH = 5_000
FILL = "for i = ARGV[1], ARGV[2] do redis.call('SET', 'key' .. i, 'v', 'PXAT', ARGV[3]) end"


class MassExpiry(ClusterTest):
    def elections(self):
        return [re.search(r"\belections:(\d+)", self.cluster.ask(node, "INFO"))[1]
                for node in NODES]

    def fill(self, client):
        """Gives all keys one deadline, and starts again with a later one if that passes first."""
        seconds = 40
        while True:
            client.ask("FLUSHDB")
            deadline = time.time() + seconds
            for first in range(0, KEYS, BATCH):
                client.ask("EVAL", FILL, 0, first, first + BATCH - 1, int(deadline * 1000))
            elections = self.elections()
            if time.time() < deadline - 1:
                return seconds, elections
            seconds *= 3

    def test_it_causes_no_election(self):
        client = self.enterContext(self.cluster.connect(self.cluster.leader(), timeout=120))
        client.ask("KV.FEED", "CREATE", "changes", "EVENTS", "expired", "MAXBYTES", "256mb")
        seconds, elections = self.fill(client)
        wait_for(lambda: all(self.cluster.ask(node, "XLEN", "changes") == KEYS + 1
                             for node in NODES), "an entry for each key", seconds + 120)
        [(last_id, _)] = client.ask("XREVRANGE", "changes", "+", "-", "COUNT", 1)
        self.assertEqual(last_id.split("-")[1], str(KEYS), "the keys expired together")
        self.assertEqual(client.ask("DBSIZE"), 1)
        wait_for(lambda: len(self.cluster.digests()) == 1, "equal replicas")
        self.assertEqual(self.elections(), elections)


if __name__ == "__main__":
    unittest.main(verbosity=2)
