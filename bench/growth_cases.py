"""Features of bench/interfaces.py whose cost may depend on what a node already holds. Those in
CONSTANT do the same work on a small and on a large state, and the others ten times as much."""

import functools
import itertools
import subprocess
from collections.abc import Iterable

from interface_cases import HTTP_OFFSET, LEADER, Cases, Feature, Setting, random_text, run_all
from harness import encode, wait_for
from interface_clients import Action, AnyReply, Http

Command = tuple[object, ...]
REPEATS = 1000  # of the commands of a constant feature
SCRIPT_NUMBERS = itertools.count()  # no node has seen the text of a new script


def commands(at: Setting, each: Iterable[Command]) -> Action:
    return AnyReply(at.resp.connection).pipelined(encode(*command) for command in each)


def one_by_one(at: Setting, each: Iterable[Command]) -> Action:
    return functools.partial(run_all, [commands(at, [command]) for command in each])


def share(at: Setting, divisor: int) -> range:
    return range(max(at.size // divisor, 1))


def add_members(at: Setting, command: str, name: str) -> None:
    """With HSET the numbers are fields, and with ZADD they are scores."""
    numbers = itertools.count()
    commands(at, ((command, name, *(word for one in group for word in (next(numbers), one)))
                  for group in at.groups()))()


def http_get(at: Setting, paths: list[str]) -> Action:
    client = Http(at.connect(at.port + HTTP_OFFSET), "")
    return client.pipelined(f"GET {path} HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n".encode()
                            for path in paths)


def add_partitions(at: Setting) -> None:
    connection = at.connect(at.port)
    connection.ask("KV.KEYSPACE", "CREATE", "wide", f"partitions={min(len(share(at, 200)), 256)}")
    at.callback(connection.ask, "KV.KEYSPACE", "DROP", "wide")
    wait_for(lambda: connection.ask("SELECT", "wide") and connection.ask("DBSIZE") == 0,
             "a leader of each partition")


def rename(at: Setting) -> Cases:
    add_members(at, "HSET", "old")
    yield "a hash", commands(at, [("RENAME", "old", "new"), ("RENAME", "new", "old")] * REPEATS)


def ttl(at: Setting) -> Cases:
    add_members(at, "ZADD", "board")
    yield "a sorted set", commands(at, [("EXPIRE", "board", 900), ("PERSIST", "board")] * REPEATS)


def random_key(at: Setting) -> Cases:
    at.multi_set(at.resp)()
    commands(at, [*(("DEL", *group) for group in at.groups()), ("SET", "last", 1)])()
    yield "after deletions", commands(at, [("RANDOMKEY",)] * REPEATS)


def stream_groups(at: Setting) -> Cases:
    commands(at, (("XGROUP", "CREATE", "jobs", name, "$", "MKSTREAM") for name in share(at, 50)))()
    yield "XADD and XREADGROUP", commands(at, [
        ("XADD", "jobs", "*", "job", 1),
        ("XREADGROUP", "GROUP", 0, "worker", "STREAMS", "jobs", ">")] * REPEATS)


def pending_entries(at: Setting) -> Cases:
    """One consumer has a single pending entry, and another one has all the others."""
    commands(at, [("XGROUP", "CREATE", "jobs", "all", "$", "MKSTREAM"),
                  *(("XADD", "jobs", "*", "job", one) for one in at.keys)])()
    for consumer, count in (("quick", 1), *[("slow", 1000)] * (at.size // 1000 + 1)):
        at.resp.connection.ask("XREADGROUP", "GROUP", "all", consumer, "COUNT", count,
                               "STREAMS", "jobs", ">")
    for name, command in (
            ("XPENDING", ("XPENDING", "jobs", "all")),
            ("XPENDING of a consumer", ("XPENDING", "jobs", "all", "-", "+", 10, "quick")),
            ("XREADGROUP from 0", ("XREADGROUP", "GROUP", "all", "quick", "STREAMS", "jobs", 0))):
        yield name, commands(at, [command] * REPEATS)


def tracked_prefixes(at: Setting) -> Cases:
    cache = at.connect(at.port)
    cache.ask("CLIENT", "TRACKING", "ON", "BCAST", "REDIRECT", cache.ask("CLIENT", "ID"),
              *(word for number in share(at, 50) for word in ("PREFIX", f"cached:{number}:")))
    yield "SET of other keys", commands(at, (("SET", number, 1) for number in range(REPEATS)))


def info(at: Setting) -> Cases:
    add_partitions(at)
    yield "beside partitions", one_by_one(at, [("INFO",)] * (REPEATS // 10))


def monitoring(at: Setting) -> Cases:
    add_partitions(at)
    for path in ("/metrics", "/v1/status", "/v1/health"):
        yield f"{path} beside partitions", http_get(at, [path] * 10)


def consumers(at: Setting) -> Cases:
    at.resp.connection.ask("XGROUP", "CREATE", "jobs", "all", "$", "MKSTREAM")
    yield "XGROUP CREATECONSUMER", commands(
        at, (("XGROUP", "CREATECONSUMER", "jobs", "all", number) for number in share(at, 5)))


def new_scripts(at: Setting) -> Cases:
    for name in ("SCRIPT", "FUNCTION"):
        at.callback(at.resp.connection.ask, name, "FLUSH")
    yield "SCRIPT LOAD", commands(
        at, (("SCRIPT", "LOAD", f"return {next(SCRIPT_NUMBERS)}") for _ in share(at, 200)))
    yield "EVAL", commands(
        at, (("EVAL", f"return redis.call('INCRBY', KEYS[1], {next(SCRIPT_NUMBERS)})", 1, "sum")
             for _ in share(at, 10)))
    yield "FUNCTION LOAD", one_by_one(at, (
        ("FUNCTION", "LOAD", f"#!lua name=library{number}\n"
         f"redis.register_function('function{number}', function() return {number} end)")
        for number in share(at, 500)))


def script_libraries(at: Setting) -> Cases:
    text = ("local names = cjson.decode(ARGV[1]) table.sort(names) "
            "return string.len(cjson.encode(names))")
    names = "[" + ",".join(f'"{random_text(8)}"' for _ in at.keys) + "]"
    yield "cjson and table.sort", one_by_one(at, [("EVAL", text, 0, names)] * 3)


def watch(at: Setting) -> Cases:
    yield "WATCH and EXEC", commands(at, [*(("WATCH", number) for number in share(at, 20)),
                                          ("MULTI",), ("INCR", "total"), ("EXEC",)])


def channels(at: Setting) -> Cases:
    subscriber = AnyReply(at.connect(at.port))
    yield "SUBSCRIBE and UNSUBSCRIBE", subscriber.pipelined(
        encode(name, f"chat:{number}") for name in ("SUBSCRIBE", "UNSUBSCRIBE")
        for number in share(at, 3))
    subscriber.pipelined(encode("PSUBSCRIBE", f"chat:{number}:*") for number in share(at, 25))()
    yield "PUBLISH beside patterns", commands(at, [("PUBLISH", "news", "text")] * REPEATS)


def blocked_clients(at: Setting) -> Cases:
    def blocked() -> int:
        return int(at.cluster.info(LEADER, "clients")["blocked_clients"])

    others = blocked()
    workers = [AnyReply(at.connect(at.port)) for _ in share(at, 60)]
    for worker in workers:
        worker.connection.send("BLPOP", "jobs", 0)
    wait_for(lambda: blocked() >= others + len(workers), "the workers")
    push = commands(at, [("RPUSH", "jobs", "job")] * len(workers))
    yield "BLPOP", functools.partial(run_all, [push, *(worker.read for worker in workers)])


def flush(at: Setting) -> Cases:
    for name in ("FLUSHDB", "FLUSHALL"):
        yield name, one_by_one(at, [("SET", "fixture", 1), (name,)] * len(share(at, 500)))


def field_ttls(at: Setting) -> Cases:
    add_members(at, "HSET", "sessions")
    yield "HEXPIRE", commands(
        at, (("HEXPIRE", "sessions", 900 + field * 31 % 900, "FIELDS", 1, field)
             for field in range(at.size)))


def bitmaps(at: Setting) -> Cases:
    one_by_one(at, (("APPEND", day, random_text(20 * at.size))
                    for day in ("monday", "tuesday") for _ in range(10)))()
    for command in (("BITCOUNT", "monday"), ("BITPOS", "monday", 1, -8),
                    ("BITOP", "OR", "either", "monday", "tuesday")):
        yield str(command[0]), one_by_one(at, [command] * 3)


def sketches(at: Setting) -> Cases:
    days = [f"visitors:{day}" for day in share(at, 500)]
    one_by_one(at, (("PFADD", day, *(f"{day}:{n}" for n in range(4000))) for day in days))()
    yield "PFCOUNT of many keys", commands(at, [("PFCOUNT", *days)] * 50)


def list_search(at: Setting) -> Cases:
    commands(at, (("RPUSH", "jobs", *group) for group in at.groups()))()
    yield "LPOS", commands(at, (("LPOS", "jobs", one) for one in at.keys[-10:]))
    yield "LREM", commands(at, (("LREM", "jobs", 1, one) for one in at.keys[-10:]))


def sorted_set(at: Setting) -> Cases:
    add_members(at, "ZADD", "board")
    yield "RESP", one_by_one(at, [("ZRANGE", "board", 0, -1, "WITHSCORES")] * 3)
    yield "HTTP", http_get(at, ["/v1/kv/board"] * 3)


def big_keys(at: Setting) -> Cases:
    at.multi_set(at.resp)()
    yield "redis-cli --bigkeys", functools.partial(
        subprocess.run, ["redis-cli", "-p", str(at.port), "--bigkeys"], capture_output=True,
        check=True)


CONSTANT = (rename, ttl, random_key, stream_groups, pending_entries, tracked_prefixes, info)
LINEAR = (monitoring, consumers, new_scripts, script_libraries, watch, channels, blocked_clients,
          flush, field_ttls, bitmaps, sketches, list_search, sorted_set, big_keys)
GROWTH_FEATURES = {
    cases.__name__.replace("_", "-"): Feature(cases, is_constant=cases in CONSTANT,
                                              rows_are_alike=cases is sorted_set)
    for cases in (*CONSTANT, *LINEAR)}
