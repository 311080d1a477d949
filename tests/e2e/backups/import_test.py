"""kvorum import, from files and from a running Redis."""
# Test group: check

import os
import pathlib
import pty
import random
import signal
import socket
import subprocess
import threading
import unittest

from harness import (BINARY, Cluster, Connection, RespError, encode, free_base_port, read_raw, run,
                     wait_for)
from redis_source import LIBRARY, NEWER_PROGRAM, Redis, differences, fill, send_all


def rdb_file(records, version=b"0010"):
    """Without a checksum, as with `rdbchecksum no`."""
    return b"REDIS" + version + records + b"\xff" + bytes(8)


class ImportTest(unittest.TestCase):
    """The tests of a class share a cluster."""

    cluster_type = Cluster
    nodes = 3

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.cluster_type(cls.nodes, "--databases", 3)
        cls.addClassCleanup(cls.cluster.destroy)
        cls.file = pathlib.Path(cls.cluster.dir) / "dump.rdb"

    def setUp(self):
        self.kvorum = self.enterContext(self.cluster.connect(1))
        self.kvorum.ask("FLUSHALL")
        self.kvorum.ask("FUNCTION", "FLUSH")

    def command(self, *args):
        return [BINARY, "import", "-p", str(self.cluster.port(2)), *map(str, args)]

    def expect(self, code, text, *args, **options):
        done = run(*self.command(*args)[1:], check=False, **options)
        self.assertIn(text, done.stdout + done.stderr)
        self.assertEqual(done.returncode, code, done.stderr)
        return done

    def expect_nothing_written(self, code, text, *args):
        done = self.expect(code, text, *args)
        self.assertRegex(done.stderr, r"\Akvorum: .* Nothing was written\.\n\Z")
        self.assertEqual(self.kvorum.ask("DBSIZE"), 0)

    def follow(self, redis, *flags):
        self.kvorum.ask("CLIENT", "IMPORT-SOURCE", "ON")
        process = self.enterContext(subprocess.Popen(
            self.command(redis.url, "--follow", *flags), stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT, text=True))
        self.addCleanup(process.kill)
        for line in process.stdout:
            if line.startswith("Following: "):
                self.assertRegex(line, r"writes? applied, lag \d")
                return process
        self.fail("the import did not begin to follow")

    def finish(self, process, code, text, number=signal.SIGINT):
        if number:
            process.send_signal(number)
        output = process.stdout.read()
        self.assertIn(text, output)
        self.assertEqual(process.wait(), code, output)
        return output

    def await_line(self, process, text):
        self.assertTrue(any(text in line for line in process.stdout), text)


