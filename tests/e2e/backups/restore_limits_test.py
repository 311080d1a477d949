"""kvorum import --only-db compares the source with the destination's limits before it deletes."""
# Test group: processes

import pathlib
import re
import tempfile
import unittest

from harness import ClusterTest, RespError, run
from backups.import_complete_test import FUTURE, key
from backups.import_test import rdb_file, read_raw
from resources.memory_share_test import MB, LimitedCluster, unenforced_limit
from placement_harness import place
from redis_source import send_all


class RestoreTest(ClusterTest):
    nodes = 1
    extra = ("--databases", 3)

    def setUp(self):
        super().setUp()
        self.file = pathlib.Path(self.cluster.dir) / "backup"
        self.client = self.database(2)

    def database(self, name, node=1):
        client = self.enterContext(self.cluster.connect(node, 60))
        client.ask("SELECT", name)
        return client

    def alter(self, *options):
        self.client.ask("KV.KEYSPACE", "ALTER", "db2", *options)

    def used(self):
        return int(re.search(r"keyspace=db2,.*?used_memory=(\d+)",
                             self.client.ask("INFO", "limits"))[1])

    def fill(self, count, size=1000, client=None):
        send_all(client or self.client, [("SET", f"k{i}", "v" * size) for i in range(count)])

    def back_up(self):
        run("backup", "-p", self.cluster.port(1), self.file)

    def arguments(self, node=1):
        return ["import", self.file, "--only-db=2", "--replace", "-p", str(self.cluster.port(node))]

    def restore(self, *flags, node=1):
        self.assertIn("no differences", run(*self.arguments(node), "--verify", *flags).stdout)

    def refusal(self, *flags):
        digest = self.client.ask("KV.DIGEST")
        done = run(*self.arguments(), *flags, check=False)
        self.assertEqual(done.returncode, 2, done.stderr)
        self.assertIn("Nothing was written", done.stderr)
        self.assertEqual(self.client.ask("KV.DIGEST"), digest)
        return done.stderr

    def run_as_shop(self):
        url = f"redis://shop:pw@127.0.0.1:{self.cluster.port(1)}"
        return run(*self.arguments()[:-2], "-u", url, check=False).stderr

    def follow_advice(self, text, pattern):
        self.assertEqual(self.client.ask(*re.search(pattern, text)[0].split()), "OK")


class FullDatabases(RestoreTest):
    def expect_full(self):
        with self.assertRaisesRegex(RespError, "OOM"):
            self.client.ask("SET", "more", 1)

    def test_one_that_a_large_value_has_filled(self):
        self.alter("maxmemory=200kb")
        self.fill(180)
        self.client.ask("SET", "report", "v" * 100_000)
        self.expect_full()
        self.back_up()
        self.restore()

    def test_one_that_a_long_command_has_filled(self):
        self.alter("maxmemory=100kb")
        self.client.ask("MSET", *(part for i in range(300) for part in (i, "v" * 500)))
        self.expect_full()
        self.back_up()
        self.restore()
        self.client.ask("FLUSHDB")
        self.restore()

    def overfill_with_entries(self, name, count, excess):
        send_all(self.client, [("XADD", name, f"1-{i + 1}", "a", 1) for i in range(count)])
        self.alter(f"maxmemory={self.used() - excess}")
        self.back_up()

    def test_the_requests_of_the_last_transaction_must_fit_into_client_memory(self):
        self.client.ask("CONFIG", "SET", "maxmemory-clients", "4mb")
        self.overfill_with_entries("orders:eu-west-1:tenant-4711:events", 50_000, 480_000)
        self.follow_advice(self.refusal(), r"KV.KEYSPACE ALTER \S+ \S+")
        self.restore()
        self.alter(f"maxmemory={self.used() - 58_000}")  # just within the limit
        self.back_up()
        self.restore()

    def test_the_last_transaction_has_a_limited_number_of_commands(self):
        self.overfill_with_entries("s", 110_000, 1_300_000)
        self.assertIn("KV.KEYSPACE ALTER", self.refusal())

    def test_one_at_the_shared_limit(self):
        self.client.ask("CONFIG", "SET", "maxmemory", "300kb")
        self.fill(100, client=self.database(1))
        with self.assertRaisesRegex(RespError, "OOM"):
            for i in range(1000):
                self.client.ask("RPUSH", f"queue{i % 3}", "j" * 999)
        self.back_up()
        self.restore()

    def test_the_computed_size_of_each_type_is_close_and_never_too_low(self):
        names = [f"{i:0{i % 200}}" for i in range(400)]
        for writes in (
                [("SET", name, name, "PXAT", FUTURE) for name in names],
                [("RPUSH", "k", *names)], [("SADD", "k", *names)],
                [("ZADD", "k", 1.5, name) for name in names],
                [("HSET", "k", name, name) for name in names],
                [("HSETEX", "k", "PXAT", FUTURE, "FIELDS", 1, name, "v") for name in names],
                [*(("XADD", "k", "*", name, "v") for name in names),
                 ("XGROUP", "CREATE", "k", "g", 0),
                 ("XREADGROUP", "GROUP", "g", "c", "STREAMS", "k", ">")],
                [("SETBIT", "k", bit * 9001, 1) for bit in (*range(500, 600), 7, 0)]):
            with self.subTest(writes[0][0]):
                self.alter("maxmemory=0")
                send_all(self.client, [("FLUSHDB",), *writes])
                self.back_up()
                self.restore()
                used = self.used()
                self.alter("maxmemory=1")
                computed = re.search(r"needs ([\d,]+) bytes", self.refusal())[1].replace(",", "")
                self.assertIn(int(computed) - used, range(6))


