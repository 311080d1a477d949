"""The requests of bench/every_command.py.

The keys str, hash, set, list, zset, lex, geo, stream and sketch are small or large. Members are m1,
m2 and so on; `few` is a set of two of them. Group g has read all of the stream.

In arguments, # is the request's place in its batch, and hash# (for example) its own copy of hash.
% is a number that grows with each batch. SIZE is the number of elements, MIDDLE half of it,
VALUE the value of str, and DUMPED the DUMP of hash.
"""

import dataclasses
import hashlib

SCRIPT = "return(redis.call('GET',KEYS[1]))"
LIBRARY = ("#!lua name=bench\nredis.register_function{function_name='get', flags={'no-writes'}, "
           f"callback=function(KEYS) {SCRIPT} end}}")

NOT_MEASURED = {
    "Valkey 9.1 lacks them":
        "delex digest increx xackdel xcfgset xdelex xidmprecord xnack kv.cas kv.conflicts "
        "kv.digest kv.dump kv.feed kv.get kv.once kv.range kv.readable kv.search kv.where",
    "they manage code, not data": "function script",
    "only the first request of a batch would find data": "flushall flushdb",
}


@dataclasses.dataclass(frozen=True)
class Case:
    names: str
    arguments: str = ""
    before: str = ""  # unmeasured commands, separated by ";", that give each request work to do
    may_be_zero: bool = False  # otherwise a reply of 0 means that the request found no data


NEW_ENTRY = "xadd stream# %-1 f v"
NEXT_ENTRY = f"{NEW_ENTRY}; xtrim stream# MAXLEN SIZE"
PUSH = "rpush list# new"
ADD_FIRST = "zadd zset# 0 new%"

