"""The protocols of bench/interfaces.py. Each turns an operation into a request, and checks the
reply."""

import json
import re
from collections.abc import Callable, Iterable
from typing import Any

from harness import Connection, RespError, encode

DEPTH = 100  # requests per pipeline
Action = Callable[[], object]


class Client:
    def __init__(self, connection: Connection) -> None:
        self.connection = connection

    def put(self, key: str, value: str) -> bytes:
        raise NotImplementedError

    def get(self, key: str) -> bytes:
        raise NotImplementedError

    def delete(self, key: str) -> bytes:
        raise NotImplementedError

    def read(self) -> Any:
        """The next reply. Fails if it is an error, or if the key was not found."""
        raise NotImplementedError

    def pipelined(self, requests: Iterable[bytes]) -> Action:
        """The requests are encoded now, and sent by the action."""
        listed = list(requests)
        pipelines = [listed[first:first + DEPTH] for first in range(0, len(listed), DEPTH)]

        def send() -> None:
            for pipeline in pipelines:
                self.connection.send_raw(b"".join(pipeline))
                for _ in pipeline:
                    self.read()
        return send


class Resp(Client):
    def put(self, key: str, value: str) -> bytes:
        return bytes(encode("SET", key, value))

    def get(self, key: str) -> bytes:
        return bytes(encode("GET", key))

    def delete(self, key: str) -> bytes:
        return bytes(encode("DEL", key))

    def read(self) -> Any:
        reply = self.connection.read()
        if reply in (None, 0) or isinstance(reply, RespError):
            raise SystemExit(f"unexpected RESP reply: {reply}")
        return reply

    def list_keys(self) -> int:
        cursor, count = "0", 0
        while True:
            cursor, keys = self.connection.ask("SCAN", cursor, "MATCH", "key:*", "COUNT", 1000)
            count += len(keys)
            if cursor == "0":
                return count


class AnyReply(Resp):
    """Accepts nil and 0, too."""

    def read(self) -> Any:
        if isinstance(reply := self.connection.read(), RespError):
            raise SystemExit(f"unexpected RESP reply: {reply}")
        return reply


def read_http_response(connection: Connection) -> tuple[bytes, bytes]:
    head = b""
    while (line := connection.file.readline()).strip():
        head += line
    length = re.search(rb"(?i)\ncontent-length: (\d+)", head)
    return head, connection.file.read(int(length[1])) if length else b""


class Http(Client):
    def __init__(self, connection: Connection, query: str) -> None:
        super().__init__(connection)
        self.query = query

    def request(self, method: str, path: str, body: str = "", query: str = "") -> bytes:
        return (f"{method} /v1/kv{path}?{self.query}{query} HTTP/1.1\r\nHost: 127.0.0.1\r\n"
                f"Content-Length: {len(body)}\r\n\r\n{body}").encode()

    def put(self, key: str, value: str) -> bytes:
        return self.request("PUT", f"/{key}", value)

    def get(self, key: str) -> bytes:
        return self.request("GET", f"/{key}")

    def delete(self, key: str) -> bytes:
        return self.request("DELETE", f"/{key}")

    def read(self) -> Any:
        head, body = read_http_response(self.connection)
        if not head.startswith(b"HTTP/1.1 2"):
            raise SystemExit(f"unexpected HTTP response: {head + body!r}")
        return body

    def list_keys(self) -> int:
        query, count = "&prefix=key:&values=false&limit=1000", 0
        cursor = ""
        while True:
            self.connection.send_raw(self.request("GET", "", query=query + cursor))
            page = json.loads(self.read())
            count += len(page["items"])
            if page["cursor"] is None:
                return count
            cursor = f"&cursor={page['cursor']}"


class Memcached(Client):
    def put(self, key: str, value: str) -> bytes:
        return f"set {key} 0 0 {len(value)}\r\n{value}\r\n".encode()

    def get(self, key: str) -> bytes:
        return f"get {key}\r\n".encode()

    def delete(self, key: str) -> bytes:
        return f"delete {key}\r\n".encode()

    def read(self) -> Any:
        file = self.connection.file
        line = first = file.readline()
        while line.startswith(b"VALUE "):
            file.read(int(line.split()[3]) + 2)
            line = file.readline()
        if not re.match(rb"STORED|DELETED|VALUE |\d", first) or b"ERROR" in line:
            raise SystemExit(f"unexpected memcached reply: {line!r}")
        return first
