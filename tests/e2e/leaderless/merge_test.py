"""Keyspaces with conflict=merge: replies, concurrent writes, refusals, limits, ACLs and HTTP."""
# Test group: processes

import json
import random
import unittest
from unittest import mock

from redis_api import redis_commands as commands
from harness import RespError, encode, needs_redis_7_0, wait_for
from frontends.http_test import OPENAPI, ask
from merge_harness import FAR, MERGING_MAIN, Merging, ask_all, pairs
from redis_api.redis_test import COUNT, SEED, TOGETHER, Comparison, Typed

import jsonschema  # the harness has extended the search path

MAX_ELEMENTS = 250_000
MERGING_COMMANDS = """SET GET INCR INCRBY INCRBYFLOAT STRLEN GETRANGE MGET MSET GETEX DEL EXISTS
    TYPE PERSIST DBSIZE KEYS HSET HMSET HGET HMGET HGETALL HDEL HLEN HEXISTS HSTRLEN HKEYS HVALS
    HINCRBY HINCRBYFLOAT HSCAN HRANDFIELD SADD SREM SISMEMBER SMISMEMBER SMEMBERS SCARD SRANDMEMBER
    SSCAN ZADD ZINCRBY ZREM ZCARD ZSCORE ZMSCORE ZRANK ZREVRANK ZCOUNT ZRANGE ZREVRANGE
    ZRANGEBYSCORE ZREVRANGEBYSCORE ZREMRANGEBYRANK ZREMRANGEBYSCORE ZSCAN ZRANDMEMBER ZRANGEBYLEX
    ZREVRANGEBYLEX ZLEXCOUNT ZREMRANGEBYLEX""".split()
MORE_TEMPLATES = {
    "string": ["DECR T", "DECRBY T N", "INCRBYFLOAT T 0.1", "INCRBYFLOAT T V", "SET T V KEEPTTL",
               f"SET T V PXAT {FAR}", f"GETEX T PXAT {FAR + 1}", "GETEX T PERSIST"],
    "generic": [f"PEXPIREAT K {FAR}", f"PEXPIREAT K {FAR + 2}", "PEXPIREAT K 1", "PEXPIRETIME K",
                "PEXPIRETIME K"]}


def merging_templates(group):
    def merges(name, *words):
        return name in MERGING_COMMANDS and not {"NX", "XX", "GT", "LT", "GET"} & set(words)

    return ([line for line in commands.TEMPLATES[group] if merges(*line.split())]
            + MORE_TEMPLATES.get(group, []))


