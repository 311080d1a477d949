#include "sim/loads/policy/policy_load.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/parse.h"
#include "sim/engine/errors.h"
#include "sim/loads/backup/backups.h"
#include "sim/loads/cache/cache_load.h"

namespace kvorum::sim {
namespace {

constexpr std::size_t kPolicyClients = 6;
constexpr Duration kPolicyClientPause = 20ms;
constexpr Duration kPolicyClientTimeout = 500ms;
constexpr Duration kTransitionTimeout = 120s;
constexpr std::uint64_t kMaxBatchesPerConnection = 20;
constexpr std::uint64_t kMaxPolicyPipeline = 4;
constexpr std::array<const char*, 3> kKeyStarts = {"ab", "a", "c"};

// Levels can be refused, and a node may not know the user yet.
bool is_expected_refusal(const wire::Reply& reply) {
  constexpr std::array kCodes{ErrorCode::kLevel,  ErrorCode::kStale,  ErrorCode::kLost,
                              ErrorCode::kNoAuth, ErrorCode::kNoPerm, ErrorCode::kWrongPass};
  return is_unavailable(reply) ||
         std::ranges::any_of(kCodes, [&reply](ErrorCode code) { return has_code(reply, code); });
}

void read_receipt(const wire::Reply& receipt, PolicyRequest& request) {
  request.asked = field_of(receipt, "asked").text;
  request.met = field_of(receipt, "met").text;
  request.source = field_of(receipt, "source").text;
}

// Keys with the same tag are in one partition.
std::string counter_key(const char* start, std::uint64_t tag) {
  return fmt::format("{}{{{}}}", start, tag);
}

void draw_policies(Options& options) {
  const auto percent = copies_data(options) || options.catalog_clients > 0 ? 40 : 15;
  options.policy_ms = Draw(chance_of(options.seed, "policies")).maybe(percent, {50, 200});
}

// A disk that returns can be older than a policy that its empty stand-in has confirmed.
void exclude_policies(Options& options) {
  options.policy_ms = options.unmount_ms > 0 || evicts_any_key(options) ? 0 : options.policy_ms;
}

}  // namespace

void PolicyLoad::start() {
  if (options_.policy_ms == 0) {
    return;
  }
  admin_.start();
  for (std::size_t i = 0; i < kPolicyClients; ++i) {
    reconnect(clients_.emplace_back());
  }
}

void PolicyLoad::on_faults_end() {
  stopping_ = true;
  admin_.stop();
}

void PolicyLoad::on_recovered() {
  ++pauses_;
  const auto& loss = world_.loss();
  const auto* tiered = cluster_.table().find(ByteView(kTieredKeyspace));
  if (loss.since != Instant::max() || loss.of_table ||
      (tiered != nullptr && loss.affects_placed(*tiered))) {
    admin_.on_loss();
    counters_ = {};
  }
  written_.clear();
  written_keys_.clear();
}

void PolicyLoad::reconnect(Client& client) {
  clients_.disconnect(client);
  clients_.wait(client, draw_exponential(random_, kPolicyClientPause));
}

void PolicyLoad::connect(Client& client) {
  client = {};
  client.node = caller_.any_node(random_);
  client.pauses = pauses_;
  client.batches_left = 1 + random_.below(kMaxBatchesPerConnection);
  auto& defaults = client.defaults;
  defaults.leaderless = random_.chance(1, 2);
  defaults.as_user = admin_.has_user() && random_.chance(1, 3);
  std::deque<Caller::Args> commands;
  if (defaults.as_user) {
    commands.push_back({"AUTH", kPolicyUser, "any"});
  }
  commands.push_back({"SELECT", defaults.leaderless ? kTunableKeyspace : kTieredKeyspace});
  if (random_.chance(1, 10)) {
    defaults.named = LevelChoice{random_.chance(1, 2) ? "quorum" : "session", "connection"};
    commands.push_back({"KV.LEVEL", defaults.named->level});
  }
  clients_.connect(client, std::move(commands), kPolicyClientTimeout,
                   [this, &client](const Caller::Args&, const wire::Reply& reply) {
                     reply.is_error() ? reconnect(client) : step(client);
                   });
}

void PolicyLoad::step(Client& client) {
  if (client.conn == 0) {
    return connect(client);
  }
  if (stopping_ || client.batches_left == 0 || client.pauses != pauses_) {
    return reconnect(client);
  }
  --client.batches_left;
  client.unanswered = random_.chance(1, 3) ? 1 + random_.below(kMaxPolicyPipeline) : 1;
  for (std::size_t i = 0; i < client.unanswered; ++i) {
    send_request(client);
  }
}

Caller::Args PolicyLoad::draw_ordered(PolicyRequest& request) {
  const auto tag = random_.below(2);
  const auto keys = !request.write && random_.chance(1, 4) ? 2 : 1;
  Caller::Args args{request.write ? "INCR" : keys > 1 ? "MGET" : "GET"};
  for (int i = 0; i < keys; ++i) {
    request.keys.push_back(counter_key(kKeyStarts.at(random_.below(kKeyStarts.size())), tag));
    args.push_back(request.keys.back());
  }
  return args;
}

Caller::Args PolicyLoad::draw_leaderless(PolicyRequest& request) {
  request.write = request.write || written_keys_.empty();
  if (request.write) {
    // Most keys match no prefix, and so test the keyspace's counts.
    const auto* start = kKeyStarts.at(std::min<std::size_t>(random_.below(5), 2));
    request.keys.push_back(fmt::format("{}{}", start, next_key_++));
    return {"SET", request.keys.back(), "1"};
  }
  // Recent writes are the most likely to be missing on a replica.
  const auto recent = std::min(written_keys_.size(), std::size_t{1} << random_.below(8));
  request.keys.push_back(written_keys_[written_keys_.size() - 1 - random_.below(recent)]);
  return {"GET", request.keys.back()};
}

void PolicyLoad::send_request(Client& client) {
  auto request = client.defaults;
  request.write = random_.chance(1, 3);
  request.period.start = cluster_.now();
  auto args = request.leaderless ? draw_leaderless(request) : draw_ordered(request);
  if (random_.chance(1, 20)) {
    request.named = LevelChoice{random_.chance(1, 2) ? "quorum" : "eventual", "request"};
    args.insert(args.begin(), {"KV.AT", request.named->level});
  }
  args.insert(args.begin(), "KV.RECEIPT");
  const auto done = [this, &client, request, before = losses()](const wire::Reply& reply) {
    on_reply(client, request, before, reply);
    if (--client.unanswered == 0) {
      clients_.wait(client, draw_exponential(random_, kPolicyClientPause));
    }
  };
  caller_.send(client.conn, args, kPolicyClientTimeout, done);
}

void PolicyLoad::on_reply(Client& client, PolicyRequest request, const Losses& before,
                          const wire::Reply& reply) {
  request.period.end = cluster_.now();
  const auto& value = reply.elements.empty() ? reply : reply.elements.front();
  if (value.is_error()) {
    client.batches_left = 0;
    if (!is_expected_refusal(value)) {
      fail("replies", request, "was answered -" + value.text);
    }
    return;
  }
  if (reply.elements.size() != 2) {
    return fail("replies", request, "has no receipt");
  }
  if (client.pauses != pauses_ || pauses_ % 2 == 1) {
    return;
  }
  const auto& receipt = reply.elements.back();
  read_receipt(receipt, request);
  check_level(request, must_have_changes(client.node, request.leaderless));
  if (!request.leaderless) {
    return check_counters(client, request, value);
  }
  request.write ? on_written(request, before, receipt)
                : check_found(client, request, receipt, !value.is_nil());
  if (!value.is_nil()) {
    client.keys.insert(request.keys.front());
  }
}

void PolicyLoad::check_level(const PolicyRequest& request, bool has_confirmed_changes) {
  const auto replicas = admin_.fixed_replicas();
  if (!meets_asked(request, std::max(replicas, 1))) {
    fail("a receipt meets its level", request, "got less than it asked for");
  }
  if (!has_confirmed_changes) {
    return;
  }
  ++counts_["levels from " + request.source];
  if (!is_strong_enough(admin_.history(), request, std::max(replicas, 1))) {
    fail("a stronger policy holds", request, "is weaker than the confirmed policies");
  }
  if (!follows_precedence(admin_.history(), request)) {
    fail("policies have precedence", request, "has a level that no policy explains");
  }
}

void PolicyLoad::check_counters(Client& client, const PolicyRequest& request,
                                const wire::Reply& value) {
  for (std::size_t i = 0; i < request.keys.size(); ++i) {
    const auto& key = request.keys[i];
    const auto& one = request.keys.size() > 1 ? value.elements.at(i) : value;
    const auto number =
        request.write ? one.integer : parse_number<std::int64_t>(one.text).value_or(0);
    auto least = counters_.min_value(key, request.met, request.period.start);
    if (request.met != "prefix") {
      auto& seen = client.counters[key];
      least = std::max(least, std::exchange(seen, number));
    }
    if (!request.write && least > 0) {
      ++counts_["policy reads checked"];
    }
    if (number < least + (request.write ? 1 : 0)) {
      fail("a reply honours its receipt", request,
           fmt::format("returned {} for {}, which had reached {}", number, key, least));
    }
    counters_.on_seen(key, number, request.period.end);
  }
}

// While the members change, a quorum can be smaller than the count in the receipt.
int PolicyLoad::count_of(const PolicyRequest& request, const wire::Reply& receipt) const {
  return admin_.fixed_replicas() > 0
             ? request.count()
             : std::min(request.count(), static_cast<int>(field_of(receipt, "replicas").integer));
}

void PolicyLoad::on_written(const PolicyRequest& request, const Losses& before,
                            const wire::Reply& receipt) {
  const auto& key = request.keys.front();
  const bool is_synced =
      admin_.history().values(kDurabilitySetting, request.period) == PolicyHistory::Values{"fsync"};
  written_[key] = {
      {key, request.period.end, count_of(request, receipt), request.source == "keyspace"},
      is_synced,
      before};
  written_keys_.push_back(key);
}

void PolicyLoad::check_found(const Client& client, const PolicyRequest& request,
                             const wire::Reply& receipt, bool is_found) {
  const auto& [write, is_synced, before] = written_.at(request.keys.front());
  const auto now = losses();
  if (now.disks != before.disks || (!is_synced && now.power_failures != before.power_failures) ||
      options_.fence_ms < Options().fence_ms || field_of(receipt, "refilling").text == "yes") {
    return;
  }
  const auto replicas = admin_.fixed_replicas() > 0 ? admin_.fixed_replicas() : Keyspace().n;
  const QuorumRead read{request.period.start, count_of(request, receipt),
                        request.source == "keyspace"};
  const auto overlap = overlap_of(admin_.history(), write, read, replicas, admin_.keeps_overlap());
  const bool is_in_session = request.met == "session" && client.keys.contains(write.key);
  if (overlap == Overlap::kNone && !is_in_session) {
    return;
  }
  ++counts_[overlap == Overlap::kLaterW ? "policy reads of older writes" : "policy quorum reads"];
  if (!is_found) {
    fail(overlap == Overlap::kLaterW || overlap == Overlap::kByDefault
             ? "a change keeps quorums"
             : "a reply honours its receipt",
         request,
         fmt::format("misses a write with w={} that was acknowledged at {} ms", write.w,
                     write.acknowledged.time_since_epoch() / 1ms));
  }
}

PolicyLoad::Losses PolicyLoad::losses() const {
  Losses sums{.disks = cluster_.members().version};
  for (const auto& [id, server] : cluster_.servers()) {
    sums.disks += server->in_service() ? server->incarnation().value() : 0;
    sums.power_failures += server->power_failures();
  }
  return sums;
}

// A change does not wait for a node that joins or leaves, nor for a fenced replica.
bool PolicyLoad::must_have_changes(NodeId node, bool leaderless) const {
  const auto& list = cluster_.members();
  const auto* member = list.find(node);
  return (list.version == 0 || (member != nullptr && member->state == MemberState::kActive)) &&
         (!leaderless || options_.fence_ms >= Options().fence_ms);
}

void PolicyLoad::fail(const char* invariant, const PolicyRequest& request,
                      const std::string& what) {
  cluster_.fail(Failure::kSafety, invariant, describe(request) + ' ' + what);
}

void PolicyLoad::check_restored(Caller& restored, const BackupFile& file) {
  if (options_.policy_ms == 0) {
    return;
  }
  for (const auto* start : kKeyStarts) {
    PolicyRequest request;
    request.keys.push_back(counter_key(start, 0));
    request.period = {file.start, file.cut};
    const auto reply = restored.insist({restored.any_node(random_), kTieredKeyspace},
                                       {"KV.RECEIPT", "GET", request.keys.front()});
    if (reply.elements.size() == 2) {  // else the backup is older than the keyspace
      read_receipt(reply.elements.back(), request);
      check_level(request, true);
      ++counts_["restored policies checked"];
    }
  }
}

void PolicyLoad::check_last() {
  if (!has_features(options_)) {
    return;
  }
  const auto open_in = [this]() -> const Keyspace* {
    for (const auto& keyspace : cluster_.table().keyspaces) {
      if (keyspace.transition) {
        return &keyspace;
      }
    }
    return nullptr;
  };
  caller_.run_until(kTransitionTimeout, [&] { return admin_.idle() && open_in() == nullptr; });
  if (const auto* keyspace = open_in()) {
    cluster_.fail(Failure::kLiveness, "not converged",
                  fmt::format("the transition of '{}' does not end", keyspace->name));
  }
  caller_.run_until(10s, [this] { return caller_.idle(); });  // for the other features' checks
}

void PolicyLoad::report(Outcome&) {
  counts_["policy changes"] = admin_.confirmed();
  counts_["policy changes unconfirmed"] = admin_.unconfirmed();
  std::erase_if(counts_, [](const auto& count) { return count.second == 0; });
}

const LoadType kPolicyLoad = {
    .draw = draw_policies, .exclude = exclude_policies, .create = create_load<PolicyLoad>};

}  // namespace kvorum::sim