class Snapshots(ImportTest):
    def test_hashes_with_templates_arrive_from_a_snapshot_and_from_restore(self):
        names, values = b"\2\2id\4name", b"\xc0\5\3ann"
        payload = b"\x1f\1" + names + values + b"\x0f\0" + bytes(8)
        self.file.write_bytes(rdb_file(b"\xf2\7" + names + b"\x20\1h\7" + values, b"0015")
                              + encode("RESTORE", "later", 0, payload))
        self.expect(0, "Replayed 1 write", self.file)
        for key in ("h", "later"):
            self.assertEqual(self.kvorum.ask("HMGET", key, "id", "name"), ["5", "ann"])

    def test_every_type_arrives_from_a_file_a_pipe_and_a_server(self):
        redis = Redis(self)
        fill(redis.client, redis.has("HEXPIRE"))
        if redis.has("FCALL"):
            redis.ask("FUNCTION", "LOAD", LIBRARY)
        self.expect(0, "no differences", redis.save(), "--verify")
        self.assertEqual(differences(redis.client, self.kvorum), [])
        if redis.has("FCALL"):
            self.assertEqual(self.kvorum.ask("FCALL", "hello", 0), "hi")
            self.assertEqual(self.kvorum.ask("PEXPIRETIME", "list"),
                             redis.ask("PEXPIRETIME", "list"))

        self.expect(2, "the target is not empty: database 0 has", redis.save())
        with subprocess.Popen(["cat", redis.save()], stdout=subprocess.PIPE) as cat:
            self.expect(0, "no differences", "-", "--replace", "--verify", stdin=cat.stdout)
        for diskless in ("yes", "no"):
            redis.ask("CONFIG", "SET", "repl-diskless-sync", diskless)
            redis.ask("RPUSH", "list", diskless)
            self.expect(0, "Imported 40 keys", redis.url, "--replace")
            self.assertEqual(differences(redis.client, self.kvorum), [])

    def test_verification_names_each_difference(self):
        redis = Redis(self)
        fill(redis.client, redis.has("HEXPIRE"))
        self.expect(0, "Imported", redis.url)
        changes = [("SET", "string:1", "x"), ("PERSIST", "list"), ("LSET", "list:large", 4000, 0),
                   ("SADD", "set:16", 3), ("SMOVE", "set:64", "set:32", 1), ("DEL", "geo"),
                   ("HSET", "hash:large", 7, "x"), ("ZADD", "zset:large", 9, 2),
                   ("PFADD", "hll:sparse", "c"), ("XSETID", "emptied", "8-0"),
                   ("XCLAIM", "stream", "workers", "bob", 0, "9-0")]
        send_all(self.kvorum, changes + [("SELECT", 2), ("SET", "extra", 1)])
        done = self.expect(1, "found 12 differences", redis.url, "--verify-only")
        for change in changes:
            self.assertIn(f"difference: database 0, key {change[1]}:", done.stderr)
        self.assertIn("database 2: the target has 1 key more", done.stderr)

    def test_a_weak_policy_does_not_apply_to_the_checks(self):
        self.assertEqual(self.kvorum.ask("KV.KEYSPACE", "ALTER", "main", "level=prefix"), "OK")
        self.addCleanup(self.kvorum.ask, "KV.KEYSPACE", "ALTER", "main", "level=default")
        self.file.write_bytes(rdb_file(b"\0\1k\1v"))
        self.expect(0, "no differences", self.file, "--verify")
        with self.cluster.connect(2) as target:
            levels = target.ask("INFO", "levels")
        self.assertIn("level_quorum_read", levels)
        self.assertNotIn("level_prefix_read", levels)

    def test_a_bad_file_is_one_error_and_changes_nothing(self):
        redis = Redis(self)
        fill(redis.client, redis.has("HEXPIRE"))
        intact = redis.save().read_bytes()
        for content, text in ((intact[:-20], "truncated"), (b"", "it is empty"),
                              (intact.replace(b"no name", b"no game"), "checksum does not match"),
                              (b"REDIS0018\xf0" + intact[9:], "record type 240 at byte 9"),
                              (intact + b"junk", "is malformed"),
                              (rdb_file(b"\0\1k\1v\x63\1x"), "key x of database 0: record type")):
            self.file.write_bytes(content)
            self.expect_nothing_written(1, text, self.file)
        self.expect_nothing_written(2, "No such file", self.file.with_name("absent"))
        self.expect_nothing_written(2, "has no manifest", self.cluster.data)
        self.file.write_bytes(rdb_file(b"\0\1k\1v\xfe\3\0\1k\1v"))
        self.expect_nothing_written(2, "KV.KEYSPACE DROP fast", self.file)
        self.expect(2, "--follow needs a redis://", self.file, "--follow")

        self.kvorum.ask("SET", "precious", 1)
        self.file.write_bytes(intact[:-1])
        self.expect(1, "Nothing was written", self.file, "--replace")
        self.assertEqual(self.kvorum.ask("GET", "precious"), "1")

    def test_what_cannot_be_imported_is_listed_and_the_rest_is_written(self):
        too_long = (16 << 20) + 1
        self.file.write_bytes(rdb_file(
            b"\7\3mod\x81\0\x10\x83\x10\x51\x87\x20\1\2\7\0"
            + b"\x18\4hash" + (1 << 45).to_bytes(8, "little") + b"\1\1\1f\1v"
            + b"\1\4long\2\1a\x80" + too_long.to_bytes(4, "big") + bytes(too_long)
            + b"\xf5\x0c#!js name=js" + b"\xfd\1\0\0\0\0\3old\1v" + b"\0\4fine\1v", b"0012"))
        done = self.expect(1, "Imported 2 keys; 1 key had expired", self.file)
        for text in ("key mod: kvorum does not support the module type ABCDEFGHI",
                     "key long: it has a string of 16777217 bytes",
                     "the library \"#!js name=js\"", "3 items listed above"):
            self.assertIn(text, done.stderr)
        self.assertEqual(sorted(self.kvorum.ask("KEYS", "*")), ["fine", "hash"])
        self.assertEqual(self.kvorum.ask("HPEXPIRETIME", "hash", "FIELDS", 1, "f"), [1 << 45])

    def test_a_string_above_the_value_limit_is_written_in_pieces(self):
        redis = Redis(self)
        bits = [0, 77, 2**27 + 5, 2**28 - 1]
        send_all(redis.client, [*(("SETBIT", "bloom", bit, 1) for bit in bits),
                                ("SETBIT", "bloom", 2**28 + 99, 0), ("EXPIRE", "bloom", 3600)])
        self.expect(0, "no differences", redis.url, "--verify")
        self.assertEqual([self.kvorum.ask("GETBIT", "bloom", bit) for bit in bits], [1] * 4)
        for command in ("STRLEN", "BITCOUNT", "PEXPIRETIME"):
            self.assertEqual(self.kvorum.ask(command, "bloom"), redis.ask(command, "bloom"))
        self.kvorum.ask("SETBIT", "bloom", 2**27, 1)
        self.expect(1, "key bloom: the value differs", redis.url, "--verify-only")

    def test_keys_that_the_target_evicts_are_reported(self):
        self.addCleanup(self.cluster.ask, 1, "CONFIG", "SET", "maxmemory", 0)
        self.kvorum.ask("CONFIG", "SET", "maxmemory", "100kb", "maxmemory-policy", "allkeys-lru")
        self.file.write_bytes(rdb_file(b"".join(b"\0\5%05d\1v" % key for key in range(9000))))
        self.expect(1, "the target evicted them", self.file)

    def test_only_evictions_from_the_imported_databases_count(self):
        self.addCleanup(self.cluster.ask, 1, "KV.KEYSPACE", "ALTER", "db2", "maxmemory=shared")
        self.kvorum.ask("KV.KEYSPACE", "ALTER", "db2", "maxmemory=100kb",
                        "maxmemory-policy=allkeys-lru")
        self.kvorum.ask("SELECT", 2)
        self.file.write_bytes(rdb_file(b"".join(b"\0\5%05d\1v" % key for key in range(9000))))
        for flags in (), ("--only-db", 0, "--replace"):
            with subprocess.Popen(self.command(self.file, *flags), stdout=subprocess.DEVNULL,
                                  stderr=subprocess.PIPE) as process:
                while process.poll() is None:
                    self.kvorum.ask("SET", os.urandom(8).hex(), "v" * 40_000)
                self.assertEqual(process.returncode, 0, process.stderr.read())
        self.expect(1, "the target evicted them", self.file, "--map-db", "0=2", "--replace")

    def test_evictions_are_counted_however_full_they_leave_the_target(self):
        def write_file(keys):
            value = b"\x80" + (900_000).to_bytes(4, "big") + b"v" * 900_000
            self.file.write_bytes(
                rdb_file(b"".join(b"\0\5%05d" % key + value for key in range(keys))))

        self.addCleanup(self.cluster.ask, 1, "CONFIG", "SET", "maxmemory", 0)
        self.kvorum.ask("CONFIG", "SET", "maxmemory", 4_800_000, "maxmemory-policy", "allkeys-lru")
        write_file(5)
        self.expect(0, "5 keys", self.file)
        self.kvorum.ask("CONFIG", "SET", "maxmemory", "5mb")
        write_file(12)
        self.expect(1, "the target evicted them", self.file, "--replace")

    def test_a_huge_collection_needs_little_memory_and_shows_progress(self):
        count = 800
        with self.file.open("wb") as file:
            file.write(b"REDIS0010\1\4huge\x80" + count.to_bytes(4, "big"))
            for _ in range(count):
                file.write(b"\x80" + (100_000).to_bytes(4, "big") + b"v" * 100_000)
            file.write(b"\xff" + bytes(8))
        terminal, device = pty.openpty()
        self.addCleanup(os.close, terminal)
        shown, peak_kb = b"", 0
        with subprocess.Popen(self.command(self.file), stdout=device, stderr=device) as process:
            os.close(device)
            try:
                while True:
                    shown += os.read(terminal, 4096)
                    status = pathlib.Path(f"/proc/{process.pid}/status").read_text()
                    peak_kb = max(peak_kb, int((status + "VmHWM: 0").split("VmHWM:")[1].split()[0]))
            except OSError:  # the program has ended
                pass
        self.assertRegex(shown, rb"\r\x1b\[KImporting \[#+ *\] +\d+% of 76.3 MB")
        self.assertEqual(self.kvorum.ask("LLEN", "huge"), count)
        self.assertTrue(0 < peak_kb < 50_000, peak_kb)

    def test_a_source_with_tls_and_a_password(self):
        key, certificate = self.file.with_name("key.pem"), self.file.with_name("cert.pem")
        subprocess.run(["openssl", "req", "-x509", "-nodes", "-newkey", "ec", "-pkeyopt",
                        "ec_paramgen_curve:prime256v1", "-subj", "/CN=localhost", "-addext",
                        "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", certificate],
                       check=True, capture_output=True)
        both = self.file.with_name("both.pem")
        both.write_text(certificate.read_text() + key.read_text())
        port = free_base_port(1)
        redis = Redis(self, "--tls-port", port, "--tls-cert-file", certificate, "--tls-key-file",
                      key, "--tls-ca-cert-file", certificate)
        send_all(redis.client, [("SET", "k", "v"), ("CONFIG", "SET", "requirepass", "p@ss"),
                                ("ACL", "SETUSER", "copier", "on", ">pw", "+psync", "+replconf"),
                                ("ACL", "SETUSER", "reader", "on", ">pw", "+get")])
        tls = ("--source-cacert", certificate, "--source-cert", both)
        self.expect_nothing_written(1, "certificate", f"rediss://127.0.0.1:{port}")
        self.expect_nothing_written(1, "rediss://", f"redis://127.0.0.1:{port}")
        self.expect_nothing_written(1, "KVORUM_SOURCE_PASSWORD", redis.url)
        self.expect_nothing_written(1, "WRONGPASS", f"rediss://:x@127.0.0.1:{port}", *tls)
        self.expect_nothing_written(1, "NOPERM", f"rediss://reader:pw@127.0.0.1:{port}", *tls)
        self.expect(0, "Imported 1 key", f"rediss://copier:pw@127.0.0.1:{port}", *tls)
        self.expect(0, "Verified 1 key", redis.url, "--verify-only",
                    env={**os.environ, "KVORUM_SOURCE_PASSWORD": "p@ss"})

    def test_a_source_that_disconnects_during_the_snapshot(self):
        def serve(listener):
            while True:
                with listener.accept()[0] as link:
                    while request := link.recv(4096):
                        if b"PSYNC" in request:
                            link.sendall(b"+FULLRESYNC id 0\r\n\n\n$1000\r\nREDIS0010\0\1k\1v")
                            return
                        link.sendall(b"+OK\r\n")

        with socket.create_server(("127.0.0.1", 0)) as listener:
            threading.Thread(target=serve, args=(listener,), daemon=True).start()
            self.expect_nothing_written(1, "the source disconnected",
                                        f"redis://127.0.0.1:{listener.getsockname()[1]}")

    def test_verification_repeats_a_read_that_timed_out(self):
        timeouts = [b"-TIMEOUT the disk took too long\r\n"] * 2

        def relay(listener):
            with listener.accept()[0] as link, self.cluster.connect(1) as node:
                requests = link.makefile("rb")
                while request := read_raw(requests):
                    if request == encode("GET", "k") and timeouts:
                        link.sendall(timeouts.pop())
                    else:
                        node.send_raw(request)
                        link.sendall(read_raw(node.file))

        self.file.write_bytes(rdb_file(b"\0\1k\1v"))
        self.kvorum.ask("SET", "k", "other")
        with socket.create_server(("127.0.0.1", 0)) as listener:
            threading.Thread(target=relay, args=(listener,), daemon=True).start()
            done = run("import", self.file, "--verify-only", "-p", listener.getsockname()[1],
                       check=False)
        self.assertIn("key k: the value differs", done.stderr)
        self.assertEqual(timeouts, [])


