"""Users and passwords as their clients meet them: redis-cli, redis-py, curl, and kvorum itself.

What each command needs is compared with Debian's redis-server.
"""
# Test group: everyday

import http.client
import os
import random
import re
import shutil
import subprocess
import tempfile
import unittest
from unittest import mock

from redis_api import redis_commands as commands
from harness import (BINARY, Cluster, ClusterTest, Connection, RespError, free_base_port,
                     needs_redis_7_0, run, wait_for)

import redis  # where the harness told Python to look, too

PASSWORD = "correct horse"
# A flush needs access to all keys here. Redis checks the options of SORT only when it runs.
STRICTER = ("FLUSHDB", "FLUSHALL", "SORT", "SORT_RO")
# They have no STORE here.
ONLY_READ = ("georadius", "georadiusbymember")


def said(connection, *args):
    """The reply, or the text of the error."""
    try:
        return connection.ask(*args)
    except RespError as error:
        return str(error)


class SameAsRedis(ClusterTest):
    nodes = 1
    maxDiff = None

    def setUp(self):
        super().setUp()
        folder = tempfile.mkdtemp(prefix="kvorum-redis-")
        self.addCleanup(shutil.rmtree, folder)
        self.port = port = free_base_port(1)
        server = subprocess.Popen(
            ["redis-server", "--port", str(port), "--bind", "127.0.0.1", "--dir", folder,
             "--save", ""], stdout=subprocess.DEVNULL)
        self.addCleanup(server.wait)
        self.addCleanup(server.terminate)
        self.theirs = wait_for(lambda: Connection(port), "redis-server")
        self.addCleanup(self.theirs.close)
        self.ours = self.cluster.connect(1)
        self.addCleanup(self.ours.close)
        wait_for(lambda: self.ours.ask("ACL", "SETUSER", "x") == "OK", "users")
        self.ours.ask("ACL", "DELUSER", "x")

    def both(self, *args):
        return said(self.ours, *args), said(self.theirs, *args)

    @needs_redis_7_0
    def test_categories(self):
        names = [name for name in self.ours.ask("COMMAND", "LIST")
                 if not name.startswith("kv.") and "|" not in name]
        different = []
        for name in names:
            ours, theirs = (connection.ask("COMMAND", "INFO", name)[0]
                            for connection in (self.ours, self.theirs))
            if theirs and name not in ONLY_READ and sorted(ours[6]) != sorted(theirs[6]):
                different.append((name, ours[6], theirs[6]))
        self.assertEqual(different, [])
        self.assertGreater(len(names), 100)
        self.assertEqual(*self.both("ACL", "CAT"))

    @needs_redis_7_0
    def test_rights(self):
        rng = random.Random(1)
        rules = [("~*", "+@all"), ("%R~*", "+@all"), ("%W~*", "+@all"), ("+@all",),
                 ("~*", "+@read"), ("~*", "+@write", "-@slow"), ("~*", "+@fast", "-@string"),
                 ("%R~*", "+@read", "(~* +set +del)")]
        different = {}
        for rule in rules:
            mine, right = self.both("ACL", "SETUSER", "u", "reset", "on", *rule)
            self.assertEqual((mine, right), ("OK", "OK"), rule)
            for _ in range(400):
                line = [str(word) for word in commands.make(rng, list(commands.TEMPLATES))]
                if line[0].upper() in STRICTER or line[0].lower() in ONLY_READ:
                    continue
                mine, right = self.both("ACL", "DRYRUN", "u", *line)
                right = right.replace("This user", "User u")  # the text since Redis 7.2
                if mine != right and not self.makes_no_sense(mine, line):
                    different.setdefault(line[0], f"{rule} {line}: {mine}, and Redis {right}")
        self.assertEqual(list(different.values()), [])

    def test_log(self):
        """What a user was refused, alone, in a transaction and in a script."""
        logs = []
        for admin, port in ((self.ours, self.cluster.port(1)), (self.theirs, self.port)):
            wait_for(lambda to=admin: to.ask("ACL", "SETUSER", "bob", "on", ">pw", "~in*", "+@all",
                                             "-@admin", "-incr") == "OK", "a user")
            with Connection(port) as bob:
                bob.ask("AUTH", "bob", "pw")
                for line in (("EVAL", "redis.pcall('GET', 'out') redis.pcall('INCR', 'in') "
                              "return redis.call('GET', 'out')", 0),
                             ("MULTI",), ("GET", "out"), ("INCR", "in"), ("EXEC",), ("GET", "out"),
                             ("EVAL", "return 1", 1, "out"), ("CONFIG", "GET", "x")):
                    said(bob, *line)
            entries = [dict(zip(one[::2], one[1::2])) for one in admin.ask("ACL", "LOG")]
            logs.append(sorted([entry[word] for word in
                                ("context", "reason", "object", "count", "username")]
                               for entry in entries))
        self.assertEqual(*logs)
        self.assertEqual(len(logs[0]), 6)

    def makes_no_sense(self, mine, line):
        """Redis judges such commands all the same, and its own way."""
        return mine.startswith("ERR") or str(said(self.theirs, *line)).startswith("ERR")

    def words(self, reply):
        """Redis tells commands in an order of its own, and of a flag that is not known here."""
        words = re.findall(r"[^\s,'\[\]]+", str(reply))
        return sorted(word for word in words if word != "sanitize-payload")

    def test_grammar(self):
        for rules in (["on", ">pw", "~cache:*", "+get", "+set"], ["nopass", "allkeys", "-@all"],
                      ["%R~a:*", "%W~b:*", "&ch:*", "+@read", "-get", "+client|id", "(+set ~x*)"],
                      ["+foo"], ["+@foo"], ["+client|foo"], ["~*", "~a"], ["%Q~a"], ["(+get"],
                      ["(on)"], ["#abc"], ["<absent"], ["blah"], ["off", "resetpass"]):
            mine, right = self.both("ACL", "SETUSER", "g", "reset", *rules)
            if "<" not in rules[0] and "#" not in rules[0]:  # no password is repeated here
                self.assertEqual(mine, right)
            self.assertEqual(mine == "OK", right == "OK")
            for question in (("GETUSER", "g"), ("LIST",)):
                mine, right = map(self.words, self.both("ACL", *question))
                self.assertEqual(mine, right)


