"""The loads of bench/peers.py that compare three nodes with Valkey and two replicas."""

import dataclasses

from works import BATCH_LOAD, KEYS

FROM_MEMORY, SYNCING = "Valkey from memory", "Valkey, appendfsync always"
# How each of the two is started.
FLAGS = {FROM_MEMORY: ("--appendonly", "no"),
         SYNCING: ("--appendonly", "yes", "--appendfsync", "always")}
WAITING = "Valkey with WAITAOF"  # started like SYNCING
WAITING_DEPTHS, WAITING_AIM, WAITING_SECONDS = (1, 16), 3.0, 2


def batch_load(port: int, depth: int, waits: bool) -> list[str]:
    return [BATCH_LOAD, *map(str, (port, depth, KEYS, WAITING_SECONDS)), *["waitaof"] * waits]


@dataclasses.dataclass(frozen=True)
class Load:
    command: str  # a test of redis-benchmark, or "script"
    depth: int
    aims: dict[str, float]  # our rate divided by that peer's
    cpu_aim: float  # CPU time of our leader's main thread, divided by that of Valkey from memory
    eventual: bool = False
    lease: bool = False

    @property
    def name(self) -> str:
        command = "rate-limiter script" if self.command == "script" else self.command.upper()
        level = "eventual" if self.eventual else "lease" if self.lease else "linearizable"
        return f"{level} {command}, 50 connections, P={self.depth}"

    @property
    def peers(self) -> tuple[str, ...]:
        """Syncing makes no difference to a read."""
        return (FROM_MEMORY,) if self.command == "get" else (FROM_MEMORY, SYNCING)

    @property
    def requests(self) -> int:
        slow = self.command in ("script", "zadd")
        return 30_000 if self.depth == 1 else 100_000 if slow else 300_000

    def arguments(self, port: int | str, script_sha: str, database: int = 0) -> list[str]:
        what = (["evalsha", script_sha, "1", "r:__rand_int__"] if self.command == "script"
                else ["-t", self.command])
        return ["redis-benchmark", "-p", str(port), "-c", "50", "-P", str(self.depth), "-d", "64",
                "-r", str(KEYS), "-n", str(self.requests), "--dbnum", str(database), "--csv", *what]


LOADS = (
    Load("set", 1, {SYNCING: 1.2}, 1.0),
    Load("set", 16, {SYNCING: 1.7}, 1.0),
    Load("get", 1, {FROM_MEMORY: 0.9}, 1.2),
    Load("get", 16, {FROM_MEMORY: 0.85}, 1.0),
    Load("get", 1, {FROM_MEMORY: 0.95}, 1.2, lease=True),
    Load("hset", 16, {SYNCING: 1.2}, 1.2),
    Load("lpush", 16, {SYNCING: 1.4}, 1.2),
    Load("zadd", 16, {SYNCING: 1.0}, 1.2),
    Load("script", 16, {SYNCING: 1.0}, 1.4),
    Load("set", 1, {FROM_MEMORY: 1.0}, 1.0, eventual=True),
    Load("set", 16, {FROM_MEMORY: 1.2}, 1.0, eventual=True),
    Load("get", 16, {FROM_MEMORY: 1.1}, 1.0, eventual=True),
)
