"""What a killed process, an orderly stop and a flush do to leaderless writes."""
# Test group: processes

import signal
import unittest

from harness import RespError, encode, wait_for
from leaderless import leaderless_test


class Case(leaderless_test.Leaderless):
    def ready(self, node, keyspace=None):
        connection = self.open(node, keyspace)
        wait_for(lambda: connection.ask("KV.AT", "all", "SET", "warm", 1), "all replicas")
        return connection

    def begin(self, node, *commands):
        """Sends each on its own connection. The node has read them when this returns."""
        clients = [self.open(node) for _ in commands]
        last = self.open(node)
        for client, command in zip(clients, commands):
            client.send_raw(encode(*command.split()))
        last.ask("PING")
        return clients


class KilledProcess(Case):
    def test_an_isolated_coordinator_keeps_what_it_has_acknowledged(self):
        self.cluster.ask(1, "KV.KEYSPACE", "CREATE", "slow", "leaderless", "conflict=merge",
                         "durability=interval:60s")
        plain, merging = self.ready(1), self.ready(1, "slow")
        self.hold_all()
        for key in range(100):
            self.assertEqual(merging.ask("INCR", "count"), key + 1)
            self.assertEqual(plain.ask("SET", key, "v"), "OK")
        self.cluster.kill(1)
        self.cluster.restart(1)
        self.fault("heal")
        self.assertEqual(self.ready(2).ask("KV.AT", "all", "EXISTS", *range(100)), 100)
        self.assertEqual(self.ready(2, "slow").ask("KV.AT", "all", "GET", "count"), "100")


class StoppingNode(Case):
    nodes = 4

    def key_at(self, node, has_replica):
        connection = self.open(node)

        def holders(key):
            where = connection.ask("KV.WHERE", key)
            return where[where.index("nodes") + 1]
        return next(key for key in range(1000) if (node in holders(key)) == has_replica)

    def test_it_answers_its_quorum_requests(self):
        key = self.key_at(1, True)
        self.ready(1).ask("KV.AT", "all", "SET", key, "old")
        self.fault("delay 1 * 150ms")
        reader, writer = self.begin(1, f"KV.AT quorum GET {key}", f"KV.AT all SET {{{key}}}2 v")
        self.cluster.signal(1, signal.SIGTERM)
        self.assertEqual((reader.read(), writer.read()), ("old", "OK"))

    def test_a_request_that_it_cannot_finish_has_an_unknown_outcome(self):
        key = self.key_at(1, True)
        self.ready(1)
        self.fault("hold 1 *")
        writer, = self.begin(1, f"KV.AT quorum SET {key} v")
        self.cluster.signal(1, signal.SIGTERM)
        self.assertRegex(str(writer.read()), "^UNKNOWN .*shut down")

    def test_it_answers_forwarded_writes(self):
        key = self.key_at(4, False)
        self.ready(4)
        self.fault("delay 1 2 150ms", "delay 1 3 150ms")
        writers = self.begin(4, *(f"KV.AT quorum SET {{{key}}}{i} v" for i in range(30)))
        self.cluster.signal(1, signal.SIGTERM)
        self.assertEqual([writer.read() for writer in writers], ["OK"] * 30)


class Flush(Case):
    def test_it_is_refused_while_a_replica_is_unreachable(self):
        client = self.ready(1)
        self.cluster.kill(3)
        self.wait_links(1, 1)
        for command in ("FLUSHDB", "FLUSHALL"):
            with self.assertRaisesRegex(RespError, "^NOQUORUM .*node 3 is unreachable"):
                client.ask(command)
        self.assertEqual(client.ask("GET", "warm"), "1")
        self.cluster.restart(3)
        self.ready(1)
        self.assertEqual(client.ask("FLUSHDB"), "OK")
        self.assertEqual([node.ask("GET", "warm") for node in self.every()], [None] * 3)

    def test_its_outcome_is_unknown_if_a_replica_dies_before_it_has_stored_it(self):
        client = self.ready(1)
        self.fault("disk 3 3s")
        flusher, = self.begin(1, "FLUSHDB")
        wait_for(lambda: client.ask("GET", "warm") is None, "the flush")
        self.cluster.signal(3, signal.SIGKILL)
        self.assertRegex(str(flusher.read()), "^UNKNOWN .*node 3")


if __name__ == "__main__":
    unittest.main()
