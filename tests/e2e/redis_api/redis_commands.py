"""Random Redis commands from a seed, and what may differ between two servers' replies."""

import re

# What a word of a template stands for. Keys mostly hold the type that the command wants.
KEYS = {"T": ["t1", "t2"], "H": ["h1", "h2"], "S": ["s1", "s2", "s3"], "L": ["l1", "l2"],
        "Z": ["z1", "z2", "z3"], "P": ["p1", "p2"], "G": ["g1", "g2"]}
ALL_KEYS = [key for kind, keys in KEYS.items() for key in keys if kind != "P"] + ["none"]
FIELDS = ["a", "b", "c", "d", "e", "ff", "", "7", "x" * 70]
VALUES = ["1", "-5", "0", "3.5", "v", "", "10", "9223372036854775807", "y" * 66, "007", "a", "b"]
NUMBERS = ["0", "1", "2", "-1", "-2", "3", "10", "-100", "100", "x", "9223372036854775807", "1.5"]
SCORES = ["1", "2", "2", "3", "-1", "1.5", "0.1", "inf", "-inf", "nan", "1e3", "(1", "x"]
BOUNDS = ["-inf", "+inf", "1", "(1", "2", "(2", "3", "-1", "x"]
NAMES = ["-", "+", "[a", "(a", "[c", "(d", "[e", "a"]
OFFSETS = ["0", "1", "7", "8", "13", "100", "-1", "x", "4294967296", "#1", "#3"]
TYPES = ["u1", "u4", "i5", "u8", "i8", "i64", "u63", "u64", "i16", "x"]
LONGITUDES = ["0", "2.35", "-0.1", "13.4", "179.99", "181"]
LATITUDES = ["0", "48.85", "51.5", "52.5", "-85", "86"]
WORDS = {"O": OFFSETS, "Y": TYPES, "E": LONGITUDES, "A": LATITUDES, "F": FIELDS, "V": VALUES,
         "N": NUMBERS, "C": SCORES, "B": BOUNDS, "X": NAMES, "K": ALL_KEYS}
WORDS["WAIT"] = ["0.001", "0.001", "0.002", "1e-3", "0.0015", "-1", "x"]

