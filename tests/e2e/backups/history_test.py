"""Point-in-time restore: the guide's procedure, and the times and files that are refused."""
# Test group: check

import math
import os
import pathlib
import shlex
import shutil
import subprocess
import time
import unittest

from harness import BINARY, DEADLINE, ROOT, Cluster, manual_commands, run, wait_for
from history_harness import (CLOCK_ERROR, Follower, History, Restored, await_version, moment,
                             time_text)


class HistoryTest(unittest.TestCase):
    nodes = 1
    extra = ()

    def setUp(self):
        self.cluster = Cluster(self.nodes, *self.extra)
        self.addCleanup(self.cluster.destroy)
        await_version(self.cluster)
        self.folder = pathlib.Path(self.cluster.dir)
        self.past = self.folder / "past.backup"
        self.follower = Follower(self.cluster)
        self.addCleanup(self.follower.kill)

    def ask(self, *command):
        return self.cluster.ask(1, *command)

    def follow(self, **options):
        self.follower.start(**options)
        self.follower.catch_up()

    def expect_keys(self, seconds, count, *flags):
        self.follower.replay(seconds, self.past, *flags)
        verified = run("backup", "--verify", self.past, check=False)  # 1 if it includes `fast`
        self.assertRegex(verified.stdout + verified.stderr, f"(intact|accepts it): {count} key")
        self.past.unlink()

    def expect_refusal(self, history, seconds, *parts):
        done = history.replay(seconds, self.past, check=False)
        self.assertEqual(done.returncode, 1, done.stderr)
        for part in parts:
            self.assertIn(part, done.stderr)
        self.assertEqual(list(self.folder.glob("past.backup*")), [])


class Guide(HistoryTest):
    """On a trial cluster with the default settings."""

    nodes = 3
    extra = ("--databases", 16)

    def pass_14_02(self):
        """Chooses the time zone in which the next second is 14:02, and returns that second."""
        second = math.ceil(time.time() + CLOCK_ERROR)
        self.zone = time.strftime("ZZZ-%H:%M:%S", time.gmtime((14 * 60 + 2) * 60 - second))
        wait_for(lambda: time.time() > second + CLOCK_ERROR, "the clock to advance")
        return second

    def run_lines(self, lines):
        """Returns their output."""
        self.assertTrue(lines)
        output = ""
        for line in lines:
            words = shlex.split(line.replace("7001", str(self.cluster.port(1))), comments=True)
            done = subprocess.run([os.path.abspath(BINARY), *words[1:]], cwd=self.folder, text=True,
                                  env=os.environ | {"TZ": self.zone}, capture_output=True,
                                  timeout=DEADLINE)
            self.assertEqual(done.returncode, 0, f"{line}\n{done.stderr}")
            output += done.stdout + done.stderr
        return output

    def run_section(self, heading):
        return self.run_lines(manual_commands("operating/backup.md", heading))

    def flush_by_mistake(self):
        """Returns the Unix time of 14:02."""
        self.ask("SET", "user:1", "in the base")
        self.follow()
        self.ask("HSET", "user:2", "name", "ann")
        self.ask("MSET", "user:3", "old", "cache:1", "stale")
        before = self.pass_14_02()
        self.ask("FLUSHDB")
        self.ask("MSET", "user:3", "new", "order:1", "since")
        self.follower.catch_up()
        return before

    def expect_old_and_new_keys(self):
        self.assertEqual(self.ask("MGET", "user:1", "user:3", "order:1", "cache:1"),
                         ["in the base", "new", "since", None])
        self.assertEqual(self.ask("HGETALL", "user:2"), ["name", "ann"])

    def test_a_replay_of_all_keyspaces_brings_flushed_keys_back(self):
        self.flush_by_mistake()
        self.run_lines([
            "kvorum backup --list history",
            "kvorum backup --from history --at 14:02 --out past.backup",
            "kvorum import past.backup --only-db 0 --match 'user:*' --missing-only -p 7001"])
        self.expect_old_and_new_keys()

    def test_the_guide_works_as_written(self):
        before = self.flush_by_mistake()
        self.assertIn("flush of keyspace 'main'", self.run_section("1. Find the moment"))
        self.assertIn(time_text(before), self.run_section("2. Look at the old keys"))
        with self.cluster.connect(1) as connection:
            connection.ask("SELECT", 9)
            self.assertCountEqual(connection.ask("KEYS", "*"), ["user:1", "user:2", "user:3"])
        self.assertRegex(self.run_section("3. Bring the keys back"), r"kept: .*user:3")
        self.expect_old_and_new_keys()