class Closed(unittest.TestCase):
    """A cluster that asks for a password from its first moment on."""

    def setUp(self):
        environment = mock.patch.dict(os.environ, KVORUM_PASSWORD=PASSWORD)
        environment.start()
        self.addCleanup(environment.stop)
        self.cluster = Cluster(3, "--requirepass")
        self.addCleanup(self.cluster.destroy)

    def client(self, node, **login):
        return redis.Redis(port=self.cluster.port(node), socket_timeout=20, **login)

    def test_everybody_logs_in(self):
        with self.assertRaises(redis.AuthenticationError):
            self.client(1).get("a")
        admin = self.client(1, password=PASSWORD)
        self.assertTrue(admin.acl_setuser("cache", enabled=True, passwords=["+pw"],
                                          keys=["cache:*"], categories=["+@read"]))
        admin.set("cache:1", "one")
        admin.set("other", "two")
        user = self.client(2, username="cache", password="pw")
        self.assertEqual(user.get("cache:1"), b"one")
        for refused in (lambda: user.get("other"), lambda: user.set("cache:1", "x"),
                        lambda: user.pipeline().get("other").execute(), user.flushall):
            with self.assertRaises((redis.exceptions.NoPermissionError,
                                    redis.exceptions.ExecAbortError)):
                refused()
        log = self.client(2, password=PASSWORD).acl_log()
        self.assertEqual(log[0]["username"], "cache")
        self.assertIn("cache", admin.acl_users())
        self.assertEqual(admin.acl_getuser("cache")["keys"], ["~cache:*"])
        self.assertEqual(self.curl("-u", "cache:pw", "/v1/kv/cache%3A1"), ("200", "one"))
        bearer = ("-H", "Authorization: Bearer cache:pw")
        self.assertEqual(self.curl(*bearer, "/v1/kv/other")[0], "403")
        self.assertEqual(self.curl("/v1/kv/cache%3A1")[0], "401")
        self.assertEqual(self.curl("-u", "cache:no", "/v1/kv/cache%3A1")[0], "401")
        self.assertEqual(self.curl("/healthz")[0], "200")
        self.assertEqual(self.curl("/readyz")[0], "200")
        self.assertEqual(self.curl("/metrics")[0], "401")
        admin.acl_deluser("cache")
        with self.assertRaises(redis.RedisError):
            user.get("cache:1")
            user.get("cache:1")

    def test_a_large_http_body_is_stored_only_after_a_login(self):
        path = os.path.join(self.cluster.dir, "body")
        with open(path, "w", encoding="utf-8") as file:
            file.write("v" * 3_000_000)
        put = ("-X", "PUT", "--data-binary", f"@{path}", "/v1/kv/large")
        self.assertEqual(self.curl(*put)[0], "401")
        self.assertEqual(self.curl("-u", "default:wrong", *put)[0], "401")
        admin = self.client(1, password=PASSWORD)
        self.assertEqual(admin.strlen("large"), 0)
        self.assertLess(int(self.curl("-u", f"default:{PASSWORD}", *put)[0]), 300)
        self.assertEqual(admin.strlen("large"), 3_000_000)

    def test_a_replaced_password_fails_on_an_open_http_connection(self):
        admin = self.client(2, password=PASSWORD)
        admin.execute_command("ACL", "SETUSER", "web", "on", ">old", "~*", "+@all")
        self.addCleanup(admin.execute_command, "ACL", "DELUSER", "web")
        web = http.client.HTTPConnection("127.0.0.1", self.cluster.base + 2002, timeout=30)
        self.addCleanup(web.close)

        def put(password):
            web.request("PUT", "/v1/kv/web", "v", {"Authorization": f"Bearer web:{password}"})
            with web.getresponse() as response:
                response.read()
                return response.status

        self.assertEqual(put("old"), 204)
        admin.execute_command("ACL", "SETUSER", "web", "resetpass", ">new")
        self.assertEqual([put("old"), put("old"), put("new")], [401, 401, 204])

    def curl(self, *args):
        *flags, path = args
        done = subprocess.run(
            ["curl", "-s", "-w", "\n%{http_code}", *flags,
             f"http://127.0.0.1:{self.cluster.base + 2002}{path}"],
            capture_output=True, text=True, check=True)
        body, status = done.stdout.rsplit("\n", 1)
        return status, body

    def test_the_cli_writes_after_a_change_of_user(self):
        script = "acl setuser bob on >pw ~* +@all\nset a 1\nauth bob pw\nset a 2\n"
        self.assertEqual(run("cli", "-p", self.cluster.port(1), input=script).stdout, "OK\n" * 4)

    def test_failed_logins_are_counted(self):
        self.curl("-u", "default:wrong", "/v1/kv/a")
        metrics = self.curl("-u", f"default:{PASSWORD}", "/metrics")[1]
        self.assertRegex(metrics, r"(?m)^kvorum_failed_logins_total\S* 1$")
        self.assertRegex(metrics, r"(?m)^kvorum_peer_port_unauthenticated\S* 0$")

    def test_own_programs(self):
        port = self.cluster.port(1)
        self.assertEqual(run("cli", "-p", port, "set", "a", "1").stdout, "OK\n")
        status = run("cluster", "status", "--data", self.cluster.data).stdout
        self.assertEqual(status.count(" up "), 3, status)
        run("bench", f"127.0.0.1:{port}", "--duration", "100ms", "--warm-up", "0ms", "--quiet")
        self.cluster.kill(3)
        self.cluster.restart(3)
        secret = os.path.join(self.cluster.dir, "secret")
        with open(secret, "w", encoding="utf-8") as file:
            file.write(PASSWORD + "\n")
        without = {k: v for k, v in os.environ.items() if k != "KVORUM_PASSWORD"}
        for more, good in (({}, False), ({"KVORUM_PASSWORD": "wrong"}, False),
                           ({"KVORUM_PASSWORD_FILE": secret}, True),
                           ({"KVORUM_PASSWORD_FILE": secret + "-not-there"}, False)):
            done = subprocess.run([BINARY, "cli", "-p", str(port), "get", "a"], text=True,
                                  capture_output=True, env={**without, **more}, check=False)
            self.assertEqual(done.returncode == 0, good, (more, done))
            self.assertNotIn("wrong", done.stdout + done.stderr)
        self.no_secret_is_told()

    def no_secret_is_told(self):
        for folder, _, files in os.walk(self.cluster.data):
            for name in files:
                with open(os.path.join(folder, name), "rb") as file:
                    self.assertNotIn(PASSWORD.encode(), file.read(), name)
        for node in (1, 2, 3):
            with open(f"/proc/{self.cluster.pid(node)}/cmdline", "rb") as file:
                self.assertNotIn(PASSWORD.encode(), file.read())
        info = self.client(1, password=PASSWORD).execute_command("INFO")
        self.assertNotIn(PASSWORD, str(info))


if __name__ == "__main__":
    unittest.main(verbosity=2)
