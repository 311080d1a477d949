"""Unchanged session stores and a rate limiter in a network partition that outlasts their TTL."""
# Test group: processes

import json
import subprocess
import unittest

from audit_harness import Audited
from harness import wait_for
from merge_harness import Merging
from queue_harness import command_for

NUMBER = 40
TTL_S = 6
SESSIONS = ("idle", "renewed", "saved on one side, renewed on the other", "logged out",
            "logged out, then renewed", "saved, then logged out", "logged out, then saved")


class LongPartition(Audited, Merging):
    audited_share = None  # no ordered data
    options = ("conditions=local", f"id={NUMBER}")
    maxDiff = None

    def site(self, file, node):
        """Starts the application on a node. Returns a function that sends it one request."""
        self.open(node)
        url = f"redis://127.0.0.1:{self.cluster.port(node)}/{NUMBER}"
        process = self.enterContext(subprocess.Popen(
            [*command_for(file), url, str(TTL_S)], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            text=True))

        def request(action, name="-"):
            print(action, name, file=process.stdin, flush=True)
            return json.loads(process.stdout.readline())
        request("login")  # waits for its start
        return request

    def outlast_ttl(self, meanwhile=lambda: None):
        """Returns when what was written before has expired on both sides."""
        sides = [self.open(1), self.open(3)]
        for side in sides:
            side.ask("SET", "timer", 1, "EX", TTL_S + 1)

        def has_passed():
            meanwhile()
            return not any(side.ask("EXISTS", "timer") for side in sides)
        wait_for(has_passed, "the end of the TTL")

    def sessions_after_partition(self, file):
        one, three = self.site(file, 1), self.site(file, 3)
        keys = {name: one("login") for name in SESSIONS}
        self.wait_equal()

        def act(site, action, *names):
            for name in names:
                self.assertTrue(site(action, keys[name]), f"{action}: {name}")

        def renew():
            act(one, "renew", "saved, then logged out", "logged out, then saved",
                "logged out, then renewed", "saved on one side, renewed on the other", "renewed")
            act(three, "renew", "saved, then logged out")

        with self.isolated(3):
            act(three, "save", "saved on one side, renewed on the other")
            act(three, "logout", "logged out", "logged out, then renewed", "logged out, then saved")
            self.outlast_ttl(renew)
            self.assertFalse(three("renew", keys["renewed"]))
            act(one, "save", "logged out, then saved", "saved, then logged out")
            self.pass_clock_skew()
            act(three, "logout", "saved, then logged out")
        self.wait_equal()
        # "renewed" is read late. If it still exists, the later saves have not merely expired.
        return {name for name in reversed(SESSIONS) if three("exists", keys[name])}

    def pass_clock_skew(self):
        side = self.open(1)
        side.ask("SET", "skew", 1, "PX", 500)
        wait_for(lambda: not side.ask("EXISTS", "skew"), "half a second")

    def test_express_session(self):
        self.assertEqual(self.sessions_after_partition("session_site.js"), {
            "renewed", "saved on one side, renewed on the other", "logged out, then saved"})

    def test_django(self):
        # Django renews a session by saving it, and a later save undoes a logout.
        self.assertEqual(self.sessions_after_partition("session_site.py"), {
            "renewed", "saved on one side, renewed on the other", "logged out, then saved",
            "logged out, then renewed"})

    def test_rate_limiter_flexible_counts_only_open_windows(self):
        one, three = self.site("session_site.js", 1), self.site("session_site.js", 3)

        def count(site, visitor, times):
            return [site("count", visitor) for _ in range(times)][-1]

        count(one, "from-before", 4)
        self.wait_equal()
        with self.isolated(3):
            for visitor in ("from-before", "ended", "ended-and-open"):
                count(three, visitor, 20)
            self.outlast_ttl()
            for visitor in ("from-before", "ended-and-open", "both-open"):
                self.assertEqual(count(one, visitor, 2), 2)
            self.assertEqual(count(three, "both-open", 3), 3)
        self.wait_equal()
        expected = {"from-before": 3, "ended": 1, "ended-and-open": 3, "both-open": 6}
        self.assertEqual({visitor: three("count", visitor) for visitor in expected}, expected)


if __name__ == "__main__":
    unittest.main(verbosity=2)