class Leaderless(HistoryTest):
    def test_settings_and_leaderless_keyspaces_are_as_in_the_base(self):
        def write(value):
            self.ask("ACL", "SETUSER", value, "on")
            with self.cluster.connect(1) as connection:
                for keyspace in ("main", "carts"):
                    wait_for(lambda: connection.ask("SELECT", keyspace)
                             and connection.ask("SET", "k", value), keyspace)
        self.ask("KV.KEYSPACE", "CREATE", "carts", "leaderless", "n=1")
        write("old")
        self.follow()
        write("new")
        self.follower.catch_up()
        self.expect_keys(None, 1, "--only-db", 0)
        done = self.follower.replay(None, self.past, check=False)
        self.assertEqual(done.returncode, 1, done.stderr)
        self.assertIn("'carts' is leaderless", done.stderr)
        restored = Restored(self.past)
        self.addCleanup(restored.destroy)
        with restored.connect(1) as connection:
            self.assertCountEqual(connection.ask("ACL", "USERS"), ["default", "old"])
            self.assertEqual(connection.ask("GET", "k"), "new")
            connection.ask("SELECT", "carts")
            self.assertEqual(wait_for(lambda: connection.ask("GET", "k"), "the key"), "old")


class Times(HistoryTest):
    extra = ("--partitions", 4)

    def test_the_listed_time_of_a_flush_is_before_all_its_parts(self):
        self.follow()
        for number in range(20):
            self.ask("SET", f"key:{number}", number)
        moment()
        self.ask("FLUSHDB")
        self.follower.catch_up()
        [(flush, _, _)] = self.follower.rows("flush")
        self.expect_keys(flush, 20)
        self.expect_keys(None, 0)

    def test_an_unusable_time_is_refused_with_the_nearest_usable_ones(self):
        self.ask("KV.KEYSPACE", "CREATE", "other", "ordered")
        self.ask("SET", "k", "v")
        early = moment()
        self.follow()
        self.follower.stop()
        in_hole = moment()
        self.ask("KV.KEYSPACE", "DROP", "other")  # with it, the nodes delete its log
        self.follow()
        self.follower.stop()
        (first, hole_start), (hole_end, last) = self.follower.periods()
        self.assertEqual(len(self.follower.rows("hole")), 1)
        self.expect_refusal(self.follower, early, "before the first", time_text(first))
        self.expect_refusal(self.follower, in_hole, "in a hole", "'other' was dropped",
                            time_text(hole_start), time_text(hole_end))
        self.expect_refusal(self.follower, moment(), "after the last", time_text(last))
        for seconds in (first, hole_start, hole_end, last):
            self.expect_keys(seconds, 1)
        self.expect_keys(in_hole, 1, "--only-db", 0)


class Splits(HistoryTest):
    def test_the_follower_continues_and_only_the_time_of_the_switch_is_refused(self):
        self.ask("MSET", "a", 1, "b", 2)
        self.follow()
        self.ask("KV.KEYSPACE", "SPLIT", "main", "PLAN", "partitions=4", "scope=transaction")
        self.ask("SET", "c", 3)
        before = moment()
        self.follower.catch_up()
        self.ask("KV.KEYSPACE", "SPLIT", "main", "START", "FORCE")
        run("members", "wait", "-p", self.cluster.port(1))
        self.follower.catch_up()
        self.ask("SET", "d", 4)
        after = moment()
        self.ask("DEL", "a", "b", "c")
        self.follower.catch_up()
        self.assertIn("keyspace 'main' was split", self.follower.output())
        [(start, end, _)] = self.follower.rows("hole: keyspace 'main' was split")
        self.assertEqual(self.follower.rows(".*dropped"), [])
        self.expect_refusal(self.follower, start + 0.002, "'main' was split", time_text(end))
        for seconds, count in ((before, 3), (start, 3), (end, 3), (after, 4), (None, 1)):
            self.expect_keys(seconds, count)


