"""Under load and faults, each time of a history gives exactly the keys of a model."""
# Test group: processes

import bisect
import math
import os
import pathlib
import random
import threading
import time
import unittest

from harness import Cluster, RespError, run, wait_for
from history_harness import CLOCK_ERROR, Follower, ordered_cluster, time_text
from placement_harness import add_node, place, settle, stored_keys
from released_harness import read_value

HOUR_MS = 3_600_000
LARGE_STEPS = 400  # between two large strings of a writer
SCRIPT = """local value = redis.call('TIME')[2] .. math.random(1000)
redis.call('SET', KEYS[1], value) redis.call('RPUSH', KEYS[2], value) return value"""


class Model:
    """The keys of one hash tag. Each method sends one write, and changes the model to match.

    `keys` maps a key to its value, as read_value() returns it, and the hour in which it expires.
    Values are never changed in place, so a shallow copy is a snapshot."""

    def __init__(self, tag, send):
        self.tag, self.send = tag, send
        self.keys = {}

    def pick(self, kind, empty):
        key = f"{self.tag}{kind}{random.randrange(2)}"
        return key, self.keys.get(key, (empty, None))[0]

    def put(self, key, value):
        """Keeps the TTL, and deletes an empty collection."""
        _, hour = self.keys.pop(key, (None, None))
        if value:
            self.keys[key] = value, hour

    def write_string(self, value=None, kind="string"):
        key, _ = self.pick(kind, "")
        value = value or os.urandom(8).hex()
        self.send("SET", key, value)
        self.keys[key] = value, None

    def write_large_string(self):
        self.write_string(os.urandom(750_000).hex(), "large")

    def write_large_set(self):
        key, old = self.pick("set", [])
        members = [f"member{number}" for number in range(3000)]
        self.send("SADD", key, *members)
        self.put(key, sorted({*old, *members}))

    def increment(self):
        key, old = self.pick("counter", "0")
        self.send("INCRBY", key, 7)
        self.put(key, str(int(old) + 7))

    def write_hash(self):
        key, old = self.pick("hash", {})
        field = f"f{random.randrange(8)}"
        if field in old:
            self.send("HDEL", key, field)
            self.put(key, {name: value for name, value in old.items() if name != field})
        else:
            value = os.urandom(8).hex()
            self.send("HSET", key, field, value)
            self.put(key, old | {field: value})

    def write_list(self):
        key, old = self.pick("list", [])
        if random.randrange(2):
            self.send("LPOP", key)
            self.put(key, old[1:])
        else:
            self.send("RPUSH", key, len(old))
            self.put(key, [*old, str(len(old))])

    def write_set(self):
        key, old = self.pick("set", [])
        if random.randrange(3):
            member = os.urandom(2).hex()
            self.send("SADD", key, member)
            self.put(key, sorted({*old, member}))
        else:
            popped = self.send("SPOP", key)
            self.put(key, [member for member in old if member != popped])

    def write_sorted_set(self):
        key, old = self.pick("zset", [])
        member, scores = f"m{random.randrange(8)}", dict(old)
        self.send("ZINCRBY", key, 1.5, member)
        scores[member] = scores.get(member, 0) + 1.5
        self.put(key, sorted(scores.items(), key=lambda item: item[::-1]))

    def write_stream(self):
        key, old = self.pick("stream", [])
        fields = ["n", str(len(old))]
        self.put(key, [*old, [self.send("XADD", key, "MAXLEN", 20, "*", *fields), fields]][-20:])

    def run_script(self):
        (string, _), (items, old) = self.pick("string", ""), self.pick("list", [])
        value = self.send("EVAL", SCRIPT, 2, string, items)
        self.keys[string] = value, None
        self.put(items, [*old, value])

    def write_brief_key(self):
        """It has expired when a backup is read."""
        self.send("SET", f"{self.tag}brief", 1, "PX", random.randint(1, 200))

    def change_any_key(self):
        key = random.choice([*self.keys, f"{self.tag}absent"])
        hour = int(time.time()) // 3600 + random.randint(24, 1000)
        command, *arguments = random.choice([
            ["DEL"], ["PERSIST"], ["PEXPIREAT", hour * HOUR_MS],
            ["EXPIRE", int(hour * 3600 - time.time())]])
        self.send(command, key, *arguments)
        if (found := self.keys.pop(key, None)) and command != "DEL":
            self.keys[key] = found[0], hour if arguments else None

    def step(self, number):
        rare = {20: self.write_large_string, 25: self.write_large_set}.get(number % LARGE_STEPS)
        (rare or random.choice([
            self.write_string, self.increment, self.write_hash, self.write_list, self.write_set,
            self.write_sorted_set, self.write_stream, self.run_script, self.write_brief_key,
            self.change_any_key]))()


