"""`kvorum status` names the cause of each kind of trouble, and its remedy works."""
# Test group: processes

import fcntl
import json
import os
import re
import signal
import subprocess
import unittest
import urllib.request

from harness import BINARY, DEADLINE, ClusterTest, RespError, run, wait_for

STALL = os.path.normpath(f"{os.path.abspath(BINARY)}/../../../tests/libdisk_stall.so")


class StatusTest(ClusterTest):
    def setUp(self):
        super().setUp()
        self.wait_until_healthy()

    def command(self, *args, check=True):
        return run(*args, "-p", self.cluster.port(1), check=check)

    def health(self):
        done = self.command("status", "--json", check=False)
        if not done.stdout:
            raise OSError(done.stderr)
        health = json.loads(done.stdout)
        self.assertEqual(done.returncode, 0 if health["available"] else 1)
        return health

    def wait_for_problems(self, *kinds):
        """Returns the health once it has exactly these problems, apart from notices."""
        def find():
            health = self.health()
            found = [one["kind"] for one in health["problems"] if one["severity"] != "notice"]
            if found != list(kinds):
                raise OSError(health["problems"])
            return health
        return wait_for(find, f"the problems {kinds}")

    def wait_until_healthy(self):
        self.wait_for_problems()
        wait_for(lambda: self.health()["state"] == "healthy", "a healthy cluster")
        wait_for(lambda: self.cluster.ask(1, "SET", "probe", "written"), "a write")

    def follow(self, problem, *extra):
        """Runs the first command in a remedy."""
        command = re.search("`(.*?)`", problem["remedy"])[1]
        args = command.replace("SIZE", "100mb").split()
        if args[0] == "kvorum":
            self.command(*args[1:], *extra)
        else:
            self.cluster.ask(1, *args)

    def start_named_nodes(self, problem):
        named = re.match(r"Start.*? nodes? ([\d, and]+)", problem["remedy"])[1]
        for node in re.findall(r"\d+", named):
            self.cluster.restart(node)

    def http(self, path):
        address = f"http://127.0.0.1:{self.cluster.port(1) + 2000}{path}"
        with urllib.request.urlopen(address, timeout=15) as answer:
            return answer.read().decode()


class Causes(StatusTest):
    def test_a_dead_node(self):
        for remedy in (self.start_named_nodes, self.follow):
            self.cluster.kill(3)
            health = self.wait_for_problems("node-down")
            self.assertEqual((health["state"], health["failures_tolerated"]), ("degraded", 0))
            self.assertEqual(health["problems"][0]["cause"], "Node 3 is down or unreachable.")
            remedy(health["problems"][0])
            self.wait_until_healthy()

    def test_a_lost_majority(self):
        for remedy in (self.start_named_nodes, lambda problem: self.follow(problem, "--yes")):
            self.cluster.kill(2)
            self.cluster.kill(3)
            health = self.wait_for_problems("majority-lost")
            (problem, *_) = health["problems"]
            self.assertEqual((health["available"], problem["nodes"]), (False, [2, 3]))
            shown = self.command("status", check=False).stdout
            self.assertRegex(shown, "^Data is unavailable")
            self.assertLessEqual(max(map(len, shown.splitlines())), 100)
            for other in (["members"], ["cluster", "status"]):
                args = (*other, "--data", self.cluster.data)
                self.assertIn(problem["cause"], run(*args).stdout)
                self.assertEqual(json.loads(run(*args, "--json").stdout)["health"]["summary"],
                                 health["summary"])
            remedy(problem)
            self.wait_until_healthy()

    def test_a_stalled_disk(self):
        with open(os.path.join(self.cluster.dir, "stall"), "w", encoding="utf-8") as lock:
            run("cluster", "restart", 3, "--data", self.cluster.data,
                env={**os.environ, "LD_PRELOAD": STALL, "STALL_FILE": lock.name})
            self.wait_until_healthy()
            fcntl.flock(lock, fcntl.LOCK_EX)
            wait_for(lambda: self.cluster.ask(1, "SET", "k", "v"), "a write")
            health = self.wait_for_problems("disk-stalled")
            self.assertEqual(health["problems"][0]["cause"], "Node 3 has a stalled disk.")
            self.assertEqual(health["failures_tolerated"], 0)
        self.wait_until_healthy()

    def fill_and_follow_the_remedy(self):
        with self.assertRaisesRegex(RespError, "^OOM"):
            for i in range(100):
                self.cluster.ask(1, "SET", i, "v" * 100_000)
        health = self.wait_for_problems("database-full")
        self.assertIn("writes are refused", health["summary"])
        self.assertEqual(health["problems"][0]["keyspaces"], ["main"])
        self.follow(health["problems"][0])
        self.wait_until_healthy()

    def test_a_database_at_the_shared_limit(self):
        wait_for(lambda: self.cluster.ask(1, "CONFIG", "SET", "maxmemory", "1mb"), "the limit")
        self.fill_and_follow_the_remedy()

    def test_a_database_at_its_own_limit(self):
        wait_for(lambda: self.cluster.ask(1, "KV.KEYSPACE", "ALTER", "main", "maxmemory=1mb"),
                 "the limit")
        self.fill_and_follow_the_remedy()

    def test_a_frozen_node_is_skipped(self):
        self.cluster.signal(1, signal.SIGSTOP)
        self.assertRegex(run("status", "--data", self.cluster.data, check=False).stdout,
                         "Node 1 is (connected, but does not answer|down)")

    def test_a_partitioned_node_does_not_speak_for_the_cluster(self):
        for peer in (2, 3):
            self.cluster.ask(1, "KV.FAULT", "cut", 1, peer)
        wait_for(lambda: (health := self.health())["available"] and health["node"] != 1
                 and health["nodes"][0]["state"] != "up", "the view of the majority")

    def test_http_and_the_metrics_agree_with_the_command(self):
        self.cluster.ask(2, "CONFIG", "SET", "slowlog-log-slower-than", 0)
        wait_for(lambda: self.cluster.ask(2, "APPEND", "secret", "v")
                 and '"append"' in self.http("/v1/events"), "a slow request of node 2")
        self.assertNotIn("secret", self.http("/v1/events"))
        self.cluster.kill(2)
        self.cluster.kill(3)
        health = self.wait_for_problems("majority-lost")
        local = run("status", "--json", "--data", self.cluster.data, check=False).stdout
        self.assertEqual(json.loads(self.http("/v1/health"))["problems"][0],
                         json.loads(local)["problems"][0])
        self.assertRegex(self.http("/metrics"), r"kvorum_data_available{.*} 0\n")
        wait_for(lambda: health["problems"][0]["cause"] in self.http("/v1/events"), "the event")


