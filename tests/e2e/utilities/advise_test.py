"""`kvorum advise` and GET /v1/advice on real nodes."""
# Test group: check

import json
import os
import threading
import unittest
import urllib.request

from harness import Cluster, run, wait_for

ODD_PREFIX = b'<b> "x\x1b[m\xff:'


class Advise(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(3)
        self.addCleanup(self.cluster.destroy)
        for key in ("cache:0", ODD_PREFIX + b"k", *(f"{prefix}:1" for prefix in "abcde")):
            self.cluster.ask(1, "SET", key, "x")
        threading.Event().wait(2.5)  # reads just after a write look like those of sessions
        wait_for(lambda: self.cluster.ask(1, "KV.ADVISE", "RESET") == "OK", "the advisor")
        self.follower = 2 if self.cluster.leader() != 2 else 1
        with self.cluster.connect(self.follower) as client:
            for i in range(40):
                client.ask("GET", f"cache:{i}")
                client.ask("GET", f"lock:{i}")
                client.ask("GET", ODD_PREFIX + b"k")
            client.ask("SET", "lock:1", "me", "NX", "PX", 30000)

    def advise(self, *flags, **options):
        return run("advise", "-h", "127.0.0.1", "-p", self.cluster.port(1), *flags, **options)

    def rows(self, **options):
        return {row["prefix"]: row
                for row in json.loads(self.advise("--json", **options).stdout)["rows"]}

    def test_reports_the_traffic_of_other_nodes(self):
        text = self.advise("--all").stdout
        self.assertRegex(text, r"Observed 121 requests in \d+ s on 3 of 3 nodes")
        self.assertRegex(text, r"main +cache: +linearizable +40 +0 +0 +40 +0.00% \(up to 8.77%\)")
        self.assertIn("if these keys are a cache,\n  try: KV.POLICY SET main cache: bounded:1s\n"
                      "  risk: unknown without", text)
        self.assertIn("keep the current level\n  warning: these keys are used as locks", text)
        self.assertNotIn("safe", text)
        url = f"http://127.0.0.1:{self.cluster.base + 2000}/v1/advice"
        with urllib.request.urlopen(url) as response:
            self.assertEqual({row["prefix"]: row for row in json.load(response)["rows"]},
                             self.rows())
        self.cluster.ask(self.follower, "DEL", "cache:1")
        self.assertIn("risk: by 40 samples, 0% of local reads would have missed a new key",
                      self.advise().stdout)
        self.advise("--reset")
        self.assertEqual(self.rows(), {})

    def test_it_leads_with_the_five_suggestions_that_save_most(self):
        client = self.enterContext(self.cluster.connect(self.follower))

        def has_enough_samples():
            for prefix in "abcde" * 5:
                client.ask("GET", f"{prefix}:1")
            return self.advise("--all").stdout.count("try: ") == 7
        wait_for(has_enough_samples, "seven suggestions")
        text = self.advise().stdout
        self.assertRegex(text, r"^If the keys below are a cache, 5 policies would save .* 2 more")
        self.assertEqual(text.count("try: "), 5)

    def test_the_key_browser_and_the_import_are_not_traffic(self):
        file = os.path.join(self.cluster.data, "dump.rdb")
        self.cluster.ask(1, "SET", "page:1", "x")
        self.advise("--reset")
        run("export", file, "-p", self.cluster.port(1))
        run("import", file, "-p", self.cluster.port(1), "--replace", "--verify")
        for path in ("keys", "replicas/page:1"):
            url = f"http://127.0.0.1:{self.cluster.base + 2000}/v1/{path}"
            with urllib.request.urlopen(url) as response:
                self.assertEqual(response.status, 200)
        self.assertEqual(self.rows(), {})

    def test_odd_bytes_are_escaped_and_the_command_works(self):
        text = self.advise().stdout
        self.assertNotIn("\x1b", text)
        command = r'KV.POLICY SET main "<b> \"x\x1b[m\xff:" bounded:1s'
        self.assertIn(f"try: {command}\n", text)
        run("cli", "-p", self.cluster.port(1), input=command + "\n")
        self.assertEqual([prefix.encode("utf-8", "surrogateescape")
                          for _, prefix, _ in self.cluster.ask(1, "KV.POLICY", "LIST")],
                         [ODD_PREFIX])

    def test_a_user_sees_only_prefixes_that_it_may_read(self):
        self.cluster.ask(1, "ACL", "SETUSER", "app", "on", ">pw", "+@all", "-@admin", "~cache:*",
                         "~lock:1*", "%W~*")
        env = {**os.environ, "KVORUM_USER": "app", "KVORUM_PASSWORD": "pw"}
        self.assertEqual(list(self.rows(env=env)), ["cache:"])
        refused = self.advise("--reset", env=env, check=False)
        self.assertEqual(refused.returncode, 1)
        self.assertIn("NOPERM", refused.stderr)
        self.assertEqual(len(self.rows()), 3)

    def test_a_partial_report_is_printed_and_fails(self):
        self.cluster.kill(3)
        done = self.advise(check=False)
        self.assertEqual(done.returncode, 1)
        self.assertIn("on 2 of 3 nodes", done.stdout)
        self.assertRegex(done.stdout, "cache: .*\n  cannot tell: a node did not answer")
        self.assertNotIn("try: ", done.stdout)
        self.assertIn("node 3 did not answer", done.stderr)


if __name__ == "__main__":
    unittest.main(verbosity=2)
