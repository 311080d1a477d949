#include "sim/loads/ordered/request.h"

#include <fmt/format.h>

#include <utility>

#include "base/sha1.h"
#include "sim/engine/chance.h"

namespace kvorum::sim {
namespace {

using Type = wire::Reply::Type;

struct WeakLevel {
  const char* asked;
  const char* judged;  // what docs/developing/consistency.md promises for it in an ordered keyspace
};
constexpr WeakLevel kWeak[] = {
    {"sequential", "sequential"}, {"session", "sequential"},        {"causal", "sequential"},
    {"prefix", "prefix"},         {"eventual", "prefix"},           {"one", "prefix"},
    {"quorum", "linearizable"},   {"bounded:50ms", "bounded:50ms"},
};

std::string pair_key(std::size_t number, char which) {
  return fmt::format("{{pair{}}}{}", number, which);
}

std::optional<std::string> text_of(const wire::Reply& reply) {
  return reply.is_nil() ? std::nullopt : std::optional(reply.text);
}

}  // namespace

bool may_flush(const Options& options) {
  const bool caches_in_main = options.placed != 0 && options.eviction > 0;
  return !copies_data(options) && !caches_in_main &&
         options.consumers + options.subscribers + options.cluster_clients +
                 options.pipeline_clients + options.split_clients ==
             0;
}

std::string RequestMaker::key(std::size_t number) const {
  return fmt::format("{}{}", "ran"[number % 3], number);
}

std::vector<std::string> RequestMaker::all_keys() const {
  std::vector<std::string> all;
  for (std::size_t number = 0; number < keys(); ++number) {
    all.push_back(key(number));
    if (options_.exec_percent > 0) {
      all.push_back(pair_key(number, 'a'));
      all.push_back(pair_key(number, 'b'));
    }
  }
  return all;
}

std::string RequestMaker::unique(std::uint32_t client) {
  return fmt::format("{}.{}", client, ++values_);
}

std::string RequestMaker::value(std::uint32_t client) {
  auto text = unique(client);
  text.resize(std::max(text.size(), static_cast<std::size_t>(options_.value_bytes)), '_');
  return text;
}

Request RequestMaker::draw(Prng& prng, std::uint32_t client, bool numbered) {
  if (options_.exec_percent > 0 && prng.chance(bound_of(options_.exec_percent), 100)) {
    return transaction(prng, client, numbered);
  }
  if (options_.script_percent > 0 && prng.chance(bound_of(options_.script_percent), 100)) {
    return script(prng, client);
  }
  if (options_.list_percent > 0 && prng.chance(bound_of(options_.list_percent), 100)) {
    return collection(prng);
  }
  if (prng.chance(bound_of(options_.other_percent), 100)) {
    return other(prng);
  }
  if (prng.chance(bound_of(options_.read_percent), 100)) {
    return read(prng);
  }
  return write(prng, client);
}

Request RequestMaker::read(Prng& prng) {
  Request request;
  const auto name = key(prng.below(keys()));
  request.answer = Answer::kValue;
  request.record.op = HistoryOp::kGet;
  request.record.key = name;
  if (prng.chance(bound_of(options_.weak_percent), 100)) {
    const auto& level = kWeak[prng.below(std::size(kWeak))];
    request.args = {"KV.AT", level.asked, "GET", name};
    request.record.level = level.judged;
  } else if (options_.lease_percent > 0 && prng.chance(bound_of(options_.lease_percent), 100)) {
    request.args = {"KV.AT", "lease", "GET", name};
    request.record.level = "lease";
  } else {
    request.args = {"GET", name};
    request.record.level = "linearizable";
  }
  return request;
}

Request RequestMaker::final_read(std::size_t number) const {
  Request request;
  request.answer = Answer::kValue;
  request.record.op = HistoryOp::kGet;
  request.record.key = key(number);
  request.record.level = "linearizable";
  request.record.final = true;
  request.args = {"GET", request.record.key};
  return request;
}

Request RequestMaker::write(Prng& prng, std::uint32_t client) {
  const auto number = prng.below(keys());
  auto name = key(number);
  Request request;
  auto& record = request.record;
  record.level = "linearizable";
  record.key = name;
  if (name.front() == 'n') {
    record.op = HistoryOp::kIncr;
    record.by = static_cast<std::int64_t>(prng.below(9)) - 3;
    request.answer = Answer::kNumber;
    request.args = {"INCRBY", std::move(name), fmt::to_string(record.by)};
  } else if (name.front() == 'a' && prng.chance(9, 10)) {
    record.op = HistoryOp::kAppend;
    record.value = unique(client) + ';';
    request.args = {"APPEND", std::move(name), *record.value};
  } else if (prng.chance(bound_of(options_.change_percent), 100)) {
    return change(prng, client, std::move(name));
  } else {
    record.op = HistoryOp::kPut;
    record.value = value(client);
    last_written_[name] = *record.value;
    request.args = {"SET", std::move(name), *record.value};
  }
  return request;
}

Request RequestMaker::change(Prng& prng, std::uint32_t client, std::string name) {
  Request request;
  auto& record = request.record;
  record.level = "linearizable";
  record.key = name;
  const auto kind = prng.below(5);
  if (kind < 3) {
    record.value = value(client);
  }
  switch (kind) {
    case 0: {
      record.op = HistoryOp::kCas;
      record.expect = last_written_[name];
      request.answer = Answer::kCompared;
      request.args = {"KV.CAS", name, *record.expect, *record.value};
      break;
    }
    case 1:
      record.op = HistoryOp::kCas;  // from absent
      request.answer = Answer::kCompared;
      request.args = {"SETNX", name, *record.value};
      break;
    case 2:
      record.op = HistoryOp::kPut;  // what is known of it without an answer
      request.answer = Answer::kOldValue;
      request.args = {"GETSET", name, *record.value};
      break;
    case 3:
      record.op = HistoryOp::kDelete;
      request.answer = Answer::kTaken;
      request.args = {"GETDEL", std::move(name)};
      return request;
    default:
      record.op = HistoryOp::kDelete;
      request.args = {"DEL", std::move(name)};
      return request;
  }
  last_written_[name] = *record.value;
  return request;
}

// Commands on keys of their own, some with a time to live. What they answer is not judged; that all
// replicas end in the same state is.
Request RequestMaker::other(Prng& prng) {
  const auto key = fmt::format("x{}", prng.below(8));
  const auto tagged = fmt::format("{{x{}}}", prng.below(4));
  const auto ttl = fmt::to_string(1 + prng.below(3000));
  const auto text = fmt::to_string(prng.next());
  const auto offset = fmt::to_string(prng.below(40));
  const std::vector<std::string> choices[] = {
      {"PSETEX", key, ttl, text},
      {"PEXPIRE", key, ttl},
      {"PERSIST", key},
      {"GETEX", key, "PX", ttl},
      {"MSET", tagged + "a", text, tagged + "b", text},
      {"MSETNX", tagged + "a", text, tagged + "c", text},
      {"MGET", tagged + "a", tagged + "b", tagged + "c"},
      {"SETRANGE", key, offset, text},
      {"GETRANGE", key, "1", "-2"},
      {"STRLEN", key},
      {"EXISTS", tagged + "a", tagged + "b"},
      {"DEL", tagged + "a", tagged + "b"},
      {"SCAN", "0", "COUNT", "5"},
      {"KEYS", "x*"},
      {"DBSIZE"},
      {"RANDOMKEY"},
      {"PTTL", key},
      {"SET", key, text, "XX", "GET", "PX", ttl},
      {"INCRBYFLOAT", "f" + key, "1.5"},
      {"EXPIREAT", key, "1700000003"},
      {"KV.DIGEST"},
      {"KV.RECEIPT", "APPEND", key, text},
      {"KV.STATUS"},
      {"SET", key, text, "KEEPTTL"},
      {"SET", key, text, "NX", "EX", "2"},
      {"SETEX", key, "1", text},
      {"EXPIRE", key, "1", "GT"},
      {"PEXPIREAT", key, "1700000004000"},
      {"EXPIRETIME", key},
      {"TTL", key},
      {"TYPE", key},
      {"UNLINK", key},
      {"DECR", "i" + key},
      {"DECRBY", "i" + key, offset},
      {"INCR", "i" + key},
      {"INCR", key},  // mostly an error
      {"KV.DUMP"},
      {"KV.SEARCH", key},
      {"KV.WHERE", key},
      {"KV.LEVEL"},
      {"KV.KEYSPACE", "LIST"},
      {"INFO"},
      {"TIME"},
      {"ECHO", text},
      {"CLIENT", "ID"},
      {"HELLO", "3"},
      {"RESET"},
      {"SELECT", "0"},
      {"NOSUCHCOMMAND", key},
      {"GET"},
      {"KV.AT", "all", "GET", key},  // refused in an ordered keyspace
      {"MGET", "x1", "x2", "x3"},    // CROSSSLOT where they lie apart
  };
  Request request;
  request.answer = Answer::kNotRecorded;
  request.args = choices[prng.below(std::size(choices))];
  if (prng.chance(1, 200) && may_flush(options_)) {
    request.args = {"FLUSHDB"};
    request.flushes = true;
  }
  return request;
}

// The same with collections: queues, leader boards and the like, which grow, shrink and move.
Request RequestMaker::collection(Prng& prng) {
  const auto name = [&](char kind) { return fmt::format("{{c{}}}{}", prng.below(2), kind); };
  const auto member = [&prng] { return fmt::format("member{}", prng.below(200)); };
  const auto place = [&prng] { return fmt::to_string(static_cast<int>(prng.below(80)) - 40); };
  const auto list = name('l'), board = name('z'), hash = name('h'), set = name('s');
  const std::string text(prng.below(60), '.');
  const std::vector<std::string> choices[] = {
      {"LPUSH", list, member(), text, member()},
      {"RPUSH", list, text, member(), text, member()},
      {"RPOP", list},
      {"LPOP", list, "3"},
      {"LMOVE", list, list, "RIGHT", "LEFT"},
      {"LSET", list, place(), text},
      {"LINSERT", list, "BEFORE", text, member()},
      {"LREM", list, "-1", text},
      {"LTRIM", list, "1", "60"},
      {"LRANGE", list, place(), place()},
      {"ZADD", board, place(), member(), place(), member(), place(), member()},
      {"ZINCRBY", board, place(), member()},
      {"ZREM", board, member()},
      {"ZPOPMIN", board},
      {"ZREMRANGEBYSCORE", board, "-3", "3"},
      {"ZRANGE", board, "0", "9", "REV", "WITHSCORES"},
      {"ZRANK", board, member()},
      {"HSET", hash, member(), text, member(), member()},
      {"HINCRBY", hash, "n", "1"},
      {"HDEL", hash, member()},
      {"HGETALL", hash},
      {"HSCAN", hash, "0", "COUNT", "5"},
      {"SADD", set, member(), member(), member()},
      {"SPOP", set},
      {"SRANDMEMBER", set, "3"},
      {"SUNIONSTORE", name('s'), set, name('s')},
      {"RENAME", list, name('l')},
      {"RENAME", hash, name('h')},
      {"COPY", board, name('z'), "REPLACE"},
      {"PEXPIRE", board, fmt::to_string(1 + prng.below(3000))},
      {"DEL", set},
      {"HINCRBYFLOAT", hash, "f", "0.1"},
      {"SORT", set, "ALPHA", "STORE", list},
      {"EVAL_RO", "return redis.call('LRANGE', KEYS[1], 0, -1)", "1", list},
      {"EVAL", "redis.call('RPUSH', KEYS[1], ARGV[1]) redis.call('LPOP', KEYS[1]) error('late')",
       "1", list, text},
  };
  Request request;
  request.answer = Answer::kNotRecorded;
  request.args = choices[prng.below(std::size(choices))];
  return request;
}

// What one node does at one moment: an increment, a swap of what was read while it was watched, or
// two keys that are never seen apart.
Request RequestMaker::transaction(Prng& prng, std::uint32_t client, bool numbered) {
  Request request;
  auto& record = request.record;
  record.level = "linearizable";
  request.args = {"EXEC"};
  if (prng.chance(1, 2)) {
    const auto number = prng.below(keys());
    record.key = pair_key(number, 'a');
    request.twin = pair_key(number, 'b');
    if (prng.chance(1, 2)) {
      record.op = HistoryOp::kGet;
      request.answer = Answer::kPair;
      request.args = {"MGET", record.key, request.twin};
      return request;
    }
    record.op = HistoryOp::kPut;
    record.value = value(client);
    request.ahead = {
        {"MULTI"}, {"SET", record.key, *record.value}, {"SET", request.twin, *record.value}};
    return request;
  }
  record.key = key(prng.below(keys()));
  if (record.key.front() == 'n') {
    record.op = HistoryOp::kIncr;
    record.by = 1 + static_cast<std::int64_t>(prng.below(9));
    request.answer = Answer::kOneNumber;
    request.ahead = {{"MULTI"}, {"INCRBY", record.key, fmt::to_string(record.by)}};
    return request;
  }
  record.value = value(client);
  record.op = HistoryOp::kPut;
  if (numbered) {
    request.ahead = {{"MULTI"}, {"SET", record.key, *record.value}};
  } else {
    request.answer = Answer::kSwapped;  // a cas as soon as its GET is answered
    request.ahead = {
        {"WATCH", record.key}, {"GET", record.key}, {"MULTI"}, {"SET", record.key, *record.value}};
  }
  return request;
}

// A write as a script does it, by its text or by its name; one that fails, and leaves nothing; or
// one whose rows show only when it runs, with all that could differ from node to node.
Request RequestMaker::script(Prng& prng, std::uint32_t client) {
  constexpr const char* kCall = "return redis.call(ARGV[1], KEYS[1], unpack(ARGV, 2))";
  constexpr const char* kFails =
      "redis.call('SET', KEYS[1], ARGV[1]) for i = 1, 9999 do end error('late')";
  constexpr const char* kEndless = "redis.call('SET', KEYS[1], ARGV[1]) while true do end";
  constexpr const char* kRoaming =
      "local t = redis.call('TIME') local next = KEYS[1] "
      "for i = 1, 3 do "
      "  local old = redis.call('GET', next) "
      "  redis.call('SET', next, t[2] .. math.random(8) .. ARGV[1], 'PX', ARGV[2]) "
      "  next = '{' .. KEYS[1] .. '}' .. (old and old:sub(-1) or i) "
      "end "
      "redis.call('SADD', '{' .. KEYS[1] .. '}set', ARGV[1], t[1], next) "
      "return redis.call('SPOP', '{' .. KEYS[1] .. '}set')";
  const auto kind = prng.below(16);
  Request request;
  request.answer = Answer::kNotRecorded;
  if (kind == 0) {
    const bool endless = prng.chance(1, 16);  // that takes long
    request.args = {"EVAL", endless ? kEndless : kFails, "1", key(prng.below(keys())),
                    "never " + unique(client)};
    return request;
  }
  if (kind < 4) {
    const auto text = std::string(40, '.') + fmt::to_string(prng.below(8));
    request.args = {"EVAL", kRoaming,
                    "1",    fmt::format("s{}", prng.below(8)),
                    text,   fmt::to_string(1 + prng.below(3000))};
    return request;
  }
  request = write(prng, client);
  auto& args = request.args;
  const auto command = args[0];
  const bool named = prng.chance(1, 2);
  if (prng.chance(1, 3)) {
    const Bytes keyless = "return redis.call(unpack(ARGV))";
    args.insert(args.begin(),
                {named ? "EVALSHA" : "EVAL", named ? sha1_hex(keyless) : keyless, "0"});
    return request;
  }
  args[0] = args[1];
  args[1] = command;
  args.insert(args.begin(), {named ? "EVALSHA" : "EVAL", named ? sha1_hex(kCall) : kCall, "1"});
  return request;
}

bool fits(const Request& request, const wire::Reply& reply) {
  if (reply.is_error()) {
    return true;
  }
  switch (request.answer) {
    case Answer::kValue:
    case Answer::kOldValue:
    case Answer::kTaken:
      return reply.is_nil() || reply.type == Type::kBulk;
    case Answer::kCompared:
    case Answer::kNumber:
      return reply.type == Type::kInteger;
    case Answer::kOneNumber:
      return reply.elements.size() == 1;
    case Answer::kPair:
      return reply.elements.size() == 2;
    case Answer::kSwapped:
    case Answer::kDone:
    case Answer::kNotRecorded:
      break;
  }
  return true;
}

void conclude(Request& request, const wire::Reply* reply) {
  auto& record = request.record;
  const bool reads = record.op == HistoryOp::kGet;
  if (reply == nullptr || (reply->is_error() && reply->text.starts_with("UNKNOWN"))) {
    record.ended = reads ? Ended::kFailed : Ended::kUnknown;
    record.err = reads ? "no answer" : "";
    if (record.op == HistoryOp::kIncr) {
      record.value.reset();
    }
    return;
  }
  if (reply->is_error()) {
    record.ended = Ended::kFailed;
    record.err = reply->text;
    return;
  }
  record.ended = Ended::kOk;
  switch (request.answer) {
    case Answer::kValue:
      record.value = text_of(*reply);
      break;
    case Answer::kCompared:
      record.ended = reply->integer == 1 ? Ended::kOk : Ended::kFailed;
      break;
    case Answer::kOldValue:
      record.op = HistoryOp::kCas;
      record.expect = text_of(*reply);
      break;
    case Answer::kTaken:
      record.op = reply->is_nil() ? HistoryOp::kGet : HistoryOp::kCas;
      record.expect = text_of(*reply);
      record.value.reset();
      break;
    case Answer::kSwapped:
      record.ended = reply->is_nil() ? Ended::kFailed : Ended::kOk;
      record.err = reply->is_nil() ? "the key has changed" : "";
      break;
    case Answer::kOneNumber:
      record.value = fmt::to_string(reply->elements.at(0).integer);
      break;
    case Answer::kNumber:
      record.value = fmt::to_string(reply->integer);
      break;
    case Answer::kPair:
      record.value = text_of(reply->elements.at(0));
      request.twin_value = text_of(reply->elements.at(1));
      break;
    case Answer::kDone:
    case Answer::kNotRecorded:
      break;
  }
}

}  // namespace kvorum::sim
