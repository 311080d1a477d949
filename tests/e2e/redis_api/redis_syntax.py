"""Random commands in the syntax that a Redis server reports in COMMAND DOCS, with some mistakes."""

KEYS = ["string", "number", "hash", "list", "set", "zset", "stream", "places", "absent"]
KEY_OF_GROUP = {"string": "number", "bitmap": "string", "sorted-set": "zset", "geo": "places",
                "hyperloglog": "absent"}
CONTENTS = [
    ["FLUSHDB"], ["SET", "string", "hello world"], ["SET", "number", 7],
    ["HSET", "hash", "a", 1, "b", "text", 1, 2.5], ["RPUSH", "list", "a", 1, "b", 2, "a"],
    ["SADD", "set", 1, 2, 3], ["ZADD", "zset", 1, "a", 2, "b", 2, 1],
    ["XADD", "stream", "1-1", "a", 1], ["XADD", "stream", "2-1", "b", 2],
    ["XGROUP", "CREATE", "stream", "a", 0],
    ["GEOADD", "places", 1, 2, "a", 1.5, 2, "b"]]
WORDS = {
    "integer": ["0", "1", "1", "2", "2", "3", "-1", "-2", "100"],
    "double": ["0", "1", "1.5", "2", "-1", "100"],
    "string": ["a", "a", "b", "1", "2", "1-1", "-", "+", "(1", "[a", "u8", "*"],
    "pattern": ["*", "a*", "nosort", "#"],
    "unix-time": ["1", "4102444800", "4102444800000"]}
MISTAKES = ["", "x", "-1", "0", "1.5", "nan", "inf", "9223372036854775807", "-9223372036854775808",
            "99999999999999999999", " 1", "NX", "COUNT"]


def as_map(reply):
    return dict(zip(reply[1::2], reply[2::2]))


def documented(connection):
    """The documentation of each command and subcommand, by its name in upper case."""
    found = {}
    for name, docs in as_map(connection.ask("COMMAND", "DOCS")).items():
        docs = as_map(docs)
        for inner, inner_docs in as_map(docs.get("subcommands", [])).items():
            found[inner.upper()] = as_map(inner_docs)
        if "subcommands" not in docs:
            found[name.upper()] = docs
    return found


def expand(rng, argument, group):
    argument = as_map(argument)
    flags = [flag[1] for flag in argument.get("flags", ["*"])[1:]]
    if "optional" in flags and rng.random() < 0.55:
        return []
    words = []
    for number in range(rng.choice([1, 1, 2]) if "multiple" in flags else 1):
        if "token" in argument and (number == 0 or "multiple_token" in flags):
            words.append(argument["token"])
        words += expand_value(rng, argument, group)
    return words


def expand_value(rng, argument, group):
    kind = argument["type"]
    if kind == "oneof":
        return expand(rng, rng.choice(argument["arguments"][1:]), group)
    if kind == "block":
        return [word for part in argument["arguments"][1:] for word in expand(rng, part, group)]
    if kind == "key":
        own = KEY_OF_GROUP.get(group, group)
        return [own if own in KEYS and rng.random() < 0.8 else rng.choice(KEYS)]
    if argument["name"] in ("numkeys", "numfields"):
        return [rng.choice(["1", "1", "2"])]
    return [] if kind == "pure-token" else [rng.choice(WORDS[kind])]


def make(rng, name, docs, mistakes=True):
    words = [word for argument in docs.get("arguments", ["*"])[1:]
             for word in expand(rng, argument, docs["group"])]
    mistake = rng.random() if mistakes else 1
    if mistake < 0.25 and words:
        words[rng.randrange(len(words))] = rng.choice(MISTAKES)
    elif mistake < 0.32 and words:
        words.pop(rng.randrange(len(words)))
    elif mistake < 0.4:
        words += rng.choice([[rng.choice(MISTAKES)], words[-1:], words[-2:]])
    return [*name.split("|"), *words]


def is_comparable(args):
    """False if it may block, repeats an option, or leaves a key that expires at once."""
    options = [word for word in args[1:] if word.isupper()]
    has_short_ttl = args[0] in ("PEXPIRE", "PSETEX", "HPEXPIRE") or "PX" in args
    if args[0] == "SET" and "GET" in args and {"IFDEQ", "IFDNE"} & set(args):
        return False  # Redis 8.8 sends two replies if the digest is invalid
    return "BLOCK" not in args and len(set(options)) == len(options) and not has_short_ttl


def has_two_mistakes(args, *errors):
    """Whether two servers may have found different mistakes, as they check in another order."""
    texts = " ".join(error[1] for error in errors)
    return "WRONGTYPE" in texts or "Error compiling" in texts or {"IDLETIME", "FREQ"} <= set(args)


def stores_details(args):
    """Whether it is a geospatial search that asks both to store its result and for details."""
    return any(word.startswith("STORE") for word in args) and any("WITH" in word for word in args)
