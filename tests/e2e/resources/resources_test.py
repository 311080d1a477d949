"""A node and its host: signals, its log, permissions, open files, a full disk and a disk quota."""
# Test group: check

import os
import shutil
import signal
import socket
import subprocess
import unittest

from harness import BINARY, RespError, wait_for
from servers import ServersTest

QUOTA = os.path.normpath(f"{os.path.abspath(BINARY)}/../../../tests/libdisk_quota.so")


class Resources(ServersTest):
    def start_alone(self, settings="", **environment):
        self.configure(["127.0.0.1"], settings)
        self.start(1, **environment)

    def start_under(self, wrapper, *flags, data="node1", **options):
        """Starts a single node as the last arguments of the command `wrapper`."""
        self.configure(["127.0.0.1"])
        server = self.enterContext(subprocess.Popen(
            [*wrapper, BINARY, "server", "--node", "1", "--config", self.path("cluster.toml"),
             "--data", self.path(data), "--init", *flags],
            **{"stderr": subprocess.DEVNULL, **options}))
        self.addCleanup(server.kill)
        self.wait_for_writes()
        return server

    def wait_for_readiness(self, writes):
        wait_for(lambda: self.ask(1, "KV.READY") == f"reads:ready writes:{writes}", writes)

    def test_sighup_without_tls_is_ignored(self):
        self.start_alone()
        self.wait_for_writes()
        self.servers[1].send_signal(signal.SIGHUP)
        self.wait_for_log(1, "SIGHUP is ignored")
        self.assertEqual(self.ask(1, "PING"), "PONG")

    def test_a_node_outlives_the_reader_of_its_log(self):
        server = self.start_under([], stderr=subprocess.PIPE)
        server.stderr.close()
        self.assertEqual(self.ask(1, "FLUSHALL"), "OK")  # is logged
        self.assertEqual(self.ask(1, "PING"), "PONG")
        server.terminate()
        self.assertEqual(server.wait(60), 0)

    def test_no_file_takes_the_place_of_a_closed_log(self):
        server = self.start_under(["sh", "-c", 'exec "$@" <&- >&- 2>&-', "sh"])
        for stream in range(3):
            self.assertEqual(os.readlink(f"/proc/{server.pid}/fd/{stream}"), "/dev/null")

    def test_the_first_start_need_not_list_the_parent_directory(self):
        os.makedirs(self.path("volumes/node"))
        os.chmod(self.path("volumes"), 0o311)
        self.addCleanup(os.chmod, self.path("volumes"), 0o700)
        unprivileged = ["setpriv", "--bounding-set=-dac_override,-dac_read_search"]
        self.start_under(unprivileged if os.geteuid() == 0 else [], data="volumes/node")

    def check_connections_leave_files_to_the_store(self, *flags):
        server = self.start_under(["prlimit", "--nofile=256"], *flags)
        writer = self.enterContext(self.connect(1))
        self.assertIn("maxclients:128", writer.ask("INFO", "clients"))
        # Clients that do not close after their QUIT, and peers that send no handshake.
        for port, request in ((self.port(1), b"QUIT\r\n"), (self.port(1) + 1000, b"")):
            for _ in range(300):
                visitor = self.enterContext(socket.create_connection(("127.0.0.1", port), 15))
                visitor.sendall(request)
                if request:
                    self.assertRegex(visitor.recv(100), b"OK|max number of clients")
            self.assertEqual(writer.ask("PING"), "PONG")
            self.assertLess(len(os.listdir(f"/proc/{server.pid}/fd")), 220)
        for _ in range(20):  # more than one write-ahead log
            self.assertEqual(writer.ask("SET", "k", bytes(1 << 20)), "OK")
        wait_for(lambda: self.ask(1, "PING") == "PONG", "room for a client")

    def test_connections_leave_files_to_the_store(self):
        self.check_connections_leave_files_to_the_store("--io-threads", "0")

    def test_connections_of_io_threads_leave_files_to_the_store(self):
        self.check_connections_leave_files_to_the_store("--io-threads", "1")

    def test_every_announced_client_can_connect_under_a_low_file_limit(self):
        self.start_under(["prlimit", "--nofile=256"])
        for _ in range(128):
            self.assertEqual(self.enterContext(self.connect(1)).ask("PING"), "PONG")
        with socket.create_connection(("127.0.0.1", self.port(1)), 15) as refused:
            self.assertEqual(refused.recv(100), b"-ERR max number of clients reached\r\n")

    def test_other_users_cannot_read_a_new_data_directory(self):
        self.start_alone()
        self.wait_for_writes()
        self.assertEqual(os.stat(self.path("node1")).st_mode & 0o007, 0)

    def test_an_idle_node_frees_the_space_of_flushed_data(self):
        def table_bytes():
            return sum(file.stat().st_size for file in os.scandir(self.path("node1"))
                       if file.name.endswith(".sst"))

        self.configure(["127.0.0.1"])
        self.start(1, "--memory-budget", "64MB")
        self.wait_for_writes()
        for i in range(160):
            self.ask(1, "SET", i, os.urandom(256 << 10))
        wait_for(lambda: table_bytes() > 20 << 20, "tables")
        self.assertEqual(self.ask(1, "FLUSHDB"), "OK")
        wait_for(lambda: table_bytes() < 1 << 20, "the space", 90)

    def test_a_full_disk_allows_removing_elements(self):
        self.start_alone()
        self.wait_for_writes()
        for command in ("RPUSH l 1 2 3 4", "HSET h a 1 b 2", "SADD s a b", "ZADD z 1 a 2 b",
                        "XADD x 1-1 a b"):
            self.ask(1, *command.split())
        self.servers[1].terminate()
        self.servers[1].wait()
        self.start_alone(f"reserve_bytes = {2 * shutil.disk_usage(self.dir).total}")
        self.wait_for_readiness("disk-full")
        self.assertFalse(self.ask(1, "BRPOP", "l", 0.1))  # a job's outcome could not be stored
        for command, reply in (("LPOP l", "1"), ("RPOP l", "4"), ("LTRIM l 0 0", "OK"),
                               ("HDEL h a", 1), ("SREM s a", 1), ("ZPOPMIN z", ["a", "1"]),
                               ("HGETDEL h FIELDS 1 b", ["2"]), ("XTRIM x MAXLEN 0", 1)):
            self.assertEqual(self.ask(1, *command.split()), reply, command)
        with self.assertRaisesRegex(RespError, "^DISKFULL"):
            self.ask(1, "RPUSH", "l", 5)

    def test_an_idle_node_notices_that_another_program_filled_the_disk(self):
        os.mkdir(self.path("node1"))
        mount = ["mount", "-t", "tmpfs", "-o", "size=128m", "disk", self.path("node1")]
        if subprocess.run(mount, capture_output=True, check=False).returncode != 0:
            self.skipTest("needs permission to mount a file system")
        self.addCleanup(subprocess.run, ["umount", self.path("node1")], check=True)
        self.start_alone()
        self.wait_for_writes()
        # The node writes for a few seconds after a change, to verify its data.
        wait_for(lambda: "uptime_in_seconds:10" in self.ask(1, "INFO", "server"), "an idle node")
        self.write("node1/other", "x" * (64 << 20))
        self.wait_for_readiness("disk-full")
        os.remove(self.path("node1/other"))
        self.wait_for_readiness("ready")

    def test_a_quota_acts_like_a_full_disk(self):
        self.write("quota", str(40 << 20))
        self.start_alone(LD_PRELOAD=QUOTA, QUOTA_FILE=self.path("quota"),
                         QUOTA_DIRECTORY=self.path("node1"))
        self.wait_for_writes()
        with self.assertRaisesRegex(RespError, "^DISKFULL"):
            for i in range(400):
                self.ask(1, "SET", i, os.urandom(256 << 10))
        self.wait_for_readiness("disk-full")
        self.assertEqual(self.ask(1, "DEL", 0), 1)
        self.write("quota", str(1 << 30))
        self.wait_for_readiness("ready")
        self.assertEqual(self.ask(1, "SET", "k", "v"), "OK")
        self.assertEqual(self.ask(1, "STRLEN", 1), 256 << 10)


if __name__ == "__main__":
    unittest.main(verbosity=2)
