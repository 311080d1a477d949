// The commands that complexity_bench runs, with the growth that Redis documents for them.
//
// The keys str, hash, set, list, zset, lex, geo and stream grow with N, and so does the number of
// other keys. Members are m0, m1 and so on. `wide` is a hash with one long field, `few` a set of
// two members. In arguments, # is the number of the repetition.
#pragma once

#include <cstdint>
#include <string_view>

namespace kvorum::complexity {

enum class Growth : std::uint8_t { kLogarithmic, kLinear };  // the latter includes N log N

struct Case {
  std::string_view names;
  std::string_view arguments = {};
  Growth growth = Growth::kLogarithmic;
  std::string_view before = {};  // runs before each repetition and is not measured
  std::string_view after = {};
};

inline constexpr auto kLog = Growth::kLogarithmic;
inline constexpr auto kLinear = Growth::kLinear;

// These call other commands, or do not read or write keys one by one.
inline constexpr std::string_view kNotMeasured =
    "eval eval_ro evalsha evalsha_ro fcall fcall_ro script function flushdb flushall "
    "publish spublish pubsub";

inline constexpr Case kCases[] = {
    {"get mget getdel delex incr increx decr del unlink kv.get kv.search", "key#"},
    {"set setnx getset mset msetnx incrby decrby incrbyfloat", "key# 5"},
    {"delifeq", "key# 5"},
    {"msetex", "1 key# 5 EX 100"},
    {"setex psetex", "key# 100 5"},
    {"kv.cas", "key# 1 2"},
    {"getex", "key# EX 100"},
    {"get bitcount digest dump", "str", kLinear},
    {"strlen exists touch type ttl pttl expiretime pexpiretime", "str"},
    {"append", "str abc"},
    {"setrange", "str 1# abc"},
    {"getrange substr bitcount", "str 100 200"},
    {"setbit", "str 1# 1"},
    {"getbit bitpos", "str 1"},
    {"bitfield", "str INCRBY u8 1# 1"},
    {"bitfield_ro", "str GET u8 1#"},
    {"bitop", "XOR out str str", kLinear},
    {"lcs", "key1 key2"},
    {"pfadd", "sketch m#"},
    {"pfcount pfmerge", "sketch", kLog, "pfadd sketch m#"},

    {"expire pexpire expireat pexpireat", "str 100#"},
    {"expire", "zset 100#"},
    {"persist", "str", kLog, "expire str 100"},
    {"rename renamenx", "str out", kLog, "", "rename out str"},
    {"rename", "zset out", kLog, "", "rename out zset"},
    {"copy", "hash out REPLACE", kLinear},
    {"del unlink", "out", kLinear, "copy hash out"},
    {"dump", "hash", kLinear},
    {"restore", "out 0 DUMPED REPLACE", kLinear},
    {"object", "ENCODING str"},
    {"memory", "USAGE hash"},
    {"sort sort_ro", "list ALPHA", kLinear},
    {"scan", "0 COUNT 10"},
    {"keys", "none*", kLinear},
    {"kv.range", "PREFIX none", kLinear},
    {"randomkey dbsize kv.digest"},
    {"kv.dump", "", kLinear},

    {"hset hmset hsetnx hincrby hincrbyfloat", "hash new# 1"},
    {"hset", "wide new# 1", kLog, "", "hdel wide new#"},
    {"hdel hget hmget hexists hstrlen", "hash m#"},
    {"hlen hrandfield", "hash"},
    {"hscan", "hash 0"},
    {"hgetall hkeys hvals", "hash", kLinear},
    {"hexpire hpexpire hexpireat hpexpireat", "hash 100# FIELDS 1 m#"},
    {"httl hpttl hexpiretime hpexpiretime hpersist", "hash FIELDS 1 m#", kLog,
     "hexpire hash 100 FIELDS 1 m#"},
    {"hgetdel", "hash FIELDS 1 m#"},
    {"hgetex", "hash EX 100 FIELDS 1 m#"},
    {"hsetex", "hash EX 100 FIELDS 1 new# 1"},

    {"sadd", "set new#"},
    {"srem sismember smismember", "set m#"},
    {"spop srandmember", "set 3"},
    {"smove", "set out m#"},
    {"scard", "set"},
    {"sscan", "set 0"},
    {"sinter sdiff", "few set"},
    {"sinterstore sdiffstore", "out few set"},
    {"sintercard", "2 set set LIMIT 3"},
    {"smembers", "set", kLinear},
    {"sinter sunion sdiff", "set set", kLinear},
    {"sunionstore", "out set few", kLinear},

    {"lpush rpush lpushx rpushx", "list new"},
    {"lpop rpop llen", "list"},
    {"lindex", "list 500"},
    {"lset", "list 500 new"},
    {"lrange", "list -10 -1"},
    {"ltrim", "list 1 -2"},
    {"lrem", "list 1 m#"},
    {"lrem", "list -1 last", kLog, "rpush list last"},
    {"lrem", "list 0 none", kLinear},
    {"lpos", "list m3"},
    {"lpos", "list last RANK -1", kLog, "rpush list last"},
    {"linsert", "list AFTER m3 new"},
    {"lmove", "list out LEFT RIGHT"},
    {"rpoplpush", "list list"},
    {"blpop", "list 0"},
    {"brpop", "list 0"},
    {"blmove", "list out LEFT RIGHT 0"},
    {"brpoplpush", "list out 0"},
    {"blmpop", "0 1 list LEFT"},
    {"lmpop", "1 list LEFT"},

    {"zadd zincrby", "zset 500 m#"},
    {"zrem zscore zmscore zrank zrevrank", "zset m#"},
    {"zpopmin zpopmax zcard zrandmember", "zset"},
    {"bzpopmin", "zset 0"},
    {"bzpopmax", "zset 0"},
    {"bzmpop", "0 1 zset MIN"},
    {"zmpop", "1 zset MIN"},
    {"zrange zrevrange zremrangebyrank", "zset 500 503"},
    {"zremrangebyscore", "zset # #"},
    {"zremrangebylex", "lex [m# [m#"},
    {"zcount", "zset 5 +inf"},
    {"zlexcount", "lex [m1 +"},
    {"zrangebyscore", "zset 5 +inf LIMIT 0 5"},
    {"zrevrangebyscore", "zset +inf 5 LIMIT 0 5"},
    {"zrangebylex", "lex [m1 + LIMIT 0 5"},
    {"zrevrangebylex", "lex + [m1 LIMIT 0 5"},
    {"zrangestore", "out zset 500 503"},
    {"zscan", "zset 0"},
    {"zinter zdiff zintercard", "2 few zset"},
    {"zinterstore zdiffstore", "out 2 few zset"},
    {"zintercard", "2 zset lex LIMIT 3"},
    {"zunion zinter zdiff", "2 zset lex", kLinear},
    {"zunionstore", "out 2 zset few", kLinear},

    {"xadd", "stream * f v"},
    {"xlen", "stream"},
    {"xrange", "stream 500 + COUNT 5"},
    {"xrevrange", "stream + - COUNT 5"},
    {"xread", "COUNT 5 STREAMS stream 500"},
    {"xdel", "stream #-1"},
    {"xdelex", "stream DELREF IDS 1 #-1"},
    {"xackdel", "stream g ACKED IDS 1 #-1"},
    {"xnack", "stream g FAIL IDS 1 #-1"},
    {"xadd", "stream IDMP p m# * f v"},
    {"xcfgset", "stream IDMP-MAXSIZE 5"},
    {"xidmprecord", "stream p m# 500-1"},
    {"xtrim", "stream MINID #"},
    {"xsetid", "stream 9999999#"},
    {"xgroup", "CREATECONSUMER stream g c#"},
    {"xreadgroup", "GROUP g c COUNT 1 STREAMS stream >", kLog, "xadd stream * f v"},
    {"xack", "stream g #-1"},
    {"xpending", "stream g"},
    {"xpending", "stream g 500 + 5 c"},
    {"xclaim", "stream g d 0 #-1"},
    {"xautoclaim", "stream g d 0 # COUNT 5"},
    {"xinfo", "GROUPS stream"},

    {"geoadd", "geo 1.# 45 new#"},
    {"geopos geohash geodist", "geo m# m500"},
    {"geosearch", "geo FROMMEMBER m500 BYBOX 100 100 m"},
    {"geosearchstore", "out geo FROMMEMBER m500 BYRADIUS 50 m"},
    {"georadius georadius_ro", "geo 0.05 45 50 m"},
    {"georadiusbymember georadiusbymember_ro", "geo m500 50 m"},
};

}  // namespace kvorum::complexity
