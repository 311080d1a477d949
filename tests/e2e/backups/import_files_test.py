"""kvorum import, from append-only files and compressed files."""
# Test group: check

import gzip
import lzma
import random
import signal
import subprocess
import unittest

from harness import encode, wait_for
from backups.import_test import ImportTest, random_write, rdb_file
from redis_source import LIBRARY, Redis, differences, fill, send_all


def aof(*commands):
    return b"".join(encode(*command.split()) for command in commands)


class AppendOnlyFiles(ImportTest):
    def written_source(self, *flags):
        redis = Redis(self, "--appendonly", "yes", "--aof-timestamp-enabled", "yes", *flags)
        fill(redis.client, redis.has("HEXPIRE"))
        # A rewrite into commands cannot keep a pending entry that was deleted.
        send_all(redis.client, [("XACK", "stream", "workers", "1-0", "1-1", "1-2", "3-0"),
                                ("XGROUP", "CREATE", "jobs", "g", 0, "MKSTREAM"),
                                ("FUNCTION", "LOAD", LIBRARY), ("BGREWRITEAOF",)])
        wait_for(lambda: "aof_rewrite_in_progress:0" in redis.ask("INFO"), "the rewrite")
        rng = random.Random(2)
        send_all(redis.client, [random_write(rng) for _ in range(1000)])
        return redis

    def test_a_directory_is_imported_with_either_kind_of_base(self):
        for preamble in ("yes", "no"):
            redis = self.written_source("--aof-use-rdb-preamble", preamble)
            folder = redis.folder / "appendonlydir"
            base, = folder.glob("*.base.*")
            later, = folder.glob("*.incr.aof")
            self.file.write_bytes(base.read_bytes() + later.read_bytes())
            for source in (folder, redis.folder, folder / "appendonly.aof.manifest", self.file):
                self.expect(0, "Replayed", source, "--replace")
                self.assertEqual(differences(redis.client, self.kvorum), [])
                self.assertEqual(self.kvorum.ask("FCALL", "hello", 0), "hi")
        subprocess.run(["gzip", "-r", folder], check=True)
        self.expect(0, "Replayed", folder, "--replace")
        self.expect(0, "no differences", redis.url, "--verify-only")

    def test_an_incomplete_directory_changes_nothing(self):
        redis = Redis(self, "--appendonly", "yes")
        folder = redis.folder / "appendonlydir"
        base, = folder.glob("*.base.rdb")
        later, = folder.glob("*.incr.aof")
        self.expect(0, "Later writes are not part of it", base)
        redis.ask("SET", "k", "v")
        redis.kill()
        self.expect_nothing_written(2, f"lacks the data in {later.name}", base)
        self.expect_nothing_written(2, f"lacks the data in {base.name}", later)
        self.expect_nothing_written(2, "no final snapshot to verify", folder, "--verify")
        with (folder / "appendonly.aof.manifest").open("a") as manifest:
            manifest.write("file next seq 2 type i\n")
        self.expect_nothing_written(2, "next: No such file", folder)
        (folder / "next").write_bytes(aof("SET n 1"))
        later.write_bytes(later.read_bytes()[:-3])
        self.expect_nothing_written(1, "and later files follow it", folder)

    def test_a_renewed_ttl_keeps_its_key(self):
        past, future = 1_000_000, 1 << 42
        self.file.write_bytes(
            rdb_file(b"\xfc" + past.to_bytes(8, "little") + b"\0\4base\1v")
            + aof(f"PEXPIREAT base {future}", f"SET renewed v PXAT {past}", "APPEND renewed w",
                  "PERSIST renewed", f"SET expired v PXAT {past}", "HSET h f 1 g 2",
                  f"HPEXPIREAT h {past} FIELDS 2 f g", f"HPEXPIREAT h {future} FIELDS 1 f"))
        self.expect(0, "Replayed 8 writes", self.file)
        self.assertEqual(self.kvorum.ask("MGET", "base", "renewed", "expired"), ["v", "vw", None])
        self.assertEqual(self.kvorum.ask("PEXPIRETIME", "base"), future)
        self.assertEqual(self.kvorum.ask("HPEXPIRETIME", "h", "FIELDS", 2, "f", "g"), [future, -2])

    def test_an_interrupted_import_leaves_the_real_ttls(self):
        future = 1 << 42
        key = b"\xfc" + future.to_bytes(8, "little") + b"\0\1k\1v"
        self.kvorum.ask("CLIENT", "IMPORT-SOURCE", "ON")
        for content in (aof(f"SET k v PXAT {future}") + aof("INCR n") * 400_000,
                        rdb_file(key + b"".join(b"\0\7%07d\1v" % i for i in range(400_000)))
                        + aof("INCR n")):
            self.kvorum.ask("FLUSHALL")
            self.file.write_bytes(content)
            process = self.enterContext(subprocess.Popen(
                self.command(self.file), stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                text=True))
            self.addCleanup(process.kill)
            wait_for(lambda: self.kvorum.ask("EXISTS", "k"), "the first key")
            self.finish(process, 1, "incomplete copy", signal.SIGTERM)
            self.assertEqual(self.kvorum.ask("PEXPIRETIME", "k"), future)

    def test_an_import_into_a_full_target_leaves_the_real_ttls(self):
        future = 1 << 42
        self.file.write_bytes(aof(f"SET k v PXAT {future}",
                                  *(f"SET {i} {'v' * 1000}" for i in range(5000))))
        self.addCleanup(self.kvorum.ask, "CONFIG", "SET", "maxmemory", 0)
        self.kvorum.ask("CONFIG", "SET", "maxmemory", "1mb")
        self.assertIn("incomplete copy. ", self.expect(1, "OOM", self.file).stderr)
        self.assertEqual(self.kvorum.ask("PEXPIRETIME", "k"), future)

    def test_fields_of_a_hash_that_shrinks_at_the_activation_get_their_own_deadlines(self):
        future, kept = 1 << 42, [f"kept{i}" for i in range(20)]
        fields = {**{f"gone{i}": 1000 for i in range(3000)}, **dict.fromkeys(kept, future)}
        self.file.write_bytes(aof(*(f"HSETEX h PXAT {deadline} FIELDS 1 {field} v"
                                    for field, deadline in fields.items())))
        self.expect(0, "Replayed", self.file)
        self.assertEqual(self.kvorum.ask("HLEN", "h"), 20)
        self.assertEqual(self.kvorum.ask("HPEXPIRETIME", "h", "FIELDS", 20, *kept), [future] * 20)

    def test_the_retry_of_an_idempotent_message_adds_no_entry(self):
        entry = f"{1 << 42}-0"
        self.file.write_bytes(aof(f"XADD s IDMP p m {entry} f v", "XADD s IDMP p m * f v",
                                  "XADD old IDMPAUTO p 1-0 f v", "XADD old IDMPAUTO p * f v"))
        self.expect(0, "Replayed", self.file)
        self.assertEqual(self.kvorum.ask("XADD", "s", "IDMP", "p", "m", "*", "f", "v"), entry)
        self.assertEqual([self.kvorum.ask("XLEN", key) for key in ("s", "old")], [1, 1])

    def test_a_stream_that_changes_its_database_is_listed_if_it_may_lose_state(self):
        self.file.write_bytes(aof("XADD s 1-0 f v", "XGROUP CREATE s g 0", "MOVE s 2"))
        self.expect(0, "Replayed 3 writes", self.file)
        for state in ("XADD s IDMP p m 2-0 f v", "XCFGSET s IDMP-MAXSIZE 6"):
            for command in ("MOVE s 2", "COPY s t DB 2"):
                self.file.write_bytes(aof("XADD s 1-0 f v", state, command))
                self.expect(1, f"command {command[:6]}: the stream arrives without", self.file,
                            "--replace")

    def test_a_truncated_tail_is_listed_with_its_transaction(self):
        self.file.write_bytes(aof("MULTI", "INCR n", "EXEC", "MULTI", "INCR n", "EXEC")[:-4])
        self.expect(1, "not imported: the last 46 bytes of", self.file)
        self.assertEqual(self.kvorum.ask("GET", "n"), "1")

    def test_flushall_spares_other_databases_and_a_refused_command_is_listed(self):
        self.kvorum.ask("SET", "precious", 1)
        self.file.write_bytes(aof("SELECT 2", "SET a 1", "FLUSHALL", "JSON.SET j $ 1", "SET b 1"))
        self.expect(1, "not imported: database 2, command JSON.SET j: ERR", self.file)
        self.assertEqual(self.kvorum.ask("KEYS", "*"), ["precious"])
        self.kvorum.ask("SELECT", 2)
        self.assertEqual(self.kvorum.ask("KEYS", "*"), ["b"])


class CompressedFiles(ImportTest):
    def test_gzip_is_recognized_by_its_content(self):
        plain = rdb_file(b"\0\1k\1v")
        packed = gzip.compress(plain)
        for content, text in ((packed[:-3], "the gzip data is truncated"),
                              (packed[:-8] + bytes(8), "the gzip data is damaged"),
                              (lzma.compress(plain), "unpack it if it is an archive")):
            self.file.write_bytes(content)
            self.expect_nothing_written(1, text, self.file)
        for content in (packed, gzip.compress(packed),
                        gzip.compress(plain[:11]) + gzip.compress(plain[11:])):
            self.file.write_bytes(content)
            self.expect(0, "Verified 1 key", self.file, "--replace", "--verify")
            with subprocess.Popen(["cat", self.file], stdout=subprocess.PIPE) as cat:
                self.expect(0, "Verified 1 key", "-", "--verify-only", stdin=cat.stdout)
            with self.file.open("rb") as file:
                self.expect(0, "Verified 1 key", "-", "--verify-only", stdin=file)


if __name__ == "__main__":
    unittest.main(verbosity=2)
