"""The workers' reserve at maxmemory, with plain commands (docs/developing/queues.md, A full node).

tests/e2e/applications/full_queues_test.py runs the real libraries against all limits.
"""
# Test group: check

import itertools
import json
import unittest

from forwarding_harness import WithoutReplica
from full_queue_harness import await_maxmemory, await_newest_version, info, is_accepted
from harness import ClusterTest, Connection, RespError, run, wait_for
from relay import Relay

LIMIT = 1_000_000
PERCENT = LIMIT // 1000  # bytes: 1% of the reserve
OTHER_ADDRESS = "127.0.0.2"
FINISH_JOB = """local id = redis.call('RPOPLPUSH', 'jobs', 'active')
    if id then
      redis.call('LREM', 'active', 1, id)
      redis.call('HSET', 'job:' .. id, 'result', string.rep('x', ARGV[1]))
    end
    return id"""


class ReserveTest(ClusterTest):
    def setUp(self):
        super().setUp()
        await_newest_version(self.cluster)
        self.numbers = itertools.count()
        self.replica = self.cluster.replicas()[0]
        self.worker = self.connect(2)
        relay = Relay(self.cluster.port(1), OTHER_ADDRESS)
        self.addCleanup(relay.close)
        self.producer = self.enterContext(Connection(relay.port))

    def connect(self, node):
        return self.enterContext(self.cluster.connect(node))

    def set_limit(self, size):
        self.producer.ask("KV.KEYSPACE", "ALTER", "main", f"maxmemory={size}")
        await_maxmemory(self.cluster, size)

    def used_share(self):
        """Of the reserve, in percent."""
        return (info(self.cluster, "used_memory", self.replica) - LIMIT) / PERCENT

    def element(self):
        return str(next(self.numbers)).ljust(PERCENT, ".")

    def fill(self, client, *command):
        """Repeats the command with new elements until it is refused, and returns used_share()."""
        for _ in range(300):
            if not is_accepted(client, *command, self.element()):
                return self.used_share()
        self.fail(f"{command} is never refused")

    def fill_queue(self, *jobs):
        self.producer.ask("SET", "other", "x" * (LIMIT - 100 * PERCENT))
        self.producer.ask("RPUSH", "jobs", "first", *jobs)
        self.set_limit(LIMIT)
        self.assertAlmostEqual(self.fill(self.producer, "RPUSH", "jobs"), 0, delta=3)

    def is_paused(self):
        return info(self.cluster, "workers_paused", self.replica) > 0


class Shares(ReserveTest):
    def test_each_kind_of_write_has_its_share_at_every_node(self):
        self.fill_queue("x" * 30 * PERCENT)
        self.assertEqual(len(self.worker.ask("LPOP", "jobs", 2)), 2)
        self.assertAlmostEqual(self.fill(self.producer, "RPUSH", "jobs"), 0, delta=3)
        # A node without a replica counts a client's first 8 KB once a report shows the limit.
        used = info(self.cluster, "used_memory", self.replica)
        wait_for(lambda: info(self.cluster, "used_memory", 1) == used, "the leader's report")
        self.assertAlmostEqual(self.fill(self.producer, "SADD", "set"), 20, delta=3)

        same_address = self.connect(3)
        wait_for(lambda: is_accepted(same_address, "RPUSH", "jobs", "job"), "the worker's share")
        self.assertAlmostEqual(self.fill(same_address, "RPUSH", "jobs"), 40, delta=3)
        self.assertAlmostEqual(self.fill(same_address, "SADD", "set"), 80, delta=3)
        self.assertAlmostEqual(self.fill(self.worker, "ZADD", "retry", 1), 100, delta=3)


class SharesWithoutReplica(WithoutReplica, Shares):
    pass


class SharesOfTheSharedLimit(Shares):
    def set_limit(self, size):
        self.producer.ask("CONFIG", "SET", "maxmemory", size)
        await_maxmemory(self.cluster, size)

    def test_a_script_that_only_deletes_runs(self):
        for _ in range(20):
            self.producer.ask("ZADD", "history", 1, self.element())
        self.set_limit(10 * PERCENT)
        self.assertFalse(is_accepted(self.producer, "RPUSH", "log", "line"))
        script = "return redis.call('ZREM', KEYS[1], unpack(redis.call('ZRANGE', KEYS[1], 0, 1)))"
        self.assertEqual(self.producer.ask("EVAL", script, 1, "history"), 2)


