"""Backups and exports check what a node sends, and keep the previous file if keys are missing."""
# Test group: processes

import ctypes
import os
import pathlib
import socketserver
import struct
import subprocess
import threading
import unittest

from harness import BINARY, ClusterTest, run

PACKAGING = pathlib.Path(__file__).resolve().parents[3] / "packaging"
SIGNATURE_BYTES = 16
HEAD_BYTES = 9
RECORDS = 2  # the type of a frame
XXH3 = ctypes.CDLL("libxxhash.so.0").XXH3_64bits
XXH3.argtypes, XXH3.restype = (ctypes.c_char_p, ctypes.c_size_t), ctypes.c_uint64


def checksum(data):
    return XXH3(data, len(data))


def skip_string(data, at):
    """The position after a varint and as many bytes."""
    length = shift = 0
    while True:
        length |= (data[at] & 127) << shift
        at, shift = at + 1, shift + 7
        if data[at - 1] < 128:
            return at + length


def without_record(backup, marker):
    """Omits the records that contain the marker, and keeps all checksums valid."""
    result, at, chain = backup[:SIGNATURE_BYTES], SIGNATURE_BYTES, 0
    while at < len(backup):
        kind, length = struct.unpack_from("<BI", backup, at)
        payload = backup[at + HEAD_BYTES:at + HEAD_BYTES + length]
        at += HEAD_BYTES + length + 8
        if kind == RECORDS:
            payload, rest = payload[:12], payload[12:]
            while rest:
                end = skip_string(rest, skip_string(rest, 0))
                payload += b"" if marker in rest[:end] else rest[:end]
                rest = rest[end:]
        head = struct.pack("<BI", kind, len(payload))
        frame = head + struct.pack("<I", checksum(head) & 0xffffffff) + payload
        chain = checksum(struct.pack("<QQ", chain, checksum(frame)))
        result += frame + struct.pack("<Q", chain)
    return result


class FileSender(socketserver.StreamRequestHandler):
    """A node that sends the server's `content` as its backup, and as its export."""

    def handle(self):
        content, sent = self.server.content, 0
        while line := self.rfile.readline():
            request = [self.rfile.read(int(self.rfile.readline()[1:]) + 2)[:-2]
                       for _ in range(int(line[1:]))]
            if request[-1] in (b"START", b"NEXT"):
                piece = content[sent:sent + 50_000]
                sent += len(piece)
                self.wfile.write(b"$%d\r\n%s\r\n" % (len(piece), piece))
            elif request == [b"SYNC"]:
                self.wfile.write(b"$%d\r\n%s" % (len(content), content))
            else:
                self.wfile.write(b"+OK\r\n")


