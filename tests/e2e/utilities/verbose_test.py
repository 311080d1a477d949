"""`--verbose` of `kvorum server` and `kvorum cluster start`."""
# Test group: check

import base64
import contextlib
import os
import pathlib
import re
import signal
import socket
import subprocess
import tempfile
import unittest
import urllib.error
import urllib.request

from harness import (BINARY, DEADLINE, ClusterTest, Connection, RespError, encode, free_base_port,
                     run, wait_for)

SECRET = "hunter2"


class VerboseTest(ClusterTest):
    extra = ("--verbose",)

    def log(self, node):
        return pathlib.Path(self.cluster.data, f"node{node}.log").read_text()

    def expect(self, node, pattern):
        def find():
            if found := re.search(rf"^\S+ info {pattern}", self.log(node), re.M):
                return found
            raise OSError(self.log(node)[-2000:])
        return wait_for(find, pattern)

    def connect(self, node, keyspace="main"):
        connection = self.enterContext(self.cluster.connect(node))
        wait_for(lambda: connection.ask("SELECT", keyspace), f"the keyspace {keyspace}")
        return connection


class Ordered(VerboseTest):
    extra = ("--verbose", "--memcached")

    def test_a_write_appears_as_a_request_and_on_every_replica(self):
        run("cli", "-p", self.cluster.port(2), "put", "x", "1")  # inside KV.ONCE
        version = self.expect(2, r"request +SET x 1: ok  keyspace=main level=linearizable "
                                 r"version=(\d+) path=log leader=\d client=127.0.0.1:\d+$")[1]
        for node in (1, 2, 3):
            self.expect(node, rf"apply +x = 1  keyspace=main version={version} .* leader=\d$")
        self.cluster.ask(3, "KV.AT", "sequential", "GET", "x")
        self.expect(3, rf"request +GET x: ok .* level=sequential version={version} path=local")
        with self.assertRaises(RespError):
            self.cluster.ask(1, "LPUSH", "x", "a")
        self.expect(1, "request +LPUSH x a: WRONGTYPE ")
        self.assertEqual(self.log(2).count("SET x 1"), 1)

    def test_transactions_scripts_and_other_protocols(self):
        client = self.connect(1)
        for command in ("MULTI", "SET a 1", "INCR b", "EXEC"):
            client.ask(*command.split())
        client.ask("EVAL", "for i = 1, 40 do redis.call('set', 'k' .. i, i) end", 1, "k1")
        urllib.request.urlopen(urllib.request.Request(
            f"http://127.0.0.1:{self.cluster.base + 2000}/v1/kv/web", b"2", method="PUT")).close()
        with socket.create_connection(("127.0.0.1", self.cluster.base + 3000)) as memcached:
            memcached.sendall(b"set cached 0 0 1\r\n3\r\n")
            self.assertEqual(memcached.recv(100), b"STORED\r\n")
        for request in ("MULTI: ok", "SET a 1: queued", r"EXEC: ok .* version=\d+", "EVAL k1: ok",
                        "SET web 2.*: ok", r"\S+ cached 3.*: ok"):
            self.expect(1, f"request +{request}")
        for key in ("a = 1", "b", "k16", r"\(more keys\)", "web", "cached"):
            self.expect(3, f"apply +{key} ")
        self.assertNotIn(" k17 ", self.log(3))

    def test_expired_keys_are_not_part_of_the_next_write(self):
        client = self.connect(1)
        client.ask("EVAL", "for i = 1, 20 do redis.call('set', 'old' .. i, i, 'px', 100) end", 0)
        wait_for(lambda: client.ask("GET", "old20") is None, "the expiry")
        client.ask("SET", "next", 1)
        for node in (1, 2, 3):
            write = self.expect(node, r"apply +next = 1  keyspace=main (version=\d+ )")
            expiry = self.expect(node, r"apply +old\d+ \(expired\)  keyspace=main$")
            self.assertLess(expiry.start(), write.start())
            self.assertNotRegex(self.log(node), f"apply +old.* {write[1]}")

    def test_an_expiry_appears_without_a_later_write(self):
        self.cluster.ask(1, "SET", "brief", 1, "PX", 100)
        self.expect(2, r"apply +brief \(expired\)  keyspace=main$")

    def test_publishing_is_left_out(self):
        client = self.connect(1)
        for command in ("PUBLISH", "SPUBLISH"):
            client.ask(command, "news", "hello")
        client.ask("GET", "published")
        self.expect(1, "request +GET published")
        self.assertNotIn("PUBLISH", self.log(1))

    def test_text_is_escaped_and_shortened(self):
        self.cluster.ask(1, "SET", "a\nforged\x1b[2J", "v" * 100_000)
        for node, kind in ((1, "request +SET"), (2, "apply +")):
            self.expect(node, kind + r' ?"a\\nforged\\x1b\[2J" (= )?v+\.\.\.v+ \(100000 bytes\)')
            self.assertNotIn("\x1b", self.log(node))

    def test_the_flag_lasts_until_the_cluster_starts_without_it(self):
        self.cluster.kill(3)
        self.cluster.restart(3)
        wait_for(lambda: self.cluster.ask(3, "SET", "restarted", 1), "a write")
        self.expect(3, "request +SET restarted")
        self.cluster.stop()
        self.cluster.start()
        self.cluster.ask(3, "SET", "quiet", 1)
        self.cluster.stop()
        self.assertNotIn("quiet", self.log(3))