class OneNode(Merging, Comparison):
    nodes = 1

    def compare_merging(self, protocol, groups, large):
        rng = random.Random(f"{SEED} {protocol} {groups}")
        templates = {group: merging_templates(group) for group in groups}
        self.open(1)
        with (Typed(self.cluster.port(1)) as ours, Typed(self.redis_port) as theirs,
              mock.patch.dict(commands.TEMPLATES, templates)):
            ours.ask("SELECT", self.keyspace)
            for connection in (ours, theirs):
                connection.ask("HELLO", protocol)
                connection.ask("DEL", "zl", *commands.ALL_KEYS)
            for number in range(COUNT // TOGETHER // 4):
                packet = [args for args in commands.long_collections(number)
                          if large and number % 4 == 0 and args[0] != "RPUSH"]
                packet += [commands.make(rng, groups) for _ in range(TOGETHER)]
                for connection in (ours, theirs):
                    connection.send_raw(b"".join(encode(*args) for args in packet))
                for args in packet:
                    mine, right = ours.read(), theirs.read()
                    self.assertTrue(self.alike(args, mine, right),
                                    f"{args}: {mine}, and Redis {right}")

    @needs_redis_7_0
    def test_random_commands_get_the_replies_of_redis(self):
        for groups in (["string", "generic"], ["hash", "generic"], ["set", "generic"],
                       ["zset", "names"], ["string", "hash", "set", "zset", "generic"]):
            for protocol, large in (("2", False), ("3", False), ("3", True)):
                with self.subTest(groups=groups, protocol=protocol, large=large):
                    self.compare_merging(protocol, groups, large)

    def test_bad_input_changes_nothing(self):
        one = self.open(1)
        top = str(2**63 - 1)
        ask_all(one, f"SET n {top}", f"HSET h f {top} t text", "SADD s a", "ZADD z inf m")
        for error, lines in (
                ("^WRONGTYPE", ["INCR h", "HSET s f v", "SADD z a", "ZINCRBY n 1 m", "HDEL n f"]),
                ("^ERR .*overflow", ["INCR n", "HINCRBY h f 1"]),
                ("^ERR .*not (an integer|a float)", ["HINCRBY h t 1", "HINCRBYFLOAT h t 1"]),
                ("^ERR .*NaN", ["ZINCRBY z -inf m"]),
                ("^REFUSED .*agreement", ["SET n 1 XX", "HSETNX h g v", "ZADD z NX 1 other",
                                          "EXPIRE n 5 LT", "SPOP s", "ZPOPMIN z", "GETDEL n",
                                          "RPUSH l a", "SMOVE s other a", "APPEND n 0"]),
                ("^REFUSED .*ordered", ["XADD x * f v", "EVAL return 0"])):
            for line in lines:
                with self.subTest(line), self.assertRaisesRegex(RespError, error):
                    one.ask(*line.split())
        with self.assertRaisesRegex(RespError, "^REFUSED .*conditions=local"):
            ask_all(self.open(1), "MULTI", "DEL n", "DEL h", "EXEC")
        self.expect(one, {"n": top, "h": {"f": top, "t": "text"}, "s": {"a"}, "z": ["m", "inf"]})
        self.assertEqual(ask_all(one, "DBSIZE", "TTL n"), [4, -1])
        with self.assertRaisesRegex(RespError, "^REFUSED .*conflict=merge"):
            self.open(1, "fast").ask("INCR", "n")

    def test_a_collection_stops_growing_at_the_limit(self):
        one = self.open(1)
        for first in range(0, MAX_ELEMENTS, 10_000):
            self.assertEqual(one.ask("SADD", "s", *range(first, first + 10_000)), 10_000)
        self.assertEqual(ask_all(one, "SADD s 7", "SREM s 7"), [0, 1])
        with self.assertRaisesRegex(RespError, f"^ERR .*at most {MAX_ELEMENTS} elements"):
            one.ask("SADD", "s", "a", "b")
        self.assertEqual(ask_all(one, "SMISMEMBER s a b", "SADD s a", "SCARD s"),
                         [[0, 0], 1, MAX_ELEMENTS])


class Partitioned(Merging):
    def diverge(self, before, earlier, later):
        """Node 3 writes `before` to all nodes. In a partition, node 1 then writes `earlier`, and
        node 3 `later`. Returns a connection to each node, once they agree."""
        def microseconds(node):
            seconds, rest = self.cluster.ask(node, "TIME")
            return int(seconds) * 10**6 + int(rest)

        self.write_everywhere(3, *before)
        one, _, three = nodes = self.every()
        with self.isolated(3):
            ask_all(one, *earlier)
            then = microseconds(1) + 50_000
            wait_for(lambda: microseconds(3) > then, "a later time on node 3")
            ask_all(three, *later)
        self.wait_equal()
        return nodes

    def losers(self, nodes, key):
        return {(loss["element"], loss["lost"])
                for node in nodes for loss in map(pairs, node.ask("KV.CONFLICTS", key))}

    def test_increments_add_up_and_survive_a_reset_that_has_not_seen_them(self):
        nodes = self.diverge(
            ["SET n 10", "INCRBY set 10", "INCRBY deleted 10", "HINCRBY reset f 10"],
            ["INCRBY n 5", "INCRBYFLOAT f 0.1", "HINCRBY h f 1", "ZINCRBY z 1.5 m", "SET set 100",
             "DEL deleted", "HDEL reset f", f"INCRBY wide {2**63 - 1}"],
            ["DECRBY n 2", "INCRBYFLOAT f 0.2", "HINCRBY h f 2", "ZINCRBY z 2 m", "INCRBY set 5",
             "INCRBY deleted 5", "HINCRBY reset f 5", "INCR wide"])
        for node in nodes:
            self.expect(node, {"n": "13", "f": "0.3", "h": {"f": "3"}, "z": ["m", "3.5"],
                               "set": "105", "deleted": "5", "reset": {"f": "5"},
                               "wide": str(2**63)})
        self.assertEqual(self.losers(nodes, "n"), set())

    def test_a_removal_affects_only_what_it_has_seen(self):
        filler = " ".join(map(str, range(1000)))
        nodes = self.diverge(
            ["SADD small a b c", f"SADD large a b c {filler}", f"SADD cleared {filler}",
             "HSET cart milk 1 tea 1", "ZADD z 1 a 1 b"],
            ["SADD small a d", "SADD large a d", "SADD cleared 7 new", "HSET cart tea 2",
             "ZADD z 2 a"],
            ["SREM small a b d", "SREM large a b d", "DEL cleared cart", "ZREM z a b"])
        for node in nodes:
            self.expect(node, {"small": {"a", "c", "d"}, "large": {"a", "c", "d", *filler.split()},
                               "cleared": {"7", "new"}, "cart": {"tea": "2"}, "z": ["a", "2"]})

    def test_the_last_writer_wins_a_value_or_a_type(self):
        nodes = self.diverge([], ["SET k old", "HSET h f old g 1", "ZADD z 9 m", "SADD typed a"],
                             ["SET k new", "HSET h f new", "ZADD z 2 m", "HSET typed f v"])
        for node in nodes:
            self.expect(node, {"k": "new", "h": {"f": "new", "g": "1"}, "z": ["m", "2"],
                               "typed": {"f": "v"}})
        self.assertEqual([self.losers(nodes, key) for key in ("k", "h", "z", "typed")],
                         [{(None, "old")}, {("f", "old")}, {("m", "9")}, {(None, "set")}])

    def test_the_later_expiry_time_wins(self):
        nodes = self.diverge(
            ["SET later v", f"SET persisted v PXAT {FAR}", f"SET set v PXAT {FAR}", "HSET h f v"],
            [f"PEXPIREAT later {FAR + 2}", "PERSIST persisted", "SET set w", f"PEXPIREAT h {FAR}"],
            [f"GETEX later PXAT {FAR + 1}", f"PEXPIREAT persisted {FAR + 1}",
             f"PEXPIREAT set {FAR + 1}", "HSET h g w"])
        for node in nodes:
            self.assertEqual(
                [node.ask("PEXPIRETIME", key) for key in ("later", "persisted", "set", "h")],
                [FAR + 2, -1, -1, FAR])


class Interfaces(Merging):
    extra = MERGING_MAIN
    keyspace = "main"

    def test_acls_apply_to_commands_and_keys(self):
        self.cluster.ask(1, *"ACL SETUSER shop on >secret ~cart:* %R~stock +@hash".split())
        self.write_everywhere(1, "HSET stock tea 5")
        user = self.open(2)
        wait_for(lambda: user.ask("AUTH", "shop", "secret"), "the user")
        self.assertEqual(ask_all(user, "HINCRBY cart:1 tea 2", "HGET stock tea"), [2, "5"])
        for line in ("HINCRBY stock tea -2", "HGET other f", "SADD cart:2 tea", "DEL cart:1"):
            with self.subTest(line), self.assertRaisesRegex(RespError, "^NOPERM"):
                user.ask(*line.split())
        self.expect(self.open(2), {"cart:1": {"tea": "2"}, "stock": {"tea": "5"}, "cart:2": None})

    def test_the_etag_changes_with_a_write_at_any_node(self):
        tags = []
        for count, node in enumerate((1, 2, 3, 1, 2, 3), 1):
            self.write_everywhere(node, "INCR n")
            answer = ask(self.cluster, 1, "GET", "/v1/kv/n",
                         headers={"If-None-Match": ", ".join(tags)} if tags else {})
            self.assertEqual((answer.status, answer.body), (200, str(count).encode()))
            tags.append(answer.headers["ETag"])
        answer = ask(self.cluster, 1, "GET", "/v1/kv/n", headers={"If-None-Match": tags[-1]})
        self.assertEqual(answer.status, 304)

    def test_http_shows_collections_and_their_entries(self):
        self.write_everywhere(1, "HINCRBY h f 2", "ZINCRBY z 1.5 m")
        self.write_everywhere(2, "HINCRBY h f 3")
        self.assertEqual([ask(self.cluster, 3, "GET", f"/v1/kv/{key}").json() for key in "hz"],
                         [{"hash": {"f": "5"}}, {"zset": [["m", 1.5]]}])
        listed = ask(self.cluster, 3, "GET", "/v1/keys?match=h").json()["keys"]
        self.assertEqual(listed, [{"key": "h", "type": "hash", "ttl_ms": -1, "size": 1}])
        shown = ask(self.cluster, 3, "GET", "/v1/replicas/h").json()
        with open(OPENAPI, encoding="utf-8") as file:
            jsonschema.validate(shown, {"$ref": "#/components/schemas/Replicas",
                                        "components": json.load(file)["components"]})
        self.assertEqual(len(shown["replicas"]), 3)
        for replica in shown["replicas"]:
            [record] = replica["versions"]
            self.assertEqual((record["type"], record["value"]), ("hash", '{"f": "5"}'))
            self.assertEqual([(e["element"], e["kind"], e["value"]) for e in record["entries"]],
                             [("f", "total", "2"), ("f", "total", "3")])
        self.assertEqual(ask(self.cluster, 3, "PUT", "/v1/kv/h", "text").status, 204)
        self.assertEqual(ask(self.cluster, 3, "DELETE", "/v1/kv/z").status, 204)
        self.expect(self.open(3), {"h": "text", "z": None})


if __name__ == "__main__":
    unittest.main(verbosity=2)