class ShortFiles(ClusterTest):
    nodes = 1

    def setUp(self):
        super().setUp()
        self.folder = pathlib.Path(self.cluster.dir) / "files"
        self.folder.mkdir()
        self.cluster.ask(1, "MSET", "kept", "value", "lost", "in-a-string")
        self.cluster.ask(1, "RPUSH", "list", *range(3000), "in-a-chunk", *range(3000))
        self.node = self.enterContext(socketserver.TCPServer(("127.0.0.1", 0), FileSender))
        threading.Thread(target=self.node.serve_forever, daemon=True).start()
        self.addCleanup(self.node.shutdown)
        self.port = self.node.server_address[1]

    def piped(self, subcommand, port):
        return subprocess.run([BINARY, subcommand, "-p", str(port), "-"], capture_output=True,
                              timeout=120, check=False)

    def expect_refusal(self, subcommand, text):
        """Returns what the subcommand has written into a pipe."""
        file = self.folder / "file"
        file.write_text("previous")
        done = run(subcommand, "-p", self.port, file, check=False)
        self.assertEqual(done.returncode, 1, done.stderr)
        self.assertRegex(done.stderr, text)
        self.assertEqual([one.read_text() for one in self.folder.iterdir()], ["previous"])
        done = self.piped(subcommand, self.port)
        self.assertEqual(done.returncode, 1)
        return done.stdout

    def test_a_backup_that_lacks_a_record_fails(self):
        whole = self.piped("backup", self.cluster.port(1)).stdout
        self.node.content = without_record(whole, b"in no record")
        self.assertEqual(self.piped("backup", self.port).stdout, whole)
        for marker in (b"in-a-string", b"in-a-chunk", b"list"):
            with self.subTest(marker):
                self.node.content = without_record(whole, marker)
                written = self.expect_refusal("backup", "no backup was made: .*partition 1")
                self.assertLess(len(written), len(self.node.content))

    def test_an_export_that_lacks_a_key_fails(self):
        whole = self.piped("export", self.cluster.port(1)).stdout[:-8] + bytes(8)  # no checksum
        self.node.content = whole
        self.assertEqual(self.piped("export", self.port).stdout, whole)
        self.node.content = whole.replace(b"\0\4lost\x0bin-a-string", b"")
        self.assertEqual(self.expect_refusal("export", "2 of the 3 keys of database 0"), b"")

    def run_job(self, *command):
        """Returns the exit code, and the contents of the backups afterwards."""
        programs = pathlib.Path(self.cluster.dir) / "programs"
        programs.mkdir(exist_ok=True)
        (programs / "kvorum").write_text(
            f'#!/bin/sh\nexec "{os.path.abspath(BINARY)}" "$@" -p {self.port}\n')
        (programs / "kvorum").chmod(0o755)
        done = subprocess.run(
            ["sh", *command], capture_output=True, timeout=120, check=False,
            env={**os.environ, "PATH": f"{programs}:{os.environ['PATH']}",
                 "STATE_DIRECTORY": str(self.folder)})
        return done.returncode, [one.read_bytes() for one in sorted(self.folder.iterdir())]

    def test_the_daily_job_keeps_the_previous_backup_until_a_new_one_passes(self):
        whole = self.piped("backup", self.cluster.port(1)).stdout
        for day in ("Mon", "Tues", "Wednes", "Thurs", "Fri", "Satur", "Sun"):
            (self.folder / f"{day}day.backup").write_text("old")
        job = (PACKAGING / "daily-backup", self.folder / "absent.toml")
        self.node.content = without_record(whole, b"in-a-string")
        self.assertEqual(self.run_job(*job), (1, [b"old"] * 7))
        self.node.content = whole
        code, files = self.run_job(*job)
        self.assertEqual((code, files.count(whole), len(files)), (0, 1, 8))

    def test_repeated_jobs_keep_the_backups_of_earlier_days(self):
        self.node.content = whole = self.piped("backup", self.cluster.port(1)).stdout
        days = [b"%d" % day for day in range(1, 9)]
        for day in days:
            (self.folder / f"kvorum-2001010{day.decode()}T030000Z.backup").write_bytes(day)
        (self.folder / "Monday.backup").write_text("old")
        for runs in (1, 2):
            self.assertEqual(self.run_job(PACKAGING / "daily-backup", self.folder / "absent.toml"),
                             (0, days[2:] + [whole] * runs))
        job = (PACKAGING / "helm/kvorum/files/backup.sh", "127.0.0.1", self.folder, "2")
        self.assertEqual(self.run_job(*job), (0, [b"8", whole, whole]))

    def test_an_empty_backup_deletes_no_older_one(self):
        self.cluster.ask(1, "FLUSHDB")
        self.node.content = empty = self.piped("backup", self.cluster.port(1)).stdout
        for day in range(1, 9):
            (self.folder / f"kvorum-2001010{day}T030000Z.backup").write_text("old")
        self.assertEqual(self.run_job(PACKAGING / "daily-backup", self.folder / "absent.toml"),
                         (0, [b"old"] * 8 + [empty]))
        job = (PACKAGING / "helm/kvorum/files/backup.sh", "127.0.0.1", self.folder, "2")
        self.assertEqual(self.run_job(*job), (0, [b"old"] * 8 + [empty] * 2))

    def test_the_chart_deletes_old_backups_only_after_a_new_one_passes(self):
        whole = self.piped("backup", self.cluster.port(1)).stdout
        for year in ("2001", "2998", "2999"):
            (self.folder / f"kvorum-{year}.backup").write_text(year)
        job = (PACKAGING / "helm/kvorum/files/backup.sh", "127.0.0.1", self.folder, "2")
        self.node.content = without_record(whole, b"in-a-string")
        self.assertEqual(self.run_job(*job), (1, [b"2001", b"2998", b"2999"]))
        self.node.content = whole
        self.assertEqual(self.run_job(*job), (0, [whole, b"2999"]))


if __name__ == "__main__":
    unittest.main(verbosity=2)
