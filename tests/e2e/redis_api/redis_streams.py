"""Random stream commands, and the parts of their replies that two servers must agree on."""

import random
from collections.abc import Sequence
from typing import Any

MAX = "18446744073709551615"
IDS = [f"1-{i}" for i in range(30)] + ["0", "0-0", "1", "0-1", "01-+2", "1-", "x", "-", "+"]
VALUES = {
    "key": ["x1"] * 30 + ["x2"] * 10 + ["none", "string"],
    "group": ["g"] * 8 + ["streams"] * 2 + [""],
    "consumer": ["a", "b", "", "c" * 300],
    "value": ["f", "", "7", "v" * 200],
    "id": IDS,
    "start": IDS + ["-"] * 30 + ["(1-3", "(1", "(-", f"({MAX}-{MAX}"],
    "end": IDS + ["+"] * 30 + ["(1-9", "(1", "(0-0", MAX],
    "after": IDS[:-1] + ["0"] * 11 + ["$", ">"] * 3,
    "count": ["1", "2", "3", "5", "20", "40", "0", "-1", "x"],
    "idle": ["0", "0", "0", "-1", "3600000", "x"],  # none that a test run could cross
    "policy": ["KEEPREF", "DELREF", "ACKED", "ACKED"],
    "mode": ["SILENT", "FAIL"],
}
COMMON = ["XADD key 1-* value value", "XADD key NOMKSTREAM 1-* value value value value",
          "XREADGROUP GROUP group consumer COUNT count STREAMS key >", "XINFO GROUPS key"]
TEMPLATES = COMMON * 5 + [
    "XADD key id value value", "XADD key MAXLEN 20 1-* f v", "XADD key MINID = id 1-* f v",
    "XADD key MAXLEN ~ 1000 LIMIT count 1-* f v", "XADD key LIMIT count 1-* f v",
    "XTRIM key MAXLEN count", "XTRIM key MINID id LIMIT count", "XTRIM key MAXLEN 1000 MINID 0",
    "XDEL key id id", "XLEN key", "XRANGE key start end", "XRANGE key start end COUNT count",
    "XREVRANGE key end start", "XREVRANGE key end start COUNT count",
    "XREAD STREAMS key after", "XREAD COUNT count STREAMS key key after after",
    "XREAD BLOCK -1 STREAMS key 0", "XREAD NOACK STREAMS key 0",
    "XREAD BLOCK 1 STREAMS key key after after",
    "XREADGROUP GROUP group consumer COUNT count BLOCK 1 STREAMS key >",
    "XREADGROUP GROUP group consumer COUNT count STREAMS key key after >",
    "XREADGROUP GROUP group consumer STREAMS key after",
    "XREADGROUP GROUP group consumer COUNT 1 NOACK STREAMS key >", "XACK key group id id id",
    "XPENDING key group", "XPENDING key group start end count",
    "XPENDING key group IDLE idle start end count consumer",
    "XCLAIM key group consumer idle id id id", "XCLAIM key group consumer 0 id id FORCE JUSTID",
    "XCLAIM key group consumer idle id id IDLE 7200000 RETRYCOUNT count",
    "XCLAIM key group consumer idle id FORCE TIME count LASTID id",
    "XAUTOCLAIM key group consumer idle start",
    "XAUTOCLAIM key group consumer idle start COUNT count JUSTID",
    "XGROUP CREATE key group 0 MKSTREAM", "XGROUP CREATE key group 0",
    "XGROUP CREATE key group after ENTRIESREAD count", "XGROUP SETID key group after",
    "XGROUP SETID key group id ENTRIESREAD count", "XGROUP DESTROY key streams",
    "XGROUP CREATECONSUMER key group consumer", "XGROUP DELCONSUMER key group consumer",
    "XSETID key id", "XSETID key id ENTRIESADDED count MAXDELETEDID id",
    "XINFO STREAM key", "XINFO STREAM key FULL", "XINFO STREAM key FULL COUNT count",
    "XINFO CONSUMERS key group"]
