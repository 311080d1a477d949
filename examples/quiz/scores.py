"""The attempts on the page of scores: a hash in a keyspace with conflict=merge, so that both
sides of a network partition can add to it. HTTP has no hashes, so this uses the Redis protocol.

Each attempt has its own field. Unlike an increment, that write is safe to repeat after a failure.
"""

import collections
import socket
from typing import BinaryIO

from node import Node, NodeError

KEYSPACE = "quiz-scores"
KEY = "attempts"
SELECT = ["SELECT", KEYSPACE]
MAX_REPLICAS = 9  # of a keyspace


class ErrorReply(NodeError):
    """The node has answered with an error."""


class NoKeyspace(ErrorReply):
    """The node does not know the keyspace yet."""


def read_reply(file: BinaryIO) -> list[str]:
    """The strings and numbers of one reply."""
    line = file.readline().decode("utf-8", "replace").rstrip("\r\n")
    kind, text = line[:1], line[1:]
    if kind == "-":
        raise ErrorReply(text, definite=not text.startswith("UNKNOWN"))
    if kind == "*":
        return [word for _ in range(int(text)) for word in read_reply(file)]
    if kind == "$":
        return [file.read(int(text) + 2)[:-2].decode("utf-8", "replace")]
    if kind in ("+", ":"):
        return [text]
    raise ValueError("not a Redis reply")


class Attempts:
    def __init__(self, node: Node) -> None:
        self.node = node

    def prepare(self, nodes: int) -> None:
        """Creates the keyspace on all nodes, unless it exists. Only that needs a majority."""
        try:
            self.ask(SELECT)
        except NoKeyspace:
            self.ask(["KV.KEYSPACE", "CREATE", KEYSPACE, "leaderless", "conflict=merge",
                      f"n={min(nodes, MAX_REPLICAS)}"])

    def record(self, user: str, attempt: str) -> None:
        self.command("HSET", KEY, f"{user}:{attempt}", "1")

    def read(self) -> dict[str, int]:
        """The attempts of each user who has any."""
        words = self.command("HGETALL", KEY)
        counts: collections.Counter[str] = collections.Counter()
        for field, count in zip(words[::2], words[1::2]):
            counts[field.partition(":")[0]] += int(count)
        return counts

    def command(self, *words: str) -> list[str]:
        """Does nothing until the keyspace exists, so that no game waits for a majority."""
        try:
            return self.ask(SELECT, ["KV.AT", self.node.level, *words])
        except NoKeyspace:
            return []

    def ask(self, *commands: list[str]) -> list[str]:
        """Returns the last reply."""
        node = self.node
        try:
            with socket.create_connection((node.host, node.redis_port), node.timeout_s) as stream, \
                    stream.makefile("rb") as file:
                for command in commands:
                    stream.sendall(" ".join(command).encode() + b"\r\n")  # no word has a space
                    reply = read_reply(file)
                return reply
        except ErrorReply as error:
            kind = NoKeyspace if "no such keyspace" in str(error) else ErrorReply
            raise kind(f"Node {node.number} answered: {error}.", error.definite,
                       node.remedy(str(error).partition(" ")[0])) from error
        except TimeoutError as error:
            raise NodeError(f"{node.called()} did not answer in {node.timeout_s:g} s.", False,
                            node.timeout_remedy()) from error
        except (OSError, ValueError) as error:
            raise NodeError(f"Node {node.number} did not answer on port {node.redis_port}.",
                            isinstance(error, ConnectionRefusedError),
                            "Choose another node, or name its Redis port as in "
                            "--nodes HOST:PORT/REDIS_PORT.") from error
