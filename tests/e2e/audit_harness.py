"""Runs `kvorum audit` beside a test's clients."""

import contextlib
import json
import pathlib
import signal
import subprocess
import sys
import tempfile

from harness import BINARY, DEADLINE, wait_for

ALL_KEYS = ("--sample", "1/1")
# Requests that are unchecked for these reasons were refused, or are leaderless.
NO_ORDERED_DATA = ("failed", "conflict_rule", "several_keys", "miss")


class Audit:
    """Records from its creation until finish()."""

    def __init__(self, test, cluster, *flags):
        self.test = test
        self.folder = pathlib.Path(test.enterContext(tempfile.TemporaryDirectory()))
        command = [BINARY, "audit", "--data", cluster.data, "--for", "1h", *map(str, flags)]
        with open(self.folder / "out", "w") as out, open(self.folder / "log", "w") as log:
            self.process = test.enterContext(subprocess.Popen(command, stdout=out, stderr=log))
        test.addCleanup(self.process.kill)
        self.await_log("Auditing ")

    def log(self):
        return (self.folder / "log").read_text()

    def await_log(self, text):
        wait_for(lambda: text in self.log() or self.process.poll() is not None, repr(text))
        self.test.assertIn(text, self.log())

    def finish(self, *exit_codes):
        """Presses Ctrl-C, and returns the report."""
        self.process.send_signal(signal.SIGINT)
        self.process.wait(3 * DEADLINE)
        report = (self.folder / "out").read_text()
        self.test.assertIn(self.process.returncode, exit_codes, self.log() + report)
        return json.loads(report) if "--json" in self.process.args else report


@contextlib.contextmanager
def audited(test, cluster):
    """Fails the test if the audit finds a violation, or checks less than 95% of the requests that
    read or change ordered data. The test's `audited_share` sets another share, or None."""
    audit = Audit(test, cluster, *ALL_KEYS, "--json")
    yield
    report = audit.finish(0, 3)
    leaderless = sum(row["checked"] for row in report["rows"] if row["leaderless"])
    checked = report["checked"] - leaderless
    served = checked + report["dropped"] + sum(
        count for reason, count in report["unchecked"].items() if reason not in NO_ORDERED_DATA)
    print(f"audit: checked {checked} of {served} ordered requests;",
          {name: report[name] for name in ("seen", "compared", "unchecked")}, file=sys.stderr)
    if share := getattr(test, "audited_share", 0.95):
        test.assertEqual(report["answer"], "ok", report)
        test.assertGreaterEqual(checked, share * served, report)


class Audited:
    """Runs each test of a case under an audit of its `cluster`."""

    def setUp(self):
        super().setUp()
        self.enterContext(audited(self, self.cluster))