class Refusals(RestoreTest):
    def setUp(self):
        super().setUp()
        self.fill(300)
        self.back_up()
        send_all(self.client, [("FLUSHDB",), ("SET", "later", 1)])

    def test_the_printed_alter_makes_room(self):
        for policy in ("noeviction", "allkeys-lru"):
            self.client.ask("FLUSHDB")
            self.client.ask("SET", "later", 1)
            self.alter("maxmemory=200kb", f"maxmemory-policy={policy}")
            text = self.refusal()
            self.assertIn("the maxmemory of db2 is 204,800 bytes", text)
            self.follow_advice(text, r"KV.KEYSPACE ALTER \S+ \S+")
            self.restore()

    def test_other_databases_lose_no_key_to_the_shared_limit(self):
        other = self.database(1)
        self.fill(300, client=other)
        self.client.ask("CONFIG", "SET", "maxmemory", "500kb", "maxmemory-policy", "allkeys-lru")
        self.assertIn("KV.KEYSPACE CREATE db9 maxmemory=", self.refusal("--map-db=2=9"))
        self.follow_advice(self.refusal(), r"CONFIG SET maxmemory \S+")
        self.restore()
        self.assertEqual(other.ask("DBSIZE"), 300)

    def test_a_value_above_the_size_limit(self):
        size = (16 << 20) + 1
        self.file.write_bytes(rdb_file(b"\xfe\2" + key("small") + b"\1\4list\1\x80"
                                       + size.to_bytes(4, "big") + b"v" * size))
        self.follow_advice(self.refusal(), r"CONFIG SET proto-max-bulk-len \d+")
        self.restore()

    def test_a_user_that_may_delete_but_not_write(self):
        self.client.ask("ACL", "SETUSER", "shop", "on", ">pw", "~*", "+@all", "-set", "db=2")
        self.assertRegex(self.run_as_shop(), "NOPERM.*Nothing was written")
        self.assertEqual(self.client.ask("KEYS", "*"), ["later"])

    def test_a_denial_during_the_import_points_to_the_permissions(self):
        self.client.ask("FLUSHDB")
        self.client.ask("ACL", "SETUSER", "shop", "on", ">pw", "~*", "+@all", "-set")
        self.assertRegex(self.run_as_shop(), "NOPERM.*Check the user's permissions")

    def test_a_user_without_transactions_is_checked_or_warned(self):
        self.client.ask("ACL", "SETUSER", "shop", "on", ">pw", "~*", "+@all", "-multi", "-set")
        self.assertRegex(self.run_as_shop(), "NOPERM.*Nothing was written")
        self.assertEqual(self.client.ask("KEYS", "*"), ["later"])
        for rule, warns in (("+set", False), ("-acl", True)):
            self.client.ask("ACL", "SETUSER", "shop", rule)
            self.assertEqual("cannot check its permissions" in self.run_as_shop(), warns)
            self.assertEqual(self.client.ask("DBSIZE"), 300)

    def test_permissions_are_checked_in_a_keyspace_without_transactions(self):
        self.client.ask("KV.KEYSPACE", "DROP", "db2")
        self.client.ask("KV.KEYSPACE", "CREATE", "db2", "leaderless")
        self.database(2).ask("SET", "later", 1)
        self.client.ask("ACL", "SETUSER", "shop", "on", ">pw", "~*", "+@all", "-set")
        self.assertRegex(self.run_as_shop(), "NOPERM.*Nothing was written")
        self.assertEqual(self.database(2).ask("GET", "later"), "1")

    def test_only_an_import_that_writes_lists_omissions(self):
        metadata = b"\xf3\1meta\0"
        self.file.write_bytes(rdb_file(b"\xfe\2" + metadata + key("k"), b"0013"))
        self.alter("maxmemory=1")
        self.assertNotIn("imported without", self.refusal())
        self.alter("maxmemory=0")
        self.assertIn("imported without", run(*self.arguments(), check=False).stderr)


