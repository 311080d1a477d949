#!/usr/bin/env python3
"""What the tools of Redis rely on: MONITOR, CLIENT, INFO, functions, ACL rules, a Unix socket."""
# Test group: everyday

import contextlib
import os
import re
import select
import socket
import subprocess
import tempfile
import unittest

from harness import (BINARY, Cluster, Connection, RespError, encode, free_base_port,
                     needs_redis_7_0, wait_for)

LIBRARY = "#!lua name={0}\nredis.register_function('{1}', function() return '{0}' end)"


def client_fields(line):
    return dict(field.split("=", 1) for field in line.split())


def is_silent(connection, seconds=0.2):
    return not select.select([connection.sock], [], [], seconds)[0]


@contextlib.contextmanager
def redis_server():
    port = free_base_port(1)
    with tempfile.TemporaryDirectory() as folder, subprocess.Popen(
            ["redis-server", "--port", str(port), "--save", "", "--dir", folder],
            stdout=subprocess.DEVNULL) as server:
        try:
            with wait_for(lambda: Connection(port), "Redis") as connection:
                yield connection
        finally:
            server.kill()


class Tools(unittest.TestCase):
    cluster_type = Cluster
    nodes = 3

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.cluster_type(cls.nodes, "--databases", 16)
        cls.addClassCleanup(cls.cluster.destroy)

    def setUp(self):
        self.client = self.connect()
        self.client.ask("FLUSHALL")

    def connect(self, node=1):
        return self.enterContext(self.cluster.connect(node))

    def test_the_maximum_value_size_can_be_raised_and_lowered_again(self):
        configured, raised = 16 << 20, 17 << 20
        self.addCleanup(self.cluster.ask, 1, "CONFIG", "SET", "proto-max-bulk-len", configured)
        for value in ("1mb", "513mb", "much"):
            with self.assertRaisesRegex(RespError, "CONFIG SET failed"):
                self.client.ask("CONFIG", "SET", "proto-max-bulk-len", value)
        other = self.connect(2)
        self.client.ask("CONFIG", "SET", "proto-max-bulk-len", "17mb")
        other.ask("SET", "set", "x" * raised)
        self.assertEqual(other.ask("SETRANGE", "grown", raised - 1, "x"), raised)
        self.assertEqual(other.ask("EVAL", "return redis.call('SETBIT', 'bits', ARGV[1], 1)", 0,
                                   8 * raised - 1), 0)
        with self.assertRaisesRegex(RespError, "maximum allowed size"):
            other.ask("APPEND", "grown", "x" * (raised + 1))

        self.client.ask("CONFIG", "SET", "proto-max-bulk-len", configured)
        with self.assertRaisesRegex(RespError, "maximum allowed size"):
            other.ask("SET", "set", "x" * (configured + 1))
        self.cluster.kill(3)
        self.cluster.restart(3)  # it replays the writes under the lower limit
        for key in ("set", "grown", "bits"):
            self.assertEqual(wait_for(lambda: self.cluster.ask(3, "STRLEN", key), "node 3"), raised)

    def test_hash_fields_expire_on_every_node_with_notifications(self):
        self.addCleanup(self.cluster.ask, 1, "CONFIG", "SET", "notify-keyspace-events", "")
        self.client.ask("CONFIG", "SET", "notify-keyspace-events", "KA")
        subscriber = self.connect(2)
        subscriber.ask("SUBSCRIBE", "__keyspace@0__:h")
        self.client.ask("HSETEX", "h", "EX", 100, "FIELDS", 2, "a", 1, "b", 2)
        self.client.ask("HINCRBYFLOAT", "h", "a", 0.5)
        self.assertGreater(self.client.ask("HTTL", "h", "FIELDS", 1, "a")[0], 0)
        self.client.ask("HGETDEL", "h", "FIELDS", 1, "b")
        self.client.ask("EVAL", "redis.call('HPEXPIRE', 'h', 20, 'FIELDS', 1, 'a')", 0)
        self.assertEqual([subscriber.read()[2] for _ in range(7)], [
            "hset", "hexpire", "hincrbyfloat", "hdel", "hexpire", "hexpired", "del"])
        self.assertEqual([self.cluster.ask(node, "EXISTS", "h") for node in (1, 2, 3)], [0, 0, 0])

    def test_georadius_stores_only_with_the_permission_to_write(self):
        self.addCleanup(self.cluster.ask, 1, "ACL", "DELUSER", "reader")
        self.client.ask("GEOADD", "places", 1, 2, "a")
        self.client.ask("ACL", "SETUSER", "reader", "on", "nopass", "~*", "+@read")
        reader = self.connect()
        reader.ask("AUTH", "reader", "any")
        self.assertEqual(reader.ask("GEORADIUS", "places", 1, 2, 5, "km"), ["a"])
        with self.assertRaisesRegex(RespError, "NOPERM"):
            reader.ask("GEORADIUS", "places", 1, 2, 5, "km", "STORE", "near")
        self.client.ask("ACL", "SETUSER", "reader", "+@all", "-georadius")
        with self.assertRaisesRegex(RespError, "NOPERM"):
            reader.ask("GEORADIUS", "places", 1, 2, 5, "km", "STORE", "near")
        self.assertEqual(self.client.ask("GEORADIUS", "places", 1, 2, 5, "km", "STORE", "near"), 1)

    def test_a_rule_for_memory_usage_concerns_no_other_subcommand(self):
        self.addCleanup(self.client.ask, "ACL", "DELUSER", "u")
        for rules, allowed in ((["+memory|usage"], [True, False]),
                               (["+memory", "-memory|usage"], [False, True])):
            self.client.ask("ACL", "SETUSER", "u", "reset", "~*", *rules)
            self.assertEqual([self.client.ask("ACL", "DRYRUN", "u", "MEMORY", *args) == "OK"
                              for args in (["USAGE", "k"], ["STATS"])], allowed)

    def test_time_increases_and_help_works_in_a_transaction(self):
        for line in (["MULTI"], *[["TIME"]] * 20, ["OBJECT", "HELP"], ["SCRIPT", "HELP"]):
            self.client.ask(*line)
        *times, object_help, script_help = self.client.ask("EXEC")
        times = [(int(seconds), int(microseconds)) for seconds, microseconds in times]
        self.assertEqual(times, sorted(set(times)))
        self.assertEqual(object_help, self.client.ask("OBJECT", "HELP"))
        self.assertEqual(script_help, self.client.ask("SCRIPT", "HELP"))

    def test_scores_have_no_more_digits_than_they_need(self):
        for score in ("1.1", "0.0001", "0.00001", "1e-7", "1798249964334", "1" + "0" * 17,
                      "1e+19", "-inf"):
            self.client.ask("ZADD", "z", score, "a")
            self.assertEqual(self.client.ask("ZSCORE", "z", "a"), score)

    def test_monitor_shows_commands_but_no_secrets(self):
        monitor = self.connect()
        self.assertEqual(monitor.ask("MONITOR"), "OK")
        for command in (["SELECT", 3], ["SET", 'a"b', b"\xff\n"], ["AUTH", "default", "secret"],
                        ["CONFIG", "GET", "save"], ["ACL", "SETUSR", "u", ">secret"],
                        ["KV.ONCE", 1, 1, "AUTH", "secret"], ["KV.ONCE", "AUTH", "secret"],
                        ["KV.ONCE", 1, 1, "KV.RECEIPT", "HELLO", 3, "AUTH", "default", "secret"],
                        ["KV.ONCE", 1, 1, "ACL", "SETUSER", "u", ">secret"], ["MULTI"],
                        ["INCR", "n"], ["EXEC"]):
            self.client.send(*command)
            self.client.read()
        lines = [monitor.read() for _ in range(6)]
        self.assertRegex(lines[1], r"^\d+\.\d{6} \[3 127\.0\.0\.1:\d+\] ")
        self.assertEqual([line.split("] ", 1)[1] for line in lines],
                         ['"SELECT" "3"', r'"SET" "a\"b" "\xff\n"',
                          '"AUTH" "(redacted)" "(redacted)"', '"MULTI"', '"INCR" "n"', '"EXEC"'])
        with self.assertRaisesRegex(RespError, "MONITOR mode"):
            monitor.ask("GET", "k")
        self.assertEqual(monitor.ask("RESET"), "RESET")
        self.client.ask("PING")
        self.assertIsNone(monitor.ask("GET", "k"))

    def test_client_reply_drops_replies_and_keeps_the_order(self):
        commands = [["CLIENT", "REPLY", "OFF"], *[["INCR", "n"]] * 3000, ["NOSUCH"],
                    ["CLIENT", "REPLY", "SKIP"], ["CLIENT", "REPLY", "ON"], ["INCR", "n"],
                    ["CLIENT", "REPLY", "SKIP"], ["MGET", "n", "n"], ["INCR", "n"]]
        self.client.send_raw(b"".join(encode(*command) for command in commands))
        self.assertEqual([self.client.read() for _ in range(3)], ["OK", 3001, 3002])

    def test_a_connection_without_replies_still_gets_messages(self):
        self.client.send("CLIENT", "REPLY", "OFF")
        self.assertEqual(self.client.ask("SUBSCRIBE", "c"), ["subscribe", "c", 1])
        self.connect(2).ask("PUBLISH", "c", "hello")
        self.assertEqual(self.client.read(), ["message", "c", "hello"])

    def test_client_pause_holds_writes_until_it_ends(self):
        writer = self.connect()
        self.client.ask("CLIENT", "PAUSE", 60000, "WRITE")
        writer.send_raw(encode("SET", "k", 1) + encode("GET", "k"))
        self.assertTrue(is_silent(writer))
        self.assertIsNone(self.client.ask("GET", "k"))
        self.client.ask("CLIENT", "PAUSE", 60000)
        self.assertIn("ready", self.client.ask("KV.READY"))
        self.client.ask("CLIENT", "UNPAUSE")
        self.assertEqual([writer.read(), writer.read()], ["OK", "1"])
        self.client.ask("CLIENT", "PAUSE", 50)
        self.assertEqual(writer.ask("INCR", "k"), 2)

    def test_a_pause_of_writes_holds_only_valid_writes(self):
        self.addCleanup(self.cluster.ask, 1, "FUNCTION", "FLUSH")
        self.client.ask("FUNCTION", "FLUSH")
        self.client.ask("CLIENT", "PAUSE", 60000, "WRITE")
        self.addCleanup(self.cluster.ask, 1, "CLIENT", "UNPAUSE")
        with self.assertRaisesRegex(RespError, "wrong number of arguments"):
            self.client.ask("SET", "k")
        with self.assertRaisesRegex(RespError, "NOTBUSY"):
            self.client.ask("SCRIPT", "KILL")
        self.assertEqual(self.client.ask("SCRIPT", "EXISTS", "0" * 40), [0])
        self.assertEqual(self.client.ask("FUNCTION", "LIST"), [])
        self.client.send("FUNCTION", "LOAD", LIBRARY.format("held", "f"))
        self.assertTrue(is_silent(self.client))
        self.cluster.ask(1, "CLIENT", "UNPAUSE")
        self.assertEqual(self.client.read(), "held")

    def test_info_counts_the_hashes_with_field_ttls(self):
        self.client.ask("HSET", "plain", "a", 1)
        self.assertIn("db0:keys=1,expires=0,avg_ttl=0\r\n", self.client.ask("INFO", "keyspace"))
        self.client.ask("HSETEX", "h", "EX", 100, "FIELDS", 2, "a", 1, "b", 2)
        self.assertIn("db0:keys=2,expires=0,avg_ttl=0,subexpiry=1\r\n",
                      self.client.ask("INFO", "keyspace"))

    def test_a_paused_client_that_disconnects_takes_no_element(self):
        self.client.ask("RPUSH", "jobs", "job")
        self.client.ask("CLIENT", "PAUSE", 60000, "WRITE")
        self.addCleanup(self.client.ask, "CLIENT", "UNPAUSE")
        with self.cluster.connect(1) as worker:
            worker.send("BLPOP", "jobs", 0)
            wait_for(lambda: "flags=b" in self.client.ask("CLIENT", "LIST"), "the worker to wait")
        wait_for(lambda: "flags=b" not in self.client.ask("CLIENT", "LIST"), "the worker to go")
        self.client.ask("CLIENT", "UNPAUSE")
        self.assertEqual(self.client.ask("LPOP", "jobs"), "job")

    @needs_redis_7_0
    def test_client_info_has_the_fields_of_redis(self):
        self.client.ask("CLIENT", "SETINFO", "lib-name", "mine")
        ours = client_fields(self.client.ask("CLIENT", "INFO"))
        with redis_server() as redis:
            self.assertLessEqual(set(client_fields(redis.ask("CLIENT", "INFO"))), set(ours))
        address = f"127.0.0.1:{self.cluster.port(1)}"
        self.assertEqual((ours["cmd"], ours["lib-name"], ours["laddr"]),
                         ("client|info", "mine", address))
        with self.assertRaisesRegex(RespError, "cannot contain spaces"):
            self.client.ask("CLIENT", "SETINFO", "lib-ver", "1 2")
        other = self.connect()
        other.ask("PING")
        self.assertEqual(self.client.ask("CLIENT", "KILL", "LADDR", address), 1)
        self.assertRaises(OSError, other.read)

    def test_command_statistics_equal_those_of_redis(self):
        def counts(connection):
            for command in (["CONFIG", "RESETSTAT"], ["SET", "k", "v"], ["INCR", "k"], ["GET"],
                            ["GET", "k"], ["GET", "k"], ["CLIENT", "ID"], ["NOSUCH"]):
                connection.send(*command)
                connection.read()
            text = connection.ask("INFO", "commandstats", "stats")
            return sorted(re.findall(r"(cmdstat_\S+?calls=\d+),usec=\d+,\S+?,(\S+)", text)
                          + re.findall(r"(total_error_replies):(\d+)", text))
        with redis_server() as redis:
            self.assertEqual(counts(self.client), counts(redis))
        self.assertNotIn("cmdstat", self.client.ask("INFO"))

    def test_functions_move_to_redis_and_back(self):
        self.client.ask("FUNCTION", "FLUSH")
        self.client.ask("FUNCTION", "LOAD", LIBRARY.format("one", "f"))
        with redis_server() as redis:
            redis.ask("FUNCTION", "RESTORE", self.client.ask("FUNCTION", "DUMP"))
            redis.ask("FUNCTION", "LOAD", LIBRARY.format("two", "g") + " --" + "x" * 500)
            payload, stats = redis.ask("FUNCTION", "DUMP"), redis.ask("FUNCTION", "STATS")
        for error, *arguments in (("Library one already", payload), ("checksum", payload[1:]),
                                  ("Wrong restore policy", payload, "MERGE")):
            with self.assertRaisesRegex(RespError, error):
                self.client.ask("FUNCTION", "RESTORE", *arguments)
        self.client.ask("FUNCTION", "LOAD", LIBRARY.format("three", "g"))
        with self.assertRaisesRegex(RespError, "Function g already exists"):
            self.client.ask("FUNCTION", "RESTORE", payload, "REPLACE")
        self.assertEqual([self.client.ask("FCALL", name, 0) for name in "fg"], ["one", "three"])
        self.client.ask("FUNCTION", "RESTORE", payload, "FLUSH")
        self.cluster.kill(3)
        self.cluster.restart(3)
        self.assertEqual(wait_for(lambda: self.cluster.ask(3, "FCALL", "g", 0), "node 3"), "two")
        self.assertEqual(self.client.ask("FUNCTION", "STATS"), stats)

    @needs_redis_7_0
    def test_acl_rules_may_name_every_command_of_redis(self):
        self.addCleanup(self.cluster.ask, 1, "ACL", "DELUSER", "u")
        with redis_server() as redis:
            names = redis.ask("COMMAND", "LIST") + ["hotkeys|get", "commandlog", "vadd", "@array"]
        self.client.ask("ACL", "SETUSER", "u", *[f"-{name}" for name in names])
        for typo in ("-flushal", "-config|sett", "-select|0", "+get|"):
            with self.assertRaisesRegex(RespError, "Unknown command"):
                self.client.ask("ACL", "SETUSER", "u", typo)
        self.client.ask("ACL", "SETUSER", "u", "reset", "on", ">p", "%R~r", "%W~w", "+select|2",
                        "+bitfield", "+bitop", "+set")
        user = self.connect(2)
        user.ask("AUTH", "u", "p")
        self.assertEqual(user.ask("SELECT", 2), "OK")
        self.assertEqual(user.ask("BITFIELD", "r", "GET", "u4", 0), [0])
        self.assertEqual(user.ask("BITOP", "NOT", "w", "r"), 0)
        self.client.ask("ACL", "SETUSER", "u", "+restore")
        self.assertEqual(self.client.ask("ACL", "DRYRUN", "u", "RESTORE", "w", 0, "x"), "OK")
        for command in (["SELECT", 1], ["BITFIELD", "r", "SET", "u4", 0, 1],
                        ["BITOP", "NOT", "r", "w"], ["SET", "w", 1, "IFEQ", "guess"]):
            with self.assertRaisesRegex(RespError, "NOPERM"):
                user.ask(*command)

    def test_hyperloglogs_are_as_small_as_those_of_redis(self):
        with redis_server() as redis:
            for added in range(0, 2400, 200):
                for server in (self.client, redis):
                    server.ask("PFADD", "h", *range(added + 1))
                    server.ask("PFMERGE", "m", "h")
                for key in "hm":
                    self.assertAlmostEqual(self.client.ask("STRLEN", key),
                                           redis.ask("STRLEN", key), delta=8)
                    redis.ask("SET", "ours", self.client.ask("GET", key))
                    self.assertEqual(redis.ask("PFCOUNT", "ours"), redis.ask("PFCOUNT", key))
        self.assertEqual(self.client.ask("STRLEN", "h"), 12304)

    def test_options_of_newer_versions(self):
        ask = self.client.ask
        ask("ZADD", "z", 1.5, "a", 2, "b")
        self.assertEqual(ask("ZREVRANK", "z", "a", "WITHSCORE"), [1, "1.5"])
        ask("HSET", "h", "f", "v")
        self.assertEqual(ask("HSCAN", "h", 0, "NOVALUES", "COUNT", 5), ["0", ["f"]])
        self.assertIsNone(ask("SET", "k", "a", "IFEQ", ""))
        ask("SET", "k", "a")
        self.assertIsNone(ask("SET", "k", "b", "IFEQ", "x"))
        self.assertEqual(ask("SET", "k", "b", "IFEQ", "a", "GET", "EX", 100), "a")
        self.assertEqual((ask("GET", "k"), ask("TTL", "k") > 0), ("b", True))
        for error, *command in (("syntax", "SET", "k", 1, "IFEQ", 1, "NX"),
                                ("syntax", "ZRANK", "z", "a", "WITHSCORES"),
                                ("WRONGTYPE", "SET", "h", 1, "IFEQ", 1),
                                ("only be used in HSCAN", "ZSCAN", "z", 0, "NOVALUES")):
            with self.assertRaisesRegex(RespError, error):
                ask(*command)

    def test_an_evicted_key_is_announced(self):
        self.addCleanup(self.cluster.ask, 1, "CONFIG", "SET", "maxmemory", 0,
                        "notify-keyspace-events", "")
        subscriber = self.connect(2)
        subscriber.ask("SUBSCRIBE", "__keyevent@0__:evicted")
        self.client.ask("SET", "k", "v" * 2000)
        self.client.ask("CONFIG", "SET", "notify-keyspace-events", "Ee")
        for node in (1, 2, 3):  # settings and keys have separate logs
            wait_for(lambda at=node: self.cluster.ask(at, "CONFIG", "GET",
                                                      "notify-keyspace-events")[1], "the setting")
        self.client.ask("CONFIG", "SET", "maxmemory", "1kb", "maxmemory-policy", "allkeys-lru")
        self.assertEqual(subscriber.read(), ["message", "__keyevent@0__:evicted", "k"])
        self.assertEqual(self.cluster.ask(3, "CONFIG", "GET", "maxmemory"), ["maxmemory", "1024"])


