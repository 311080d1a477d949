"""A local copy of the strings with a prefix, for redis-py (docs/developing/coordination.md)."""

from collections.abc import Iterator
from typing import Any

import redis


def load(client: Any, feed: str, prefix: str) -> tuple[str, dict[str, str]]:
    # The position comes first, so the feed can repeat a change, but misses none.
    [(position, newest)] = client.xrevrange(feed, count=1) or [("", {})]
    if newest.get("event", "end") == "end":  # a dropped feed leaves its stream
        raise LookupError(f"no such feed: {feed}")
    copy: dict[str, str] = {}
    after: list[str] = []
    while True:
        cursor, keys = client.execute_command("KV.RANGE", "PREFIX", prefix, *after)
        values = client.mget(keys) if keys else []
        copy.update((key, value) for key, value in zip(keys, values) if value is not None)
        if cursor is None:
            return position, copy
        after = ["AFTER", cursor]


def mirror(client: Any, feed: str, prefix: str) -> Iterator[dict[str, str]]:
    """Yields the copy after each change, until the feed is dropped. `client` is a redis.Redis
    with decode_responses=True."""
    position, copy = load(client, feed, prefix)
    yield copy
    while True:
        try:
            reply = client.xread({feed: position}, count=100, block=4000)
        except redis.ResponseError as error:
            if not str(error).startswith("GAP"):
                raise
            position, copy = load(client, feed, prefix)
            yield copy
            continue
        if not reply:
            continue
        # With protocol=3, the reply is a dict.
        for position, entry in reply[feed][0] if isinstance(reply, dict) else reply[0][1]:
            key = entry["key"]
            if entry["event"] == "end":
                return
            if not key.startswith(prefix):
                continue
            value = entry.get("value")
            if value is None and entry["event"] == "put":
                [value] = client.mget(key)
            if value is None:
                copy.pop(key, None)
            else:
                copy[key] = value
            yield copy
