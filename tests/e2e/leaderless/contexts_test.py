"""With conflict=siblings, no reply has a context that discards a value its client never saw."""
# Test group: everyday

import unittest

from harness import ClusterTest, wait_for
from frontends.http_test import ask


class Contexts(ClusterTest):
    nodes = 4  # one of them forwards the writes of a key

    def setUp(self):
        super().setUp()
        self.cluster.ask(1, "KV.KEYSPACE", "CREATE", "carts", "leaderless", "conflict=siblings")
        self.clients = {}
        for node in range(1, self.nodes + 1):
            client = self.clients[node] = self.cluster.connect(node).__enter__()
            self.addCleanup(client.__exit__, None, None, None)
            wait_for(lambda client=client: client.ask("SELECT", "carts"), "the keyspace")
            for i in range(20):
                wait_for(lambda client=client, i=i: client.ask("KV.AT", "all", "SET", i, i),
                         "all replicas")

    def context(self, node, *command, level="all"):
        receipt = self.clients[node].ask("KV.RECEIPT", "KV.AT", level, *command)[1]
        context = receipt[receipt.index("context") + 1]
        self.assertTrue(context, command)
        return context

    def write(self, node, key, value, context):
        return self.context(node, "KV.CONTEXT", context, "SET", key, value)

    def values(self, key):
        reply = self.clients[1].ask("KV.AT", "all", "GET", key)
        return set(reply) if isinstance(reply, list) else {reply}

    def http(self, method, key, body=None, headers=None):
        return ask(self.cluster, 1, method, f"/v1/kv/{key}?keyspace=carts&level=all", body, headers)

    def test_the_context_of_a_write_leaves_a_concurrent_value(self):
        for node in self.clients:
            key = f"cart{node}"
            self.context(1, "SET", key, "empty")
            read = self.context(1, "GET", key)
            self.write(1, key, "milk", read)
            own = self.write(node, key, "eggs", read)
            own = self.write(node, key, "ham", own)
            self.context(node, "KV.CONTEXT", own, "DEL", key)
            self.assertIn("milk", self.values(key), node)
            self.write(node, key, "merged", self.context(node, "GET", key))
            self.assertEqual(self.values(key), {"merged"})

    def test_the_context_of_a_write_covers_that_write_if_it_can(self):
        first, second = sorted(self.replicas_of("cart"))[:2]
        nothing = self.context(first, "GET", "cart")
        own = self.write(first, "cart", "bread", nothing)
        self.write(first, "cart", "milk", own)
        self.assertEqual(self.values("cart"), {"milk"})
        self.write(second, "cart", "ham", self.write(second, "cart", "eggs", nothing))
        self.assertEqual(self.values("cart"), {"milk", "ham"})

    def test_another_key_refuses_a_context(self):
        self.http("PUT", "ann", b"milk")
        wait_for(lambda: "-" in self.context(1, "SET", "bob", "eggs"), "the cluster version")
        context = self.http("GET", "bob").headers["Kvorum-Context"]
        for method, body in (("PUT", b"tea"), ("DELETE", None)):
            answer = self.http(method, "ann", body, {"Kvorum-Context": context})
            self.assertEqual(answer.status, 400)
            self.assertIn(b"another key", answer.body)
        self.assertEqual(self.values("ann"), {"milk"})

    def replicas_of(self, key):
        return [replica[0] for replica in self.clients[1].ask("KV.SEARCH", key)]

    def test_a_reply_without_the_values_covers_none(self):
        for level in ("one", "all"):
            for node in self.clients:
                for name, *rest in (("EXISTS",), ("STRLEN",), ("TYPE",), ("PTTL",),
                                    ("GETRANGE", 0, 1), ("MGET", "other")):
                    key = f"{level}:{node}:{name}"
                    self.context(1, "SET", key, "milk")
                    self.write(node, key, "eggs", self.context(node, name, key, *rest, level=level))
                    self.assertEqual(self.values(key), {"milk", "eggs"}, key)

    def test_http_responses_without_the_value_cover_none(self):
        for key, method, headers, status in (("a", "HEAD", {}, 200),
                                             ("b", "GET", {"If-None-Match": "*"}, 304),
                                             ("d", "GET", {"If-Match": "1"}, 412)):
            self.http("PUT", key, b"milk")
            answer = self.http(method, key, headers=headers)
            self.assertEqual(answer.status, status)
            self.http("PUT", key, b"eggs", {"Kvorum-Context": answer.headers["Kvorum-Context"]})
            self.assertEqual(self.values(key), {"milk", "eggs"})
        missing = self.http("GET", "c")
        self.assertEqual(missing.status, 404)
        self.http("PUT", "c", b"milk")
        for value in (b"eggs", b"ham"):
            missing = self.http("PUT", "c", value,
                                {"Kvorum-Context": missing.headers["Kvorum-Context"]})
            self.assertLessEqual({"milk", value.decode()}, self.values("c"))


if __name__ == "__main__":
    unittest.main()
