"""One node of the store over its HTTP port: the few requests that the quiz needs."""

import concurrent.futures
import copy
import http.client
import json
import random

MAX_ANSWER_BYTES = 64 << 20  # a node that answers more than this is no node of ours
WRITES = ("PUT", "DELETE")

ANOTHER_NODE = "Choose another node, or start this one again."
LEVEL_ONE = ("If the network is partitioned or nodes are down, choose that \"one\" replica is "
             "enough.")
NO_REPLICA = ("This node reaches no replica of some keys: choose another node, or heal the "
              "network. With -N as high as the number of nodes, each node has all keys.")
LACKS_NODES = ("NOQUORUM", "NOLEADER", "TIMEOUT", "UNKNOWN")
REMEDIES = {  # for the other error codes
    "NOAUTH": "The site has no password: use a cluster that needs none.",
    "NOPERM": "Allow the cluster's user 'default' to read and write all keys.",
    "OOM": "Delete keys, or raise the cluster's maxmemory.",
    "DISKFULL": "Free space on the node's disk.",
}


class NodeError(Exception):
    """A request failed. `definite`: nothing was written by it."""

    def __init__(self, text: str, definite: bool = True, remedy: str = ANOTHER_NODE) -> None:
        super().__init__(text)
        self.definite = definite
        self.remedy = remedy


class BadRequest(NodeError):
    """The node does not offer what was asked, such as the level."""


class Node:
    """A node that the site may talk to: its number in the list, and its address."""

    def __init__(self, number, host, port, redis_port, timeout_s):
        self.redis_port = redis_port
        self.number, self.host, self.port, self.timeout_s = number, host, port, timeout_s
        self.address = f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
        self.name = f"node {number}"
        self.level = "quorum"  # of each request

    def at(self, level):
        """The same node, asked at that level."""
        other = copy.copy(self)
        other.level = level
        return other

    def ask(self, method, path, body=None):
        """(status, text). NodeError if no whole answer came in time: then nobody knows whether a
        write that was sent was done."""
        connection = http.client.HTTPConnection(self.host, self.port, timeout=self.timeout_s)
        writes, sent = method in WRITES, False
        try:
            connection.connect()
            sent = True
            data, headers = None, {}
            if body is not None:
                data = json.dumps(body).encode()
                headers = {"Content-Type": "application/json", "Kvorum-Level": self.level}
            connection.request(method, path, data, headers)
            answer = connection.getresponse()
            data = answer.read(MAX_ANSWER_BYTES + 1)
            if len(data) > MAX_ANSWER_BYTES:
                raise NodeError(f"{self.called()} sent too large a reply.", definite=not writes)
            return answer.status, data.decode("utf-8", "replace")
        except TimeoutError as error:
            raise NodeError(f"{self.called()} did not answer in {self.timeout_s:g} s.",
                            not (writes and sent), self.timeout_remedy()) from error
        except ConnectionRefusedError as error:
            raise NodeError(f"{self.called()} is down: the connection was refused.") from error
        except (OSError, http.client.HTTPException) as error:
            what = "disconnected before it answered" if sent else "can't be reached"
            raise NodeError(f"{self.called()} {what}.", definite=not (writes and sent)) from error
        finally:
            connection.close()

    def called(self) -> str:
        return f"Node {self.number} ({self.address})"

    def remedy(self, code: str) -> str:
        if code in LACKS_NODES:
            return NO_REPLICA if self.level == "one" else LEVEL_ONE
        return REMEDIES.get(code, "Try again, or choose another node.")

    def timeout_remedy(self) -> str:
        """The node is frozen, or waits for others."""
        return ANOTHER_NODE if self.level == "one" else f"{ANOTHER_NODE} {LEVEL_ONE}"

    def want(self, method, path, body, *wanted):
        """Like ask(), with only these statuses; the text of any other is in the NodeError."""
        status, text = self.ask(method, path, body)
        if status in wanted:
            return status, text
        try:
            error = json.loads(text)
            said, definite = str(error["message"])[:200], error.get("definite") is True
            code = str(error.get("code"))
        except (ValueError, KeyError, TypeError):
            said, definite, code = text.strip()[:200] or "nothing", False, ""
        kind = BadRequest if status == 400 else NodeError
        raise kind(f"{self.called()} answered {status}: {said.rstrip('.')}.",
                   definite or method not in WRITES, self.remedy(code))

    # POST for reads and JSON for all, as the older site did it: no key needs to be percent-encoded.

    def get(self, key):
        status, text = self.want("POST", "/get", {"key": key}, 200, 404)
        return text if status == 200 else None

    def prefix(self, key):
        """Every pair below the key, by parts: `option:1` has `option:1:0` and not `option:10:0`."""
        status, text = self.want("POST", "/get-prefix", {"key": key}, 200, 404)
        if status == 404:
            return {}
        try:
            return {str(key): str(value) for key, value in json.loads(text).items()}
        except (ValueError, AttributeError) as error:
            raise NodeError(f"{self.called()} did not return a JSON object.") from error

    def put(self, key, value):
        self.want("PUT", "/put", {"key": key, "value": value}, 200)

    def delete(self, key):
        self.want("DELETE", "/delete", {"key": key}, 200)

    def state(self):
        """("up" or "down" or "not ready", why)."""
        try:
            status, text = self.ask("GET", "/healthz")
        except NodeError as error:
            return "down", str(error)
        return ("up", "") if status == 200 else ("not ready", text.strip()[:200])

    def status(self):
        """What the node tells about itself, as JSON; None if it can't be had."""
        try:
            return json.loads(self.want("GET", "/v1/status", None, 200)[1])
        except (NodeError, ValueError):
            return None


def any_that_is_up(nodes: list[Node]) -> Node:
    """A random one, which is down only if all are."""
    shuffled = random.sample(nodes, len(nodes))
    return next((node for node in shuffled if node.state()[0] == "up"), shuffled[0])


def states(nodes):
    """The state of each, asked at the same time, so that dead nodes cost one time-out together."""
    with concurrent.futures.ThreadPoolExecutor(len(nodes)) as pool:
        return list(pool.map(Node.state, nodes))
