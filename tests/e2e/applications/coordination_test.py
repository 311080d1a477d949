"""The programs of examples/coordination, also through crashes and network partitions."""
# Test group: check

import contextlib
import itertools
import json
import os
import pathlib
import random
import signal
import subprocess
import sys
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

from harness import ROOT, ClusterTest, node_clients, wait_for
from survival_harness import NEWER_PYTHON

import redis  # harness has added its directory

EXAMPLES = pathlib.Path(ROOT, "examples", "coordination")
sys.path.insert(0, str(EXAMPLES))
from lock import Lock  # noqa: E402

NODES = (1, 2, 3)
PYTHON_MIRROR = """
import json, sys, redis, mirror
client = redis.Redis(port=int(sys.argv[1]), decode_responses=True)
for copy in mirror.mirror(client, "changes", "c:"):
    print(json.dumps(copy), flush=True)
"""
PYTHON_RESP3 = """
import json, sys, redis, lock, mirror
client = redis.Redis(port=int(sys.argv[1]), decode_responses=True, protocol=3)
copies = mirror.mirror(client, "changes", "c:")
next(copies)
client.set("c:token", lock.Lock(client, "job", 600000).acquire())
print(json.dumps(next(copies)), flush=True)
"""
NODE_MIRROR = """
import Redis from "ioredis";
import { mirror } from "%s/mirror.mjs";
for await (const copy of mirror(new Redis(Number(process.argv[1])), "changes", "c:"))
  console.log(JSON.stringify(Object.fromEntries(copy)));
""" % EXAMPLES
NODE_LOCK = """
import Redis from "ioredis";
import { Lock } from "%s/lock.mjs";
const lock = new Lock(new Redis(Number(process.argv[1])), "job", 600000);
console.log(JSON.stringify([await lock.acquire(), await lock.renew(), lock.isHeld()]));
await lock.release();
lock.client.disconnect();
""" % EXAMPLES


class RecipeTest(ClusterTest):
    def client(self, node):
        client = redis.Redis("127.0.0.1", self.cluster.port(node), decode_responses=True,
                             socket_timeout=15)
        self.addCleanup(client.connection_pool.disconnect)
        return client

    def start(self, *command, cwd=EXAMPLES):
        """Returns a function that parses the program's last line of JSON."""
        log = pathlib.Path(self.cluster.dir, f"{os.path.basename(command[0])}.log")
        with log.open("w") as output:
            process = subprocess.Popen(list(map(str, command)), cwd=cwd, stdout=output,
                                       start_new_session=True)
        self.addCleanup(process.wait)
        self.addCleanup(os.killpg, process.pid, signal.SIGKILL)
        return lambda: json.loads(["null", *log.read_text().split("\n")][-2])

    def start_node(self, source):
        return self.start("node", "--input-type=module", "-e", source, self.cluster.port(3),
                          cwd=node_clients())


class Mirrors(RecipeTest):
    def test_all_three_follow_pages_large_values_deletions_and_gaps(self):
        client = self.client(1)
        client.execute_command("KV.FEED", "CREATE", "changes", "VALUES")
        client.mset({f"c:{i}": i for i in range(250)})
        url = f"http://127.0.0.1:{self.cluster.port(1) + 2000}"
        copies = [self.start("/usr/bin/python3", "-Bc", PYTHON_MIRROR, self.cluster.port(2)),
                  self.start_node(NODE_MIRROR),
                  self.start("./mirror.sh", url, "main", "changes", "c:")]
        for command in (("SET", "other", 1), ("MSET", "c:1", "", "d:1", 1), ("DEL", "c:2"),
                        ("SET", "c:large", "x" * 20_000), ("PEXPIRE", "c:3", 0), ("FLUSHDB",),
                        ("SET", "c:new", 1)):
            client.execute_command(*command)
            expected = {key: client.get(key) for key in client.keys("c:*")}
            for copy in copies:
                wait_for(lambda c=copy, e=expected: c() == e, f"the copy after {command[:2]}")

    @unittest.skipUnless(os.path.exists(NEWER_PYTHON), "needs a redis-py with RESP3")
    def test_the_python_mirror_and_lock_work_with_protocol_3(self):
        client = self.client(1)
        client.execute_command("KV.FEED", "CREATE", "changes", "VALUES")
        holder = Lock(client, "job", 600000)
        holder.acquire()
        copy = self.start(NEWER_PYTHON, "-Bc", PYTHON_RESP3, self.cluster.port(1))
        wait_for(lambda: client.info("clients")["blocked_clients"] == 1, "a waiter")
        holder.release()
        self.assertEqual(wait_for(copy, "the copy"),
                         {"c:token": client.hget("lock:{job}", "token")})

    def test_a_missing_or_dropped_feed_is_an_error(self):
        for actions in ((), ("CREATE", "DROP")):
            for action in actions:
                self.cluster.ask(1, "KV.FEED", action, "changes")
            for *command, cwd in (("/usr/bin/python3", "-Bc", PYTHON_MIRROR, EXAMPLES),
                                  ("node", "--input-type=module", "-e", NODE_MIRROR,
                                   node_clients())):
                done = subprocess.run([*command, str(self.cluster.port(2))], cwd=cwd, text=True,
                                      capture_output=True, timeout=60, check=False)
                self.assertIn("no such feed: changes", done.stderr)

    def test_the_shell_program_omits_binary_keys(self):
        self.cluster.ask(1, "KV.FEED", "CREATE", "changes", "VALUES")
        self.cluster.ask(1, "MSET", b"c:\xff", "a", "c:1", "a")
        url = f"http://127.0.0.1:{self.cluster.port(1) + 2000}"
        copy = self.start("./mirror.sh", url, "main", "changes", "c:")
        wait_for(lambda: copy() == {"c:1": "a"}, "the listing")
        self.cluster.ask(1, "MSET", b"c:\xfe", "b", "c:1", "b")
        wait_for(lambda: copy() == {"c:1": "b"}, "the change")