REDIS_8 = 2 * [
    "XREAD STREAMS key +", "XREAD COUNT count BLOCK 1 STREAMS key key + after",
    "XDELEX key policy IDS 2 id id", "XDELEX key IDS count id", "XACKDEL key group IDS 1 id",
    "XACKDEL key group policy IDS 3 id id id", "XTRIM key MAXLEN count policy",
    "XTRIM key policy MINID id", "XADD key policy MAXLEN 10 1-* f v",
    "XNACK key group mode IDS 2 id id", "XNACK key group mode IDS 1 id RETRYCOUNT count FORCE"]
RARE = ["DEL key", "SET string 1", "TYPE key", "OBJECT ENCODING x1", "COPY x1 x2 REPLACE",
        "RENAME x2 none", "SORT key", "GET key", "LLEN key", f"XADD x2 {MAX}-{MAX} f v",
        "SCAN 0 COUNT 1000 MATCH x1 TYPE stream"]
# They depend on the clock or on the layout in memory.
UNSTABLE_FIELDS = {"radix-tree-keys", "radix-tree-nodes", "idle", "seen-time"}
REDIS_8_FIELDS = ("idmp-", "pids-", "iids-", "nacked-")


def make(rng: random.Random, more_templates: Sequence[str] = ()) -> list[str]:
    template = rng.choice(RARE if rng.random() < 0.04 else [*TEMPLATES, *more_templates])
    args = [rng.choice(VALUES.get(word, [word])) for word in template.split()]
    if args[0].startswith("X") and rng.random() < 0.03:
        args.pop(rng.randrange(1, len(args)))
    elif args[0].startswith("X") and rng.random() < 0.02:
        args.append("x")
    return args


def in_script(rng: random.Random, args: list[str]) -> list[str]:
    if "BLOCK" in args:  # Redis 7.0 forbids it there
        return args
    # A map with several keys has no defined order in Lua.
    several = args[0] == "XINFO" or ("STREAMS" in args and args[-3] != "STREAMS")
    protocol = "2" if several else rng.choice("23")
    return ["EVAL", f"redis.setresp({protocol}) return redis.pcall(unpack(ARGV))", "0", *args]


def comparable(args: list[str], reply: Any, old_redis: bool) -> Any:
    """Arrays begin with their kind. `old_redis`: leave out what changed between 7.0 and 7.2."""
    if isinstance(reply, tuple) and old_redis and "Unbalanced" in reply[1]:
        return "unbalanced"
    if isinstance(reply, int) and old_redis and "CREATECONSUMER" in args:
        return None  # since 7.2, a read that finds nothing creates its consumer too
    if isinstance(reply, list) and args[0] == "XPENDING" and len(args) > 3:
        return without_times(reply)
    return stable_info(reply, old_redis) if args[0] == "XINFO" else reply


def without_times(pending: list[Any]) -> list[Any]:
    return [entry[:-2] + entry[-1:] for entry in pending[1:]]


def stable_info(reply: Any, old_redis: bool) -> Any:
    if not isinstance(reply, list):
        return reply
    if reply[1:2] not in (["name"], ["length"]):
        items = [stable_info(item, old_redis) for item in reply]
        return [item for item in items if item is not None]
    fields = dict(zip(reply[1::2], reply[2::2]))
    if old_redis and "lag" not in fields and fields.get("pending") in (0, ["*"]):
        return None  # a consumer that 7.0 may not have created
    stable = [reply[0]]
    for name, value in fields.items():
        if name.startswith(REDIS_8_FIELDS):
            continue
        if name in ("inactive", "active-time"):
            stable += [] if old_redis else [name, value == -1]
        elif name in ("lag", "entries-read") and old_redis:  # it miscounts after a trim
            stable += [name]
        elif name == "pending" and isinstance(value, list):
            stable += [name, without_times(value)]
        elif name in UNSTABLE_FIELDS or (old_redis and name == "consumers" and type(value) is int):
            stable += [name]
        else:
            stable += [name, stable_info(value, old_redis)]
    return stable
