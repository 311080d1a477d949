"""Sorted listings and watches over HTTP."""
# Test group: check

import base64
import http.client
import itertools
import json
import random
import re
import socket
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import quote

from harness import CLUSTER_VERSION, RespError, wait_for
from frontends.http_test import OPENAPI, HttpTest

import jsonschema  # harness has added its directory

NODES = (1, 2, 3)


def key_of(item):
    return item["key"].encode() if "key" in item else base64.b64decode(item["key_base64"])


class WatchTest(HttpTest):
    def get(self, path, node=1, headers=None):
        answer = self.ask(node, "GET", path, headers=headers)
        self.assertEqual(answer.status, 200, answer.body)
        return answer.json()

    def assert_refused(self, path, status, message, headers=None):
        answer = self.ask(1, "GET", path, headers=headers)
        self.assertEqual(answer.status, status, (path, answer.body))
        self.assertIn(message, answer.json()["message"], path)

    def await_blocked(self, node, clients):
        line = f"blocked_clients:{clients}\r"
        wait_for(lambda: line in self.cluster.ask(node, "INFO", "clients"), line)

    def blocked_watch(self, node, query=""):
        """Returns a function that reads the response's status and body."""
        sock = self.raw(node, f"GET /v1/watch?feed=changes&wait_ms=600000&{query} HTTP/1.1\r\n"
                              "Host: localhost\r\n\r\n".encode())
        self.await_blocked(node, 1)

        def read():
            with http.client.HTTPResponse(sock) as response:
                response.begin()
                return response.status, json.load(response)
        return read


class Listings(WatchTest):
    def keys(self, query):
        keys, cursor = [], ""
        for node in itertools.cycle(NODES):
            page = self.get(f"/v1/kv?{query}&limit=3{cursor}", node)
            self.assertLessEqual(len(page["items"]), 3)
            keys += map(key_of, page["items"])
            if page["cursor"] is None:
                return keys
            cursor = f"&cursor={page['cursor']}"

    def test_pages_are_in_byte_order_in_every_kind_of_keyspace(self):
        self.cluster.ask(1, "KV.KEYSPACE", "CREATE", "parts", "ordered", "partitions=4")
        keys = sorted([b"", b"0", b"12", b"a", b"a\0", b"a*", b"a:1", b"a:10", b"a:2", b"a:>>>???",
                       b"a:\xfb\xff", b"a:\xff\xff", b"a;", b"b"])
        for keyspace, level in (("main", "lease"), ("parts", "linearizable"), ("fast", "quorum")):
            with self.subTest(keyspace), self.cluster.connect(1) as client:
                client.ask("SELECT", keyspace)
                for key in reversed(keys):
                    wait_for(lambda k=key, at=level: client.ask("KV.AT", at, "SET", k, "v"), "SET")
                query = f"keyspace={keyspace}&level={level}"
                self.assertEqual(self.keys(f"{query}&prefix=&from=&before="), keys)
                for prefix, start, end in ((b"a:", b"", b"z"), (b"", b"a\0", b"a:\xff\xff"),
                                           (b"a", b"a:10", b"b"), (b"a*", b"", b"z"),
                                           (b"", b"a", b"a"), (b"a", b"b", b"c")):
                    self.assertEqual(
                        self.keys(f"{query}&prefix={quote(prefix)}&from={quote(start)}"
                                  f"&before={quote(end)}"),
                        [key for key in keys if key.startswith(prefix) and start <= key < end])

    def test_a_page_of_short_strings_takes_one_mget(self):
        def calls(query, headers=None):
            self.cluster.ask(1, "CONFIG", "RESETSTAT")
            self.assertEqual(len(self.get(f"/v1/kv?{query}", headers=headers)["items"]), 2)
            stats = self.cluster.ask(1, "INFO", "commandstats")
            return dict(re.findall(r"cmdstat_(mget|kv\.get):calls=(\d+)", stats))
        long = "v" * 600_000
        self.cluster.ask(1, "MSET", "s:1", 1, "s:2", 2, "h:1", 1, "l:1", long, "l:2", long)
        self.cluster.ask(1, "HSET", "h:2", "f", 1)
        self.cluster.ask(1, "ACL", "SETUSER", "bob", "on", ">pw", "~*", "+@all", "-mget")
        self.assertEqual(calls("prefix=s:"), {"mget": "1"})
        self.assertEqual(calls("prefix=h:"), {"kv.get": "2"})
        self.assertEqual(calls("prefix=l:"), {"kv.get": "2"})
        self.assertEqual(calls("prefix=s:", {"Authorization": "Bearer bob:pw"}), {"kv.get": "2"})

    def test_bad_requests_get_a_clear_error(self):
        self.cluster.ask(1, "MSET", "key:1", "v", "key:2", "v")
        cursor = self.get("/v1/kv?limit=1")["cursor"]
        for query, message in (("cursor=281474976710656", "invalid cursor"),
                               ("cursor=", "invalid cursor"), ("cursor=key:1", "invalid cursor"),
                               (f"cursor={cursor[:-3]}", "invalid cursor"),
                               (f"cursor={cursor}&from=z", "outside the range"),
                               (f"cursor={cursor}&before=a", "outside the range"),
                               ("from=b&before=a", "invalid range"),
                               ("limit=1001", "from 1 to 1000"), ("limit=0", "from 1 to 1000")):
            self.assert_refused(f"/v1/kv?{query}", 400, message)

    def test_get_prefix_reads_all_pages_up_to_its_limit(self):
        pairs = {f"q:{i}": "v" for i in range(9999)} | {"q": "v"}
        self.cluster.ask(1, "MSET", *itertools.chain(*pairs.items()), "q1", "v", "q;", "v")
        self.assertEqual(self.get("/get-prefix?key=q", 2), pairs)
        self.cluster.ask(1, "SET", "q:more", "v")
        self.assert_refused("/get-prefix?key=q", 400, "more than 10000 pairs")