class Locks(RecipeTest):
    def await_waiters(self, count):
        wait_for(lambda: self.cluster.ask(1, "ZCARD", "lock:{job}:queue") == count, "the waiters")

    def test_waiters_get_the_lock_in_order_and_leave_no_keys(self):
        holds = []

        def hold(number):
            lock = Lock(self.client(NODES[number % 3]), "job", 600_000)
            holds.append((lock.acquire(), number))
            lock.release()

        first = Lock(self.client(1), "job", 600_000)
        token = first.acquire()
        with ThreadPoolExecutor(5) as pool:
            try:
                for number in range(5):
                    pool.submit(hold, number)
                    self.await_waiters(number + 1)
                last = self.start_node(NODE_LOCK)
                self.await_waiters(6)
                self.assertEqual((holds, first.renew()), ([], True))
            finally:
                first.release()
        last_token, *states = wait_for(last, "the ioredis client")
        self.assertEqual(([number for _, number in holds], states), ([0, 1, 2, 3, 4], [True, True]))
        tokens = [token, *dict(holds), last_token]
        self.assertEqual(tokens, sorted(set(tokens)))
        wait_for(lambda: self.cluster.ask(1, "DBSIZE") == 0, "no keys")

    def test_a_holder_that_has_lost_the_lock_cannot_renew_or_release_it(self):
        paused, successor = Lock(self.client(1), "job", 100), Lock(self.client(2), "job", 600_000)
        self.assertLess(paused.acquire(), successor.acquire())
        self.assertEqual((paused.is_held(), paused.renew()), (False, False))
        paused.release()
        self.assertTrue(successor.renew())

    def test_a_failed_renewal_never_makes_a_lost_lock_look_held(self):
        looks_held = []

        class Observed(Lock):  # by another thread, after each assignment
            def __setattr__(self, name, value):
                super().__setattr__(name, value)
                looks_held.append(self.is_held())

        lock = Lock(self.client(1), "job", 600_000)
        lock.acquire()
        self.cluster.ask(1, "DEL", lock.key)
        lock.deadline, lock.__class__ = 0, Observed
        self.assertEqual((lock.renew(), set(looks_held)), (False, {False}))

    def contend(self, seed, holds, stop):
        """Records the token of each hold, and the first and last time at which it was held."""
        generator = random.Random(seed)
        clients = [self.client(node) for node in NODES]
        while not stop.is_set():
            lock = Lock(generator.choice(clients), "job", 500)
            with contextlib.suppress(redis.RedisError):
                hold = [lock.acquire(), time.monotonic(), None]
                if lock.is_held():
                    hold[2] = lock.deadline
                    holds.append(hold)
                if lock.renew():
                    if hold[2] is None:
                        holds.append(hold)
                    hold[2] = lock.deadline
                if generator.random() < 0.95:  # otherwise it dies as the holder
                    hold[2] = hold[2] and min(hold[2], time.monotonic())
                    lock.release()

    def test_no_holders_overlap_and_no_token_falls_through_crashes_and_partitions(self):
        cluster, holds, stop = self.cluster, [], threading.Event()

        def await_holds():
            goal = len(holds) + 15
            wait_for(lambda: len(holds) >= goal, "more holds")

        with ThreadPoolExecutor(6) as pool:
            contenders = [pool.submit(self.contend, seed, holds, stop) for seed in range(6)]
            try:
                for offset in (0, 1):  # the leader, and then a follower
                    await_holds()
                    cluster.kill(victim := (cluster.leader() + offset - 1) % 3 + 1)
                    await_holds()
                    cluster.restart(victim)
                    victim = (cluster.leader() + offset - 1) % 3 + 1
                    # The next leader's clock is behind.
                    for node in set(NODES) - {victim}:
                        cluster.ask(node, "KV.FAULT", "clock", node, f"-{offset + 1}s")
                    cluster.ask(victim, "KV.FAULT", "hold", victim, "*")
                    await_holds()
                    cluster.ask(victim, "KV.FAULT", "release", victim, "*")
                for step, node in itertools.product((cluster.kill, cluster.restart), NODES):
                    with contextlib.suppress(AssertionError):  # alone, a node is not ready
                        step(node)
                await_holds()
            finally:
                stop.set()
        for contender in contenders:
            contender.result()
        holds.sort(key=lambda hold: hold[1])
        for (token, _, end), (next_token, next_start, _) in itertools.pairwise(holds):
            self.assertLess(end, next_start)
            self.assertLess(token, next_token)


if __name__ == "__main__":
    unittest.main()
