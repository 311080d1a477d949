"""Sessions of leaderless keyspaces on real processes: what a client has seen goes with it."""
# Test group: everyday

import http.client
import unittest

from harness import RespError, wait_for
from leaderless.leaderless_test import Leaderless


class Sessions(Leaderless):
    def setUp(self):
        super().setUp()
        self.one, self.two, self.three = self.every()
        for node in (self.one, self.two, self.three):
            wait_for(lambda: not isinstance(self.try_level(node), Exception), "all nodes to agree")

    @staticmethod
    def try_level(node):
        try:
            return node.ask("KV.LEVEL", "session")
        except Exception as error:  # RespError: not all nodes have met
            return error

    def move(self, source, target):
        self.assertEqual(target.ask("KV.SESSION", source.ask("KV.SESSION")), "OK")

    def test_a_session_sees_its_write_where_that_has_not_arrived(self):
        self.fault("hold 1 2", "hold 1 3")
        self.one.ask("SET", "k", "mine")
        self.assertIsNone(self.two.ask("GET", "k"), "another session")
        self.move(self.one, self.two)
        with self.assertRaisesRegex(Exception, "STALE.*node 1.*KV.SESSION NEW"):
            self.two.ask("GET", "k")
        self.fault("heal")
        self.assertEqual(wait_for(lambda: self.try_get(self.two), "what was held"), "mine")

    @staticmethod
    def try_get(node):
        try:
            return node.ask("GET", "k")
        except Exception:  # still stale
            return None

    def test_it_goes_on_at_a_node_that_is_cut_off(self):
        self.fault("cut 3 *")
        self.wait_links(3, 0)
        for i in range(20):
            self.three.ask("SET", "k", i)
            self.assertEqual(self.three.ask("GET", "k"), str(i))
        self.fault("heal")
        self.wait_equal()
        self.assertEqual(self.one.ask("GET", "k"), "19")


class Causal(Leaderless):
    extra = ("--level", "causal")
    keyspace = "main"

    def test_nobody_sees_an_answer_without_its_question(self):
        asks, reads, answers = self.every()
        self.fault("hold 1 2")
        for i in range(5):
            asks.ask("SET", f"question{i}", i)
            wait_for(lambda: answers.ask("GET", f"question{i}") == str(i), "the question at node 3")
            answers.ask("SET", f"answer{i}", i)
            wait_for(lambda: self.try_get(reads, f"answer{i}") == str(i), "the answer at node 2")
            self.assertEqual(self.try_get(reads, f"question{i}"), str(i))
        self.fault("heal")
        self.wait_equal()

    @staticmethod
    def try_get(node, key):
        """Until all nodes have compared their rows once, some reads are refused."""
        def get():
            try:
                return [node.ask("GET", key)]
            except RespError as error:
                if not str(error).startswith("STALE"):
                    raise
                return None
        return wait_for(get, f"{key} to be told")[0]

    def ask_http(self, node, method, session, body=None):
        """The answer's session and body."""
        def ask():
            connection = http.client.HTTPConnection("127.0.0.1",
                                                    self.cluster.base + 2000 + node - 1, timeout=20)
            try:
                headers = {"Kvorum-Session": session} if session else {}
                connection.request(method, "/v1/kv/k", body, headers)
                response = connection.getresponse()
                text = response.read()
                if response.status != 503:  # else it is stale, as above
                    self.assertIn(response.status, (200, 204), text)
                    self.assertIn("met=causal", response.headers["Kvorum-Receipt"])
                    return response.headers["Kvorum-Session"], text
                return None
            finally:
                connection.close()
        return wait_for(ask, f"{method} at node {node}")

    def test_over_http_the_header_takes_it_along(self):
        session = ""
        for i in range(9):
            session, _ = self.ask_http(i % 3 + 1, "PUT", session, str(i).encode())
            session, told = self.ask_http((i + 1) % 3 + 1, "GET", session)
            self.assertEqual(told, str(i).encode())


if __name__ == "__main__":
    unittest.main()