class Watches(WatchTest):
    extra = ("--databases", 3)

    def setUp(self):
        super().setUp()
        wait_for(lambda: all(self.cluster.status(node)["cluster-version"] == CLUSTER_VERSION
                             for node in NODES), "the newest cluster version")
        self.cluster.ask(1, "KV.FEED", "CREATE", "changes", "VALUES", "MAXBYTES", "4kb")
        self.position = self.get("/v1/watch?feed=changes&wait_ms=0")["position"]

    def test_the_position_advances_over_entries_without_the_prefix(self):
        for command in (("SET", "b", 1), ("SET", b"a\xff", b"\xfe"), ("HSET", "a", "f", 1),
                        ("DEL", "a"), ("SET", "b", 2)):
            self.cluster.ask(1, *command)
        with open(OPENAPI, encoding="utf-8") as file:
            schema = json.load(file)["components"]["schemas"]["Changes"]
        position, batches = self.position, []
        for node, limit in ((1, 1), (2, 2), (3, 9), (1, 9)):
            changes = self.get(f"/v1/watch?feed=changes&prefix=a&after={position}&limit={limit}"
                               "&wait_ms=1&level=lease", node)
            jsonschema.validate(changes, schema)
            batches.append([(event["event"], key_of(event), event.get("value_base64"))
                            for event in changes["events"]])
            position = changes["position"]
        self.assertEqual(batches, [[("put", b"a\xff", "/g==")],
                                   [("put", b"a", None), ("del", b"a", None)], [], []])
        page = self.get("/v1/kv?feed=changes")
        self.assertEqual((list(map(key_of, page["items"])), page["position"]),
                         ([b"a\xff", b"b"], position))

    def test_writes_to_other_prefixes_do_not_end_the_wait(self):
        read = self.blocked_watch(2, f"prefix=a:&after={self.position}")
        for number in range(20):  # more than the feed holds
            self.cluster.ask(2, "SET", f"b:{number}", "v" * 500)
        self.cluster.ask(2, "SET", "a:1", "v")
        self.assertEqual([event["key"] for event in read()[1]["events"]], ["a:1"])

    def test_a_write_a_flush_and_a_drop_end_the_wait(self):
        read = self.blocked_watch(2)
        version = self.ask(1, "PUT", "/v1/kv/k", b"v").headers["Kvorum-Version"]
        self.assertEqual(read()[1]["events"],
                         [{"event": "put", "key": "k", "version": version, "value": "v"}])
        for command, status in ((("FLUSHDB",), 410), (("KV.FEED", "DROP", "changes"), 404)):
            read = self.blocked_watch(2)
            self.cluster.ask(1, *command)
            self.assertEqual(read()[0], status)
        self.assert_refused("/v1/watch?feed=changes", 404, "no such feed")

    def test_a_position_that_the_feed_lacks_gets_410(self):
        for _ in range(10):
            self.cluster.ask(1, "SET", "k", "v" * 1000)
        for position in (self.position, f"{1 << 50}-1"):
            answer = self.ask(2, "GET", f"/v1/watch?feed=changes&after={position}&wait_ms=0")
            self.assertEqual((answer.status, answer.json()["code"]), (410, "GAP"))

    def test_a_disconnect_cancels_the_wait(self):
        request = b"GET /v1/watch?feed=changes&wait_ms=600000 HTTP/1.1\r\nHost: localhost\r\n\r\n"
        for pipelined in (1, 3):
            sock = self.raw(2, request * pipelined)
            self.await_blocked(2, 1)
            sock.close()
            self.await_blocked(2, 0)
        sock = self.raw(2, request)  # and before the wait has begun
        sock.shutdown(socket.SHUT_WR)
        self.assertEqual(self.read_to_end(sock), b"")

    def test_a_node_without_a_leader_ends_the_wait_with_503(self):
        read = self.blocked_watch(3)
        self.cluster.ask(1, "KV.FAULT", "cut", 3, "*")
        status, error = read()
        self.assertEqual((status, error["definite"]), (503, True))

    def test_a_feed_that_could_miss_a_change_is_refused(self):
        with self.cluster.connect(1) as client:
            client.ask("KV.KEYSPACE", "CREATE", "parts", "ordered", "partitions=2")
            client.ask("XADD", "stream", "*", "event", "put")
            client.ask("SET", "string", "v")
            with self.assertRaisesRegex(RespError, "one feed per partition"):
                client.ask("KV.FEED", "CREATE", "second")
            for keyspace, *options in (("db1", "PREFIX", "a:", "PREFIX", "b:"),
                                       ("db2", "EVENTS", "put,del,expired"),
                                       ("parts", "PARTITION")):
                client.ask("SELECT", keyspace)
                client.ask("KV.FEED", "CREATE", "changes", *options)
        for path in ("/v1/kv", "/v1/watch"):
            for query, status, message in (
                    ("changes&keyspace=db1&prefix=a", 400, "omits keys"),
                    ("changes&keyspace=db1&prefix=", 400, "omits keys"),
                    ("changes&keyspace=db2", 400, "omits some events"),
                    ("changes&keyspace=parts", 400, "one feed per partition"),
                    ("changes&keyspace=fast", 400, "ordered keyspace"),
                    ("changes&keyspace=none", 404, "no such keyspace"),
                    ("changes&level=sequential", 400, "linearizable or lease"),
                    ("changes&level=bounded:1s", 400, "linearizable or lease"),
                    *((key, 404, "no such feed") for key in ("none", "stream", "string", ""))):
                self.assert_refused(f"{path}?feed={query}", status, message)
        self.assert_refused("/v1/kv?feed=changes&keyspace=db1", 400, "omits keys")
        self.get("/v1/kv?feed=changes&keyspace=db1&prefix=b:c")
        self.get("/v1/watch?feed=changes&keyspace=db1&wait_ms=0")
        self.assert_refused("/v1/watch", 400, "names no feed")
        for after in ("", "0", "0-0", "$", "17", "1-x", f"{2**64 - 1}-{2**64 - 1}"):
            self.assert_refused(f"/v1/watch?feed=changes&after={after}", 400, "after must be")
        self.assert_refused("/v1/watch?feed=changes&wait_ms=600001", 400, "from 0 to 600000")
        self.assert_refused("/v1/watch?feed=changes&limit=1001", 400, "from 1 to 1000")

    def test_it_needs_access_to_the_feeds_key(self):
        for user, pattern in (("reader", "~changes"), ("other", "~config:*")):
            self.cluster.ask(1, "ACL", "SETUSER", user, "on", ">pw", pattern, "+@read")
        for path in ("/v1/kv?feed=changes&prefix=config:", "/v1/watch?feed=changes&wait_ms=0"):
            self.get(path, headers={"Authorization": "Bearer reader:pw"})
            self.assert_refused(path, 403, "permission", {"Authorization": "Bearer other:pw"})


