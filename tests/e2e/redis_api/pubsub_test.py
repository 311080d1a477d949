"""Pub/sub, keyspace notifications and client-side caching, across nodes and beside Redis."""
# Test group: everyday

import random
import unittest

from redis_api import redis_commands as commands
from redis_api import redis_streams as streams
from harness import ClusterTest, RespError, encode, wait_for
from redis_api.redis_test import BesideRedis, Typed


def until_marker(subscriber, publisher, from_script=False):
    """All messages up to one that is published now."""
    if from_script:
        publisher.ask("EVAL", "redis.call('PUBLISH', 'marker', 'marker')", 0)
    else:
        publisher.ask("PUBLISH", "marker", "marker")
    messages = []
    while (message := subscriber.read())[-1] != "marker":
        messages.append(message)
    return messages


class SameAsRedis(BesideRedis):
    def both(self, scenario):
        """Runs it on two connections, which here are at different nodes."""
        results = []
        for ports in ((self.cluster.port(2), self.cluster.port(3)), [self.redis_port] * 2):
            with Typed(ports[0]) as listener, Typed(ports[1]) as writer:
                writer.ask("FLUSHDB")
                wait_for(lambda: writer.ask("PUBSUB", "CHANNELS") == ["*"], "no subscribers")
                results.append(list(scenario(listener, writer)))
        self.assertEqual([pair for pair in zip(*results, strict=True) if pair[0] != pair[1]], [])

    def test_messages(self):
        def scenario(listener, writer):
            listener.ask("HELLO", protocol)
            for line in ("UNSUBSCRIBE", "SUBSCRIBE marker", "SUBSCRIBE a", "SUBSCRIBE a",
                         "PSUBSCRIBE [ab]", "SSUBSCRIBE a", "PING", "PING x", "GET k"):
                yield listener.ask(*line.split())
            for line in ("PUBLISH a 1", "PUBLISH b 2", "PUBLISH c 3", "SPUBLISH a 4", "MULTI",
                         "PUBLISH a 5", "EXEC", "EVAL return(redis.call('PUBLISH','a',6)) 0",
                         "PUBLISH a 7", "PUBSUB NUMSUB a c", "PUBSUB NUMPAT", "PUBSUB CHANNELS a*",
                         "PUBSUB SHARDCHANNELS", "PUBSUB SHARDNUMSUB a", "PUBLISH a"):
                yield writer.ask(*line.split())
            yield until_marker(listener, writer)
            for line in ("PUNSUBSCRIBE", "SUNSUBSCRIBE a", "UNSUBSCRIBE a", "RESET", "GET k"):
                yield listener.ask(*line.split())

        for protocol in "23":
            self.both(scenario)

    def test_notifications_of_random_commands(self):
        def scenario(listener, writer):
            rng = random.Random(1)
            writer.ask("CONFIG", "SET", "notify-keyspace-events", "EAn")
            listener.ask("PSUBSCRIBE", "*")
            for number in range(1500):
                groups = [group for group in commands.TEMPLATES if group != "blocking"]
                args = commands.make(rng, groups) if number < 1200 else streams.make(rng)
                if args[0].upper() not in NOT_COMPARED:
                    writer.ask(*args)
                    yield args, [message[3:] for message in until_marker(listener, writer, placed)]

        # A plain PUBLISH can overtake the notifications of a placed keyspace.
        placed = len(self.cluster.replicas()) < self.nodes
        self.maxDiff = None
        self.both(scenario)

    def test_tracking_modes(self):
        def scenario(listener, writer):
            listener.ask("HELLO", "3")
            listener.ask("SUBSCRIBE", "marker")
            for line in (f"CLIENT TRACKING ON {mode}", "GET a", "CLIENT CACHING YES", "GET b",
                         "CLIENT CACHING NO", "SMEMBERS c", "CLIENT TRACKINGINFO"):
                yield listener.ask(*line.split())
            for line in ("SET a 1", "SET a 2", "INCR b", "SADD c 1", "SET d 1", "FLUSHDB"):
                writer.ask(*line.split())
                listener.send("DBSIZE")  # linearizable, so the node has applied the write
                yield line, list(iter(lambda: push_or_none(listener.read()), None))

        for mode in ("", "OPTIN", "OPTOUT", "BCAST", "BCAST PREFIX a PREFIX d", "NOLOOP"):
            with self.subTest(mode=mode):
                self.both(scenario)


