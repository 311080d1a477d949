"""Keys with a TTL in keyspaces with conflict=merge, as limiters and session stores use them."""
# Test group: processes

import random
import time
import unittest

from harness import encode, wait_for
from merge_harness import Merging

NODES = (1, 2, 3)
TTL_MS = 600
COUNTERS = [f"failures:{user}" for user in range(100)]


def pipeline(connection, commands):
    connection.send_raw(b"".join(encode(*command) for command in commands))
    return [connection.read() for _ in commands]


class Expiry(Merging):
    options = ("durability=fsync",)

    def setUp(self):
        super().setUp()
        self.random = random.Random(1)
        self.sessions = []
        self.resets = 0

    def log_in(self, connection):
        """Some users succeed, which resets their counters, and others fail."""
        users = self.random.sample(COUNTERS, 40)
        succeed, fail = users[:10], users[10:]
        connection.ask("DEL", *succeed)
        counts = pipeline(connection, [("INCR", user) for user in fail])
        first = [user for user, count in zip(fail, counts) if count == 1]
        pipeline(connection, [("PEXPIRE", user, TTL_MS) for user in first])
        self.resets += len(first)
        self.sessions.append(f"session:{len(self.sessions)}")
        self.save_session(connection, self.sessions[-1])

    def save_session(self, connection, session):
        connection.ask("HSET", session, f"field{self.random.randrange(4)}", "v")
        connection.ask("PEXPIRE", session, TTL_MS)

    def use_session(self, connection):
        session = self.random.choice(self.sessions[-5:])
        action = self.random.choice(("save", "save", "renew", "log out"))
        if action == "save":
            self.save_session(connection, session)
        elif action == "renew":
            connection.ask("PEXPIRE", session, TTL_MS)
        else:
            connection.ask("DEL", session)

    def serve(self, nodes, ttls=1.2):
        """Runs both applications through these nodes for so many times the TTL."""
        connections = [self.open(node) for node in nodes]
        end = time.monotonic() + ttls * TTL_MS / 1000
        while time.monotonic() < end:
            self.log_in(self.random.choice(connections))
            self.use_session(self.random.choice(connections))

    def has_keys(self, nodes):
        return any(one.ask("EXISTS", *COUNTERS, *self.sessions) for one in nodes)

    def wait_expired(self):
        self.wait_equal()
        nodes = self.every()
        wait_for(lambda: not self.has_keys(nodes), "all keys to expire")

    def test_counters_reset_and_sessions_stay_expired_through_partitions_and_kills(self):
        for node in NODES:
            self.serve(NODES)
            with self.isolated(node):
                self.serve(NODES, ttls=0.4)
            self.wait_expired()
            with self.isolated(node):
                self.serve(NODES)
            self.cluster.kill(node)
            self.serve([other for other in NODES if other != node])
            self.cluster.restart(node)
            self.wait_links(node, 2)
            self.wait_expired()
        self.assertGreater(self.resets, len(COUNTERS))
        for node in NODES:
            self.cluster.kill(node)
            self.cluster.restart(node)
        self.wait_equal()
        self.assertFalse(self.has_keys(self.every()))

    def test_a_renewal_that_finds_no_session_does_not_bring_it_back(self):
        self.write_everywhere(1, "HSET session theme dark", "EXPIRE session 3600")
        one, _, three = self.every()
        with self.isolated(3):
            three.ask("HSET", "session", "user", "ann")
            one.ask("PEXPIRE", "session", 50)
            wait_for(lambda: not one.ask("EXISTS", "session"), "the expiry")
            self.assertEqual(one.ask("EXPIRE", "session", 3600), 0)
        self.wait_equal()
        self.assertEqual([node.ask("TTL", "session") for node in self.every()], [-2] * 3)


if __name__ == "__main__":
    unittest.main()
