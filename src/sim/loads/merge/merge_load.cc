#include "sim/loads/merge/merge_load.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/check.h"
#include "base/checksum.h"
#include "sim/engine/errors.h"
#include "sim/loads/expiry/expiry_load.h"
#include "sim/loads/leaderless/free_load.h"
#include "sim/loads/merge/merge_commands.h"

namespace kvorum::sim {
namespace {

constexpr const char* kSyncedMerges = "merged-fsync";
constexpr const char* kCausalMerges = "merged-causal";
constexpr std::array<const char*, 3> kMergeKeyspaces = {"merged", kSyncedMerges, kCausalMerges};
constexpr const char* kMergeUser = "merger";
constexpr std::uint64_t kKeysInUse = 3;  // of each keyspace
constexpr std::uint64_t kLongestBurst = 5;

// Creates the keyspace or the user that the command needs.
Caller::Args create_command_for(const Caller::Args& command) {
  const auto& name = command[1];
  if (command.front() == "AUTH") {
    return {"ACL", "SETUSER", name, "on", "nopass", "%R~*", "~*[02468]", "+@all"};
  }
  Caller::Args args{"KV.KEYSPACE",    "CREATE",           name,          "leaderless",
                    "conflict=merge", "conditions=local", "partitions=2"};
  if (name == kSyncedMerges) {
    args.emplace_back("durability=fsync");
  } else if (name == kCausalMerges) {
    args.emplace_back("level=causal");
  }
  return args;
}

void draw_merges(Draw& draw, Options& options) {
  options.merge_clients = draw.of({3, 6, 6, 10});
  options.merge_round_ms = 25 * options.merge_clients;  // the clients last for eight seconds
  options.large_record_bytes = draw.of({0, 0, 60, 150, 512});
}

void draw_merge_clients(Options& options) {
  Draw draw(chance_of(options.seed, "merges"));
  if (options.unmount_ms == 0 && draw.maybe(15, {1}) != 0) {
    draw_merges(draw, options);
  }
}

void exclude_for_merges(Options& options) {
  options.unmount_ms = options.merge_clients > 0 ? 0 : options.unmount_ms;
}

}  // namespace

// Most clients share one keyspace, so that their writes conflict.
void MergeLoad::start() {
  auto random = chance_of(options_.seed, "merge keyspaces");
  const auto first = random.below(kMergeKeyspaces.size());
  for (std::uint64_t i = 0; i < bound_of(options_.merge_clients); ++i) {
    auto& client = clients_.emplace_back(Client{chance_of(options_.seed, "merge client", i)});
    client.keyspace = kMergeKeyspaces[(first + (i % 4 == 3 ? 1 : 0)) % kMergeKeyspaces.size()];
    client.session_level = client.keyspace == kCausalMerges ? "causal"
                           : random.chance(1, 3)            ? "session"
                                                            : "";
    client.is_restricted = random.chance(1, 10);
    pause(client);
  }
}

// All clients wake at the same times, so that writes are concurrent also without faults.
void MergeLoad::pause(Client& client) {
  const Duration period = std::chrono::milliseconds(options_.merge_round_ms);
  client.is_paused = true;
  clients_.wait(client, period - cluster_.now().time_since_epoch() % period);
}

void MergeLoad::step(Client& client) {
  if (std::exchange(client.is_paused, false)) {
    client.burst = 1 + client.random.below(kLongestBurst);
    client.random.chance(1, 5) ? clients_.disconnect(client) : void();
  }
  if (client.burst == 0) {
    return pause(client);
  }
  if (client.conn == 0) {
    return connect(client);
  }
  --client.burst;
  const auto* keyspace = cluster_.table().find(ByteView(client.keyspace));
  CHECK(keyspace != nullptr, "a client has selected an unknown keyspace");
  if (!client.session_level.empty() && client.random.chance(1, 4)) {
    return send_extremes(client);
  }
  send(client, slot_for(client, *keyspace));
}

void MergeLoad::connect(Client& client) {
  client.node = caller_.any_node(client.random);
  std::deque<Caller::Args> commands;
  if (client.is_restricted) {
    commands.push_back({"AUTH", kMergeUser, "any"});
  }
  commands.push_back({"SELECT", client.keyspace});
  if (!client.token.empty()) {
    commands.push_back({"KV.SESSION", client.token});
  }
  const auto done = [this, &client](const Caller::Args& command, const wire::Reply& reply) {
    if (!reply.is_error()) {
      return clients_.next(client);
    }
    const bool is_lost = has_code(reply, ErrorCode::kUnknown) || has_code(reply, ErrorCode::kIo);
    if (!is_lost && command.front() == "KV.SESSION") {
      end_session(client);
    } else if (!is_lost && !stopping_) {
      caller_.call({client.node}, create_command_for(command), [](const wire::Reply&) {});
    }
    clients_.disconnect(client);
    pause(client);
  };
  clients_.connect(client, std::move(commands), timeout(), done);
}

void MergeLoad::end_session(Client& client) {
  clients_.disconnect(client);
  client.token.clear();
  client.known.clear();
  client.extremes = {};
}

// A key is replaced when its history is full. The last slot is rarely used, so its key lives long.
const MergeLoad::Slot& MergeLoad::slot_for(Client& client, const Keyspace& keyspace) {
  auto& random = client.random;
  if (random.chance(1, 2)) {
    const auto first = random.below(kKeysInUse);
    client.slot = std::min(first, random.below(kKeysInUse));
  }
  const auto [at, is_new] = slots_.try_emplace({client.keyspace, client.slot});
  if (is_new || keys_[at->second.key].is_full()) {
    at->second.key = keys_.size();
    auto& key = keys_.emplace_back();
    key.keyspace = client.keyspace;
    key.name = fmt::format("k{}", at->second.key);
    key.partition = keyspace.partition_of(slot_of(key.name));
    key.fsync = keyspace.flush_ms == 0;
    at->second.may_expire = draw_key_kind(random, key);
    if (options_.merge_ttls != 0) {
      key.type = options_.merge_ttls == 1 ? dynamo::ValueType::kString : dynamo::ValueType::kSet;
      at->second.may_expire = true;
    }
  }
  return at->second;
}

std::size_t MergeLoad::most_replicas() const {
  return std::min<std::size_t>(Keyspace().n, bound_of(options_.nodes));
}

void MergeLoad::draw_level(Client& client, bool writes, Request& request) const {
  if (!client.session_level.empty()) {
    request.level = client.session_level;
    return;
  }
  const auto n = most_replicas();
  const auto choice = client.random.below(10);
  if (choice < 4) {
    request.level = "one";
  } else if (choice < 8) {
    request.share = choice < 7 ? Share::kMajority : Share::kAll;
    request.level = choice < 7 ? "quorum" : "all";
    request.count = quorum_of(0, request.share, n);
  } else {
    request.count = 1 + client.random.below(n);
    const bool is_sloppy = writes && request.count > 1 && choice == 9;
    request.level =
        fmt::format("{}={}{}", writes ? 'w' : 'r', request.count, is_sloppy ? ",sloppy" : "");
  }
}

void MergeLoad::send(Client& client, const Slot& slot) {
  ++issued_;
  auto& key = keys_[slot.key];
  Request request;
  request.key = slot.key;
  const bool writes = client.random.chance(2, 3);
  draw_level(client, writes, request);
  if (!client.session_level.empty()) {
    request.required = client.known[slot.key];
  } else if (!writes || request.share != Share::kCount) {  // `w=` alone does not read first
    request.required = key.in_quorum(request.count, most_replicas());
  }
  Caller::Args args;
  if (writes) {
    request.write = key.writes.size();
    args = draw_merge_write(client.random, key, slot.may_expire);
    key.writes.back().sent = cluster_.now();
    if (client.keyspace == kCausalMerges) {
      causes_[{slot.key, *request.write}] = client.known;
    }
  } else {
    request.type = draw_type(client.random, key);
    request.is_listing = options_.merge_listings != 0 && client.random.chance(1, 2);
    args = request.is_listing ? Caller::Args{"KEYS", key.name} : read_command(key, request.type);
  }
  args.insert(args.begin(), {"KV.RECEIPT", "KV.AT", request.level});
  caller_.send(client.conn, args, timeout(), [this, &client, request](const auto& reply) {
    on_reply(client, request, reply);
    save_session(client);
  });
}

void MergeLoad::send_extremes(Client& client) {
  ++issued_;
  const auto commands = client.extremes.transaction(client.random, cluster_.now());
  for (const auto& command : commands) {
    caller_.send(client.conn, command, timeout(), [](const wire::Reply&) {});
  }
  const auto on_executed = [this, &client](const wire::Reply& reply) {
    if (reply.is_error()) {
      end_session(client);
      return pause(client);
    }
    ++counts_["merge transactions"];
    const auto violation = client.extremes.check(reply);
    if (violation && has_guarantees_ && is_tracked()) {
      cluster_.fail(Failure::kSafety, violation->invariant, violation->why);
    }
    save_session(client);
  };
  caller_.send(client.conn, {"KV.AT", client.session_level, "EXEC"}, timeout(), on_executed);
}

void MergeLoad::save_session(Client& client) {
  if (client.session_level.empty() || client.conn == 0) {
    return clients_.next(client);
  }
  caller_.send(client.conn, {"KV.SESSION"}, timeout(), [this, &client](const wire::Reply& token) {
    client.token = token.text;
    token.is_error() ? end_session(client) : void();
    clients_.next(client);
  });
}

void MergeLoad::on_reply(Client& client, const Request& request, const wire::Reply& reply) {
  if (!is_tracked()) {
    return;
  }
  if (reply.is_error()) {
    return on_error(client, request, reply);
  }
  if (reply.elements.size() != 2) {
    return cluster_.fail(Failure::kSafety, "replies", "KV.RECEIPT returned no receipt");
  }
  const auto& answer = reply.elements[0];
  const auto& receipt = reply.elements[1];
  if (answer.is_error()) {
    on_error(client, request, answer);
  } else if (request.write) {
    on_written(client, request, answer, receipt);
  } else if (!request.is_listing || answer.elements.empty()) {  // a listed key shows no write
    on_read(client, request, answer, wire::field_of(receipt, "refilling").text == "yes");
  }
}

void MergeLoad::on_error(Client& client, const Request& request, const wire::Reply& error) {
  auto& key = keys_[request.key];
  const auto is = [&error](ErrorCode code) { return has_code(error, code); };
  if (request.write && !is(ErrorCode::kUnknown)) {
    key.writes[*request.write].ended = Ended::kFailed;
  }
  if (error.text.find(kPlannedScriptError) != std::string::npos) {
    ++counts_["merge scripts undone"];
    return;
  }
  if (is(ErrorCode::kWrongType) && key.type == dynamo::ValueType::kNone) {
    ++counts_["merge type errors"];
    return;
  }
  if (is(ErrorCode::kNoPerm) && client.is_restricted && request.key % 2 == 1) {
    ++counts_["merge requests denied"];
    return;
  }
  const bool is_expected =
      (is_unavailable(error) && (!is(ErrorCode::kRefused) || !has_guarantees_)) ||
      is(ErrorCode::kStale) || is(ErrorCode::kLost) || is(ErrorCode::kLevel);
  if (!is_expected) {
    cluster_.fail(Failure::kSafety, "replies",
                  fmt::format("{} of {} at {} was answered -{}",
                              request.write ? key.writes[*request.write].command : "a read",
                              key.title(), request.level, error.text));
  }
  client.burst = 0;
  if (is(ErrorCode::kLost) || (is(ErrorCode::kStale) && client.random.chance(1, 4))) {
    end_session(client);
  }
  clients_.disconnect(client);
}

void MergeLoad::on_written(Client& client, const Request& request, const wire::Reply& answer,
                           const wire::Reply& receipt) {
  auto& key = keys_[request.key];
  const auto index = request.write.value_or(0);
  auto& write = key.writes[index];
  const auto dot = parse_dot(wire::field_of(receipt, "version").text);
  const auto seen = dynamo::parse_context(wire::field_of(receipt, "context").text);
  if (!dot || !seen || !seen->covers(*dot)) {
    return cluster_.fail(Failure::kSafety, "a receipt names its write",
                         fmt::format("not so for {} of {}", write.command, key.title()));
  }
  if (client.is_restricted && request.key % 2 == 1) {
    cluster_.fail(Failure::kSafety, "replies",
                  fmt::format("a user without permission ran {}", write.command));
  }
  ++counts_["merge writes acknowledged"];
  write.ended = Ended::kOk;
  write.acknowledged = cluster_.now();
  write.changed_nothing = has_changed_nothing(write, answer);
  write.dot = *dot;
  write.seen = *seen;
  write.forgotten = key.forgotten;
  write.replicas = wire::field_of(receipt, "stand-ins").text == "yes" ? 0 : request.count;
  write.must_see = has_guarantees_ ? request.required : WriteSet();
  client.known[request.key].set(index);
  replicas_.on_acknowledged(request.key, index, request.share);
}

void MergeLoad::on_read(Client& client, const Request& request, const wire::Reply& reply,
                        bool is_refilling) {
  auto* observation =
      observe(keys_[request.key],
              fmt::format("a read at {} through node {}", request.level, client.node.value()),
              values_in(reply, request.type));
  if (observation == nullptr) {
    return;
  }
  const bool in_session = !client.session_level.empty();
  observation->guarantee = in_session ? "a session sees its past" : "R + W > N";
  if (has_guarantees_ && (in_session || !is_refilling) && request.required.any()) {
    observation->required = request.required;
    ++counts_[in_session ? "merge session reads" : "merge quorum reads"];
  }
  client.known[request.key] |= observation->shown;
  for (std::size_t write = 0; write < kMaxKeyWrites; ++write) {
    const auto causes =
        observation->shown[write] ? causes_.find({request.key, write}) : causes_.end();
    if (causes != causes_.end()) {
      for (const auto& [key, writes] : causes->second) {
        client.known[key] |= writes;
      }
    }
  }
}

void MergeLoad::report(Outcome&) {
  counts_.merge(replicas_.counts());
  std::erase_if(counts_, [](const auto& count) { return count.second == 0; });
}

Options draw_merge_run(std::uint64_t seed) {
  Options options;
  options.seed = seed;
  Draw draw(chance_of(seed, "merge run"));
  options.clients = options.operations = 0;
  options.keys = 1;
  options.spares = draw.of({1, 2});
  options.nodes = options.spares + draw.of({3, 3, 4});
  options.member_ms = draw.of({1'000, 3'000});
  options.request_timeout_ms = 1'000;
  options.give_up_ms = draw.of({300, 2'000});
  options.checkpoint_ms = draw.of({50, 500, 5'000});
  options.log_keep_kb = draw.of({1, 16, 65'536});
  options.delay_mean_us = draw.of({100, 2'000});
  options.disk_mean_us = draw.of({200, 5'000});
  options.vote_again_ms = 200;
  options.sync_ms = draw.of({100, 500});
  draw_faults(draw, options);
  options.faults_end_ms = 8'000;
  options.disk_full_ms = draw.maybe(15, {3'000});
  draw_memory(draw, options);
  draw_merges(draw, options);
  options.backup_ms = draw.maybe(15, {1'500});
  options.replace_ms = draw.maybe(8, {2'000});
  options.lose_majority_ms = draw.maybe(8, {3'000});
  // Former replicas are closed, and garbage is collected, while the clients run. Short hints are
  // safe only if no node or message is delayed for longer.
  if (draw.maybe(50, {1}) != 0) {
    options.pause_ms = options.slow_ms = options.clog_ms = 0;
    options.drift_ppm = std::min<std::int64_t>(options.drift_ppm, 10'000);
    options.crash_ms = draw.of({1'500, 3'000});
    options.sync_ms = 20;
    options.hint_life_ms = 200;
    if (draw.maybe(20, {1}) != 0) {
      options.cut_ms = 2'000;
      options.fault_for_ms = 4'000;
      options.fence_ms = 1'000;
    }
  }
  draw_expiry(options, 50);
  return options;
}

const LoadType kMergeLoad = {
    .draw = draw_merge_clients, .exclude = exclude_for_merges, .create = create_load<MergeLoad>};

}  // namespace kvorum::sim
