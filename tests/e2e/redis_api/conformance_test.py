#!/usr/bin/env python3
"""Compares replies and error texts with a Redis server, on the syntax that it documents itself.

KVORUM_REDIS_SERVER names another server than Debian's, KVORUM_SEED another random sequence.
"""
# Test group: check

import os
import random
import re
import unittest

from redis_api import redis_commands
from redis_api import redis_syntax
from harness import ClusterTest, encode
from redis_source import Redis
from redis_api.redis_test import Typed

SEED = os.environ.get("KVORUM_SEED", "1")
ROUNDS = 60  # for each command
# These block, change the connection, or are compared by other tests.
SKIPPED = re.compile(r"B[LRZ].*(POP|MOVE|PUSH|MIN|MAX)$|.*SUBSCRIBE|MONITOR|P?SYNC|QUIT|RESET$|"
                     r"MULTI|EXEC|HELLO|AUTH|WAIT|SELECT|REPLCONF|WATCH|CLIENT|ACL|FUNCTION|FCALL|"
                     r"(BG)?SAVE|BGREWRITEAOF|MODULE|READONLY|READWRITE")
# Only their errors are compared.
OWN_REPLY = re.compile(r".*HELP|.*SCAN|.*RAND|SPOP|DUMP|P?TTL|P?EXPIRETIME|OBJECT|XADD|XINFO|"
                       r"XPENDING|SORT|.*BYLEX|ZLEXCOUNT|HP?TTL|HP?EXPIRETIME")
# What docs/developing/migrating.md lists, as patterns for "request => our reply".
KNOWN = re.compile("|".join([
    r"(LATENCY GRAPH|CONFIG REWRITE|SCRIPT DEBUG|MEMORY (DOCTOR|MALLOC|PURGE|STATS))",
    r"COPY .* stays in its database", r".*invalid cursor", r"OBJECT (FREQ|IDLETIME)",
    r"GETEX.*not an integer",
    r"MEMORY USAGE", r"BITCOUNT \S* \S* => ", r"Z.* AGGREGATE COUNT",
    r"(OBJECT|MEMORY) .*(wrong number of arguments|HELP)", r".*drawn with repeats",
    r"(H|GETEX).*invalid expire time", r"(H|LSET).*922337203685477580",
    r"X.* ( 1|) .*Invalid stream ID"]))
# Redis 8 prints fewer digits, words these errors otherwise, or finds another mistake first.
DIFFERS_IN_8 = re.compile(r"GEOPOS|GEO.* WITHCOORD|XREAD.*Unbalanced|ZINCRBY.*not a valid float|"
                          r"INCREX.*BOUND.*(expire time|ENX flag)|XADD.* IDMP.*ID specified")
# Redis 8.0, which Debian 13 has, words the errors of a field list otherwise than 8.8.
FIELD_LIST_ERROR = re.compile(r"H(P?EXPIRE(AT)?|[GS]ETEX) .*ERR (wrong number of arguments|"
                              r"unknown argument|FIELDS requires|invalid number of fields)")
CHANGED_IN_7_2 = re.compile(r"COMMAND.GETKEYS|XREAD|Z(REV)?RANK")

LIBRARIES = [f"#!lua name={name}\nredis.register_function({arguments})" for name, arguments in [
    ("one", "'f', function(keys, args) return args end"),
    ("two", "'f', function() return 2 end"),
    ("two", "{function_name='g', callback=function() return redis.call('GET', 'k') end, "
            "flags={'no-writes'}}"),
    ("three", "'h', function(keys) return redis.call('INCR', 'k') end"),
    ("four", "{function_name='i', callback=function() return 1 end, flags={'bad'}}")]]
LIBRARIES += ["return 1", "#!js name=x\n", "#!lua name=empty\nlocal a"]
FUNCTION_TEMPLATES = [
    ("FUNCTION", "LOAD", LIBRARIES), ("FUNCTION", "LOAD", ["REPLACE", "x"], LIBRARIES),
    ("FUNCTION", "DELETE", ["one", "two", "x"]), ("FUNCTION", "FLUSH", ["SYNC", "x"]),
    ("FUNCTION", "LIST", ["LIBRARYNAME", "x"], ["one", "two", "three"]),
    ("FUNCTION", "LIST", "WITHCODE", "LIBRARYNAME", ["o*", "th*"]),
    ("FUNCTION", ["KILL", "LOAD", "DELETE", "RESTORE", "x"]), ("FUNCTION", "RESTORE", "a", "x"),
    ("FCALL", ["f", "g", "h", "x"], ["0", "1", "2", "-1", "x"], "k"),
    ("FCALL_RO", ["f", "g", "h", "x"], "0")]
RULES = ["on", "off", "~a*", "%R~b", "%W~c", "allkeys", "resetkeys", "&news", "resetchannels",
         "+get", "+set", "-get", "+@hash", "-@write", "+@all", "+config|get", "+debug", "+nothing",
         "+@nothing", "(+del ~b)", "clearselectors", "reset", "bad"]
REQUESTS = [["GET", "a1"], ["GET", "b"], ["SET", "c", "1"], ["SET", "b", "1"], ["DEL", "b"],
            ["HSET", "a", "f", "v"], ["HLEN", "c"], ["PUBLISH", "news", "1"], ["RENAME", "a", "c"],
            ["CONFIG", "GET", "x"], ["CONFIG", "RESETSTAT"], ["GET"], ["NOTHING"]]