class Leaderless(VerboseTest):
    def diverge(self, keyspace):
        one, two = self.connect(1, keyspace), self.connect(2, keyspace)
        one.ask("KV.FAULT", "cut", 1, "*")
        one.ask("SET", "k", "left")
        two.ask("SET", "k", "right")
        one.ask("KV.FAULT", "heal")

    def expect_anywhere(self, pattern):
        wait_for(lambda: any(re.search(pattern, self.log(node)) for node in (1, 2, 3)), pattern)

    def test_a_write_is_sent_and_received(self):
        self.connect(1, "fast").ask("KV.AT", "all", "SET", "x", "1")
        version = self.expect(1, r"request +SET x 1: ok  keyspace=fast level=all "
                                 r"version=(n1:\d+) replicas=3 ")[1]
        fields = rf"  keyspace=fast version={version} clock=\{{{version}\}}$"
        for node in (2, 3):
            self.expect(1, f"replicate x = 1 to node {node}{fields}")
            self.expect(node, f"receive +x = 1 from node 1{fields}")

    def test_a_conflict_and_the_repair_that_finds_it(self):
        self.diverge("fast")
        # Either write can win, because they may fall into the same millisecond.
        self.expect_anywhere(r"conflict +k = (left|right) of node (\d) lost to a concurrent write "
                             r"of node (?!\2)(\d)  keyspace=fast version=n\2:\d+ winner=n\3:\d+\n")
        self.expect_anywhere(r"repair +k = (left|right) to node \d \(hinted handoff\)")

    def test_a_read_repairs_the_replica_of_its_own_node(self):
        one, three = self.connect(1, "fast"), self.connect(3, "fast")
        for node in (1, 2):
            one.ask("KV.FAULT", "cut", node, 3, "oneway")
        one.ask("KV.AT", "quorum", "SET", "k", "new")
        self.expect(1, "replicate k = new to node 3")
        one.ask("KV.FAULT", "heal")
        self.assertEqual(three.ask("KV.AT", "all", "GET", "k"), "new")
        self.expect_anywhere(r"repair +k = new (from node \d \(read repair|to node 3 \()")

    def test_siblings_and_mergeable_values(self):
        for name in ("siblings", "merge"):
            wait_for(lambda name=name: self.cluster.ask(
                1, "KV.KEYSPACE", "CREATE", name, "leaderless", f"conflict={name}"), "a keyspace")
        self.connect(1, "merge").ask("KV.AT", "all", "SADD", "tags", "red")
        self.expect(2, r"receive +(tags = \{red\}|1 delta of tags) from node 1  keyspace=merge")
        self.diverge("siblings")
        self.expect_anywhere("conflict +k: .* kept as a sibling")


class Forwarded(VerboseTest):
    nodes = 4

    def test_the_client_s_node_names_the_one_that_ran_the_request(self):
        wait_for(lambda: self.cluster.ask(1, "KV.KEYSPACE", "ALTER", "main", "replicas=3"), "ALTER")

        def forwarding_nodes():
            for node in range(1, 5):
                self.cluster.ask(node, "SET", "x", node)
            return [node for node in range(1, 5) if "forwarded-to=" in self.log(node)]
        node = wait_for(forwarding_nodes, "a forwarded request")[0]
        self.expect(node, rf"request +SET x {node}: ok  keyspace=main level=linearizable "
                          rf"version=\d+ path=log forwarded-to=(?!{node})\d ")


