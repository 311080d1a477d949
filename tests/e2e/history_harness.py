"""A follower that records a cluster's history, and what `kvorum backup` makes of that history."""

import datetime
import os
import pathlib
import re
import subprocess
import time

from harness import BINARY, DEADLINE, Cluster, run, wait_for

QUOTA = os.path.normpath(f"{os.path.abspath(BINARY)}/../../../tests/libdisk_quota.so")
FIRST_VERSION = 22  # of the cluster, with which it serves its log
CLOCK_ERROR = 0.1  # between an entry's time and the system clock, in seconds


def time_text(seconds):
    return datetime.datetime.fromtimestamp(seconds, datetime.UTC).isoformat(
        timespec="milliseconds").replace("+00:00", "Z")


def unix_time(text):
    return datetime.datetime.fromisoformat(text).timestamp()


def moment():
    """A time after all earlier writes, and before all later ones."""
    middle = time.time() + CLOCK_ERROR
    wait_for(lambda: time.time() > middle + CLOCK_ERROR, "the clock to advance")
    return middle


def await_version(cluster):
    wait_for(lambda: int(cluster.status(1)["cluster-version"]) >= FIRST_VERSION, "the version")


def ordered_cluster(nodes, *extra):
    """It has no leaderless keyspace, so its bases are complete while nodes are down."""
    cluster = Cluster(nodes, *extra)
    try:
        await_version(cluster)
        cluster.ask(1, "KV.KEYSPACE", "DROP", "fast")
    except BaseException:
        cluster.destroy()
        raise
    return cluster


class Restored(Cluster):
    """One node with the data of a backup."""

    def __init__(self, backup):
        self.backup = backup
        super().__init__(1)

    def start(self, *extra):
        run("restore", self.backup, "--data", self.data, "--nodes", 1, "--base-port", self.base)
        super().start(*extra)


class History:
    def __init__(self, path):
        self.path = pathlib.Path(path)

    def rows(self, pattern):
        """The rows of --list whose text matches: the start, the end or None, and the text."""
        listed = run("backup", "--list", self.path, check=False).stdout
        return [(unix_time(start), unix_time(end) if end else None, text)
                for start, end, text in re.findall(r"^(\S+Z) +(\d\S+Z)? *(.*?) *$", listed, re.M)
                if re.match(pattern, text)]

    def periods(self):
        return [(start, end) for start, end, _ in self.rows("usable")]

    def replay(self, seconds, out, *flags, check=True):
        """None stands for the latest time."""
        at = "latest" if seconds is None else time_text(seconds)
        return run("backup", "--from", self.path, "--at", at, "--out", out, *flags, check=check)


class Follower(History):
    """`kvorum backup --follow`. Its output is in a file beside its directory."""

    def __init__(self, cluster, name="history"):
        super().__init__(pathlib.Path(cluster.dir, name))
        self.cluster = cluster
        self.process = None
        self.output_path = self.path.with_suffix(".output")
        self.quota_path = self.path.with_suffix(".quota")

    def start(self, with_quota=False):
        quota = {"LD_PRELOAD": QUOTA, "QUOTA_FILE": str(self.quota_path),
                 "QUOTA_DIRECTORY": str(self.path)} if with_quota else {}
        with open(self.output_path, "ab") as output:
            self.process = subprocess.Popen(
                [BINARY, "backup", "--follow", self.path, "--keep", "7",
                 "--config", f"{self.cluster.data}/cluster.toml"],
                stdin=subprocess.DEVNULL, stdout=output, stderr=output, env=os.environ | quota)

    def output(self):
        return self.output_path.read_text(errors="replace")

    def stop(self):
        self.process.terminate()
        assert self.process.wait(DEADLINE) == 0, self.output()

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()

    def wait(self, condition, what):
        def holds():
            assert self.process.poll() is None, "the follower has exited"
            return condition()
        try:
            return wait_for(holds, what)
        except AssertionError as error:
            raise AssertionError(f"{error}\n{self.output()[-4000:]}") from None

    def catch_up(self):
        """Waits until the history reaches the present."""
        now = time.time() + CLOCK_ERROR
        self.wait(lambda: any(end >= now for _, end in self.periods()), "the history to catch up")

    def fill_disk(self):
        """Needs a start with a quota."""
        seen = len(self.output())
        self.quota_path.write_text("0")
        self.wait(lambda: "Disk quota exceeded" in self.output()[seen:], "the full disk")

    def free_disk(self):
        self.quota_path.unlink()
