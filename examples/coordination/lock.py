"""A fair lock with fencing tokens, for redis-py (docs/developing/coordination.md)."""

import pathlib
import time
import uuid
from typing import Any

SCRIPT = pathlib.Path(__file__).with_name("lock.lua").read_text()
MAX_BLOCK_MS = 4000  # below redis-py's socket timeout
SAFE_SHARE = 0.9  # of the TTL, because clocks run at different rates


class Lock:
    """`client` is a redis.Redis with decode_responses=True."""

    def __init__(self, client: Any, name: str, ttl_ms: int, contender: str = "") -> None:
        self.client, self.ttl_ms, self.contender = client, ttl_ms, contender
        self.key = f"lock:{{{name}}}"
        self.owner, self.token, self.deadline = "", 0, 0.0

    def acquire(self) -> int:
        """Waits for the lock, and returns its fencing token."""
        # A new owner each time, so that a delayed release cannot end a later hold.
        self.owner, self.token = f"{self.contender}/{uuid.uuid4().hex}", 0
        stream = f"{self.key}:{self.owner}"
        while not self.token:
            self.token, wait_ms = self._run("acquire")
            if not self.token and (reply := self.client.xread(
                    {stream: "0-1"}, block=min(wait_ms + 1, MAX_BLOCK_MS))):
                # With protocol=3, the reply is a dict.
                entries = reply[stream][0] if isinstance(reply, dict) else reply[0][1]
                self.token = int(entries[0][1]["token"])
        return self.token

    def renew(self) -> bool:
        """Restarts the TTL. Returns False if the lock was lost."""
        self._run("renew")
        return self.token != 0

    def release(self) -> None:
        self.token = 0
        self._run("release")

    def is_held(self) -> bool:
        """By this process's clock, without a request."""
        return self.token != 0 and time.monotonic() < self.deadline

    def _run(self, action: str) -> tuple[int, int]:
        sent = time.monotonic()
        token, wait_ms = self.client.eval(SCRIPT, 2, self.key, f"{self.key}:queue", action,
                                          self.owner, self.ttl_ms)
        if token != self.token:  # before the new deadline, which is_held() must not see then
            self.token = 0
        self.deadline = sent + SAFE_SHARE * self.ttl_ms / 1000
        return token, wait_ms