class OwnProcess(unittest.TestCase):
    def setUp(self):
        self.dir = self.enterContext(tempfile.TemporaryDirectory(prefix="kvorum-test-"))
        self.port = free_base_port()

    def start(self, *args, **options):
        process = self.enterContext(subprocess.Popen(
            [BINARY, *map(str, args), "--verbose", "--data", f"{self.dir}/data"], text=True,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, **options))
        self.addCleanup(process.kill)
        run("ready", "-p", self.port, "--wait", DEADLINE)
        return process, self.enterContext(Connection(self.port))

    def start_server(self, *flags):
        return self.start("server", "--peers", f"127.0.0.1:{self.port}", "--port", self.port,
                          "--sentinel", 0, *flags)

    def flood(self, client):
        """Makes 10 MB of lines, far more than the pipe and the server's buffers hold."""
        for _ in range(50):
            client.send_raw(encode("GET", "k" * 70) * 1000)
            self.assertEqual([client.read() for _ in range(1000)], [None] * 1000)

    def test_no_password_appears_even_at_the_level_debug(self):
        server, client = self.start_server("--log-level", "debug")
        for command in (f"AUTH {SECRET}", f"AUTH ann {SECRET}", f"HELLO 2 AUTH ann {SECRET}",
                        f"ACL SETUSER bob on >{SECRET} ~* +@all", f"ACL SETUSR bob >{SECRET}",
                        f"CONFIG SET masterauth {SECRET}", f"MIGRATE h 1 k 0 9 AUTH {SECRET}",
                        f"KV.AT one AUTH {SECRET}", f"KV.ONCE 1 1 AUTH {SECRET}", SECRET,
                        f"EVAL return'{SECRET}' 1 k {SECRET}", f"EVAL x 9 {SECRET}",
                        f"SCRIPT LOAD return'{SECRET}'", "MULTI", f"AUTH {SECRET}",
                        f"CONFIG SET requirepass {SECRET}", "DISCARD", f"AUTH bob {SECRET}"):
            with contextlib.suppress(RespError):
                client.ask(*command.split())
        token = base64.b64encode(f"bob:{SECRET}".encode()).decode()
        with contextlib.suppress(urllib.error.HTTPError):
            urllib.request.urlopen(urllib.request.Request(
                f"http://127.0.0.1:{self.port + 2000}/v1/kv/web",
                headers={"Authorization": f"Basic {token}"})).close()
        server.terminate()
        log = server.stdout.read()
        for line in ("debug request   AUTH: ok", "debug request   ACL: ok", "GET web: ok",
                     "(unknown command): ERR", "has stopped"):
            self.assertIn(line, log)
        self.assertNotRegex(log, f"(?i){SECRET}|{token}")

    def test_a_reader_that_stops_blocks_nothing_and_learns_what_it_missed(self):
        server, client = self.start_server()
        self.flood(client)
        self.assertTrue(client.ask("KV.SEND", 1, "an ordinary line"))
        memory = dict(re.findall(r"(\w+):(\d+)", client.ask("INFO", "memory")))
        self.assertIn(int(memory["mem_clients_output"]), range(1 << 20, 2 << 20))
        lines = []
        while "lines dropped" not in (line := server.stdout.readline()):
            self.assertTrue(line)
            lines.append(line)
        self.assertEqual(sum("GET kkk" in one for one in lines) + int(line.split()[-1]), 50_000)
        self.assertIn("an ordinary line", "".join(lines))

    def test_the_server_stops_while_its_output_is_blocked(self):
        server, client = self.start_server()
        self.flood(client)
        server.terminate()
        self.assertEqual(server.wait(DEADLINE), 0)

    def test_cluster_start_shows_the_lines_of_all_nodes(self):
        cluster, client = self.start("cluster", "start", "--base-port", self.port)
        self.addCleanup(run, "cluster", "stop", "--data", f"{self.dir}/data", check=False)
        while not (line := cluster.stdout.readline()).startswith("Stop:"):
            self.assertTrue(line)
        client.ask("SET", "x", "1")
        applied = set()
        while len(applied) < 3:
            line = cluster.stdout.readline()
            self.assertRegex(line, r"^node \d  ")
            applied.update(re.findall(r"^node (\d)  \S+ info apply +x = 1", line))
        os.kill(cluster.pid, signal.SIGINT)
        self.assertEqual(cluster.wait(DEADLINE), 0)


if __name__ == "__main__":
    unittest.main(verbosity=2)
