"""The attempts on the page of scores: counters in a keyspace with conflict=merge, so that both
sides of a network partition can count. HTTP has no increments, so this uses the Redis protocol.

One hash has a field for each user.
"""

import socket
from typing import BinaryIO

from node import Node, NodeError

KEYSPACE = "quiz-scores"
KEY = "attempts"


class ErrorReply(NodeError):
    """The node has answered with an error."""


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

    def prepare(self) -> None:
        """Creates the keyspace, unless it exists. Only that needs a majority of the nodes."""
        try:
            self.ask(["SELECT", KEYSPACE])
        except ErrorReply:
            try:
                self.ask(["KV.KEYSPACE", "CREATE", KEYSPACE, "leaderless", "conflict=merge"])
            except ErrorReply as error:
                if "already exists" not in str(error):
                    raise

    def count(self, user: str) -> None:
        self.ask(["SELECT", KEYSPACE], ["KV.AT", self.node.level, "HINCRBY", KEY, user, "1"])

    def read(self) -> dict[str, int]:
        """The attempts of each user who has any."""
        words = self.ask(["SELECT", KEYSPACE], ["KV.AT", self.node.level, "HGETALL", KEY])
        return dict(zip(words[::2], map(int, words[1::2])))

    def ask(self, *commands: list[str]) -> list[str]:
        """Returns the last reply. Never retries, because an increment could count twice."""
        node = self.node
        try:
            with socket.create_connection((node.host, node.redis_port), node.timeout_s) as stream, \
                    stream.makefile("rb") as file:
                for command in commands:
                    stream.sendall(" ".join(command).encode() + b"\r\n")  # no word has a space
                    reply = read_reply(file)
                return reply
        except ErrorReply as error:
            raise ErrorReply(f"Node {node.number} answered: {error}.", error.definite) from error
        except (OSError, ValueError) as error:
            raise NodeError(f"Node {node.number} did not answer on port {node.redis_port}.",
                            definite=isinstance(error, ConnectionRefusedError)) from error