TEMPLATES = {
    "string": ["SET T V", "GET T", "APPEND T V", "INCR T", "INCRBY T N", "STRLEN T",
               "GETRANGE T N N", "SETRANGE T 3 V", "GETSET T V", "SET T V GET", "SETNX T V",
               "GETDEL T", "MGET T K K",
               "MSET T V T V", "INCRBYFLOAT T 1.5", "GETEX T"],
    "generic": ["DEL K", "EXISTS K K", "TYPE K", "RENAME K K", "RENAMENX K K", "COPY K K",
                "COPY K K REPLACE", "TOUCH K K", "EXPIRE K 1000", "PERSIST K",
                "TTL K", "DBSIZE", "KEYS *", "KEYS ?1", "SCAN 0 COUNT 1000",
                "SCAN 0 COUNT 1000 TYPE hash", "SCAN 0 COUNT 1000 TYPE zset"],
    "hash": ["HSET H F V", "HSET H F V F V F V", "HSET H F V F", "HMSET H F V F V", "HSETNX H F V",
             "HGET H F", "HMGET H F F F", "HGETALL H", "HDEL H F", "HDEL H F F F", "HLEN H",
             "HEXISTS H F", "HSTRLEN H F", "HKEYS H", "HVALS H", "HINCRBY H F N",
             "HINCRBYFLOAT H F V", "HINCRBYFLOAT H F 0.1", "HSCAN H 0 COUNT 1000",
             "HSCAN H 0 MATCH ? COUNT 1000", "HSCAN H x", "HRANDFIELD H", "HRANDFIELD H 1000",
             "HRANDFIELD H 1000 WITHVALUES", "HRANDFIELD H -3", "HRANDFIELD H N N"],
    "set": ["SADD S F", "SADD S F V F", "SADD S 1 2 3", "SREM S F", "SREM S F F V", "SISMEMBER S F",
            "SMISMEMBER S F F", "SMEMBERS S", "SCARD S", "SPOP S", "SPOP S 1000", "SPOP S N",
            "SRANDMEMBER S", "SRANDMEMBER S 1000", "SRANDMEMBER S -5", "SMOVE S S F", "SINTER S S",
            "SUNION S S", "SDIFF S S", "SDIFF S S S", "SINTERSTORE S S S", "SUNIONSTORE S S S",
            "SDIFFSTORE S S S", "SINTERCARD 2 S S", "SINTERCARD 2 S S LIMIT N", "SINTERCARD N S S",
            "SSCAN S 0 COUNT 1000", "SSCAN S 0 MATCH [a-c] COUNT 1000"],
    "list": ["LPUSH L F", "LPUSH L F V F", "RPUSH L F", "RPUSH L F V F", "LPUSHX L F", "RPUSHX L F",
             "LPOP L", "RPOP L", "LPOP L N", "RPOP L 2", "LLEN L", "LINDEX L N", "LSET L N F",
             "LRANGE L 0 -1", "LRANGE L N N", "LREM L N F", "LTRIM L N N", "LTRIM L 0 5",
             "LINSERT L BEFORE F F", "LINSERT L AFTER F F", "LINSERT L X F F", "LPOS L F",
             "LPOS L F COUNT 0", "LPOS L F RANK -1", "LPOS L F RANK N COUNT N MAXLEN N",
             "LMOVE L L LEFT RIGHT", "LMOVE L L RIGHT LEFT", "LMOVE L L LEFT UP", "RPOPLPUSH L L",
             "LMPOP 2 L L LEFT", "LMPOP 2 L L RIGHT COUNT 2", "LMPOP N L LEFT COUNT N"],
    "zset": ["ZADD Z C F", "ZADD Z 1 F 2 F 3 F", "ZADD Z NX C F", "ZADD Z XX CH C F",
             "ZADD Z GT CH C F C F", "ZADD Z LT C F", "ZADD Z INCR C F", "ZADD Z XX INCR 1 F",
             "ZADD Z NX XX 1 F", "ZADD Z NX GT 1 F", "ZADD Z C", "ZINCRBY Z C F", "ZREM Z F",
             "ZREM Z F F F", "ZCARD Z", "ZSCORE Z F", "ZMSCORE Z F F", "ZRANK Z F", "ZREVRANK Z F",
             "ZCOUNT Z B B", "ZRANGE Z N N", "ZRANGE Z 0 -1 WITHSCORES", "ZRANGE Z B B BYSCORE",
             "ZRANGE Z B B BYSCORE REV WITHSCORES", "ZRANGE Z B B BYSCORE LIMIT N N",
             "ZRANGE Z N N REV", "ZRANGE Z 0 1 LIMIT 1 2", "ZREVRANGE Z N N WITHSCORES",
             "ZRANGEBYSCORE Z B B", "ZRANGEBYSCORE Z B B WITHSCORES LIMIT 1 2",
             "ZREVRANGEBYSCORE Z B B", "ZRANGESTORE Z Z 0 -1", "ZRANGESTORE Z Z B B BYSCORE",
             "ZREMRANGEBYRANK Z N N", "ZREMRANGEBYSCORE Z B B", "ZPOPMIN Z", "ZPOPMAX Z",
             "ZPOPMIN Z 2", "ZPOPMAX Z N", "ZMPOP 2 Z Z MIN", "ZMPOP 2 Z Z MAX COUNT 2",
             "ZUNION 2 Z Z WITHSCORES", "ZUNION 2 Z S WEIGHTS 2 C AGGREGATE MAX", "ZINTER 2 Z Z",
             "ZINTER 2 Z Z WITHSCORES AGGREGATE MIN", "ZDIFF 2 Z Z WITHSCORES", "ZDIFF 0 Z",
             "ZUNIONSTORE Z 2 Z Z", "ZINTERSTORE Z 2 Z Z WEIGHTS 1 2", "ZDIFFSTORE Z 2 Z Z",
             "ZINTERCARD 2 Z Z", "ZINTERCARD 2 Z Z LIMIT N", "ZSCAN Z 0 COUNT 1000",
             "ZRANDMEMBER Z", "ZRANDMEMBER Z 1000 WITHSCORES", "ZRANDMEMBER Z -2"],
    "blocking": ["RPUSH L F V F", "RPUSH L F V F", "ZADD Z 1 F 2 F 3 F", "ZADD Z C F 2 F",
                 "BLPOP L L WAIT", "BRPOP L L WAIT", "BLMOVE L L LEFT RIGHT WAIT",
                 "BLMOVE L L RIGHT UP WAIT", "BRPOPLPUSH L L WAIT", "BLMPOP WAIT 2 L L LEFT",
                 "BLMPOP WAIT N L RIGHT COUNT N", "BZPOPMIN Z Z WAIT", "BZPOPMAX Z WAIT",
                 "BZMPOP WAIT 2 Z Z MIN", "BZMPOP WAIT 1 Z MAX COUNT N"],
    "bits": ["SETBIT T O 1", "SETBIT T O 0", "GETBIT T O", "BITCOUNT T", "BITCOUNT T N N",
             "BITCOUNT T N N BIT", "BITPOS T 1", "BITPOS T 0", "BITPOS T 0 N", "BITPOS T 1 N N",
             "BITPOS T 0 N N BIT", "BITOP AND T T T", "BITOP OR T T T", "BITOP XOR T T K",
             "BITOP NOT T T", "BITFIELD T GET Y O", "BITFIELD T SET Y O N",
             "BITFIELD T INCRBY Y O N", "BITFIELD T OVERFLOW SAT INCRBY Y O N GET Y O",
             "BITFIELD T OVERFLOW FAIL SET Y O N INCRBY Y O 9", "BITFIELD_RO T GET Y O",
             "BITFIELD_RO T SET Y O N", "SET T V", "LCS T T", "LCS T T LEN",
             "LCS T K IDX WITHMATCHLEN", "LCS T T IDX MINMATCHLEN 2"],
    "sort": ["SORT L", "SORT L ALPHA", "SORT S DESC ALPHA", "SORT Z ALPHA LIMIT N N",
             "SORT L GET # GET t*", "SORT L STORE L", "SORT S ALPHA STORE L",
             "SORT Z BY nosort", "SORT Z BY nosort DESC",
             "SORT L BY h*->a GET h*->b GET #", "SORT_RO L ALPHA", "SORT K", "RPUSH L 1 2 10 -3",
             "RPUSH L 3 1 2", "SADD S 3 1 2", "HSET H a 5 b x", "SET T 1"],
    "counts": ["PFADD P F", "PFADD P F V F", "PFADD P", "PFCOUNT P", "PFCOUNT P P", "PFMERGE P P",
               "PFMERGE P P P", "PFCOUNT K"],
    "places": ["GEOADD G E A F", "GEOADD G E A F E A V", "GEOADD G NX E A F",
               "GEOADD G XX CH E A F",
               "GEOPOS G F F", "GEOHASH G F V", "GEODIST G F F", "GEODIST G F V km",
               "GEOSEARCH G FROMLONLAT E A BYRADIUS 1000 km ASC",
               "GEOSEARCH G FROMLONLAT E A BYBOX 2000 1000 km ASC WITHDIST WITHHASH WITHCOORD",
               "GEOSEARCH G FROMMEMBER F BYRADIUS 5000 km DESC",
               "GEOSEARCHSTORE G G FROMLONLAT E A BYRADIUS 3000 km",
               "GEORADIUS G E A 900 km ASC", "GEORADIUSBYMEMBER G F 9000 km WITHDIST ASC",
               "ZRANGE G 0 -1 WITHSCORES"],
    # All scores alike, as ranges by name want it.
    "names": ["DEL zl", "ZADD zl 0 F 0 F 0 F", "ZRANGEBYLEX zl X X", "ZREVRANGEBYLEX zl X X",
              "ZLEXCOUNT zl X X", "ZRANGE zl X X BYLEX LIMIT N N", "ZREMRANGEBYLEX zl X X",
              "ZRANGE zl X X BYLEX REV", "ZRANGEBYLEX zl X X LIMIT 1 2"],
}