def random_write(rng):
    key, word = rng.randrange(20), rng.randrange(50)
    return rng.choice([
        ("INCR", f"n{key}"), ("SET", f"s{key}", word, "EX", 3600), ("APPEND", f"s{key}", word),
        ("SETEX", f"s{key}", 7200, word), ("PERSIST", f"s{key}"), ("DEL", f"s{key}"),
        ("GETEX", f"s{key}", "EX", 3600), ("INCRBYFLOAT", f"f{key}", 0.1),
        ("RPUSH", f"l{key}", word), ("LMOVE", f"l{key}", f"l{word}", "LEFT", "RIGHT"),
        ("EXPIRE", f"l{key}", 3600), ("SADD", f"set{key}", word), ("SPOP", f"set{key}"),
        ("HINCRBY", f"h{key}", word, 1), ("ZINCRBY", f"z{key}", 0.3, word), ("ZPOPMIN", f"z{key}"),
        ("PFADD", "hll:sparse", word), ("PFCOUNT", "hll:sparse"), ("PUBLISH", "news", word),
        ("XADD", "jobs", "MAXLEN", "~", 50, "LIMIT", 500, "*", "n", word),
        ("XREADGROUP", "GROUP", "g", "c", "COUNT", 2, "STREAMS", "jobs", ">"),
        ("EVAL", "redis.call('INCR', KEYS[1]) redis.call('EXPIRE', KEYS[1], 3600)", 1, f"e{key}"),
        ("MOVE", f"s{key}", 2), ("COPY", f"l{key}", f"copy{key}", "DB", 2, "REPLACE")])


