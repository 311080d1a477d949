#include "twin/grammar.h"

#include <algorithm>
#include <utility>

namespace kvorum::twin {
namespace {

struct Template {
  ByteView names;
  ByteView arguments;
  std::size_t weight = 20;
};

constexpr Template kRules[] = {
    {"ttl", "EX seconds | PX millis | EXAT unix_seconds | PXAT unix_millis"},
    {"condition", "[ NX | XX | GT | LT ]"},
    {"fields", "FIELDS ( 1 member | 2 member member | 4 member member member member )"},
    {"match", "( IFEQ | IFNE ) value | ( IFDEQ | IFDNE ) ( value | 0123456789012345 )"},
    {"policy", "[ KEEPREF | DELREF | ACKED ]"},
    {"listed", "IDS ( 1 id | 3 id id id )"},
    {"side", "LEFT | RIGHT"},
    {"limit", "[ LIMIT int int ]"},
    {"scan", "cursor [ MATCH glob ] [ COUNT count ]"},
    {"zsets", "1 zset | 2 zset zset | 3 zset set zset | int zset"},
    {"weighted",
     "( zsets | 2 zset zset WEIGHTS score score ) [ AGGREGATE ( SUM | MIN | MAX | COUNT ) ]"},
    {"range", "( int int | bound bound BYSCORE limit | lex lex BYLEX limit ) [ REV ]"},
    {"sorting",
     "( list | set | zset ) [ BY lookup ] limit [ { GET lookup } ] [ DESC ] ( ALPHA | [ ALPHA ] )"},
    {"field", "bit_type ( bit_offset | #3 | #2305843009213693951 )"},
    {"unit", "M | KM | FT | MI"},
    {"area",
     "( FROMMEMBER member | FROMLONLAT degrees degrees ) ( BYRADIUS count unit | BYBOX count count "
     "unit ) | BYPOLYGON 3 degrees degrees degrees degrees degrees degrees"},
    {"nearest", "[ ASC | DESC ] [ COUNT count [ ANY ] ]"},
    {"details", "nearest [ WITHCOORD ] [ WITHDIST ] [ WITHHASH ]"},
    {"trim", "MAXLEN count | MINID id | ( MAXLEN about count | MINID about id ) [ LIMIT count ]"},
    {"ids", "( - | id ) ( + | id )"},
    {"group", "G1 | G1 | G2"},
    {"consumer", "C1 | C2 | member"},
    {"calls", "( 0 | 1 key | 1 key | int ) { command }"},
};

constexpr Template kCommands[] = {
    {"get getdel digest strlen incr decr", "string"},
    {"set", "string value [ TAG count ] [ NX | XX | match ] [ GET ] [ ttl | KEEPTTL ]", 80},
    {"setnx getset append delifeq", "string value"},
    {"delex", "string [ match ]", 10},
    {"msetex", "( 1 string value | 2 string value string value ) [ NX | XX ] [ ttl | KEEPTTL ]"},
    {"increx",
     "string [ BYINT int | BYFLOAT score ] [ LBOUND int ] [ UBOUND int ] [ SATURATE ] [ ttl [ ENX "
     "] | PERSIST ]"},
    {"setex", "string seconds value"},
    {"psetex", "string millis value"},
    {"getex", "string [ ttl | PERSIST ]"},
    {"mget exists touch", "{ key }"},
    {"mset msetnx", "{ string value }"},
    {"getrange substr", "string int int"},
    {"setrange", "string byte_offset value", 40},
    {"incrby decrby", "string int"},
    {"incrbyfloat", "string score"},
    {"kv.cas", "string value value [ IFABSENT | KEEPTTL ]"},
    {"setbit", "string bit_offset ( 0 | 1 )"},
    {"getbit", "string bit_offset"},
    {"bitcount", "string [ int int [ BYTE | BIT ] ]"},
    {"bitpos", "string ( 0 | 1 ) [ int [ int [ BYTE | BIT ] ] ]"},
    {"bitop", "( AND | OR | XOR | NOT | DIFF | DIFF1 | ANDOR | ONE ) string { string }"},
    {"bitfield",
     "string { GET field | OVERFLOW ( WRAP | SAT | FAIL ) | ( SET | INCRBY ) field int }"},
    {"bitfield_ro", "string { GET field }"},
    {"lcs", "string string [ LEN | IDX ] [ MINMATCHLEN int ] [ WITHMATCHLEN ]", 5},
    {"pfadd", "hll < member >", 5},
    {"pfcount pfmerge", "{ hll }", 5},

    {"del unlink", "{ key }", 10},
    {"expire", "key seconds condition", 10},
    {"pexpire", "key millis condition", 10},
    {"expireat", "key unix_seconds condition", 10},
    {"pexpireat", "key unix_millis condition", 10},
    {"ttl pttl persist expiretime pexpiretime type dump kv.get kv.search", "key"},
    {"rename renamenx",
     "string string | hash hash | set set | list list | zset zset | stream stream"},
    {"copy",
     "( string string | hash hash | set set | list list | zset zset | stream stream ) [ REPLACE ]",
     40},
    {"restore",
     "( key ( 0 | millis ) dumped | zset 0 crafted_zset ) [ REPLACE ] [ ABSTTL | FREQ count ]"},
    {"object", "( ENCODING | FREQ | IDLETIME | REFCOUNT ) key"},
    {"memory", "USAGE key [ SAMPLES count ]"},
    {"sort", "sorting [ STORE list ]"},
    {"sort_ro", "sorting"},
    {"scan", "scan [ TYPE ( STRING | ZSET | STREAM | NONE ) ]", 10},
    {"keys", "glob", 10},
    {"kv.range", "[ PREFIX key ] [ ( FROM | AFTER ) key ] [ BEFORE key ] [ COUNT count ]", 10},
    {"randomkey dbsize kv.digest kv.dump", "", 5},
    {"flushdb flushall", "[ ASYNC | SYNC ]", 1},

    {"hset hmset", "hash < member value >", 40},
    {"hsetnx", "hash member value"},
    {"hdel hmget", "hash < member >"},
    {"hincrby", "hash member int"},
    {"hincrbyfloat", "hash member score"},
    {"hget hexists hstrlen", "hash member"},
    {"hgetall hkeys hvals hlen", "hash"},
    {"hrandfield", "hash [ int [ WITHVALUES ] ]"},
    {"hscan", "hash scan"},
    {"hexpire", "hash seconds condition fields"},
    {"hpexpire", "hash millis condition fields"},
    {"hexpireat", "hash unix_seconds condition fields", 10},
    {"hpexpireat", "hash unix_millis condition fields", 10},
    {"httl hpttl hexpiretime hpexpiretime hpersist hgetdel", "hash fields", 10},
    {"hgetex", "hash [ ttl | PERSIST ] fields"},
    {"hsetex",
     "hash [ [ NX | XX ] ] [ FNX | FXX ] [ ttl | KEEPTTL ] FIELDS ( 1 member value | 2 member "
     "value member value )",
     40},

    {"sadd", "set < member >", 120},
    {"srem smismember", "set < member >"},
    {"spop srandmember", "set [ int ]"},
    {"smove", "set set member"},
    {"sinterstore sunionstore sdiffstore sinter sunion sdiff", "set { set }"},
    {"sintercard", "( 2 set set | 3 set set set | int set ) [ LIMIT count ]"},
    {"sismember", "set member"},
    {"smembers scard", "set"},
    {"sscan", "set scan"},

    {"lpush rpush lpushx rpushx", "list < member >", 30},
    {"lpop rpop", "list [ count ]"},
    {"lset lrem", "list int member"},
    {"ltrim lrange", "list int int"},
    {"linsert", "list ( BEFORE | AFTER ) member value"},
    {"lmove", "list list side side"},
    {"rpoplpush", "list list"},
    {"lmpop", "( 2 list list | int list ) side [ COUNT count ]"},
    {"blpop brpop", "list { list } seconds"},
    {"blmove", "list list side side seconds"},
    {"brpoplpush", "list list seconds"},
    {"blmpop", "seconds ( 2 list list | int list ) side [ COUNT count ]"},
    {"llen", "list"},
    {"lindex", "list int"},
    {"lpos", "list member [ RANK int ] [ COUNT count ] [ MAXLEN count ]"},

    {"zadd", "zset condition [ CH ] ( < score member > | < 0 member > | INCR score member )", 200},
    {"zincrby", "zset score member"},
    {"zrem zmscore", "zset < member >"},
    {"zpopmin zpopmax", "zset [ count ]"},
    {"zremrangebyrank", "zset int int"},
    {"zremrangebyscore zcount", "zset bound bound"},
    {"zremrangebylex zlexcount", "zset lex lex"},
    {"zrangestore", "zset zset range", 10},
    {"zunionstore zinterstore", "zset weighted", 10},
    {"zdiffstore", "zset zsets", 10},
    {"zmpop", "zsets ( MIN | MAX ) [ COUNT count ]"},
    {"bzpopmin bzpopmax", "zset { zset } seconds"},
    {"bzmpop", "seconds zsets ( MIN | MAX ) [ COUNT count ]"},
    {"zcard", "zset"},
    {"zscore zrank zrevrank", "zset member"},
    {"zrange", "zset range [ WITHSCORES ]"},
    {"zrevrange", "zset int int [ WITHSCORES ]"},
    {"zrangebyscore zrevrangebyscore", "zset bound bound [ WITHSCORES ] limit"},
    {"zrangebylex zrevrangebylex", "zset lex lex limit"},
    {"zrandmember", "zset [ int [ WITHSCORES ] ]"},
    {"zunion zinter", "weighted [ WITHSCORES ]"},
    {"zdiff", "zsets [ WITHSCORES ]"},
    {"zintercard", "zsets [ LIMIT count ]"},
    {"zscan", "zset scan [ [ NOSCORES ] ]"},

    {"xadd",
     "stream [ [ NOMKSTREAM ] [ trim policy ] [ IDMP consumer member | IDMPAUTO consumer ] ] "
     "new_id { member value }",
     400},
    {"xtrim", "stream trim policy", 5},
    {"xdelex", "stream policy listed", 10},
    {"xackdel", "stream group policy listed", 10},
    {"xnack", "stream group ( SILENT | FAIL | FATAL ) listed [ RETRYCOUNT count ] [ FORCE ]", 10},
    {"xcfgset", "stream [ IDMP-DURATION seconds ] [ IDMP-MAXSIZE count ]", 5},
    {"xidmprecord", "stream consumer member id", 5},
    {"xdel", "stream { id }"},
    {"xlen", "stream", 5},
    {"xrange", "stream ids [ COUNT int ]"},
    {"xrevrange", "stream ( + | id ) ( - | id ) [ COUNT int ]"},
    {"xread", "[ COUNT int ] [ BLOCK millis ] STREAMS ( stream id | stream stream ( $ | + ) id )"},
    {"xreadgroup",
     "GROUP group consumer [ COUNT count ] [ [ CLAIM millis ] ] [ [ NOACK ] ] STREAMS ( stream "
     "unread | stream stream "
     "unread id )",
     80},
    {"xsetid", "stream id [ ENTRIESADDED count ] [ MAXDELETEDID id ]", 5},
    {"xack", "stream group { id }"},
    {"xpending", "stream group [ [ IDLE millis ] ids count [ consumer ] ]"},
    {"xclaim",
     "stream group consumer millis < id > [ IDLE millis | TIME unix_millis ] [ RETRYCOUNT int ] [ "
     "FORCE ] [ JUSTID ] [ LASTID id ]"},
    {"xautoclaim", "stream group consumer millis ( - | id ) [ COUNT count ] [ JUSTID ]"},
    {"xgroup",
     "CREATE stream group ( 0 | $ ) [ MKSTREAM ] | ( SETID stream group id [ ENTRIESREAD int ] | ( "
     "CREATECONSUMER | DELCONSUMER ) stream group consumer | ( DESTROY stream group | HELP ) )",
     60},
    {"xinfo", "STREAM stream [ FULL [ COUNT int ] ] | GROUPS stream | CONSUMERS stream group"},

    {"geoadd", "geo [ NX | XX ] [ CH ] < degrees degrees member >", 30},
    {"geopos geohash", "geo { member }"},
    {"geodist", "geo member member [ unit ]"},
    {"geosearch", "geo area details"},
    {"geosearchstore", "zset geo area nearest [ STOREDIST ]", 10},
    {"georadius georadius_ro", "geo degrees degrees count unit details", 10},
    {"georadiusbymember georadiusbymember_ro", "geo member count unit details", 10},

    {"publish spublish", "key key"},
    {"pubsub", "NUMPAT"},
    {"eval", "script calls", 250},
    {"eval_ro", "script calls", 60},
    {"evalsha evalsha_ro", "sha calls", 40},
    {"fcall fcall_ro", "( RUN | PEEK | OTHER ) calls", 40},
    {"script", "LOAD script | LOAD script | EXISTS { sha } | FLUSH [ SYNC ] | KILL"},
    {"function",
     "LOAD [ REPLACE ] library | LIST [ LIBRARYNAME glob ] [ WITHCODE ] | ( DELETE ( ONE | TWO ) | "
     "FLUSH | KILL )",
     40},
};

ByteView next_token(ByteView& rest) {
  const auto token = rest.substr(0, rest.find(' '));
  rest.remove_prefix(std::min(token.size() + 1, rest.size()));
  return token;
}

}  // namespace

std::vector<ByteView> without_generator(const std::vector<ByteView>& commands) {
  auto missing = commands;
  for (const auto& entry : kCommands) {
    for (auto names = entry.names; !names.empty();) {
      std::erase(missing, next_token(names));
    }
  }
  return missing;
}

Grammar::Grammar(Random& random, Arguments& arguments) : random_(random), arguments_(arguments) {
  for (auto rule : kRules) {
    rules_[rule.names] = read_bracket("(", rule.arguments);
  }
  // Each run favours a few commands, so that their interactions come up often (swarm testing).
  Prng swarm(random.below(256) + random.seed());
  for (auto entry : kCommands) {
    const auto term = read_bracket("(", entry.arguments);
    const auto weight = entry.weight * (swarm.chance(1, 16) ? 10 : 1);
    while (!entry.names.empty()) {
      weighted_.insert(weighted_.end(), weight, generators_.size());
      generators_.push_back({next_token(entry.names), term});
    }
  }
}

Grammar::Term Grammar::read_bracket(ByteView bracket, ByteView& rest) {
  Term term{bracket};
  term.alternatives.emplace_back();
  while (!rest.empty()) {
    const auto token = next_token(rest);
    if (token.find_first_of(")]}>") == 0) {
      break;
    }
    if (token == "|") {
      term.alternatives.emplace_back();
    } else {
      term.alternatives.back().push_back(
          token.find_first_of("([{<") == 0 ? read_bracket(token, rest) : Term{token});
    }
  }
  return term;
}

std::vector<Bytes> Grammar::command() {
  const auto& generator = generators_[weighted_[random_.below(weighted_.size())]];
  std::vector<Bytes> args{Bytes(generator.command)};
  expand(generator.arguments, args);
  if (args.size() > 1 && random_.one_in(30)) {
    const auto at = 1 + random_.below(args.size() - 1);
    if (random_.one_in(2)) {
      args.resize(at);
    } else {
      args[at] = arguments_.generate(random_.pick({"extreme", "value"}));
    }
  }
  if (args[0] == "setbit" || args[0] == "bitfield") {
    // These extremes are valid offsets, and would make every later reply take hundreds of MB.
    std::replace_if(
        args.begin(), args.end(),
        [](const Bytes& arg) { return arg == "2147483647" || arg == "4294967295"; }, "20000");
  }
  return args;
}

std::size_t Grammar::repetitions(char bracket) {
  switch (bracket) {
    case '(':
      return 1;
    case '[':
      return random_.below(2);
    default:
      return 1 + random_.below(bracket == '<' && random_.one_in(4) ? arguments_.members() : 3);
  }
}

void Grammar::expand(const Term& term, std::vector<Bytes>& out) {
  if (!term.alternatives.empty()) {
    for (auto left = repetitions(term.token.front()); left > 0; --left) {
      for (const auto& part : term.alternatives[random_.below(term.alternatives.size())]) {
        expand(part, out);
      }
    }
  } else if (term.token.front() < 'a') {
    out.emplace_back(term.token);
  } else if (term.token == "command") {  // for a script to call: its length, then its arguments
    if (!std::exchange(in_script_, true)) {
      auto inner = command();
      while (inner[0] == "randomkey") {  // its reply depends on where keys lie in memory
        inner = command();
      }
      in_script_ = false;
      out.push_back(std::to_string(inner.size()));
      out.insert(out.end(), inner.begin(), inner.end());
    }
  } else if (const auto rule = rules_.find(term.token); rule != rules_.end()) {
    expand(rule->second, out);
  } else {
    out.push_back(arguments_.generate(term.token));
  }
}

}  // namespace kvorum::twin