# SPOP is random, LTRIM differs when it changes nothing (docs/developing/pubsub.md),
# and the others changed between Redis 7.0 and 7.2.
NOT_COMPARED = {"SPOP", "LTRIM", "XSETID", "XREADGROUP", "XCLAIM", "XAUTOCLAIM"}


def push_or_none(reply):
    return reply if isinstance(reply, list) else None


class AcrossNodes(ClusterTest):
    def subscribe(self, node, channel):
        connection = self.enterContext(self.cluster.connect(node))
        wait_for(lambda: connection.ask("SUBSCRIBE", channel), "the subscription")
        return connection

    def test_a_pipeline_of_all_forms_keeps_its_order(self):
        subscribers = [self.subscribe(node, "c") for node in (1, 2, 3)]
        packet = b""
        for n in range(0, 300, 3):
            packet += encode("PUBLISH", "c", n)
            packet += encode("MULTI") + encode("PUBLISH", "c", n + 1) + encode("EXEC")
            packet += encode("EVAL", "redis.call('PUBLISH', 'c', 'undone') error('x')", 0)
            packet += encode("EVAL", "redis.call('PUBLISH', 'c', ARGV[1])", 0, n + 2)
        with self.cluster.connect(2) as publisher:
            publisher.send_raw(packet)
            for subscriber in subscribers:
                self.assertEqual([int(subscriber.read()[2]) for _ in range(300)], list(range(300)))

    def test_the_setting_survives_a_restart_and_nothing_is_replayed(self):
        wait_for(lambda: self.cluster.ask(1, "CONFIG", "SET", "notify-keyspace-events", "Ex"), "it")
        subscriber = self.subscribe(3, "__keyevent@0__:expired")
        self.cluster.ask(1, "SET", "first", 1, "PX", 10)
        self.assertEqual(subscriber.read()[2], "first")
        self.cluster.kill(3)
        self.cluster.restart(3)
        wait_for(lambda: self.cluster.ask(3, "DBSIZE") == 0, "the node")
        subscriber = self.subscribe(3, "__keyevent@0__:expired")
        self.cluster.ask(1, "SET", "second", 1, "PX", 10)
        self.assertEqual(subscriber.read()[2], "second")

    def test_a_subscriber_that_never_reads_is_disconnected(self):
        self.subscribe(2, "c")
        reader = self.subscribe(2, "c")
        payload = "x" * 500_000

        def publish():
            receivers = self.cluster.ask(1, "PUBLISH", "c", payload)
            self.assertEqual(len(reader.read()[2]), len(payload))
            return receivers == 1

        wait_for(publish, "the disconnection")

    def test_channel_permissions(self):
        wait_for(lambda: self.cluster.ask(1, "ACL", "SETUSER", "app", "on", ">pw", "~*", "+@all",
                                          "resetchannels", "&app:*"), "the user")
        with self.cluster.connect(2) as app:
            app.ask("AUTH", "app", "pw")
            for args in (["PUBLISH", "x", 1], ["SUBSCRIBE", "x"], ["PSUBSCRIBE", "*"],
                         ["EVAL", "redis.call('PUBLISH', 'x', 1)", 0]):
                self.assertRaisesRegex(RespError, "channel", app.ask, *args)
            self.assertEqual(app.ask("EVAL", "return redis.call('PUBLISH', 'app:1', 1)", 0), 0)
            app.ask("SUBSCRIBE", "app:1")
            self.cluster.ask(1, "ACL", "SETUSER", "app", "resetchannels")
            self.assertRaisesRegex(OSError, "closed|reset", app.read)

    def test_invalidations_are_redirected_and_noloop_skips_own_writes(self):
        with self.cluster.connect(2) as target, self.cluster.connect(2) as cache:
            cache.ask("CLIENT", "TRACKING", "ON", "NOLOOP", "REDIRECT", target.ask("CLIENT", "ID"))
            wait_for(lambda: target.ask("SUBSCRIBE", "__redis__:invalidate"), "the subscription")
            cache.ask("MGET", "own", "foreign")
            cache.ask("APPEND", "own", 1)
            self.cluster.ask(3, "SET", "foreign", 1)
            self.assertEqual(target.read()[2], ["foreign"])
            # Of six nodes, the last three have the replicas.
            for node in (1, 3) if self.cluster.nodes == 3 else (4, 5):
                self.cluster.kill(node)
            self.assertIsNone(target.read()[2], "without a quorum everything is invalid")


if __name__ == "__main__":
    unittest.main(verbosity=2)
