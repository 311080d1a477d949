"""Keyspaces with conditions=local: unchanged applications, functions, and the replies of Redis."""
# Test group: check

import json
import random
import subprocess
import unittest
from unittest import mock

from redis_api import redis_commands as commands
from audit_harness import Audited
from harness import RespError, encode, needs_redis_7_0, wait_for
from merge_harness import MERGING_MAIN, Merging, ask_all
from queue_harness import command_for
from redis_api.redis_test import COUNT, SEED, TOGETHER, Comparison, Typed

NUMBER = 40
COUNTERS = ("django", "limits", "pipeline", "rails", "express", "flexible")
LIBRARY = """#!lua name=counting
redis.register_function('add', function(k, args) return redis.call('INCRBY', k[1], args[1]) end)
redis.register_function{function_name='peek', flags={'no-writes'},
                        callback=function(keys) return redis.call('GET', keys[1]) end}"""
MORE_TEMPLATES = {
    "string": ["SET T V NX", "SET T V XX KEEPTTL", "SET T V NX GET", "MSETNX T V"],
    "generic": ["EXPIRE K 2000 GT", "EXPIRE K 500 LT", "EXPIRE K 700 NX", "EXPIRE K 800 XX"],
    "zset": ["ZMPOP 1 Z MIN", "ZMPOP 1 Z MAX COUNT 2", "ZADD Z GT INCR C F"]}
CALL = "return redis.pcall(ARGV[1], KEYS[1], unpack(ARGV, 2))"


class Applications(Audited, Merging):
    audited_share = None  # no ordered data
    options = ("conditions=local", f"id={NUMBER}")

    def visit(self, node):
        counts = {}
        for file in ("web_app.py", "web_app.rb", "web_app.js"):
            url = f"redis://127.0.0.1:{self.cluster.port(node)}/{NUMBER}"
            done = subprocess.run([*command_for(file), url], capture_output=True, text=True,
                                  timeout=120, check=False)
            self.assertEqual(done.returncode, 0, done.stderr)
            counts.update(json.loads(done.stdout))
        return counts

    def test_they_serve_both_sides_of_a_partition_and_then_agree(self):
        with self.isolated(3):
            for node in (1, 3):
                self.assertEqual(self.visit(node), dict.fromkeys(COUNTERS, 1), f"node {node}")
        self.wait_equal()
        # rate-limit-redis opens a window with SET 1, and only one of two such writes counts.
        self.assertEqual(self.visit(2), {**dict.fromkeys(COUNTERS, 3), "express": 2})


class MainKeyspace(Merging):
    extra = (*MERGING_MAIN, "--conditions", "local")
    keyspace = "main"

    def test_functions_and_loaded_scripts_run_at_every_node_and_after_a_restart(self):
        one = self.open(1)
        self.assertEqual(one.ask("FUNCTION", "LOAD", LIBRARY), "counting")
        name = one.ask("SCRIPT", "LOAD", "return redis.call('INCR', KEYS[1])")
        for node in self.every():
            wait_for(lambda node=node: node.ask("SCRIPT", "EXISTS", name) == [1], "the script")
            ask_all(node, "KV.AT all FCALL add 1 n 10", f"KV.AT all EVALSHA {name} 1 n")
        with self.assertRaisesRegex(RespError, "write flag"):
            one.ask("FCALL_RO", "add", 1, "n", 1)
        self.cluster.ask(1, "KV.AT", "all", "PFADD", "sketch", "a", "b")
        self.cluster.stop()
        self.cluster.start()
        two = self.open(2)
        wait_for(lambda: two.ask("SCRIPT", "EXISTS", name) == [1], "the catalog")
        self.assertEqual(
            ask_all(two, "FCALL_RO peek 1 n", f"EVALSHA {name} 1 n", "PFCOUNT sketch"),
            ["33", 34, 2])


class OneNode(Merging, Comparison):
    nodes = 1
    options = ("conditions=local",)

    def accepted(self, args):
        """Asks in a transaction that it then discards."""
        self.probe.send_raw(encode("MULTI") + encode(*args) + encode("DISCARD"))
        return [self.probe.read() for _ in range(3)][1] == "QUEUED"

    def compare(self, ours, theirs, batch, form):
        if form == "script":
            batch = [["EVAL", CALL, 1, args[1], args[0], *args[2:]] for args in batch
                     if args[1] in commands.ALL_KEYS and not commands.is_drawn(args)
                     and args[0] not in ("MGET", "MSET", "EXISTS", "TOUCH")]
        packet = [["MULTI"], *batch, ["EXEC"]] if form == "transaction" else batch
        replies = []
        for connection in (ours, theirs):
            connection.send_raw(b"".join(encode(*args) for args in packet))
            got = [connection.read() for _ in packet]
            replies.append(got[-1][1:] if form == "transaction" else got)
        for args, mine, right in zip(batch, *replies, strict=True):
            plain = [args[4], args[3], *args[5:]] if form == "script" else args
            self.assertTrue(self.alike(plain, mine, right), f"{args}: {mine}, and Redis {right}")

    @needs_redis_7_0
    def test_every_accepted_command_gets_the_replies_of_redis(self):
        rng = random.Random(SEED)
        self.probe = self.open(1)
        groups = ("string", "generic", "hash", "set", "zset", "names", "bits", "places", "counts")
        templates = {group: commands.TEMPLATES[group] + MORE_TEMPLATES.get(group, [])
                     for group in groups}
        names = set()
        with (Typed(self.cluster.port(1)) as ours, Typed(self.redis_port) as theirs,
              mock.patch.dict(commands.TEMPLATES, templates)):
            ours.ask("SELECT", self.keyspace)
            for number in range(COUNT // TOGETHER):
                for connection in (ours, theirs):
                    connection.ask("HELLO", "23"[number % 2])
                batch = [commands.make(rng, groups) for _ in range(TOGETHER)]
                batch = [args for args in batch if self.accepted(args)
                         and not (args[0] == "SPOP" and commands.is_drawn(args))]
                names.update(args[0] for args in batch)
                self.compare(ours, theirs, batch, rng.choice(["plain", "transaction", "script"]))
        self.assertLessEqual({"SETNX", "GETDEL", "HSETNX", "SPOP", "ZMPOP", "PFADD"}, names)


if __name__ == "__main__":
    unittest.main(verbosity=2)