# What later servers added, and commands that give these something to work on.
WORDS["MATCH_BY"] = ["IFEQ", "IFNE"]
WORDS["HASH_BY"] = ["IFDEQ", "IFDNE"]
WORDS["HASH"] = ["65cd25028f98f158", "65CD25028F98F158", "0123456789abcdef"]  # the first is of "1"
WORDS["IF"] = ["NX", "XX"]
BOTH_ADDED = ["SET T V", "SET T 1", "GET T", "TTL T", "SET T V IFEQ V", "SET T V IFEQ V GET",
              "MSETEX 2 T V T V", "MSETEX 2 T V K V IF EX 1000", "MSETEX 1 T V KEEPTTL",
              "MSETEX 1 T V PXAT 1", "HSET H F V", "HGETALL H", "HSCAN H 0 NOVALUES COUNT 1000",
              "ZADD Z 1 F 2 F 3 F"]
ADDED_TEMPLATES = {
    "valkey9": BOTH_ADDED + [
        "DELIFEQ T V", "DELIFEQ K 1", "HSETEX H IF FIELDS 1 F V", "HSETEX H IF FXX FIELDS 1 F V",
        "ZSCAN Z 0 NOSCORES COUNT 1000", "GEOADD G E A F",
        "GEOSEARCH G BYPOLYGON 3 -9 40 20 41 1 60 WITHDIST",
        "GEOSEARCH G BYPOLYGON 4 -1 -1 14 -2 3 49 -2 53"],
    "redis8": BOTH_ADDED + [
        "SET T V MATCH_BY V", "SET T V HASH_BY HASH GET", "DIGEST K", "DELEX K",
        "DELEX T MATCH_BY V", "DELEX T HASH_BY HASH", "INCREX T", "INCREX T BYINT N UBOUND N",
        "INCREX T BYINT N LBOUND N UBOUND N SATURATE", "INCREX T BYFLOAT 1.5 UBOUND 4 SATURATE",
        "INCREX T EX 1000 ENX", "INCREX T PERSIST", "SADD S F",
        "ZUNION 2 Z S AGGREGATE COUNT WITHSCORES",
        "ZINTERSTORE Z 2 Z Z WEIGHTS 2 3 AGGREGATE COUNT",
        "ZRANGE Z 0 -1 WITHSCORES"],
}