class Zones(StatusTest):
    nodes = 5
    extra = ("--zones", "eu,us,ap")

    def test_a_lost_zone(self):
        wait_for(lambda: self.health().get("tolerates_zone_loss"), "the zones")
        self.cluster.kill("us")
        (problem, *_) = self.wait_for_problems("zone-down")["problems"]
        self.assertIn("zone 'us'", problem["cause"])
        self.start_named_nodes(problem)
        self.wait_until_healthy()


class Moves(StatusTest):
    nodes = 4

    def test_a_stuck_move(self):
        self.cluster.kill(2)
        wait_for(lambda: self.cluster.ask(1, "KV.MEMBERS", "REMOVE", 4), "the removal")
        problem = self.wait_for_problems("node-down", "move-stuck")["problems"][1]
        self.assertIn("waits for node 2", problem["cause"])
        self.start_named_nodes(problem)
        listing = json.loads(self.command("members", "wait", "--json").stdout)
        self.assertEqual([member["id"] for member in listing["members"]], [1, 2, 3])
        self.wait_until_healthy()


class Splits(StatusTest):
    def split(self, *args):
        return self.cluster.ask(1, "KV.KEYSPACE", "SPLIT", "main", *args)

    def expect_shown(self, text):
        for verb in ("status", "members"):
            wait_for(lambda: text in " ".join(self.command(verb, check=False).stdout.split()),
                     f"`kvorum {verb}` to show {text}")

    def start_with_frozen_node(self):
        """The split cannot finish until node 3 continues."""
        def start():
            self.cluster.signal(3, signal.SIGSTOP)
            try:
                return self.split("START", "FORCE")
            except RespError:  # node 3 was the leader, or its silence was noticed first
                if "splits" in self.cluster.ask(1, "KV.MEMBERS", "LIST"):
                    return True
                self.cluster.signal(3, signal.SIGCONT)
                self.wait_until_healthy()
                return "splits" in self.cluster.ask(1, "KV.MEMBERS", "LIST")
        self.addCleanup(self.cluster.signal, 3, signal.SIGCONT)
        wait_for(start, "the start of the split")

    def test_a_split_is_shown_and_awaited_and_its_cancellation_fails_the_wait(self):
        wait_for(lambda: self.split("PLAN", "partitions=4", "scope=transaction"), "the plan")
        self.cluster.ask(1, "MSETNX", "a", 1, "b", 2)
        self.expect_shown("1 command would have failed with CROSSSLOT")
        self.start_with_frozen_node()
        waiter = self.enterContext(subprocess.Popen(
            [BINARY, "members", "wait", "--timeout", f"{DEADLINE:.0f}s",
             "-p", str(self.cluster.port(1))],
            stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True))
        self.assertIn("keyspace 'main': split, phase copy", waiter.stderr.readline())
        self.expect_shown("of 3 replicas ready")
        wait_for(lambda: self.cluster.ask(1, "KV.FEED", "CREATE", "changes"), "the feed")
        self.expect_shown("was cancelled: the keyspace has a change feed")
        self.cluster.signal(3, signal.SIGCONT)
        self.assertIn("was cancelled: the keyspace has a change feed", waiter.stderr.read())
        self.assertEqual(waiter.wait(), 1)

        self.wait_until_healthy()
        self.cluster.ask(1, "KV.FEED", "DROP", "changes")
        wait_for(lambda: self.split("START", "FORCE"), "the second start")
        health = json.loads(self.command("members", "wait", "--json").stdout)["health"]
        partitions = {one["name"]: one["partitions"] for one in health["keyspaces"]}
        self.assertEqual(partitions["main"], 4)
        self.assertNotIn("split", self.command("status", check=False).stdout)


if __name__ == "__main__":
    unittest.main(verbosity=2)
