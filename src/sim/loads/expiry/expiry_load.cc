#include "sim/loads/expiry/expiry_load.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/parse.h"
#include "dynamo/core.h"
#include "model/cluster/meta.h"
#include "sim/engine/errors.h"

namespace kvorum::sim {
namespace {

constexpr const char* kExpiringKeyspace = "expiring";
constexpr std::int64_t kExpiringValue = 1'000'000;  // a counter that starts again stays below it
constexpr std::int64_t kExpiringTtlMs = 600;
constexpr std::int64_t kProbeAheadMs = 100;  // clients start so long before the deadline
constexpr std::int64_t kProbeBehindMs = 2'000;
constexpr int kExpiredReplies = 3;  // after which a client stops
constexpr Duration kExpiryProbePause = 5ms;
constexpr Duration kKeyPause = 100ms;
constexpr Duration kProbeTimeout = 5s;
// The guarantee assumes that clocks differ by at most the 500 ms of max_clock_skew_ms.
constexpr std::int64_t kCheckedSkewMs = 450;
constexpr std::int64_t kRestartStepMs = 350;

void draw_expiring_keys(Options& options) {
  draw_expiry(options, options.free_clients > 0 || options.merge_clients > 0 ? 20 : 0);
}

}  // namespace

void ExpiryLoad::start() {
  constexpr std::array kConflicts = {"merge", "merge", "lww", "siblings"};
  conflict_ = kConflicts[random_.below(kConflicts.size())];
  is_running_ = options_.expiry_keys > 0;
  if (is_running_) {
    pause();
  }
}

void ExpiryLoad::on_iteration(const Server& server) {
  if (!is_running_) {
    return;
  }
  if (const auto time = server.node().leaderless()->time().earliest) {
    const auto offset_ms = offsets_ms_[server.id()] = time.value() - true_ms();
    key_.lowest_offset_ms = std::min(key_.lowest_offset_ms, offset_ms);
    key_.highest_offset_ms = std::max(key_.highest_offset_ms, offset_ms);
  }
}

void ExpiryLoad::pause() {
  cluster_.events().after(kKeyPause, [this] { write_key(); });
}

void ExpiryLoad::write_key() {
  delay_links(std::exchange(distant_, NodeId()), {});
  if (stopping_ || written_ >= options_.expiry_keys) {
    is_running_ = false;
    return;
  }
  if (offsets_ms_.empty()) {
    return pause();
  }
  distant_ =
      options_.expiry_delay_ms > 0 ? cluster_.leader(kMetaPartition).value_or(NodeId()) : NodeId();
  delay_links(
      distant_,
      static_cast<std::int64_t>(1 + random_.below(bound_of(options_.expiry_delay_ms) + 1)) * 1ms);
  const auto [lowest, highest] =
      std::minmax_element(offsets_ms_.begin(), offsets_ms_.end(),
                          [](const auto& a, const auto& b) { return a.second < b.second; });
  key_ = {};
  key_.name = fmt::format("expiring{}", random_.next());
  key_.lowest_offset_ms = lowest->second;
  key_.highest_offset_ms = highest->second;
  const Target target{caller_.any_node(random_), kExpiringKeyspace};
  const auto on_deadline = [this, target](const wire::Reply& reply) {
    const auto& server = *cluster_.servers().at(target.node);
    if (reply.is_error() || reply.integer <= 0 || !server.running()) {
      return pause();
    }
    const auto offset = server.node().machine(kMetaPartition)->clock_offset();
    start_clients(offset.to_log(WallMs(reply.integer)).value());
  };
  const auto on_written = [=, this](const wire::Reply& reply) {
    if (!reply.is_error()) {
      return caller_.call(target, {"KV.AT", "quorum", "PEXPIRETIME", key_.name}, on_deadline);
    }
    if (has_code(reply, ErrorCode::kNoKeyspace) && !stopping_) {
      caller_.call({target.node},
                   {"KV.KEYSPACE", "CREATE", kExpiringKeyspace, "leaderless",
                    "conflict=" + conflict_, "durability=fsync", "partitions=1"},
                   [](const wire::Reply&) {});
    }
    pause();
  };
  caller_.call(target,
               {"KV.AT", "quorum", "SET", key_.name, fmt::to_string(kExpiringValue), "PX",
                fmt::to_string(kExpiringTtlMs)},
               on_written, kProbeTimeout);
}

// One for each node.
void ExpiryLoad::start_clients(std::int64_t deadline_ms) {
  ++written_;
  key_.deadline_ms = deadline_ms;
  const auto nodes = cluster_.nodes_in_service();
  key_.clients = std::ssize(nodes);
  const auto left_ms = deadline_ms - key_.highest_offset_ms - true_ms();
  const auto wait = std::clamp<std::int64_t>(left_ms - kProbeAheadMs, 0, kExpiringTtlMs) * 1ms;
  for (const NodeId node : nodes) {
    cluster_.events().after(wait, [this, node] { probe(node, kExpiredReplies); });
  }
  if (nodes.empty()) {
    pause();
  }
}

void ExpiryLoad::probe(NodeId node, int replies_left) {
  const bool is_late = true_ms() + key_.highest_offset_ms > key_.deadline_ms + kProbeBehindMs;
  if (stopping_ || replies_left == 0 || is_late || is_skewed()) {
    return --key_.clients == 0 ? pause() : void();
  }
  // After a crash, writes wait for longer than a restarted replica is in doubt.
  const bool writes = conflict_ == "merge" && options_.expiry_restarts == 0 && random_.chance(1, 4);
  const std::string command = writes ? "INCR" : "GET";
  const auto on_reply = [=, this, sent = cluster_.now()](const wire::Reply& reply) {
    const auto value = writes ? reply.integer : parse_number<std::int64_t>(reply.text).value_or(0);
    const bool counts = !reply.is_error() && !stopping_;
    const bool has_expired = counts && value < kExpiringValue;
    if (counts) {
      has_expired ? on_expired(node) : on_alive(node, command, sent);
    }
    cluster_.events().after(draw_exponential(random_, kExpiryProbePause),
                            [=, this] { probe(node, replies_left - (has_expired ? 1 : 0)); });
  };
  caller_.call({node, kExpiringKeyspace}, {"KV.AT", "quorum", command, key_.name}, on_reply,
               kProbeTimeout);
}

// A key that is missing before any clock has reached its deadline was lost with its disks.
void ExpiryLoad::on_expired(NodeId node) {
  if (key_.expired_at || true_ms() + key_.highest_offset_ms < key_.deadline_ms) {
    return;
  }
  key_.expired_at = cluster_.now();
  key_.expired_on = node;
  ++counts_["expiries checked"];
  if (options_.expiry_restarts != 0) {
    cluster_.events().after({}, [this] { restart_all(); });
  }
}

void ExpiryLoad::on_alive(NodeId node, const std::string& command, Instant sent) {
  const auto* keyspace = cluster_.table().find(ByteView(kExpiringKeyspace));
  if (key_.expired_at && sent > *key_.expired_at && !is_skewed() && keyspace != nullptr &&
      keyspace->n > 1) {
    cluster_.fail(Failure::kSafety, "quorums agree on expiry",
                  fmt::format("with conflict={}, {} through node {} found {} alive, although node "
                              "{} had reported its expiry {} us earlier",
                              conflict_, command, node.value(), key_.name, key_.expired_on.value(),
                              (sent - *key_.expired_at) / std::chrono::microseconds(1)));
  }
}

// With right wall clocks, no delay excuses a difference.
bool ExpiryLoad::is_skewed() const {
  return std::min(key_.highest_offset_ms - key_.lowest_offset_ms,
                  cluster_.timestamps().error_limit_ms()) > kCheckedSkewMs;
}

void ExpiryLoad::delay_links(NodeId node, Duration delay) {
  for (const auto& [other, server] : cluster_.servers()) {
    if (node != NodeId() && other != node) {
      cluster_.network().clog(node, other, delay);
      cluster_.network().clog(other, node, delay);
    }
  }
}

// The cluster's time continues from the wall clocks, and so from before the deadline.
void ExpiryLoad::restart_all() {
  for (const auto& [id, server] : cluster_.servers()) {
    cluster_.kill(id);
    server->clock().jump(-kRestartStepMs);
  }
  for (const auto& [id, server] : cluster_.servers()) {
    cluster_.start(id);
  }
}

// Slow links would let short-lived hints outlast their limit.
void draw_expiry(Options& options, std::uint64_t percent) {
  Draw draw(chance_of(options.seed, "expiry"));
  if (founders_of(options) < 3 || options.unmount_ms > 0 || draw.maybe(percent, {1}) == 0) {
    return;
  }
  options.expiry_keys = 6;
  options.expiry_delay_ms =
      options.hint_life_ms == Options().hint_life_ms ? draw.of({15, 40, 100}) : 0;
}

const LoadType kExpiryLoad = {.draw = draw_expiring_keys, .create = create_load<ExpiryLoad>};

}  // namespace kvorum::sim