class UnixSocket(unittest.TestCase):
    def test_it_survives_a_crash_and_is_never_taken_from_a_running_node(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        path = f"{folder}/socket"

        def start(name, port):
            with open(f"{folder}/{name}.toml", "w") as file:
                file.write(f'cluster = "1"\n[[node]]\nid = 1\nresp_port = {port}\n'
                           f"peer_port = {port + 1000}\n")
            server = self.enterContext(subprocess.Popen(
                [BINARY, "server", "--node", "1", "--init", "--config", f"{folder}/{name}.toml",
                 "--data", f"{folder}/{name}", "--unix-socket", path], stderr=subprocess.DEVNULL))
            self.addCleanup(server.kill)
            return server

        def client_info():
            with socket.socket(socket.AF_UNIX) as client:
                client.connect(path)
                client.sendall(b"CLIENT INFO\r\n")
                return client.recv(4096).decode()

        port = free_base_port(2)
        first = start("a", port)
        self.assertIn(f" addr={path}:0 ", wait_for(client_info, "the socket"))
        self.assertEqual(os.stat(path).st_mode & 0o777, 0o770)
        self.assertNotEqual(start("b", port + 1).wait(30), 0)
        self.assertIn("cmd=client|info", client_info())
        first.kill()
        first.wait()
        again = start("a", port)
        wait_for(client_info, "the socket after a crash")
        again.terminate()
        self.assertEqual(again.wait(30), 0)
        self.assertFalse(os.path.exists(path))


if __name__ == "__main__":
    unittest.main()
