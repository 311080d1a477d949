"""Every HTTP route honours its consistency level or refuses it."""
# Test group: check

import json
import signal
import unittest
from concurrent.futures import ThreadPoolExecutor

from harness import wait_for
from frontends.http_test import OPENAPI, HttpTest

# These read no keys, and report what the answering node knows.
ABOUT_THE_NODE = {"/", "/console", "/metrics", "/healthz", "/readyz", "/readyz/reads",
                  "/readyz/writes", "/v1/status", "/v1/cluster", "/v1/history", "/v1/advice",
                  "/v1/policies/keyspaces", "/v1/policies/prefixes", "/v1/policies/users",
                  "/v1/faults", "/v1/health", "/v1/events", "/v1/permissions"}
ONE_REPLICA = "/v1/keys"  # in a leaderless keyspace, like SCAN


class LevelTest(HttpTest):
    def create(self, name, *settings):
        self.cluster.ask(1, "KV.KEYSPACE", "CREATE", name, "leaderless", *settings)
        self.await_replicas(name)

    def await_replicas(self, keyspace):
        for node in range(1, self.nodes + 1):
            for method, path in (("DELETE", "/v1/kv/none"), ("GET", "/v1/kv")):
                url = f"{path}?keyspace={keyspace}&level=all"
                wait_for(lambda n=node, m=method, u=url: self.ask(n, m, u).status < 300,
                         "all replicas")

    def run_all(self, node, keyspace, level, commands):
        with self.cluster.connect(node) as connection:
            connection.ask("SELECT", keyspace)
            for command in commands:
                connection.send("KV.AT", level, *command)
            for _ in commands:
                self.assertIn(connection.read(), ("OK", 1))

    def keys(self, node, query, replicas, headers=None):
        keys, cursor = [], "0"
        while cursor is not None:
            page = self.ask(node, "GET", f"/v1/kv?values=false&limit=70&cursor={cursor}&{query}",
                            headers=headers)
            self.assertEqual(page.status, 200, page.body)
            self.assertGreaterEqual(int(page.receipt()["replicas"]), replicas)
            keys += [item["key"] for item in page.json()["items"]]
            cursor = page.json()["cursor"]
        return keys


class IsolatedNode(LevelTest):
    def requests(self):
        """Each operation of openapi.json, for a key that exists and one that does not."""
        with open(OPENAPI, encoding="utf-8") as file:
            paths = json.load(file)["paths"]
        self.assertLessEqual(ABOUT_THE_NODE | {ONE_REPLICA}, set(paths))
        for path in sorted(set(paths) - ABOUT_THE_NODE):
            for method in sorted(set(paths[path]) - {"parameters", "head"}):
                for key in ("old", "new"):
                    body = None
                    if "requestBody" in paths[path][method]:
                        body = json.dumps({"key": key, "value": "v"})
                    url = path.replace("{key}", key) + "?"
                    url += f"key={key}&" if not path.startswith("/v1/") else ""
                    url += f"prefix={key}&values=false&" if path == "/v1/kv" else ""
                    url += "feed=changes&" if path == "/v1/watch" else ""
                    yield path, method.upper(), url, body

    def test_no_route_answers_below_its_level(self):
        self.create("merged", "conflict=merge")
        self.await_replicas("fast")
        levels = {"main": "linearizable", "fast": "quorum", "merged": "all"}
        for keyspace, level in levels.items():
            self.run_all(1, keyspace, level, [("SET", "old", "v")])
        self.cluster.ask(1, "KV.FAULT", "cut", 3, "*")
        cases = [(method, url, body, {"Kvorum-Level": level, "Kvorum-Keyspace": keyspace})
                 for path, method, url, body in self.requests()
                 for keyspace, level in levels.items()
                 if path != ONE_REPLICA or keyspace == "main"]
        with ThreadPoolExecutor(len(cases)) as pool:
            answers = list(pool.map(lambda case: self.ask(3, *case), cases))
        for case, answer in zip(cases, answers):
            with self.subTest(case):
                is_refused = answer.status == 400 and "level" in answer.json()["message"]
                self.assertTrue(is_refused or answer.status in (503, 504), answer.body)
        status = self.ask(3, "GET", "/v1/status", None, {"Kvorum-Level": "all"})
        self.assertEqual(status.status, 200)
        self.assertEqual(self.keys(3, "keyspace=merged&level=one", 1), ["old"])

    def test_a_listing_gets_the_level_of_its_policies_and_its_session(self):
        self.create("quiz")
        self.cluster.ask(1, "KV.POLICY", "SET", "quiz", "answer:", "quorum")
        wait_for(lambda: self.ask(3, "GET", "/v1/kv?keyspace=quiz").receipt()["replicas"] == "2",
                 "the policy")
        self.cluster.ask(1, "KV.FAULT", "cut", 3, "*")
        for prefix, status in (("", 503), ("answer:1", 503), ("option:", 200)):
            self.assertEqual(self.ask(3, "GET", f"/v1/kv?keyspace=quiz&prefix={prefix}").status,
                             status, prefix)
        query = "keyspace=quiz&level=session"
        put = self.ask(1, "PUT", f"/v1/kv/option:1?{query}", b"v")
        session = {"Kvorum-Session": put.headers["Kvorum-Session"]}
        self.assertEqual(self.ask(3, "GET", f"/v1/kv?{query}", headers=session).status, 503)
        self.assertEqual(self.keys(2, query, 1, session), ["option:1"])


class StaleReplica(LevelTest):
    def test_a_listing_has_the_new_keys_and_not_the_deleted_ones(self):
        old, new = ([f"{name}:{i}" for i in range(300)] for name in ("old", "new"))
        keyspaces = ("lww", "siblings", "merge")
        for conflict in keyspaces:
            self.create(conflict, f"conflict={conflict}", "partitions=2")
            self.run_all(1, conflict, "all", [("SET", key, "v") for key in old])
        self.cluster.ask(1, "KV.FAULT", "cut", 1, 3)
        for keyspace in keyspaces:
            self.run_all(1, keyspace, "quorum",
                         [("SET", key, "v") for key in new] + [("DEL", key) for key in old[100:]])
            self.assertEqual(self.keys(3, f"keyspace={keyspace}&level=quorum", 2),
                             sorted(old[:100] + new))
            pairs = self.ask(3, "GET", f"/get-prefix?key=new&keyspace={keyspace}&level=quorum")
            self.assertEqual((pairs.json(), pairs.receipt()["replicas"]),
                             (dict.fromkeys(new, "v"), "2"))


class FiveNodes(LevelTest):
    nodes = 5

    def test_a_listing_needs_only_a_quorum_of_each_partition(self):
        keys = sorted(f"k{i}" for i in range(150))
        for conflict in ("lww", "merge"):
            self.create(conflict, f"conflict={conflict}", "partitions=8")
            self.run_all(1, conflict, "all", [("SET", key, "v") for key in keys])
            self.assertEqual(self.keys(2, f"keyspace={conflict}&level=all", 3), keys)
        self.cluster.signal(5, signal.SIGSTOP)
        for conflict in ("lww", "merge"):
            self.assertEqual(self.keys(1, f"keyspace={conflict}&level=quorum", 2), keys)
        self.assertEqual(self.ask(1, "GET", "/get-prefix?key=k1&keyspace=lww&level=all").status,
                         503)


if __name__ == "__main__":
    unittest.main()
