"""Keyspaces with conflict=merge together with the other features of a connection."""
# Test group: check

import itertools
import unittest

from harness import RespError, encode, wait_for
from merge_harness import FAR, Merging, ask_all, pairs
from redis_api.redis_test import Typed


class FiveNodes(Merging):
    nodes = 5

    def replicas(self, key):
        return pairs(self.open(1).ask("KV.WHERE", key))["nodes"]

    def outsider(self, key):
        """Returns a node without a replica of the key."""
        return min(set(range(1, self.nodes + 1)) - set(self.replicas(key)))

    def test_a_pipeline_through_a_node_without_a_replica_sees_its_own_writes(self):
        client = self.open(self.outsider("k"))
        for a, b in itertools.combinations(self.replicas("k"), 2):
            self.fault(f"delay {a} {b} 30ms")
        for number in range(20):
            n, s = f"{{k}}n{number}", f"{{k}}s{number}"
            lines = [f"INCR {n}", f"PEXPIREAT {n} {FAR}", f"INCR {n}", f"PEXPIRETIME {n}",
                     f"SADD {s} a", f"SREM {s} a", f"SCARD {s}"]
            client.send_raw(b"".join(encode(*line.split()) for line in lines))
            self.assertEqual([client.read() for _ in lines], [1, 1, 2, FAR, 1, 1, 0])

    def test_forwarded_replies_have_the_types_of_resp3(self):
        with Typed(self.cluster.port(self.outsider("k"))) as client:
            wait_for(lambda: client.ask("SELECT", self.keyspace) == ("+", "OK"), "the keyspace")
            ask_all(client, "HELLO 3", "KV.LEVEL all", "HSET {k}h f v", "SADD {k}s a")
            self.assertEqual(
                ask_all(client, "HGETALL {k}h", "SMEMBERS {k}s", "ZINCRBY {k}z 1.5 m", "GET k"),
                [["%", "f", "v"], ["~", "a"], (",", "1.5"), ("_", "")])

    def test_wait_counts_the_replicas_of_a_forwarded_write(self):
        client = self.open(self.outsider("k"))
        self.assertEqual(ask_all(client, "HINCRBY k f 1", "WAIT 2 0", "WAIT 3 50"), [1, 2, 2])
        for node in self.every():
            self.assertEqual(node.ask("HGET", "k", "f"), "1")


class ThreeNodes(Merging):
    def test_a_policy_sets_the_level_of_a_collection(self):
        one = self.open(1)
        one.ask("KV.POLICY", "SET", self.keyspace, "safe:", "all")
        for line in ("ZINCRBY safe:z 1 m", "ZUNION 1 safe:z", "ZREM safe:z m"):
            receipt = pairs(one.ask("KV.RECEIPT", *line.split())[1])
            self.assertEqual((receipt["source"], receipt["replicas"]), ("prefix", 3), line)
        with self.isolated(3):
            self.wait_links(1, 1)
            with self.assertRaisesRegex(RespError, "^NOQUORUM"):
                one.ask("INCR", "safe:n")
            self.assertEqual(one.ask("INCR", "n"), 1)
        self.assertIsNone(wait_for(lambda: [one.ask("GET", "safe:n")], "all replicas")[0])

    def test_acls_find_a_key_that_is_not_the_first_argument(self):
        self.write_everywhere(1, "ZADD own:z 1 m", "ZADD secret 1 m")
        user = self.open(1)
        ask_all(user, "ACL SETUSER shop on >word ~own:* +@all", "AUTH shop word")
        self.assertEqual(user.ask("ZUNION", 1, "own:z"), ["m"])
        for line in ("ZUNION 1 secret", "MEMORY USAGE secret", "MGET own:z secret",
                     "KV.SEARCH secret", "KV.CONFLICTS secret", "DEL own:z secret"):
            with self.subTest(line), self.assertRaisesRegex(RespError, "^NOPERM"):
                user.ask(*line.split())
        self.assertEqual(user.ask("EXISTS", "own:z"), 1)

    def test_wrappers_that_need_an_order_are_refused(self):
        one = self.open(1)
        context = pairs(one.ask("KV.RECEIPT", "INCR", "n")[1])["context"]
        for error, lines in (
                ("^REFUSED .*use the level session", [f"KV.CONTEXT {context} SET n 5"]),
                ("^REFUSED KV.ONCE needs an ordered", ["KV.ONCE 7 1 INCR n"]),
                ("^ERR CLIENT TRACKING needs an ordered", ["CLIENT TRACKING ON"]),
                ("^REFUSED a list needs", ["MULTI", "LPUSH n a"]),
                ("^EXECABORT", ["EXEC"])):
            with self.subTest(lines), self.assertRaisesRegex(RespError, error):
                ask_all(one, *lines)
        self.assertEqual(one.ask("GET", "n"), "1")

    def test_flushdb_resets_the_totals_of_all_nodes(self):
        for node in (1, 2, 3):
            self.write_everywhere(node, "INCR n")
        self.open(1).ask("FLUSHDB")
        self.assertEqual([node.ask("KV.AT", "all", "INCR", "n") for node in self.every()],
                         [1, 2, 3])


if __name__ == "__main__":
    unittest.main(verbosity=2)