class Writer(threading.Thread):
    """Sends one write at a time, each exactly once. `states[n]` is its model after n writes."""

    def __init__(self, cluster, name):
        super().__init__(daemon=True)
        self.cluster = cluster
        self.model = Model(f"{{{name}}}", self.send)
        self.states, self.sent, self.acknowledged = [{}], [], []
        self.client = cluster.ask(1, "KV.ONCE", "OPEN")
        self.connection = self.error = None
        self.stopping, self.running = threading.Event(), threading.Lock()

    def attempt(self, command):
        self.connection = self.connection or self.cluster.connect(
            random.randint(1, self.cluster.nodes))
        try:
            return [self.connection.ask("KV.ONCE", self.client, len(self.sent), *command)]
        except (OSError, RespError):
            self.connection.close()
            self.connection = None
            raise

    def send(self, *command):
        self.sent.append(time.time())
        [reply] = wait_for(lambda: self.attempt(command), command[:2])
        self.acknowledged.append(time.time())
        return reply

    def run(self):
        try:
            while not self.stopping.wait(0.015):
                with self.running:
                    self.model.step(len(self.sent))
                    self.states.append(dict(self.model.keys))
        except AssertionError as error:
            self.error = error
        if self.connection:
            self.connection.close()

    def stop(self):
        self.stopping.set()
        self.join()

    def states_around(self, seconds):
        first = bisect.bisect(self.acknowledged, seconds - CLOCK_ERROR)
        return self.states[first:bisect.bisect(self.sent, seconds + CLOCK_ERROR) + 1]


class Faults(unittest.TestCase):
    def setUp(self):
        self.cluster = ordered_cluster(3, "--partitions", 4)
        self.addCleanup(self.cluster.destroy)
        self.reader = Cluster(1)
        self.addCleanup(self.reader.destroy)
        self.past = pathlib.Path(self.cluster.dir, "past.backup")
        self.follower = Follower(self.cluster)
        self.addCleanup(self.follower.kill)
        self.writers = []

    def start_writers(self, names):
        for name in names:
            writer = Writer(self.cluster, name)
            writer.start()
            self.addCleanup(writer.stop)
            self.writers.append(writer)
        self.await_writes(30)

    def await_writes(self, count):
        for writer, goal in [(writer, len(writer.states) + count) for writer in self.writers]:
            wait_for(lambda: writer.error or len(writer.states) >= goal, "writes")
            self.assertIsNone(writer.error)

    def finish(self):
        for writer in self.writers:
            writer.stop()
            self.assertIsNone(writer.error)
        self.follower.catch_up()
        self.follower.stop()

    def kill_follower(self):
        self.assertIsNone(self.follower.process.poll(), self.follower.output())
        self.follower.kill()

    def keys_at(self, seconds):
        self.follower.replay(seconds, self.past)
        found = {}
        with self.reader.connect(1) as connection:
            connection.ask("FLUSHDB")
            run("import", self.past, "-p", self.reader.port(1), "--only-db", 0)
            for key in connection.ask("KEYS", "*"):
                expiry = connection.ask("PEXPIRETIME", key)
                found[key] = (read_value(connection, key),
                              round(expiry / HOUR_MS) if expiry > 0 else None)
        return found

    def check(self, seconds):
        found = self.keys_at(seconds)
        for writer in self.writers:
            own = {key: found.pop(key) for key in list(found) if key.startswith(writer.model.tag)}
            states = writer.states_around(seconds)
            differences = min(([key for key in own | state if own.get(key) != state.get(key)]
                               for state in states), key=len)
            self.assertEqual(differences, [], f"at {time_text(seconds)}")
        self.assertEqual(list(found), [])

    def test_random_times_match_the_model_despite_kills_a_failover_and_a_move(self):
        place(self.cluster)
        self.start_writers("abcd")  # one in each partition
        self.follower.start()
        self.follower.catch_up()
        for is_follower_killed in (False, True, False):
            node = self.cluster.leader()
            if is_follower_killed:
                self.kill_follower()
            self.cluster.kill(node)
            self.await_writes(40)
            self.cluster.restart(node)
            if is_follower_killed:
                self.follower.start()
            self.await_writes(40)
        for _ in range(5):
            self.kill_follower()
            self.await_writes(10)
            self.follower.start()
            self.await_writes(random.randrange(40))
        add_node(self.cluster)
        settle(self.cluster)
        self.assertGreater(stored_keys(self.cluster, 4), 0, "no partition has moved")
        self.await_writes(80)
        self.finish()
        self.assertEqual(self.follower.rows("hole"), [])
        [(first, last)] = self.follower.periods()
        for _ in range(50):
            self.check(random.uniform(first + 0.001, last))

    def test_every_second_is_stored_or_in_the_hole_of_a_recovery(self):
        self.start_writers("a")
        self.follower.start()
        for kills in range(100):
            if kills == 10:  # the earlier ones may interrupt the first base
                self.follower.catch_up()
            self.await_writes(random.randrange(12))
            self.kill_follower()
            self.follower.start(with_quota=True)
        self.follower.catch_up()
        self.follower.fill_disk()
        self.await_writes(100)
        self.follower.free_disk()
        with self.writers[0].running:  # a recovery may lose the writes that are under way
            wait_for(lambda: len(self.cluster.digests()) == 1, "equal replicas")
            stored = time.time()
            self.follower.catch_up()
            for node in (2, 3):
                self.cluster.kill(node)
            self.cluster.nodes = 1
            wait_for(lambda: run("recover", "-p", self.cluster.port(1), "--yes",
                                 check=False).returncode == 0, "the recovery")
            self.follower.catch_up()
        self.await_writes(100)
        self.finish()

        (first, hole_start), (hole_end, last) = self.follower.periods()
        self.assertEqual([row[:2] for row in self.follower.rows("hole")], [(hole_start, hole_end)])
        self.assertGreater(hole_start, stored)
        for second in range(math.ceil(first), math.floor(last) + 1):
            if hole_start < second < hole_end:
                refused = self.follower.replay(second, self.past, check=False)
                self.assertEqual((refused.returncode, "in a hole" in refused.stderr), (1, True))
            else:
                self.check(second)


if __name__ == "__main__":
    unittest.main(verbosity=2)
