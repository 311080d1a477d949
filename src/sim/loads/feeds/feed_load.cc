#include "sim/loads/feeds/feed_load.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sim/engine/errors.h"
#include "sim/loads/cluster/cluster_request.h"

namespace kvorum::sim {
namespace {

constexpr std::size_t kFeedCounters = 8;
constexpr std::size_t kFeedLongKeys = 2;
constexpr std::size_t kEvictedLongKeys = 64;  // twice the keyspace's limit
constexpr std::uint64_t kLongValuesPerFeed = 8;
constexpr std::uint64_t kFirstFeedOnceId = 3'000'000;
constexpr std::uint64_t kMaxFeedTtlMs = 600;
constexpr Duration kFeedTime = 4s;  // also if the other clients finish sooner
constexpr Duration kFeedPause = 40ms;
constexpr Duration kFeedAbsence = 1s;  // of a reader that falls behind
constexpr Duration kFeedCreatePause = 200ms;
constexpr Duration kFeedRequestTimeout = 1s;

// The keys get the same deadline, and each is changed several times.
constexpr const char* kExpiringScript =
    "for _, key in ipairs(KEYS) do redis.call('INCRBY', key, 2) redis.call('DECR', key) "
    "redis.call('PEXPIRE', key, ARGV[1]) end";
constexpr const char* kFailingScript =
    "redis.call('INCRBY', KEYS[1], 5) return redis.call('HSET', KEYS[1], 'f', 'v')";

}  // namespace

void FeedLoad::prepare() {
  const auto long_keys = options_.feed_eviction != 0 ? kEvictedLongKeys : kFeedLongKeys;
  for (const auto& tag : cluster_list_keys(static_cast<std::uint32_t>(options_.feeds))) {
    auto& feed = feeds_.emplace_back(Feed{tag + "changes"});
    for (std::size_t i = 0; i <= kFeedCounters + long_keys; ++i) {
      const auto kind = i < kFeedCounters ? kFeedCounterMarker : ByteView("other");
      feed.keys.push_back(fmt::format("{}{}{}{}", kWatchedPrefix, tag, kind, i));
    }
  }
  for (auto& feed : feeds_) {
    add_client(Role::kCreator, feed);
  }
  if (!feeds_.empty()) {
    caller_.run_until(5s, [this] { return all_feeds_exist(); });
  }
}

void FeedLoad::start() {
  for (auto& feed : feeds_) {
    for (const auto role : {Role::kWriter, Role::kReader, Role::kConsumer}) {
      add_client(role, feed);
      if (feeds_.size() == 1) {
        add_client(role, feed);
      }
    }
  }
  if (!feeds_.empty() && options_.feed_flush_ms > 0) {
    repeat(1ms * options_.feed_flush_ms, [this] { flush(); });
  }
}

void FeedLoad::add_client(Role role, Feed& feed) {
  auto& client = clients_.emplace_back(Client{role, feed});
  client.once_id = fmt::to_string(kFirstFeedOnceId + clients_.size());
  clients_.next(client);
}

bool FeedLoad::all_feeds_exist() const { return std::ranges::all_of(feeds_, &Feed::exists); }

bool FeedLoad::idle() const {
  if (feeds_.empty() || stopping_) {
    return clients_.idle();
  }
  return created_at_ && cluster_.now() >= *created_at_ + kFeedTime;
}

// The recovery may have lost entries, a feed or the whole keyspace. It rewinds groups without an
// error, so the consumers start again. The other readers keep their positions until they get -GAP.
void FeedLoad::on_recovered() {
  ++epoch_;
  for (auto& feed : feeds_) {
    ++counts_["feed recoveries"];
    feed.exists = false;
    feed.order = {};
  }
}

void FeedLoad::step(Client& client) {
  if (client.role == Role::kConsumer && !is_undisturbed(client)) {
    leave_group(client);
  }
  client.epoch = epoch_;
  if (client.role == Role::kCreator) {
    create(client);
  } else if (client.role == Role::kWriter) {
    write(client);
  } else if (client.position.empty()) {
    load(client);
  } else if (client.role == Role::kReader) {
    read(client);
  } else {
    consume(client);
  }
}

void FeedLoad::pause(Client& client) {
  const bool reads = client.role == Role::kReader || client.role == Role::kConsumer;
  auto mean = client.role == Role::kCreator ? kFeedCreatePause : kFeedPause;
  if (reads && !stopping_ && random_.chance(1, 25)) {
    mean = kFeedAbsence;
  }
  clients_.wait(client, draw_exponential(random_, mean));
}

void FeedLoad::request(Client& client, Commands commands, const Caller::Done& done) {
  commands.push_front({"SELECT", kWatchedKeyspace});
  client.node = caller_.any_node(random_);
  clients_.connect(client, std::move(commands), kFeedRequestTimeout,
                   [this, &client, done](const Caller::Args& command, const wire::Reply& reply) {
                     if (client.role == Role::kConsumer && !is_undisturbed(client)) {
                       pause(client);
                     } else if (reply.is_error()) {
                       on_error(client, command, reply);
                     } else {
                       done(reply);
                     }
                   });
}

void FeedLoad::on_error(Client& client, const Caller::Args& command, const wire::Reply& reply) {
  if (has_code(reply, ErrorCode::kGap) && command[0].starts_with("XREAD")) {
    return on_gap(client);
  }
  if (client.role == Role::kConsumer && has_code(reply, ErrorCode::kOom)) {
    leave_group(client);
    return destroy_unused_groups(client);
  }
  const bool lost_group =
      has_flushed_ && client.role == Role::kConsumer &&
      (has_code(reply, ErrorCode::kNoGroup) || has_code(reply, ErrorCode::kUnblocked));
  // An XGROUP with an unknown outcome could move the group at any later time.
  const bool is_joining = client.role == Role::kConsumer && client.claimed.empty();
  if (lost_group || is_joining) {
    leave_group(client);
  }
  const bool is_expected = is_unavailable(reply) || lost_group || command[0] == "SELECT" ||
                           (command[0] == "EXEC" && has_code(reply, ErrorCode::kExecAbort)) ||
                           (command[0] == "EVAL" && command[1] == kFailingScript &&
                            has_code(reply, ErrorCode::kWrongType));
  if (!is_expected) {
    require("replies", client.feed,
            fmt::format("{:.80} was answered -{}", fmt::format("{}", fmt::join(command, " ")),
                        reply.text));
  }
  pause(client);
}

void FeedLoad::require(const char* invariant, const Feed& feed, const std::string& violation) {
  if (!violation.empty()) {
    cluster_.fail(Failure::kSafety, invariant, fmt::format("in {}, {}", feed.name, violation));
  }
}

// Any step can fail or have happened already, so only the feed's first entry proves success.
void FeedLoad::create(Client& client) {
  auto& feed = client.feed;
  if (feed.exists) {
    return pause(client);
  }
  const auto node = caller_.any_node(random_);
  if (cluster_.table().find(ByteView(kWatchedKeyspace)) == nullptr) {
    Caller::Args args{"KV.KEYSPACE", "CREATE", kWatchedKeyspace, "ordered",
                      fmt::format("partitions={}", feeds_.size())};
    if (options_.feed_eviction != 0) {
      args.push_back(fmt::format("maxmemory={}", (4 * options_.feed_kb) << 10));
      args.emplace_back("maxmemory-policy=allkeys-random");
    }
    return caller_.call({node}, args, [this, &client](const wire::Reply& reply) {
      create_error_ = reply.text;
      pause(client);
    });
  }
  Caller::Args args{"KV.FEED", "CREATE", feed.name, "PREFIX", kWatchedPrefix, "VALUES"};
  if (options_.feed_kb > 0) {
    args.insert(args.end(), {"MAXBYTES", fmt::to_string(options_.feed_kb << 10)});
  }
  if (feeds_.size() > 1) {
    args.emplace_back("PARTITION");
  }
  caller_.call({node, kWatchedKeyspace}, args, [this, &client](const wire::Reply& reply) {
    create_error_ = reply.text;
    request(client, {{"XLEN", client.feed.name}}, [this, &client](const wire::Reply& length) {
      client.feed.exists = length.integer > 0 && is_undisturbed(client);
      if (!created_at_ && all_feeds_exist()) {
        created_at_ = cluster_.now();
      }
      pause(client);
    });
  });
}

void FeedLoad::write(Client& client) {
  request(client, write_commands(client), [this, &client](const wire::Reply&) { pause(client); });
}

FeedLoad::Commands FeedLoad::write_commands(Client& client) {
  const auto& keys = client.feed.keys;
  if (options_.feed_kb > 0 && random_.chance(1, options_.feed_eviction != 0 ? 2 : 8)) {
    const auto& key = keys[kFeedCounters + 1 + random_.below(keys.size() - kFeedCounters - 1)];
    const auto bytes = (bound_of(options_.feed_kb) << 10) / kLongValuesPerFeed;
    return {{"SET", key, fmt::format("{:_<{}}", random_.next(), bytes)}};
  }
  const auto first = random_.below(kFeedCounters);
  const auto counter = [&](std::uint64_t i) { return keys[(first + 3 * i) % kFeedCounters]; };
  const auto ttl_ms = fmt::to_string(1 + random_.below(kMaxFeedTtlMs));
  switch (random_.below(10)) {
    case 0:
      return {Caller::Args{"DEL", counter(0), counter(1)}};
    case 1:
    case 2:
      return {
          {"EVAL", kExpiringScript, "4", counter(0), counter(1), counter(2), counter(3), ttl_ms}};
    case 3:
      return {{"EVAL", kFailingScript, "1", counter(0)}};
    case 4:
      return {Caller::Args{"MULTI"}, Caller::Args{"INCR", counter(0)},
              Caller::Args{"PERSIST", counter(0)}, Caller::Args{"INCR", counter(1)},
              Caller::Args{"EXEC"}};
    case 5: {
      const Caller::Args once{"KV.ONCE", client.once_id, fmt::to_string(++client.sequence), "INCR",
                              counter(0)};
      return {{"KV.ONCE", "OPEN", client.once_id}, once, once};
    }
    case 6:
      return {
          {"HSETEX", keys[kFeedCounters], "PX", ttl_ms, "FIELDS", "1", fmt::to_string(first), "v"}};
    case 7:
      return {Caller::Args{"INCR", "unwatched" + counter(0)}};
    default:
      return {Caller::Args{"INCR", counter(0)}};
  }
}

void FeedLoad::flush() {
  has_flushed_ = true;
  caller_.call(
      {caller_.any_node(random_), kWatchedKeyspace}, {"FLUSHDB"},
      [this](const wire::Reply& reply) { counts_["feed flushes"] += reply.is_error() ? 0 : 1; });
}

}  // namespace kvorum::sim
