"""A user that is limited to one database learns nothing of another, through any protocol."""
# Test group: check

import base64
import http.client
import pathlib
import socket
import unittest

from harness import (DEADLINE, ClusterTest, Connection, RespError, encode, free_base_port, run,
                     wait_for)

HTTP, MEMCACHED, THREE_BYTE = 2000, 3000, 4000  # above the port of Redis clients
DENIED = "NOPERM No permissions to access database"


class DatabaseRules(ClusterTest):
    extra = ("--databases", 3, "--memcached", "--three-byte")

    def setUp(self) -> None:
        super().setUp()
        self.admin = self.enterContext(self.cluster.connect(1))
        wait_for(lambda: self.admin.ask("ACL", "SETUSER", "shop", "on", ">pw", "~*", "&*", "+@all",
                                        "db=1"), "the cluster version")
        self.admin.ask("MSET", "secret", "hidden", "x", "7")
        self.shop = self.log_in(self.cluster.port(2))
        self.shop.ask("SELECT", 1)
        self.shop.ask("SET", "mine", "own")

    def log_in(self, port: int) -> Connection:
        connection = self.enterContext(Connection(port))
        connection.ask("AUTH", "shop", "pw")
        return connection

    def talk(self, offset: int, request: bytes) -> bytes:
        address = ("127.0.0.1", self.cluster.port(2) + offset)
        with socket.create_connection(address, timeout=DEADLINE) as sock:
            sock.sendall(request)
            sock.shutdown(socket.SHUT_WR)
            with sock.makefile("rb") as file:
                return file.read()

    def expect_limited(self, port: int) -> None:
        client = self.log_in(port)
        for command in (("GET", "secret"), ("KEYS", "*"), ("SELECT", 2), ("FLUSHALL",), ("SYNC",),
                        ("KV.BACKUP", "START")):
            with self.assertRaisesRegex(RespError, DENIED):
                client.ask(*command)
        client.ask("SELECT", "db1")
        self.assertEqual(client.ask("KEYS", "*"), ["mine"])

    def test_resp_before_and_after_a_restart_and_a_restore(self) -> None:
        self.expect_limited(self.cluster.port(3))
        self.cluster.kill(3)
        self.cluster.restart(3)
        wait_for(lambda: self.cluster.ask(3, "GET", "x"), "the restart")
        self.expect_limited(self.cluster.port(3))
        backup, data = (pathlib.Path(self.cluster.dir) / name for name in ("backup", "restored"))
        port = free_base_port(1)
        wait_for(lambda: run("backup", "-p", self.cluster.port(1), "--out", backup,
                             check=False).returncode == 0, "a complete backup")
        run("restore", backup, "--data", data, "--nodes", 1, "--base-port", port)
        self.addCleanup(run, "cluster", "stop", "--data", data)
        run("cluster", "start", "--data", data, "--detach")
        self.expect_limited(port)

    def test_no_command_shows_a_key_or_value_of_another_database(self) -> None:
        """Every private key and value contains `hidden`, except the name `secret`."""
        owner, subscriber, blocked = (self.enterContext(self.cluster.connect(2)) for _ in range(3))
        owner.ask("CONFIG", "SET", "slowlog-log-slower-than", 0, "slowlog-max-len", 100_000)
        owner.ask("KV.POLICY", "SET", "main", "hidden:", "prefix")
        subscriber.ask("SUBSCRIBE", "__keyspace@0__:hidden:1")
        blocked.send("BLPOP", "hidden:list", 0)
        owner.ask("EVAL", "return redis.call('SET', 'hidden:script', 'hidden')", 0)
        for keyspace in ("main", "db2", "fast"):
            # The last command selects the user's database before the others have been answered.
            commands = [("SELECT", keyspace), ("MSET", "secret", "hidden"), ("SET", "hidden:1", 1),
                        ("GET", "hidden:1"), ("SELECT", 1)]
            owner.send_raw(b"".join(encode(*command) for command in commands))
            for _ in commands:
                self.assertNotIsInstance(owner.read(), RespError)
        waiting = {"wait", "waitaof", *owner.ask("ACL", "CAT", "blocking")}
        arguments = ((), ("secret",), ("*",), (0,), (100_000,), ("main",), ("everything",),
                     ("secret", 0), ("secret", "secret"), ("main", "secret"))
        for name in sorted(set(owner.ask("COMMAND", "LIST")) - waiting):
            requests = b"".join(encode(*name.split("|"), *more) for more in arguments)
            for select in (b"", encode("SELECT", 1)):
                replies = self.talk(0, encode("AUTH", "shop", "pw") + select + requests)
                self.assertTrue(replies.startswith(b"+OK"), name)
                self.assertNotIn(b"hidden", replies, name)
        self.assertEqual(self.admin.ask("GET", "secret"), "hidden")

    def test_a_function_keeps_no_data_for_a_caller_in_another_database(self) -> None:
        self.admin.ask("FUNCTION", "LOAD", "#!lua name=lib\nlocal last = 'none'\n"
                       "redis.register_function('swap', function(keys) local previous = last "
                       "last = redis.call('GET', keys[1]) return previous end)")
        self.admin.ask("FCALL", "swap", 1, "secret")
        self.assertEqual(self.shop.ask("FCALL", "swap", 1, "mine"), "none")

    def test_blocked_clients_fail_when_they_lose_their_database(self) -> None:
        self.shop.ask("XGROUP", "CREATE", "events", "g", "$", "MKSTREAM")
        clients = []
        for command in ("XREAD BLOCK 0 STREAMS events $", "BLMOVE jobs done LEFT LEFT 0",
                        "XREADGROUP GROUP g c BLOCK 0 STREAMS events >", "BZPOPMIN ranks 0"):
            clients.append(self.log_in(self.cluster.port(2)))
            clients[-1].ask("SELECT", 1)
            clients[-1].send(*command.split())
        wait_for(lambda: "blocked_clients:4" in self.shop.ask("INFO", "clients"), "the clients")
        for command in ("ACL SETUSER shop db=2", "SELECT 1", "XADD events * f hidden",
                        "RPUSH jobs hidden", "ZADD ranks 1 hidden"):
            self.admin.ask(*command.split())
        for client in clients:
            self.assertIn(DENIED, str(client.read()))

    def test_notifications_and_monitor(self) -> None:
        self.admin.ask("CONFIG", "SET", "notify-keyspace-events", "KEA")
        subscriber, monitor = (self.log_in(self.cluster.port(node)) for node in (3, 1))
        subscriber.ask("PSUBSCRIBE", "*")
        monitor.ask("MONITOR")
        self.admin.ask("SET", "secret", "changed")
        self.admin.ask("SELECT", 1)
        self.admin.ask("SET", "mine", "changed")
        self.assertEqual(subscriber.read(), ["pmessage", "*", "__keyspace@1__:mine", "set"])
        self.assertIn('"SET" "mine"', monitor.read())

    def test_http(self) -> None:
        self.admin.ask("KV.POLICY", "SET", "main", "secret:", "prefix")
        self.admin.ask("GET", "secret:1")
        connection = http.client.HTTPConnection("127.0.0.1", self.cluster.port(2) + HTTP,
                                                timeout=DEADLINE)
        self.addCleanup(connection.close)
        login = {"Authorization": "Basic " + base64.b64encode(b"shop:pw").decode()}

        def get(path: str, headers: dict[str, str]) -> tuple[int, str]:
            connection.request("GET", path, headers=headers)
            response = connection.getresponse()
            return response.status, response.read().decode()

        for path in ("/v1/kv/secret", "/v1/kv", "/v1/keys", "/v1/replicas/secret",
                     "/v1/kv/secret?keyspace=2", "/get?key=secret", "/get-prefix?key=s"):
            # The connection has another user and another keyspace before each request.
            self.assertEqual(get("/v1/kv/secret", {}), (200, "hidden"))
            for _ in range(2):
                status, body = get(path, login)
                self.assertEqual(status, 403, f"{path}: {body}")
                self.assertEqual(get("/v1/kv/mine?keyspace=1", login), (200, "own"))
        for path in ("/v1/status", "/v1/advice", "/v1/cluster", "/v1/policies/prefixes",
                     "/metrics", "/readyz"):
            status, body = get(path, login)
            self.assertEqual(status, 200, f"{path}: {body}")
            self.assertNotIn("secret:", body)

    def test_protocols_without_a_login_have_the_rules_of_default(self) -> None:
        reads = ((MEMCACHED, b"get secret\r\n", b"hidden"), (THREE_BYTE, b"gx", b"7"),
                 (THREE_BYTE, b"d", b"A"), (0, b"GET secret\r\n", b"hidden"))
        for offset, request, value in reads:
            self.assertIn(value, self.talk(offset, request))
        self.admin.ask("ACL", "SETUSER", "default", "db=1")
        for offset, request, value in (*reads, (MEMCACHED, b"flush_all\r\n", b"OK")):
            reply = self.talk(offset, request)
            self.assertIn(b"NOPERM", reply)
            self.assertNotIn(value, reply)


if __name__ == "__main__":
    unittest.main()