def is_error(reply):
    return isinstance(reply, tuple) and reply[0] == "-"


class Conformance(ClusterTest):
    nodes = 1

    def setUp(self):
        super().setUp()
        self.redis = Redis(self)
        self.both = [self.enterContext(Typed(port))
                     for port in (self.cluster.port(1), self.redis.port)]
        self.rng = random.Random(SEED)
        self.is_old = "redis_version:7.0" in self.redis.ask("INFO", "server")
        self.is_8_0 = "redis_version:8.0" in self.redis.ask("INFO", "server")

    def is_known(self, difference, right):
        if self.is_8_0 and is_error(right) and FIELD_LIST_ERROR.match(difference):
            return True
        return KNOWN.match(difference) or (not self.is_old and DIFFERS_IN_8.match(difference))

    def documented(self):
        return {name: docs for name, docs in redis_syntax.documented(self.both[1]).items()
                if not (self.is_old and CHANGED_IN_7_2.match(name))}

    def ask_both(self, commands):
        replies = []
        for connection in self.both:
            connection.send_raw(b"".join(encode(*args) for args in commands))
            replies.append([connection.read() for _ in commands])
        return list(zip(commands, *replies))

    def first_difference(self, commands, only_errors):
        compared = self.ask_both(redis_syntax.CONTENTS + commands)[len(redis_syntax.CONTENTS):]
        for args, mine, right in compared:
            if is_error(mine) or is_error(right):
                same = mine == right
            else:
                same = only_errors or (redis_commands.comparable(args, mine)
                                       == redis_commands.comparable(args, right))
            if not same:
                return args, mine, right
        return None

    def test_valid_and_invalid_requests_get_the_same_replies(self):
        ours = {name.upper() for name in self.both[0].ask("COMMAND", "LIST")[1:]}
        differences = []
        for name, docs in sorted(self.documented().items()):
            if name.split("|")[0] not in ours or SKIPPED.match(name):
                continue
            only_errors = OWN_REPLY.match(name) or docs["group"] in ("server", "connection")
            commands = [redis_syntax.make(self.rng, name, docs) for _ in range(ROUNDS)]
            commands = [args for args in commands if redis_syntax.is_comparable(args)]
            for first in range(0, len(commands), 10):
                if found := self.first_difference(commands[first:first + 10], only_errors):
                    args, mine, right = found
                    if not (is_error(mine) and is_error(right) and redis_syntax.has_two_mistakes(
                            args, mine, right)) and not self.is_known(
                                f"{' '.join(args)} => {mine}", right):
                        differences.append(f"{args}: {mine}, and Redis {right}")
        self.assertEqual(differences, [], "\n".join(differences))

    def test_functions(self):
        for _ in range(600):
            args = [self.rng.choice(word) if isinstance(word, list) else word
                    for word in self.rng.choice(FUNCTION_TEMPLATES)]
            (_, mine, right), = self.ask_both([args])
            self.assertEqual(str(mine), str(right).replace("('+', 'no-writes')", "'no-writes'"),
                             args)

    def test_acl_rules_allow_the_same_requests(self):
        for _ in range(300):
            user = self.rng.choice(["ann", "bob"])
            change = self.rng.choice([["ACL", "DELUSER", user]] + 7 * [
                ["ACL", "SETUSER", user, *self.rng.sample(RULES, self.rng.randint(0, 3))]])
            commands = [change, ["ACL", "USERS"],
                        *(["ACL", "DRYRUN", user, *request] for request in REQUESTS)]
            for args, mine, right in self.ask_both(commands):
                if args[1] == "DRYRUN" and isinstance(right, str):  # 7.0 and 7.2 word it otherwise
                    mine, right = (re.search("to (run|access)|$", str(text))[0]
                                   for text in (mine, right))
                self.assertEqual(mine, right, (change, args))

    def test_introspection(self):
        documented = self.documented()
        names = [name for name in self.both[0].ask("COMMAND", "LIST")[1:]
                 if name.upper() in documented and "|" not in name and name != "replconf"]
        self.assertGreater(len(names), 150)
        for name in names:
            docs = documented[name.upper()]
            (_, mine, right), = self.ask_both([["COMMAND", "INFO", name]])
            self.assertEqual(mine[1][1:3], right[1][1:3])  # name and arity
            for _ in range(5 if docs["group"] not in ("server", "pubsub") else 0):
                request = redis_syntax.make(self.rng, name, docs, mistakes=False)
                (_, mine, right), = self.ask_both([["COMMAND", "GETKEYS", *request]])
                if name == "msetex" and is_error(mine):
                    continue  # Redis takes an option for the key of a missing pair
                if not is_error(right) and not redis_syntax.stores_details(request):
                    self.assertEqual(set(mine), set(right), request)
        for option in (["PATTERN", "z*store"], ["ACLCAT", "geo"], ["MODULE", "x"]):
            (_, mine, right), = self.ask_both([["COMMAND", "LIST", "FILTERBY", *option]])
            self.assertEqual(sorted(mine), sorted(right))


if __name__ == "__main__":
    unittest.main(verbosity=2)