CASES = (
    Case("get strlen bitcount exists touch type dump", "str"),
    Case("mget", "str " * 10),
    Case("set getset", "str# VALUE"),
    Case("setnx msetnx", "out# VALUE", "del out#"),
    Case("setex psetex", "str# 900000 VALUE"),
    Case("mset", "str# VALUE out# VALUE"),
    Case("msetex", "2 str# VALUE out# VALUE EX 900"),
    Case("getex", "str# EX 900"),
    Case("getdel del unlink", "out#", "copy str out#"),
    Case("delifeq", "out# VALUE", "copy str out#"),
    Case("incr decr", "number#"),
    Case("incrby decrby incrbyfloat", "number# 5"),
    Case("append", "out# abc", "copy str out# REPLACE"),
    Case("setrange", "str# MIDDLE %"),
    Case("getrange substr", "str 10 40"),
    Case("setbit", "str# 1 0", "setbit str# 1 1"),
    Case("getbit bitpos", "str 1"),
    Case("bitfield", "str# INCRBY u32 8 1"),
    Case("bitfield_ro", "str GET u8 8"),
    Case("bitop", "XOR out# str str#"),
    Case("lcs", "str out#", "set out# axbx"),
    Case("pfadd", "sketch# new%", may_be_zero=True),
    Case("pfcount", "sketch"),
    Case("pfmerge", "out# sketch"),

    Case("expire pexpire", "str# 9%"),
    Case("expireat pexpireat", "str# 90000000%"),
    Case("ttl pttl expiretime pexpiretime persist", "str#", "expire str# 900"),
    Case("rename renamenx", "out# hash#", "rename hash# out#"),
    Case("copy", "hash out# REPLACE"),
    Case("del unlink", "copy#", "copy hash copy#"),
    Case("dump", "hash"),
    Case("restore", "out# 0 DUMPED REPLACE"),
    Case("object", "ENCODING hash"),
    Case("memory", "USAGE hash"),
    Case("sort sort_ro", "list ALPHA LIMIT 0 10"),
    Case("scan", "0 COUNT 100"),
    Case("keys", "m1*"),
    Case("randomkey dbsize"),
    Case("eval eval_ro", f"{SCRIPT} 1 str"),
    Case("evalsha evalsha_ro", f"{hashlib.sha1(SCRIPT.encode()).hexdigest()} 1 str"),
    Case("fcall fcall_ro", "get 1 str"),

    Case("hset hmset hsetnx", "hash# new 1", "hdel hash# new"),
    Case("hincrby hincrbyfloat", "hash# mMIDDLE 1"),
    Case("hdel", "hash# new", "hset hash# new 1"),
    Case("hget hexists hstrlen", "hash mMIDDLE"),
    Case("hmget", "hash m1 m2 mMIDDLE"),
    Case("hlen hrandfield hgetall hkeys hvals", "hash"),
    Case("hscan", "hash 0"),
    Case("hexpire hpexpire", "hash# 9% FIELDS 1 m1"),
    Case("hexpireat", "hash# 9000% FIELDS 1 m1"),
    Case("hpexpireat", "hash# 9000000% FIELDS 1 m1"),
    Case("httl hpttl hexpiretime hpexpiretime hpersist", "hash# FIELDS 1 m1",
         "hexpire hash# 900 FIELDS 1 m1"),
    Case("hgetdel", "hash# FIELDS 1 new", "hset hash# new 1"),
    Case("hgetex", "hash# EX 900 FIELDS 1 m1"),
    Case("hsetex", "hash# EX 900 FIELDS 1 m1 %"),

    Case("sadd", "set# new", "srem set# new"),
    Case("srem", "set# new", "sadd set# new"),
    Case("spop", "set#", "sadd set# new%"),
    Case("smove", "set# few# new", "sadd set# new; srem few# new"),
    Case("sismember smismember", "set mMIDDLE"),
    Case("scard smembers srandmember", "set"),
    Case("sscan", "set 0"),
    Case("sinter sunion sdiff", "set few"),
    Case("sinterstore sunionstore sdiffstore", "out# set few"),
    Case("sintercard", "2 set set#"),

    Case("lpush rpush lpushx rpushx", "list# new", "lpop list#"),
    Case("lpop rpop", "list#", PUSH),
    Case("blpop brpop", "list# 1", PUSH),
    Case("blpop", "queue 1", "rpush queue new"),
    Case("lmpop", "1 list# LEFT", PUSH),
    Case("blmpop", "1 1 list# LEFT", PUSH),
    Case("llen", "list"),
    Case("lindex", "list MIDDLE"),
    Case("lpos", "list mMIDDLE"),
    Case("lrange", "list 0 99"),
    Case("lset", "list# MIDDLE %"),
    Case("ltrim", "list# 1 -1", PUSH),
    Case("lrem", "list# 0 new", PUSH),
    Case("linsert", "list# AFTER mMIDDLE new", "rpop list#"),
    Case("lmove", "list# list# LEFT RIGHT"),
    Case("blmove", "list# list# LEFT RIGHT 1"),
    Case("rpoplpush", "list# list#"),
    Case("brpoplpush", "list# list# 1"),

    Case("zadd", "zset# MIDDLE new", "zrem zset# new"),
    Case("zincrby", "zset# 1 m1"),
    Case("zrem", "zset# new%", ADD_FIRST),
    Case("zpopmin zpopmax", "zset#", ADD_FIRST),
    Case("bzpopmin bzpopmax", "zset# 1", ADD_FIRST),
    Case("zmpop", "1 zset# MIN", ADD_FIRST),
    Case("bzmpop", "1 1 zset# MIN", ADD_FIRST),
    Case("zremrangebyrank zremrangebyscore", "zset# 0 0", ADD_FIRST),
    Case("zremrangebylex", "lex# [new [new", "zadd lex# 0 new"),
    Case("zscore zmscore zrank zrevrank", "zset mMIDDLE"),
    Case("zcard zrandmember", "zset"),
    Case("zrange zrevrange zrangebyscore", "zset 0 49 WITHSCORES"),
    Case("zrevrangebyscore", "zset 49 0 WITHSCORES"),
    Case("zrangebylex", "lex - + LIMIT 0 50"),
    Case("zrevrangebylex", "lex + - LIMIT 0 50"),
    Case("zcount", "zset MIDDLE +inf"),
    Case("zlexcount", "lex [mMIDDLE +"),
    Case("zrangestore", "out# zset 0 49"),
    Case("zscan", "zset 0"),
    Case("zinter zunion zintercard", "2 zset lex"),
    Case("zinterstore zunionstore", "out# 2 zset lex"),
    Case("zdiff", "2 zset few"),
    Case("zdiffstore", "out# 2 zset few"),

    Case("xadd", "stream# MAXLEN SIZE * f v"),
    Case("xlen", "stream"),
    Case("xrange", "stream - + COUNT 50"),
    Case("xrevrange", "stream + - COUNT 50"),
    Case("xread", "COUNT 5 STREAMS stream MIDDLE"),
    Case("xdel", "stream# %-1", NEW_ENTRY),
    Case("xtrim", "stream# MAXLEN SIZE", NEW_ENTRY),
    Case("xsetid", "stream# %-1"),
    Case("xgroup", "CREATECONSUMER stream# g d", "xgroup DELCONSUMER stream# g d"),
    Case("xreadgroup", "GROUP g c STREAMS stream# >", NEXT_ENTRY),
    Case("xack", "stream# g %-1", f"{NEXT_ENTRY}; xreadgroup GROUP g c STREAMS stream# >"),
    Case("xpending", "stream g - + 5"),
    Case("xclaim", "stream# g d 0 MIDDLE-1"),
    Case("xautoclaim", "stream# g d 0 0 COUNT 5"),
    Case("xinfo", "GROUPS stream"),

    Case("geoadd", "geo# 1 45 new", "zrem geo# new"),
    Case("geopos geohash geodist", "geo m1 mMIDDLE"),
    Case("geosearch", "geo FROMMEMBER mMIDDLE BYBOX 1 1 km"),
    Case("geosearchstore", "out# geo FROMMEMBER mMIDDLE BYRADIUS 500 m"),
    Case("georadius georadius_ro", "geo 0.005 45 500 m"),
    Case("georadiusbymember georadiusbymember_ro", "geo mMIDDLE 500 m"),
)