class Following(ImportTest):
    def test_a_source_under_load_is_copied_exactly(self):
        redis = Redis(self)
        fill(redis.client, redis.has("HEXPIRE"))
        redis.ask("XGROUP", "CREATE", "jobs", "g", 0, "MKSTREAM")
        stop, rng = threading.Event(), random.Random(1)

        def write():
            with Connection(redis.port) as client:
                while not stop.wait(0.01):
                    send_all(client, [random_write(rng) for _ in range(20)])

        writer = threading.Thread(target=write)
        writer.start()
        try:
            process = self.follow(redis, "--verify")
        finally:
            stop.set()
            writer.join()
        send_all(redis.client, [random_write(rng) for _ in range(1000)])
        send_all(redis.client, [("MULTI",), ("SELECT", 2), ("INCR", "t"), ("SELECT", 0), ("EXEC",),
                                ("RESTORE", "restored", 3_600_000, redis.ask("DUMP", "hash"))])
        if redis.has("FCALL"):
            redis.ask("FUNCTION", "LOAD", LIBRARY)
        self.finish(process, 0, "no differences")
        self.assertEqual(differences(redis.client, self.kvorum), [])

    def test_a_killed_import_keeps_its_database_closed_until_it_is_finished(self):
        redis = Redis(self)
        redis.ask("SET", "code", 1, "EX", 3600)
        for remedy in (["--finish"], [redis.url, "--replace"]):
            self.finish(self.follow(redis, "--replace"), -signal.SIGKILL, "", signal.SIGKILL)
            with self.cluster.connect(3) as client:
                with self.assertRaisesRegex(RespError, "LOADING.*--finish"):
                    client.ask("GET", "code")
                self.assertEqual(client.ask("DBSIZE"), 1)
                self.expect(0, "database 0 (main)", *remedy)
                self.assertIn(client.ask("TTL", "code"), range(1, 3602))
        self.expect(0, "No database has an unfinished import", "--finish")

    def test_a_database_that_the_snapshot_lacks_keeps_its_keys(self):
        self.kvorum.ask("SET", "theirs", 1)
        redis = Redis(self)
        send_all(redis.client, [("SELECT", 2), ("SET", "ours", 1)])
        process = self.follow(redis, "--replace")
        send_all(redis.client, [("FLUSHALL",), ("SELECT", 0), ("FLUSHDB",), ("SET", "k", 1)])
        self.finish(process, 1, "database 0 of the target, which already has 1 key", None)
        with self.cluster.connect(3) as client:
            self.assertEqual(client.ask("KEYS", "*"), ["theirs"])

    def test_idempotent_messages_and_released_entries_arrive(self):
        redis = Redis(self, program=NEWER_PROGRAM)
        if not redis.has("XNACK"):
            self.skipTest("needs Redis 8.8")

        def add(server, key, message):
            return server.ask("XADD", key, "IDMP", "producer", message, "*", "f", "v")

        def write(key):
            send_all(redis.client, [("XGROUP", "CREATE", key, "g", 0, "MKSTREAM"),
                                    ("XCFGSET", key, "IDMP-DURATION", 3600, "IDMP-MAXSIZE", 6)])
            ids = [add(redis, key, message) for message in (0, 1, 2, 3, 4, 5, 5)][:6]
            send_all(redis.client, [("XREADGROUP", "GROUP", "g", "c", "STREAMS", key, ">"),
                                    ("XNACK", key, "g", "FAIL", "IDS", 3, *ids[::2]),
                                    ("XTRIM", key, "MAXLEN", 5), ("XDEL", key, ids[2], ids[5])])
            return ids

        def expect_messages(database, ids):
            self.assertEqual(differences(redis.client, self.kvorum), [])
            redis.ask("SELECT", 0)
            self.kvorum.ask("SELECT", database)
            for key, expected in ids.items():
                self.assertEqual([add(self.kvorum, key, message) for message in range(6)], expected)
                add(self.kvorum, key, 6)
                self.assertNotEqual(add(self.kvorum, key, 0), expected[0])

        ids = {"before": write("before")}
        process = self.follow(redis, "--verify")
        ids["after"] = write("after")
        self.assertNotIn("Compared", self.finish(process, 0, "no differences"))
        expect_messages(0, ids)

        process = self.follow(redis, "--verify", "--replace")
        send_all(redis.client, [("COPY", "after", "copy", "DB", 2), ("PEXPIRE", "after", 10**7),
                                ("COPY", "after", "expiring", "DB", 2), ("MOVE", "before", 2)])
        self.finish(process, 0, "no differences")
        expect_messages(2, {"before": ids["before"], "copy": ids["after"]})

    def test_a_restored_field_ttl_is_postponed_until_the_cutover(self):
        redis = Redis(self, program=NEWER_PROGRAM)
        if not redis.has("HSETEX"):
            self.skipTest("needs Redis 8.8")
        redis.ask("HSETEX", "h", "EX", 7200, "FIELDS", 1, "f", "v")
        process = self.follow(redis, "--verify")
        send_all(redis.client, [("RESTORE", "copy", 0, redis.ask("DUMP", "h")),
                                ("HEXPIRE", "copy", 3600, "LT", "FIELDS", 1, "f")])
        self.finish(process, 0, "no differences")

    def test_a_ttl_that_is_renewed_while_the_import_lags_does_not_lose_the_key(self):
        redis = Redis(self)
        process = self.follow(redis)
        send_all(redis.client, [("MULTI",), ("SET", "renewed", "v", "PX", 300),
                                ("SET", "expires", "v", "PX", 300), ("EXPIRE", "renewed", 3600),
                                ("EXEC",)])
        wait_for(lambda: self.kvorum.ask("EXISTS", "renewed"), "the first key")
        process.send_signal(signal.SIGSTOP)
        send_all(redis.client, [("MULTI",), ("SET", "late", "v", "PX", 50), ("APPEND", "late", "w"),
                                ("PERSIST", "late"), ("SET", "clock", 1, "PX", 400), ("EXEC",)])
        wait_for(lambda: not redis.ask("EXISTS", "clock"), "the first TTLs to pass")
        process.send_signal(signal.SIGCONT)
        self.finish(process, 0, "the cutover is complete", signal.SIGTERM)
        self.assertEqual(self.kvorum.ask("GET", "late"), "vw")
        self.assertEqual(differences(redis.client, self.kvorum), [])

    def test_field_ttls_are_postponed_until_the_cutover(self):
        redis = Redis(self, program=NEWER_PROGRAM)
        if not redis.has("HSETEX"):
            self.skipTest("needs Redis 8.8")
        redis.ask("HSETEX", "h", "EX", 3600, "FIELDS", 2, "a", 1, "b", 2)
        process = self.follow(redis, "--verify")
        send_all(redis.client, [
            ("HSETEX", "h", "PX", 50, "FIELDS", 2, "brief", 1, "renewed", 2),
            ("HEXPIRE", "h", 7200, "GT", "FIELDS", 2, "a", "renewed"),
            ("HGETEX", "h", "PERSIST", "FIELDS", 1, "b"), ("HSET", "g", "x", 1, "y", 2),
            ("HGETEX", "g", "EX", 900, "FIELDS", 1, "x"), ("HGETDEL", "g", "FIELDS", 1, "y"),
            ("RENAME", "g", "renamed")])
        wait_for(lambda: self.kvorum.ask("EXISTS", "renamed"), "the writes")
        self.assertGreater(self.kvorum.ask("HTTL", "renamed", "FIELDS", 1, "x")[0], 10**10)
        wait_for(lambda: redis.ask("HLEN", "h") == 3, "a field to expire")
        self.finish(process, 0, "no differences")
        self.assertEqual(differences(redis.client, self.kvorum), [])

    def test_writes_that_kvorum_cannot_replay_are_corrected_at_the_cutover(self):
        redis = Redis(self)
        send_all(redis.client, [("SET", "moves", 1, "EX", 3600), ("SET", "both", 1), ("SELECT", 2),
                                ("RPUSH", "both", 2), ("SELECT", 0)])
        process = self.follow(redis)
        send_all(redis.client, [("SWAPDB", 0, 2), ("SET", "after", 1), ("RPUSH", "both", 3),
                                ("SADD", "set", *"cba"), ("SORT", "set", "BY", "no", "STORE", "l"),
                                ("RENAME", "l", "sorted")])
        output = self.finish(process, 0, "Compared all keys, and corrected")
        self.assertIn("because SORT can have another result", output)
        self.assertEqual(differences(redis.client, self.kvorum), [])

    def test_a_write_that_kvorum_cannot_hold_is_listed(self):
        redis = Redis(self)
        process = self.follow(redis)
        send_all(redis.client, [("RPUSH", "long", "a", bytes((16 << 20) + 1)), ("SET", "after", 1)])
        self.finish(process, 1, "not imported: database 0, key long: it has a string of")
        self.assertEqual(self.kvorum.ask("KEYS", "*"), ["after"])

    def test_a_broken_connection_continues_or_takes_a_new_snapshot(self):
        redis = Redis(self, "--repl-backlog-size", "16kb")
        send_all(redis.client, [("SET", "vanishes", 1), ("FUNCTION", "LOAD", LIBRARY)])
        process = self.follow(redis)
        send_all(redis.client, [("SELECT", 2), ("INCR", "n")])
        wait_for(lambda: "state=online" in redis.ask("INFO", "replication"), "the replica")
        send_all(redis.client, [("CLIENT", "KILL", "TYPE", "replica"), ("INCR", "n")])
        self.await_line(process, "continues its stream")
        self.kvorum.ask("SELECT", 2)
        wait_for(lambda: self.kvorum.ask("GET", "n") == "2", "the write after the break")

        process.send_signal(signal.SIGSTOP)
        send_all(redis.client, [("CLIENT", "KILL", "TYPE", "replica"), ("INCR", "n"), ("SELECT", 0),
                                ("DEL", "vanishes"), ("FUNCTION", "FLUSH"),
                                *(("SET", i, bytes(10_000), "EX", 3600) for i in range(50))])
        process.send_signal(signal.SIGCONT)
        self.await_line(process, "sent a new snapshot")
        redis.ask("INCR", "later")
        self.assertNotIn("Compared", self.finish(process, 0, "the cutover is complete"))
        self.assertEqual(differences(redis.client, self.kvorum), [])
        self.assertEqual(self.kvorum.ask("FUNCTION", "LIST"), [])

    def test_a_source_that_restarts_without_its_last_writes_stops_the_import(self):
        for has_snapshot in (False, True):
            redis = Redis(self)
            process = self.follow(redis, "--replace", "--map-db", "0=0")
            redis.ask("SET", "saved", 1)
            snapshot = redis.save() if has_snapshot else None
            redis.ask("SET", "k", "v", "EX", 3600)
            wait_for(lambda: self.kvorum.ask("EXISTS", "k"), "the key")
            redis.kill()
            Redis(self, snapshot=snapshot, port=redis.port)
            self.assertIn("may now be the only one",
                          self.finish(process, 1, "came back with another history", None))
            self.assertEqual(self.kvorum.ask("DBSIZE"), 2)
            self.assertIn(self.kvorum.ask("TTL", "k"), range(1, 3602))

    def test_a_promoted_replica_with_all_writes_may_send_a_new_snapshot(self):
        primary = Redis(self, "--repl-ping-replica-period", 3600)
        replica = Redis(self, "--replicaof", "127.0.0.1", primary.port,
                        "--repl-backlog-size", "16kb")
        wait_for(lambda: "link_status:up" in replica.ask("INFO", "replication"), "the replica")
        process = self.follow(replica)
        process.send_signal(signal.SIGSTOP)
        send_all(replica.client, [("REPLICAOF", "NO", "ONE"),
                                  *(("SET", i, bytes(10_000)) for i in range(50))])
        process.send_signal(signal.SIGCONT)
        self.await_line(process, "sent a new snapshot")
        self.finish(process, 0, "the cutover is complete")
        self.assertEqual(self.kvorum.ask("DBSIZE"), 50)

    def test_an_abort_while_the_source_is_down_leaves_a_copy_with_its_real_ttls(self):
        redis = Redis(self)
        process = self.follow(redis)
        redis.ask("SET", "k", "v", "EX", 3600)
        wait_for(lambda: self.kvorum.ask("EXISTS", "k"), "the key")
        redis.kill()
        self.await_line(process, "Reconnecting, because the source disconnected")
        process.send_signal(signal.SIGTERM)
        self.finish(process, 1, "interrupted. The target has the snapshot and 1 later write")
        self.assertIn(self.kvorum.ask("TTL", "k"), range(1, 3602))


if __name__ == "__main__":
    unittest.main(verbosity=2)
