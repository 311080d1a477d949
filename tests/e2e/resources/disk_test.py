"""Three nodes on one small disk that fills: by what they write, and by another program."""
# Test group: processes

import os
import shutil
import subprocess
import unittest

from harness import Cluster, RespError, encode, wait_for

DISK = 512 << 20
BYTES = 8_192
LIVE = 2_500  # rows: 20 MB on each node, and as much in logs
PIECE = 250  # requests in flight
NODES = (1, 2, 3)


def leave_one_megabyte(file):
    """In one step, which fails if a node writes more than that meanwhile."""
    try:
        os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(file.name).free - (1 << 20))
    except OSError:
        return False
    return True


class FullDisk(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(len(NODES), prepare=self.mount)
        self.addCleanup(self.cluster.stop)
        self.pids = [self.cluster.pid(node) for node in NODES]

    def mount(self, folder):
        done = subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK}", "disk", folder],
                              capture_output=True, text=True, check=False)
        if done.returncode != 0:
            os.rmdir(folder)
            self.skipTest(f"a disk of its own needs the right to mount: {done.stderr.strip()}")
        self.addCleanup(os.rmdir, folder)
        self.addCleanup(subprocess.run, ["umount", folder], check=True)

    def write(self, turn, rows):
        """The replies to all of them."""
        replies = []
        with self.cluster.connect(1, timeout=60.0) as connection:
            for start in range(0, len(rows), PIECE):
                piece = rows[start:start + PIECE]
                connection.send_raw(b"".join(
                    encode("SET", f"row:{i}", f"{turn}:{i}:{os.urandom(BYTES // 2).hex()}")
                    for i in piece))
                replies += [str(connection.read()) for _ in piece]
        return replies

    def expect_alive(self):
        self.assertEqual([self.cluster.pid(node) for node in NODES], self.pids)

    def writes_go_on(self):
        wait_for(lambda: [self.cluster.ask(node, "SET", "again", "yes") for node in NODES],
                 "writes")

    def refuses_writes(self, node):
        try:
            self.cluster.ask(node, "SET", "new", "x" * BYTES)
        except RespError as error:
            return str(error).startswith("DISKFULL")
        return False

    def test_a_checkpoint_that_does_not_fit_holds_up_nothing(self):
        rows = 600  # 5 MB, which a node expects to fit because of its preallocated space
        self.assertEqual(set(self.write(0, range(rows))), {"OK"})
        other = os.path.join(self.cluster.dir, "other")
        with open(other, "wb") as file:
            wait_for(lambda: leave_one_megabyte(file), "the disk to be full")
        wait_for(lambda: all(map(self.refuses_writes, NODES)), "writes to be refused")
        deleted = 150  # one by one, which outlasts the encoding of the checkpoints
        for i in range(deleted):
            self.assertEqual(self.cluster.ask(NODES[i % len(NODES)], "DEL", f"row:{i}"), 1)
        for node in NODES:
            self.cluster.kill(node)
        os.remove(other)
        for node in NODES:
            self.cluster.restart(node)
        self.writes_go_on()
        for node in NODES:
            self.assertEqual(len(self.cluster.ask(node, "KEYS", "row:*")), rows - deleted)

    def test_overwritten_rows_and_rows_that_fill_it(self):
        refused = 0
        for turn in range(25):  # 500 MB on each node
            refused += sum(reply != "OK" for reply in self.write(turn, range(LIVE)))
        self.expect_alive()
        self.writes_go_on()
        turn = 0
        while set(self.write("full", range(turn * LIVE, (turn + 1) * LIVE))) == {"OK"}:
            turn += 1
            self.assertLess(turn, 20, "more rows than the disk has room for")
        self.expect_alive()
        self.assertEqual(self.cluster.ask(2, "DEL", "row:1"), 1)
        self.assertEqual(self.cluster.ask(3, "EXPIRE", "row:2", 1), 1)
        self.assertEqual(self.cluster.ask(1, "FLUSHDB"), "OK")
        self.writes_go_on()
        self.expect_alive()

    def test_another_program_takes_the_last_byte(self):
        self.assertEqual(set(self.write(0, range(LIVE))), {"OK"})
        other = os.path.join(self.cluster.dir, "other")
        with open(other, "wb", buffering=0) as file, self.assertRaises(OSError):
            while True:
                file.write(bytes(1 << 20))
        self.assertEqual(os.statvfs(self.cluster.dir).f_bavail, 0)
        wait_for(lambda: self.refuses_writes(1), "writes to be refused")
        self.assertEqual(self.cluster.ask(2, "DEL", "row:1"), 1)
        self.expect_alive()
        leader = self.cluster.leader()
        self.cluster.kill(leader)
        others = [node for node in NODES if node != leader]
        self.cluster.leader(among=others)
        self.assertIsNone(self.cluster.ask(others[0], "GET", "row:1"))
        self.cluster.restart(leader)
        self.pids[leader - 1] = self.cluster.pid(leader)
        wait_for(lambda: self.cluster.ask(leader, "GET", "row:2"), "a start on a full disk")
        self.expect_alive()
        os.remove(other)
        self.writes_go_on()
        self.expect_alive()


if __name__ == "__main__":
    unittest.main()