class KeyMemory(RestoreTest):
    def cluster_type(self, *_):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        return LimitedCluster(unenforced_limit(folder, 256 * MB), 1, databases=3)

    def write_source(self, share, database=2):
        limit = int(re.search(r"key_memory_limit:(\d+)", self.client.ask("INFO", "memory"))[1])
        head = b"\0" + (0x4000 | 16_000).to_bytes(2, "big")
        self.file.write_bytes(rdb_file(bytes([0xfe, database]) + b"".join(
            head + b"%016000d\1v" % i for i in range(int(share * limit / 16_000)))))

    def test_keys_must_fit_without_the_present_ones(self):
        self.write_source(0.6)
        self.restore()
        self.restore()
        self.write_source(1.05)
        self.assertRegex(self.refusal(), "on node 1, whose memory for keys")

    def test_a_cache_must_stay_below_the_eviction_threshold(self):
        self.alter("maxmemory=1gb", "maxmemory-policy=allkeys-lru")
        self.client.ask("SET", "later", 1)
        self.write_source(0.94)  # the node uses about 4% itself
        self.assertIn("with eviction from 96% on", self.refusal())

    def test_another_database_is_not_evicted(self):
        self.client.ask("KV.KEYSPACE", "ALTER", "db1", "maxmemory=1gb",
                        "maxmemory-policy=allkeys-lru")
        self.write_source(0.8, database=1)
        run("import", self.file, "--only-db=1", "-p", self.cluster.port(1))
        self.write_source(0.3)
        self.assertIn("with eviction from 96% on", self.refusal())
        self.write_source(0.1)
        self.restore()
        self.assertRegex(self.client.ask("INFO", "limits"), r"keyspace=db1,.*evicted_keys=0")


class Contents(RestoreTest):
    def test_sparse_strings_stay_sparse_in_each_kind_of_restore(self):
        send_all(self.client, [("SETBIT", "far", 10_000_000, 1), ("PEXPIREAT", "far", FUTURE),
                               ("SETBIT", "zeros", 9_000_000, 0), ("SETBIT", "long", 1 << 28, 1),
                               ("SET", "gaps", "x", "TAG", 16),
                               *(("SETRANGE", "gaps", i * 12_288, "x") for i in range(50, 0, -1))])
        before = self.used()
        self.back_up()
        self.restore()
        self.assertEqual(self.used(), before)
        self.assertRegex(str(self.client.ask("KV.RECEIPT", "GET", "gaps")[1]), r"tag\W+16")
        self.assertIn("memcached flags",
                      run("export", "-p", self.cluster.port(1), self.file, check=False).stderr)
        run("import", f"{self.file}.incomplete", "-p", self.cluster.port(1),
            "--replace", "--verify")
        self.assertEqual(self.used(), before)

    def test_the_restore_command_keeps_a_string_sparse(self):
        self.client.ask("SETBIT", "far", 10_000_000, 1)
        self.client.send("DUMP", "far")
        payload = read_raw(self.client.file).split(b"\r\n", 1)[1][:-2]
        script = "return redis.call('RESTORE', KEYS[1], 0, ARGV[1])"
        once = self.client.ask("KV.ONCE", "OPEN")
        send_all(self.client, [
            ("RESTORE", "one", 0, payload), ("MULTI",), ("RESTORE", "two", 0, payload), ("EXEC",),
            ("EVAL", script, 1, "lua", payload), ("KV.ONCE", once, 1, "RESTORE", "onc", 0, payload),
            ("KV.ONCE", once, 2, "EVAL", script, 1, "all", payload)])
        digest = self.client.ask("KV.DIGEST")
        self.cluster.kill(1)
        self.cluster.restart(1)
        self.client = self.database(2)
        for name in ("one", "two", "lua", "onc", "all"):
            self.assertEqual(self.client.ask("BITPOS", name, 1), 10_000_000)
            self.assertLess(self.client.ask("MEMORY", "USAGE", name), 10_000, name)
        self.assertEqual(self.client.ask("KV.DIGEST"), digest)

    def test_the_advice_after_an_interruption_works_at_the_limit(self):
        self.fill(5000, 10)
        self.alter(f"maxmemory={self.used() - 20}")
        self.back_up()
        self.client.ask("ACL", "SETUSER", "shop", "on", ">pw", "~*", "+@all", "max-commands=100")
        self.assertRegex(self.run_as_shop(), "incomplete copy.*quotas, and then run .* --replace")
        self.assertLess(self.client.ask("DBSIZE"), 5000)
        self.restore()


class PlacedDatabases(RestoreTest):
    nodes = 4

    def test_a_full_one_is_restored_through_each_node(self):
        self.client.ask("KV.KEYSPACE", "DROP", "db2")
        self.client.ask("KV.KEYSPACE", "CREATE", "db2", "partitions=4", "scope=partition")
        place(self.cluster, "db2")
        self.fill(400, client=self.database(2))
        self.alter("maxmemory=400kb")
        self.back_up()
        for node in range(1, 5):
            self.restore(node=node)
        self.assertIn("400 keys", run("export", "-p", self.cluster.port(4), self.file).stderr)


if __name__ == "__main__":
    unittest.main(verbosity=2)
