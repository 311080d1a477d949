#!/usr/bin/env python3
"""Moves mixed keys from a Redis under write load to three nodes, and back through an RDB file.

usage: migration.py [--keys N]    (KVORUM_BIN names the program; needs redis-server and redis-tools)
"""

import argparse
import contextlib
import os
import random
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator

BINARY = os.environ.get("KVORUM_BIN", "build/release/src/app/kvorum")
KVORUM_PORT, SOURCE_PORT, RETURN_PORT = 7341, 7351, 7352

# Of ten keys, six are strings. One string and the hash have a TTL.
FILL = """
for i = ARGV[1], ARGV[2] - 1 do
  local key, kind, value = 'key:' .. i, i % 10, redis.sha1hex(i)
  if i % 1000 == 0 then redis.call('XADD', key, '*', 'f', value)
  elseif kind == 1 then redis.call('HSET', key, 'a', value, 'b', i, 'c', 'x')
  elseif kind == 2 then redis.call('RPUSH', key, value, i, 'x')
  elseif kind == 3 then redis.call('SADD', key, value, i, 'x')
  elseif kind == 4 then redis.call('ZADD', key, i, value, 0.5, 'x', -1, 'y')
  else redis.call('SET', key, value) end
  if kind == 1 or kind == 9 then redis.call('EXPIRE', key, 36000) end
end"""
WRITE = """
redis.call('HINCRBY', 'key:' .. ARGV[1] .. 1, 'b', 1)
redis.call('RPUSH', 'key:' .. ARGV[1] .. 2, ARGV[1])
redis.call('SET', 'key:' .. ARGV[1] .. 9, ARGV[1], 'EX', 36000)"""


def cli(port: int, *args: object) -> str:
    return subprocess.run(["redis-cli", "-p", str(port), *map(str, args)], text=True,
                          capture_output=True).stdout.strip()


@contextlib.contextmanager
def redis_server(port: int, folder: str) -> Iterator[None]:
    with subprocess.Popen(["redis-server", "--port", str(port), "--dir", folder, "--save", "",
                           "--bind", "127.0.0.1", "--repl-diskless-sync-delay", "0",
                           "--enable-debug-command", "yes"], stdout=subprocess.DEVNULL) as server:
        try:
            while cli(port, "PING") != "PONG":
                if server.poll() is not None:
                    sys.exit(f"redis-server did not start on port {port}")
                time.sleep(0.1)
            yield
        finally:
            server.kill()


def write_until(stop: threading.Event, keys: int) -> None:
    """About 3,000 writes a second."""
    with subprocess.Popen(["redis-cli", "-p", str(SOURCE_PORT)], stdin=subprocess.PIPE, text=True,
                          stdout=subprocess.DEVNULL) as client:
        assert client.stdin
        name = cli(SOURCE_PORT, "SCRIPT", "LOAD", WRITE)
        while not stop.wait(0.1):
            client.stdin.writelines(f"EVALSHA {name} 0 {random.randrange(1, keys // 10)}\n"
                                    for _ in range(100))
            client.stdin.flush()


def move(keys: int) -> None:
    stop = threading.Event()
    writer = threading.Thread(target=write_until, args=(stop, keys), daemon=True)
    writer.start()
    begun = time.monotonic()
    with subprocess.Popen([BINARY, "import", f"redis://127.0.0.1:{SOURCE_PORT}", "-p",
                           str(KVORUM_PORT), "--follow", "--verify"], stdout=subprocess.PIPE,
                          text=True) as process:
        assert process.stdout
        for line in process.stdout:
            seconds = time.monotonic() - begun
            print(f"{seconds:6.1f} s  {line.strip()}")
            if line.startswith("Imported"):
                print(f"          {keys / seconds:,.0f} keys a second")
                time.sleep(5)
                stop.set()
                writer.join()
                process.send_signal(signal.SIGINT)
            begun = time.monotonic()
    if process.returncode != 0:
        sys.exit("the import failed")


def move_back(folder: str) -> None:
    begun = time.monotonic()
    cli(KVORUM_PORT, "--rdb", f"{folder}/dump.rdb")
    print(f"{time.monotonic() - begun:6.1f} s  redis-cli --rdb")
    with redis_server(RETURN_PORT, folder):
        digests = [cli(port, "DEBUG", "DIGEST") for port in (SOURCE_PORT, RETURN_PORT)]
    if digests[0] != digests[1]:
        sys.exit(f"the data came back changed: {digests}")
    print(f"          Redis has the same digest again: {digests[0]}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--keys", type=int, default=1_000_000)
    keys = parser.parse_args().keys
    with tempfile.TemporaryDirectory() as folder, redis_server(SOURCE_PORT, folder):
        for first in range(0, keys, 100_000):
            cli(SOURCE_PORT, "EVAL", FILL, 0, first, min(first + 100_000, keys))
        data = ["--data", f"{folder}/nodes"]
        subprocess.run([BINARY, "cluster", "start", "--base-port", str(KVORUM_PORT), "--detach",
                        *data], check=True, stdout=subprocess.DEVNULL)
        try:
            move(keys)
            move_back(folder)
        finally:
            subprocess.run([BINARY, "cluster", "stop", *data], stdout=subprocess.DEVNULL)


if __name__ == "__main__":
    main()