# Their elements come in any order.
UNORDERED = {"KEYS", "HGETALL", "HKEYS", "HVALS", "SMEMBERS", "SINTER", "SUNION", "SDIFF", "SPOP",
             "SRANDMEMBER", "HRANDFIELD", "ZRANDMEMBER"}
SCANS = {"SCAN", "HSCAN", "SSCAN", "ZSCAN"}


def make(rng, groups):
    """One command as a list of words."""
    group = rng.choice(groups)
    words = rng.choice(TEMPLATES.get(group) or ADDED_TEMPLATES[group]).split(" ")
    # Redis keeps short counts in another form, and an unsorted set has no order.
    strict = "P" in words or "nosort" in words
    args = []
    for word in words:
        if word in KEYS:
            args.append(rng.choice(KEYS[word] if strict or rng.random() < 0.95 else ALL_KEYS))
        else:
            args.append(rng.choice(WORDS[word]) if word in WORDS else word)
    if "WAIT" in words:  # another argument in its place could be a long timeout
        return args
    if group in ADDED_TEMPLATES:  # Redis and Valkey disagree on the errors for these mistakes
        return args
    if rng.random() < 0.02 and len(args) > 1:
        args.pop(rng.randrange(1, len(args)))
    elif rng.random() < 0.02:
        args.append(rng.choice(["x", "WITHSCORES", "1"]))
    return args


def long_collections(number):
    """Makes collections of some hundred elements, too long for one buffer."""
    names = [f"member{i}" for i in range(number % 3, 600)]
    pairs = [[str(i // 3), name] for i, name in enumerate(names)]
    fields = [[name, score] for score, name in pairs]
    return [["DEL", "h1", "l1", "s1", "s2", "z1", "z2"],
            ["HSET", "h1", *sum(fields, [])], ["RPUSH", "l1", *names], ["SADD", "s1", *names],
            ["SADD", "s2", *names[::2]], ["ZADD", "z1", *sum(pairs, [])],
            ["ZADD", "z2", *sum(pairs[::3], [])]]


def is_drawn(args):
    """Whether the reply is drawn by chance: not all that there is."""
    name, count = args[0], args[2] if len(args) > 2 else None
    if name == "SPOP":
        return count != "1000"
    return name in ("SRANDMEMBER", "HRANDFIELD", "ZRANDMEMBER") and count != "1000"


def comparable(args, reply):
    """The reply without what another server may tell in another order. Arrays begin with their
    kind."""
    name = args[0]
    if "Z" in name[:2]:
        reply = with_shortest_scores(reply)
    if name == "OBJECT" and reply in ("int", "embstr", "raw"):
        return "string"  # which one depends on how it was written
    if not isinstance(reply, list) or len(reply) == 1:
        return reply
    if name in SCANS:
        has_pairs = name in ("HSCAN", "ZSCAN") and not {"NOVALUES", "NOSCORES"} & set(args)
        return [*reply[:2], without_order(reply[2], has_pairs)]
    unsorted = name == "SORT" and "BY" in args[:-1] and "*" not in args[args.index("BY") + 1]
    if name.startswith("GEO") or unsorted:
        return without_order(reply, False)  # of equally distant places, and of a set
    if name in UNORDERED:
        flat = name == "HGETALL" or ("RAND" in name and args[-1].startswith("WITH"))
        return without_order(reply, flat and not isinstance(reply[1], list))
    return reply


def with_shortest_scores(reply):
    """Later versions than Redis 7.0 write fewer digits, and choose exponents differently."""
    if isinstance(reply, (list, tuple)):
        return type(reply)(map(with_shortest_scores, reply))
    is_score = isinstance(reply, str) and re.fullmatch(
        r"-?([0-9.]{16,}|[0-9.]+e[-+][0-9]+|0\.0000[0-9]+)", reply)
    return repr(float(reply)).removesuffix(".0") if is_score else reply


def without_order(reply, pairs):
    items = reply[1:]
    if pairs:
        items = list(zip(items[::2], items[1::2]))
    return [reply[0], *sorted(items, key=repr)]