class WithoutReplica(WatchTest):
    nodes = 4

    def test_list_then_watch(self):
        self.cluster.ask(1, "KV.KEYSPACE", "CREATE", "placed", "ordered")
        wait_for(lambda: self.cluster.ask(1, "KV.KEYSPACE", "ALTER", "placed", "replicas=3"),
                 "the placement")

        def forwards(node):
            answer = self.ask(node, "PUT", "/v1/kv/old?keyspace=placed", b"v")
            return answer.status == 204 and "forwarded-to" in answer.receipt()
        node = wait_for(lambda: next(filter(forwards, range(1, 5)), None), "a node that forwards")
        client = self.enterContext(self.cluster.connect(node))
        client.ask("SELECT", "placed")
        client.ask("KV.FEED", "CREATE", "changes")
        page = self.get("/v1/kv?keyspace=placed&feed=changes", node)
        self.assertEqual(page["items"], [{"key": "old", "value": "v"}])
        read = self.blocked_watch(node, f"keyspace=placed&after={page['position']}")
        client.ask("SET", "new", "v")
        self.assertEqual([event["key"] for event in read()[1]["events"]], ["new"])


class Replay(WatchTest):
    def setUp(self):
        super().setUp()
        self.stop = threading.Event()
        self.nodes_in_turn = itertools.cycle(NODES)
        self.events = 0

    def at_any_node(self, path):
        def attempt():
            try:
                answer = self.ask(next(self.nodes_in_turn), "GET", f"{path}&feed=changes&prefix=c:")
            except http.client.HTTPException as error:
                raise OSError(error) from error
            self.assertIn(answer.status, (200, 503), answer.body)
            return answer.status == 200 and answer.json()
        return wait_for(attempt, path)

    def listing(self):
        pages = [self.at_any_node("/v1/kv?limit=7")]
        while cursor := pages[-1]["cursor"]:
            pages.append(self.at_any_node(f"/v1/kv?limit=7&cursor={cursor}"))
        return pages[0]["position"], {item["key"]: item["value"]
                                      for page in pages for item in page["items"]}

    def replay(self, position, copy):
        changes = self.at_any_node(f"/v1/watch?after={position}&wait_ms=50")
        for event in changes["events"]:
            self.events += 1
            if event["event"] == "put":
                copy[event["key"]] = event["value"]
            else:
                copy.pop(event["key"], None)
        return changes["position"]

    def write(self):
        """Writes each key at most twice, so that no later write hides a missed change."""
        generator = random.Random(1)
        for number in itertools.takewhile(lambda _: not self.stop.is_set(), itertools.count()):
            command = generator.choice((("SET", f"c:{-number}", number), ("SET", f"d:{number}", 1),
                                        ("SET", f"c:{number}", number, "PX", 100),
                                        ("DEL", f"c:{20 - number}")))
            try:
                self.cluster.ask(generator.choice(NODES), *command)
            except (OSError, RespError):
                pass

    def follow(self):
        position, copy = self.listing()
        while not self.stop.is_set():
            position = self.replay(position, copy)
        return position, copy

    def test_replay_reproduces_the_keys_through_crashes_and_changes_of_node(self):
        self.cluster.ask(1, "KV.FEED", "CREATE", "changes", "VALUES")
        with ThreadPoolExecutor(5) as pool:
            try:
                writer, readers = pool.submit(self.write), []
                for victim in (self.cluster.leader, lambda: self.cluster.leader() % 3 + 1) * 2:
                    readers.append(pool.submit(self.follow))
                    goal = self.events + 100 * len(readers)
                    wait_for(lambda goal=goal: self.events > goal, "more events")
                    self.cluster.kill(node := victim())
                    self.cluster.restart(node)
            finally:
                self.stop.set()
        writer.result()
        wait_for(lambda: ",expires=0," in self.cluster.ask(1, "INFO", "keyspace"), "all expiries")
        end, expected = self.listing()
        self.assertGreater(len(expected), 7)
        for position, copy in (reader.result() for reader in readers):
            while position != end:
                position, before = self.replay(position, copy), position
                self.assertNotEqual(position, before)
            self.assertEqual(copy, expected)


if __name__ == "__main__":
    unittest.main()
