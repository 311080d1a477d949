"""A client that writes numbered keys through whichever node answers, and records its pauses."""

import itertools
import threading
import time

from harness import RespError

ATTEMPT_TIMEOUT = 0.3  # then it tries the next node, as a client with several addresses would


class NumberedWrites(threading.Thread):
    """`nodes` returns the nodes to use now; each has connect(timeout)."""

    def __init__(self, nodes, keyspace, level):
        super().__init__(daemon=True)
        self.nodes, self.keyspace, self.level = nodes, keyspace, level
        self.acknowledged = 0  # keys 1 to this one
        self.longest_gap = 0.0
        self.stopping = threading.Event()
        self.start()

    def run(self):
        last = time.monotonic()
        for turn in itertools.count():
            if self.stopping.is_set():
                return
            nodes = self.nodes()
            try:
                with nodes[turn % len(nodes)].connect(ATTEMPT_TIMEOUT) as connection:
                    connection.ask("SELECT", self.keyspace)
                    for _ in range(50):
                        number = self.acknowledged + 1
                        connection.ask("KV.AT", self.level, "SET", f"n{number}", number)
                        self.acknowledged = number
                        now = time.monotonic()
                        self.longest_gap, last = max(self.longest_gap, now - last), now
                        self.stopping.wait(0.002)
            except (OSError, RespError):
                self.stopping.wait(0.005)

    def finish(self):
        self.stopping.set()
        self.join()

    def missing(self, node):
        """The acknowledged numbers that a read through the node does not find."""
        numbers = range(1, self.acknowledged + 1)
        with node.connect() as connection:
            connection.ask("SELECT", self.keyspace)
            found = []
            for first in range(0, len(numbers), 500):
                keys = [f"n{number}" for number in numbers[first:first + 500]]
                found += connection.ask("KV.AT", self.level, "MGET", *keys)
        return [number for number, value in zip(numbers, found) if value != str(number)]
