"""With conflict=merge, logouts hold, and what has expired stays expired."""
# Test group: processes

import pathlib
import subprocess
import unittest

from harness import Connection, free_base_port, run, wait_for
from frontends.http_test import ask
from merge_harness import FAR, MERGING_MAIN, Merging, ask_all, pairs
from redis_source import Redis

HIT = ("redis.call('SET', KEYS[1], 0, 'PX', ARGV[1], 'NX') "
       "return redis.call('INCRBY', KEYS[1], ARGV[2])")
HOUR_MS = 3_600_000


def hit(connection, key, window_ms, amount=1):
    """One request to a rate limiter with fixed windows."""
    return connection.ask("EVAL", HIT, 1, key, window_ms, amount)


class Lifetimes(Merging):
    extra = MERGING_MAIN
    keyspace = "main"

    def setUp(self):
        super().setUp()
        wait_for(lambda: self.cluster.ask(1, "KV.KEYSPACE", "ALTER", "main", "conditions=local"),
                 "the option")
        for node in self.every():
            wait_for(lambda at=node: at.ask("SET", "ready", 1, "XX") is None, "local conditions")

    def wait_expired(self, connection, *keys):
        wait_for(lambda: not connection.ask("EXISTS", *keys), "the expiry")

    def let_time_pass(self, connection):
        """Later writes have later timestamps than earlier ones on other nodes."""
        connection.ask("SET", "timer", 1, "PX", 200)
        self.wait_expired(connection, "timer")

    def end_one_of_two_windows(self):
        """Afterwards `visitor` has 90 requests in an ended window, and 1 in an open one."""
        one, _, three = self.every()
        with self.isolated(3):
            hit(three, "visitor", 100, 90)
            hit(one, "visitor", HOUR_MS)
            self.wait_expired(three, "visitor")
        self.wait_equal()
        wait_for(lambda: all(node.ask("GET", "visitor") == "1" for node in self.every()),
                 "only the open window to count")

    def test_expired_fields_and_members_stay_expired(self):
        one, _, three = self.every()
        keys = ("session", "roles", "window")
        with self.isolated(3):
            ask_all(three, "HSET session visits 1", "SADD roles guest")
            ask_all(one, "HSET session admin yes", "SADD roles admin")
            one.ask("ZADD", "window", *(word for i in range(2000) for word in (i, f"old{i}")))
            ask_all(one, *(f"PEXPIRE {key} 100" for key in keys))
            self.wait_expired(one, *keys)
            three.ask("ZADD", "window", 1, "new")
            ask_all(three, *(f"EXPIRE {key} 3600" for key in keys))
        self.wait_equal()
        expected = {"HGETALL session": ["visits", "1"], "HEXISTS session admin": 0,
                    "SMEMBERS roles": ["guest"], "SCARD roles": 1,
                    "ZRANGE window 0 -1": ["new"], "ZCARD window": 1}
        for node in self.every():
            wait_for(lambda at=node: ask_all(at, *expected) == list(expected.values()),
                     "only the elements with the long TTL")
        self.assertEqual(ask_all(one, "HSETNX session admin no", "PERSIST roles", "SMEMBERS roles"),
                         [1, 1, ["guest"]])

    def test_a_logout_wins_over_an_earlier_save_but_not_a_later_one(self):
        self.write_everywhere(1, "SET early a EX 3600", "SET late a EX 3600")
        one, _, three = self.every()
        with self.isolated(3):
            ask_all(three, "SET early b EX 3600", "SET unseen b")
            self.let_time_pass(one)
            self.assertEqual(ask_all(one, "DEL early late", "DEL unseen"), [2, 0])
            self.let_time_pass(three)
            ask_all(three, "EXPIRE early 3600", "SET late b EX 3600")
        self.wait_equal()
        for node in self.every():
            self.assertEqual(node.ask("MGET", "early", "unseen", "late"), [None, None, "b"])
        lost = {pairs(loss)["lost"] for node in self.every()
                for loss in node.ask("KV.CONFLICTS", "early")}
        self.assertEqual(lost, {"b"})

    def test_an_expired_code_stays_expired_and_a_timely_renewal_holds(self):
        self.write_everywhere(1, "SET session a EX 3600")
        one, _, three = self.every()
        with self.isolated(3):
            ask_all(three, "SET code older EX 3600", f"PEXPIREAT session {FAR}")
            self.let_time_pass(one)
            ask_all(one, "SET code secret PX 100", "PEXPIRE session 100")
            self.wait_expired(one, "code", "session")
            self.assertEqual(one.ask("EXPIRE", "session", 60), 0)
        self.wait_equal()
        for node in self.every():
            self.assertEqual(ask_all(node, "GET code", "GET session", "PEXPIRETIME session"),
                             [None, "a", FAR])

    def test_no_command_sees_an_ended_window(self):
        self.end_one_of_two_windows()
        one, two, three = self.every()
        self.assertEqual(ask_all(two, "STRLEN visitor", "GETRANGE visitor 0 -1",
                                 "BITCOUNT visitor", "KV.AT all GET visitor"), [1, "1", 3, "1"])
        self.assertEqual(ask(self.cluster, 2, "GET", "/v1/kv/visitor").body, b"1")
        self.assertEqual(ask_all(three, "MULTI", "INCR visitor", "GET visitor", "EXEC")[-1],
                         [2, "2"])
        self.assertEqual(one.ask("KV.AT", "all", "INCRBYFLOAT", "visitor", "0.5"), "2.5")
        self.assertGreater(one.ask("TTL", "visitor"), 3000)

    def test_backup_and_export_leave_out_an_ended_window(self):
        self.end_one_of_two_windows()
        file = pathlib.Path(self.cluster.dir) / "file"
        run("export", file, "-p", self.cluster.port(2))
        self.assertEqual(Redis(self, snapshot=file).client.ask("GET", "visitor"), "1")
        file = file.with_name("backup")
        run("backup", "-p", self.cluster.port(2), "--out", file)
        data, port = file.with_name("new"), free_base_port(1)
        run("restore", file, "--data", data, "--nodes", 1, "--base-port", port)
        self.addCleanup(run, "cluster", "stop", "--data", data)
        run("cluster", "start", "--data", data, "--detach")
        restored = self.enterContext(Connection(port))
        self.assertEqual(wait_for(lambda: restored.ask("GET", "visitor"), "the key"), "1")
        self.assertEqual(restored.ask("INCR", "visitor"), 2)
        self.assertGreater(restored.ask("TTL", "visitor"), 3000)

    def test_an_export_fails_while_a_key_has_two_ttls(self):
        one, _, three = self.every()
        with self.isolated(3):
            hit(three, "visitor", HOUR_MS)
            hit(one, "visitor", 2 * HOUR_MS)
        self.wait_equal()
        export = ("export", pathlib.Path(self.cluster.dir) / "file", "-p", self.cluster.port(2))
        done = run(*export, check=False)
        self.assertEqual(done.returncode, 1)
        self.assertIn("1 key with several TTLs", done.stdout + done.stderr)
        redis_cli = ["redis-cli", "-p", str(self.cluster.port(2)), "--rdb", export[1]]
        self.assertEqual(subprocess.run(redis_cli, capture_output=True, check=False).returncode, 1)
        one.ask("KV.AT", "all", "PEXPIRE", "visitor", HOUR_MS)
        run(*export)
        subprocess.run(redis_cli, capture_output=True, check=True)

    def test_600_windows_leave_a_counter_small_while_a_replica_is_down(self):
        one, two, _ = self.every()
        self.cluster.kill(3)
        for node in (one, two):
            node.ask("KV.LEVEL", "quorum")
        for window in range(600):
            first, second = (one, two) if window % 2 else (two, one)
            hit(first, "visitor", HOUR_MS)
            second.ask("INCR", "visitor")
            second.ask("PEXPIRE", "visitor", 1)
            while second.ask("EXISTS", "visitor"):
                pass
        hit(one, "visitor", HOUR_MS)
        self.assertLess(one.ask("MEMORY", "USAGE", "visitor"), 2000)


if __name__ == "__main__":
    unittest.main()