class Pause(ReserveTest):
    def setUp(self):
        super().setUp()
        self.fill_queue("second", "third", "fourth")
        self.assertEqual(self.worker.ask("BLPOP", "jobs", 5), ["jobs", "first"])
        self.fill(self.producer, "RPUSH", "jobs")

    def keep_results_up_to(self, share):
        while self.used_share() < share:
            self.worker.ask("SADD", "results", self.element())

    def delete_results_down_to(self, share):
        while self.used_share() > share:
            self.worker.ask("SREM", "results", self.worker.ask("SRANDMEMBER", "results"))

    def test_it_begins_at_60_percent_and_ends_below_50(self):
        self.keep_results_up_to(55)
        self.assertEqual(self.worker.ask("BLPOP", "jobs", 5), ["jobs", "second"])
        self.keep_results_up_to(62)
        wait_for(self.is_paused, "the pause")
        self.assertFalse(self.worker.ask("BLPOP", "jobs", 0.2))
        self.assertFalse(is_accepted(self.worker, "EVAL", FINISH_JOB, 0, 2 * PERCENT))
        self.assertEqual(self.worker.ask("LPOP", "jobs"), "third")

        self.delete_results_down_to(53)
        self.assertFalse(self.worker.ask("BLPOP", "jobs", 0.2))
        waiter = self.connect(3)
        waiter.send("BLPOP", "jobs", 0)
        self.delete_results_down_to(47)
        self.assertEqual(waiter.read(), ["jobs", "fourth"])
        wait_for(lambda: not self.is_paused(), "the end of the pause")

    def test_the_status_says_what_is_refused_and_what_helps(self):
        def problems():
            status = run("status", "--data", self.cluster.data, "--json", check=False).stdout
            return {problem["kind"]: f"{problem['effect']} {problem['remedy']}"
                    for problem in json.loads(status)["problems"]}

        wait_for(lambda: "applies to enqueues by clients that are not workers. Workers still get "
                 "jobs." in problems().get("database-full", ""), "the refusal of enqueues")
        self.assertNotIn("workers-paused", problems())
        self.keep_results_up_to(62)
        self.assertIn("less than 50% of their reserve",
                      wait_for(lambda: problems().get("workers-paused"), "the pause"))
        self.assertIn("applies to all enqueues", problems()["database-full"])

    def test_a_script_gets_its_arguments_unchanged(self):
        self.keep_results_up_to(62)
        wait_for(self.is_paused, "the pause")
        script = """redis.call('LREM', 'jobs', 1, 'second')
            -- Try to get next job to avoid an extra roundtrip
            if (ARGV[1] == "1") then return 'unchanged' end"""
        self.assertEqual(self.worker.ask("EVAL", script, 0, 1), "unchanged")


class Queues(ReserveTest):
    def test_a_new_worker_registers_with_a_script(self):
        self.fill_queue()
        script = """redis.call('SADD', KEYS[1], ARGV[1])
            return redis.call('ZADD', KEYS[2], 'GT', 300000, ARGV[1])"""
        self.assertEqual(self.worker.ask("EVAL", script, 2, "bindings", "deadlines", "worker"), 1)

    def test_a_new_worker_registers_although_other_clients_have_used_their_share(self):
        self.fill_queue()
        self.assertAlmostEqual(self.fill(self.producer, "SADD", "set"), 20, delta=3)
        self.assertEqual(self.worker.ask("HSET", "worker:1", "state", "idle"), 1)

    def test_scheduled_jobs_do_not_pause_the_workers(self):
        self.fill_queue()
        self.assertAlmostEqual(self.fill(self.producer, "ZADD", "schedule", 1), 0, delta=3)
        self.assertEqual(self.worker.ask("BLPOP", "jobs", 5), ["jobs", "first"])

    def test_a_job_is_recorded_after_the_limit_was_lowered(self):
        self.fill_queue("second")
        self.assertEqual(self.worker.ask("BLPOP", "jobs", 5), ["jobs", "first"])
        self.set_limit(LIMIT // 3)
        recorder = self.connect(2)
        for command in ("MULTI", "ZADD unacked_index 1 tag", "HSET unacked tag first"):
            recorder.ask(*command.split())
        self.assertEqual(recorder.ask("EXEC"), [1, 1])
        self.assertEqual(self.worker.ask("BLPOP", "jobs", 5), ["jobs", "second"])
        self.assertFalse(is_accepted(self.producer, "RPUSH", "jobs", "job"))

    def test_a_push_is_refused_at_once_whatever_its_fields(self):
        self.producer.ask("SET", "other", "x" * LIMIT)
        self.set_limit(LIMIT // 2)
        with self.assertRaisesRegex(RespError, "^OOM"):
            self.producer.ask("LPUSH", "errors", '{"jid":"a1","retry_count":2,"failed_at":17}')
        self.set_limit(0)
        self.assertEqual(self.producer.ask("LPUSH", "errors", "later"), 1)

    def finish_jobs(self, count, result_bytes):
        """Returns the number of jobs that are left."""
        self.producer.ask("RPUSH", "jobs", *range(count))
        self.producer.ask("SET", "other", "x" * (LIMIT - 10 * PERCENT))
        self.set_limit(LIMIT)
        self.fill(self.producer, "RPUSH", "unserved")
        for _ in range(count):
            is_accepted(self.worker, "EVAL", FINISH_JOB, 0, result_bytes)
        return self.worker.ask("LLEN", "jobs")

    def test_a_queue_that_keeps_finished_jobs_is_emptied(self):
        self.assertEqual(self.finish_jobs(100, 5 * PERCENT), 0)
        self.assertFalse(is_accepted(self.producer, "RPUSH", "jobs", "job"))

    def test_finished_jobs_pause_the_workers_at_twice_the_limit(self):
        self.assertGreater(self.finish_jobs(150, 10 * PERCENT), 0)
        self.assertAlmostEqual(info(self.cluster, "used_memory") / LIMIT, 2.05, delta=0.05)
        wait_for(self.is_paused, "the pause")


if __name__ == "__main__":
    unittest.main(verbosity=2)