class Files(HistoryTest):
    def test_a_damaged_or_missing_file_is_named_and_gives_no_backup(self):
        def flip_a_bit(path):
            data = bytearray(path.read_bytes())
            data[len(data) // 2] ^= 1
            path.write_bytes(data)
        self.ask("SET", "in the base", os.urandom(50_000))
        self.follow()
        self.ask("SET", "in the log", os.urandom(50_000))
        written = moment()
        self.follower.catch_up()
        self.follower.stop()
        self.expect_keys(written, 2)
        for number, (name, spoil, cause) in enumerate((
                ("base-000001.backup", flip_a_bit, "base-000001.backup"),
                ("log-000001.history", flip_a_bit, "log-000001.history"),
                ("log-000001.history", os.unlink, "log-000001.history is missing"),
                ("base-000001.backup", os.unlink, "no usable base"))):
            with self.subTest(name=name, spoil=spoil.__name__):
                copy = History(shutil.copytree(self.follower.path, self.folder / f"copy{number}"))
                spoil(copy.path / name)
                self.expect_refusal(copy, written, cause)
                self.expect_refusal(copy, None, cause)

    def test_a_full_disk_is_reported_and_loses_nothing(self):
        self.follow(with_quota=True)
        self.follower.fill_disk()
        self.ask("SET", "k", "v")
        written = moment()
        self.expect_refusal(self.follower, written, "after the last")
        self.follower.free_disk()
        self.follower.catch_up()
        self.assertEqual(len(self.follower.periods()), 1)
        self.expect_keys(written, 1)
        done = self.follower.replay(written, "/dev/full", check=False)
        self.assertEqual(done.returncode, 1, done.stderr)
        self.assertIn("No space left", done.stderr)

    def test_a_replay_needs_a_directory_and_replaces_none_of_its_files(self):
        self.ask("SET", "k", "v")
        self.follow()
        path = self.follower.path
        for source, out, text in (("", self.past, "must name a directory"),
                                  (path, path / "base-000001.backup", "a file of the history"),
                                  (path, path / "log-000001.history", "a file of the history")):
            done = run("backup", "-p", self.cluster.port(1), "--from", source, "--at", "latest",
                       "--out", out, check=False)
            self.assertEqual(done.returncode, 2, done.stderr)
            self.assertIn(text, done.stderr)
        self.expect_keys(None, 1)

    def test_a_second_follower_of_a_directory_is_refused(self):
        self.follow()
        done = run("backup", "--follow", self.follower.path, "-p", self.cluster.port(1),
                   check=False)
        self.assertEqual(done.returncode, 1, done.stderr)
        self.assertIn("another follower", done.stderr)
        self.ask("SET", "k", "v")
        self.follower.catch_up()
        self.expect_keys(None, 1)
        self.assertEqual({path.stat().st_mode & 0o777 for path in self.follower.path.iterdir()},
                         {0o600})


class Service(HistoryTest):
    def history_time(self):
        return int(self.ask("INFO").split("history_time:")[1].split()[0])

    def test_the_cluster_reports_the_packaged_follower_until_it_is_forgotten(self):
        unit = pathlib.Path(ROOT, "packaging/kvorum-history.service").read_text()
        command = unit.split("ExecStart=")[1].splitlines()[0]
        for old, new in (("/usr/lib/kvorum", f"{ROOT}/packaging"), ("/etc/kvorum", self.folder),
                         ("/var/lib/kvorum-history", self.follower.path),
                         ("${KVORUM_HISTORY_DAYS}", 7)):
            command = command.replace(old, str(new))
        self.assertEqual(self.history_time(), 0)
        with open(self.follower.output_path, "wb") as output:
            self.follower.process = subprocess.Popen(command.split(), stderr=output, env={
                "PATH": f"{os.path.dirname(os.path.abspath(BINARY))}:{os.environ['PATH']}",
                "KVORUM_OPTIONS": f"--port {self.cluster.port(1)}"})
        self.follower.wait(self.history_time, "the confirmed time")
        self.follower.stop()
        run("backup", "--forget", "-p", self.cluster.port(1))
        self.assertEqual(self.history_time(), 0)


if __name__ == "__main__":
    unittest.main(verbosity=2)
