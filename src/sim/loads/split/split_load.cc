// An operator who splits `main` again and again, and faults that are aimed at the steps of a split.
// The clients are those of the other loads, and Watch checks each switch.
//
// A split ends once: it switches, or it is cancelled. Until then, a sealed parent serves no strong
// read. At rest, no split runs, and no disk has anything of a dropped partition.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "model/cluster/meta.h"
#include "sim/engine/errors.h"
#include "sim/engine/load.h"
#include "sim/invariants/probe.h"

namespace kvorum::sim {
namespace {

constexpr std::uint32_t kMaxSplitPartitions = 16;  // so that a run stays cheap
constexpr Duration kSplitCommandTimeout = 1s;
constexpr Duration kSealProbePause = 100ms;  // mean
constexpr Duration kSplitSetupTime = 30s;
// A disaster waits this long for a split to reach its hold.
constexpr Duration kMaxDisasterDelay = 2s;

enum class SplitStep : std::uint8_t { kCopy, kHold, kSeal, kStored, kSwitch, kLoad };
constexpr std::array kSplitStepNames = {"in the copy", "in the hold",   "at the seal",
                                        "when stored", "at the switch", "in the load"};

constexpr std::array kErrorsOfFaults = {ErrorCode::kUnknown, ErrorCode::kNoLeader,
                                        ErrorCode::kTimeout, ErrorCode::kStale,
                                        ErrorCode::kLoading, ErrorCode::kToken};

bool is_splitting(const Keyspace& keyspace) {
  return keyspace.split && keyspace.split->is_running();
}

bool has_stored(const Server& server, PartitionId child) {
  return server.store().log(child)->base != Index();
}

class SplitLoad final : public Load {
 public:
  explicit SplitLoad(World& world) : Load(world, "splits") {}

  void prepare() override;
  void start() override;
  void run_late() override;
  std::string unfinished() const override;

  void on_iteration(const Server& server) override;
  void on_client_error(const std::string& error) override;
  bool allows_disaster() const override;
  void on_disaster() override;
  void on_recovered() override;

 private:
  struct Aim {
    SplitStep step = SplitStep::kCopy;
    NodeId node;  // whose progress counts, for the steps that each replica takes by itself
    bool cancels = false;
  };

  bool is_calm() const { return options_.split_calm != 0; }
  void fail_run(const char* invariant, const std::string& why) {
    cluster_.fail(Failure::kSafety, invariant, why);
  }

  void operate();
  void plan();
  void cancel();
  void send(NodeId node, Caller::Args args, const std::function<void()>& on_success);

  void probe_seal();
  void on_table(const Keyspace& before);
  void on_attempt();
  void on_cancelled(const std::string& reason);
  bool has_reached(const Aim& aim, const Server& server) const;
  void strike(const Aim& aim);
  void begin_outage(const Server& stored);

  Keyspace main_;                              // by the newest table
  PartitionRange children_{PartitionId(), 0};  // of the latest attempt
  std::set<PartitionId> cancelled_;            // attempts, by their first child
  std::vector<Aim> aims_;
  std::uint64_t attempts_ = 0;
  std::uint64_t open_commands_ = 0;
  Instant switched_at_ = Instant::min();
  bool awaits_outage_ = false;
  bool is_recovering_ = false;
};

void SplitLoad::prepare() {
  if (options_.split_ms == 0) {
    return;
  }
  caller_.run_until(kSplitSetupTime,
                    [this] { return world_.nemesis().is_formed() && cluster_.unrest().empty(); });
  for (const auto node : cluster_.nodes_in_service()) {
    caller_.insist({node}, {"DBSIZE"});
  }
  world_.postpone_faults_end(cluster_.now().time_since_epoch());
}

void SplitLoad::start() {
  if (options_.split_ms > 0) {
    repeat(options_.split_ms * 1ms, [this] { operate(); });
    repeat(kSealProbePause, [this] { probe_seal(); });
  }
}

void SplitLoad::run_late() {
  if (is_calm() &&
      !caller_.run_until(kSplitSetupTime, [this] { return !main_.former_layouts.empty(); })) {
    cluster_.fail(Failure::kLiveness, "not converged", "without faults, no split has finished");
  }
}

std::string SplitLoad::unfinished() const {
  if (options_.split_ms == 0) {
    return {};
  }
  if (open_commands_ > 0 || is_splitting(main_)) {
    return "a split does not end: " + encode_splits(main_);
  }
  const auto& table = cluster_.table();
  for (PartitionId id(1); id < table.next_partition; id = id.next()) {
    if (std::ranges::any_of(table.keyspaces, [id](const Keyspace& one) { return one.has(id); })) {
      continue;
    }
    for (const auto& [node, server] : cluster_.servers()) {
      if (server->in_service() && server->store().has_anything_of(id)) {
        return fmt::format("node {} keeps records of the dropped partition {}", node.value(),
                           id.value());
      }
    }
  }
  return {};
}

void SplitLoad::on_client_error(const std::string& error) {
  const auto is_it = [&error](ErrorCode code) { return has_code(error, code); };
  if (is_calm() && !stopping_ && std::ranges::any_of(kErrorsOfFaults, is_it) &&
      !is_script_timeout(error)) {
    fail_run("a split causes no errors", "without faults, a client got -" + error);
  }
}

bool SplitLoad::allows_disaster() const {
  const auto now = cluster_.now();
  return options_.split_ms == 0 || (main_.split && main_.split->holds_commands()) ||
         now < switched_at_ + 20ms ||
         now >= Instant(1ms * options_.lose_majority_ms) + kMaxDisasterDelay;
}

void SplitLoad::on_disaster() {
  is_recovering_ = true;
  if (is_splitting(main_)) {
    ++counts_["recoveries during a split"];
  }
}

// The survivors may have lost a cancellation, and may use its ids again.
void SplitLoad::on_recovered() {
  is_recovering_ = false;
  cancelled_.clear();
}

void SplitLoad::operate() {
  if (is_recovering_ || open_commands_ > 0) {
    return;
  }
  if (is_splitting(main_)) {
    // The next hold is half a minute away.
    const bool waits = main_.split->phase == SplitPhase::kCopy && main_.split->holds > 0;
    return waits && random_.chance(1, 2) ? cancel() : void();
  }
  if (!main_.split || random_.chance(1, 8)) {
    return plan();
  }
  send(caller_.any_node(random_), {"START", "FORCE"}, [] {});
}

void SplitLoad::plan() {
  const auto parents = static_cast<std::uint32_t>(cluster_.main_partitions().size());
  const auto most = std::min(Split::kMaxChildren, kMaxSplitPartitions / parents);
  if (most < 2) {
    return;
  }
  const auto children = 2 + (random_.chance(1, 2) ? 0 : random_.below(most - 1));
  // The checker expects a pipeline to keep its order across partitions.
  constexpr std::array kScopes = {"keyspace", "transaction", "partition"};
  const auto* const scope = kScopes.at(options_.pipeline > 1 ? 0 : random_.below(kScopes.size()));
  const auto node = caller_.any_node(random_);
  send(node,
       {"PLAN", fmt::format("partitions={}", parents * children), fmt::format("scope={}", scope)},
       [this, node] { is_recovering_ ? void() : send(node, {"START", "FORCE"}, [] {}); });
}

void SplitLoad::cancel() {
  const auto leader = cluster_.leader(kMetaPartition);
  send(leader && random_.chance(1, 2) ? *leader : caller_.any_node(random_), {"CANCEL"},
       [this, child = children_[0]] {
         ++counts_["splits cancelled by the operator"];
         if (!is_recovering_ && cluster_.table().is_reserved(child)) {
           fail_run("a split ends once", "it still runs after CANCEL has succeeded");
         }
       });
}

// -ERR means that the split is in another phase by now.
void SplitLoad::send(NodeId node, Caller::Args args, const std::function<void()>& on_success) {
  args.insert(args.begin(), {"KV.KEYSPACE", "SPLIT", "main"});
  ++open_commands_;
  const auto done = [this, on_success](const wire::Reply& reply) {
    --open_commands_;
    if (!reply.is_error()) {
      on_success();
    } else if (!is_unavailable(reply) && !has_code(reply, ErrorCode::kGeneric)) {
      fail_run("replies", "KV.KEYSPACE SPLIT was answered -" + reply.text);
    }
  };
  caller_.call({node}, args, done, kSplitCommandTimeout);
}

// The hold hides a seal from clients, unless the nodes end it because group 0 has no leader.
void SplitLoad::probe_seal() {
  if (!main_.split || main_.split->phase != SplitPhase::kSeal || is_recovering_) {
    return;
  }
  const auto parent =
      partitions_of(main_)[static_cast<std::uint32_t>(random_.below(main_.partitions))];
  const auto child = children_of(main_, parent)[0];
  if (std::ranges::none_of(cluster_.servers(),
                           [child](const auto& one) { return has_stored(*one.second, child); })) {
    return;  // the seal may not be committed
  }
  const auto* const level = random_.chance(1, 2) ? "lease" : "linearizable";
  const auto done = [this, parent, child](const wire::Reply& reply) {
    if (!reply.is_error() && !is_recovering_ && cluster_.table().is_reserved(child)) {
      fail_run("a sealed parent serves no strong read",
               fmt::format("partition {} has served one", parent.value()));
    }
  };
  caller_.call({caller_.any_node(random_)}, {"KV.AT", level, "GET", probe_key(main_, parent)},
               done);
}

void SplitLoad::on_iteration(const Server& server) {
  const auto* const newest = options_.split_ms > 0 ? cluster_.table().find(KeyspaceId()) : nullptr;
  if (newest == nullptr) {
    return;
  }
  if (newest->split != main_.split || newest->first_partition != main_.first_partition) {
    const auto before = std::exchange(main_, *newest);
    is_recovering_ ? void() : on_table(before);
  }
  if (awaits_outage_ && is_splitting(main_) && has_stored(server, children_[0])) {
    awaits_outage_ = false;
    cluster_.events().after({}, [this, &server] { begin_outage(server); });
  }
  const auto& run = options_;
  const std::chrono::microseconds hop(run.delay_min_us + run.delay_mean_us + run.disk_min_us +
                                      run.disk_mean_us);
  std::erase_if(aims_, [&](const Aim& aim) {
    if (!has_reached(aim, server)) {
      return false;
    }
    const auto mean = aim.step == SplitStep::kCopy ? 20 * hop : hop;
    cluster_.events().after(random_.chance(1, 3) ? Duration() : draw_exponential(random_, mean),
                            [this, aim] { strike(aim); });
    return true;
  });
}

void SplitLoad::on_table(const Keyspace& before) {
  const auto old_child = is_splitting(before) ? before.split->first_child : PartitionId();
  const auto new_child = is_splitting(main_) ? main_.split->first_child : PartitionId();
  if (cancelled_.contains(new_child) || cancelled_.contains(main_.first_partition) ||
      main_.former_layouts.size() < before.former_layouts.size()) {
    return fail_run("a split ends once", fmt::format("the table goes from '{}' to '{}'",
                                                     encode_splits(before), encode_splits(main_)));
  }
  if (old_child && old_child == main_.first_partition) {
    switched_at_ = cluster_.now();
    ++counts_["splits"];
    counts_["splits of children"] += before.former_layouts.empty() ? 0 : 1;
    counts_["splits of placed keyspaces"] += main_.is_placed() ? 1 : 0;
    counts_["splits without faults"] += is_calm() ? 1 : 0;
  } else if (old_child && old_child != new_child) {
    cancelled_.insert(old_child);
    aims_.clear();
    if (main_.split && main_.split->phase == SplitPhase::kCancelled) {
      on_cancelled(main_.split->reason);
    }
  }
  if (new_child && new_child != old_child) {
    on_attempt();
  } else if (new_child && main_.split->phase == SplitPhase::kCopy) {
    ++counts_["split holds abandoned"];
    if (is_calm()) {
      fail_run("a split causes no errors", "without faults, a hold has taken too long");
    }
  }
}

void SplitLoad::on_attempt() {
  children_ = {main_.split->first_child, main_.split->partitions};
  aims_.clear();
  const auto add = [this](std::uint64_t steps, bool cancels) {
    const auto step = static_cast<SplitStep>(random_.below(steps));
    aims_.push_back({step, caller_.any_node(random_), cancels});
  };
  awaits_outage_ = options_.split_outage_ms > 0;
  const bool may_cancel = ++attempts_ % 2 == 0 || !is_calm();
  if (may_cancel && random_.chance(bound_of(options_.split_cancel_percent), 100)) {
    add(std::to_underlying(SplitStep::kSwitch), true);
  }
  if (random_.chance(bound_of(options_.split_fault_percent), 100)) {
    for (auto faults = 1 + random_.below(3); faults > 0; --faults) {
      add(kSplitStepNames.size(), false);
    }
  }
}

void SplitLoad::on_cancelled(const std::string& reason) {
  ++counts_["splits cancelled by the controller"];
  if (is_calm()) {
    fail_run("a split without faults finishes", "it is cancelled: " + reason);
  }
}

bool SplitLoad::has_reached(const Aim& aim, const Server& server) const {
  const auto in_phase = [this](SplitPhase phase) {
    return main_.split && main_.split->phase == phase;
  };
  const auto any_child = [&](const auto& holds) {
    return server.id() == aim.node && std::any_of(children_.begin(), children_.end(), holds);
  };
  switch (aim.step) {
    case SplitStep::kCopy:
      return true;
    case SplitStep::kHold:
      return in_phase(SplitPhase::kHold);
    case SplitStep::kSeal:
      return in_phase(SplitPhase::kSeal);
    case SplitStep::kStored:
      return any_child([&](PartitionId id) { return has_stored(server, id); });
    case SplitStep::kSwitch:
      return main_.first_partition == children_[0];
    case SplitStep::kLoad:
      break;
  }
  return any_child([&](PartitionId id) { return server.node().group(id) != nullptr; });
}

void SplitLoad::strike(const Aim& aim) {
  if (aim.cancels) {
    return is_recovering_ || stopping_ ? void() : cancel();
  }
  std::vector victims{aim.node};
  if (const auto kind = random_.below(6); kind == 0) {
    victims = cluster_.nodes_in_service();
  } else if (kind < 4) {
    const auto& ids = cluster_.partitions();
    const auto id = kind == 1 ? kMetaPartition : ids[random_.below(ids.size())];
    victims = {cluster_.leader(id).value_or(aim.node)};
  }
  for (const auto node : victims) {
    Prng fault(random_.next());
    if (world_.nemesis().strike(node, fault)) {
      ++counts_[fmt::format("split faults {}", kSplitStepNames.at(std::to_underlying(aim.step)))];
    }
  }
}

// With five nodes and three replicas, the first parent keeps its leader, and group 0 has none.
void SplitLoad::begin_outage(const Server& stored) {
  const auto leader = cluster_.leader(main_.first_partition);
  if (!leader || is_recovering_ || cluster_.now() >= world_.faults_end()) {
    return;
  }
  ++counts_["split outages"];
  auto follower = stored.id() != *leader ? stored.id() : NodeId();
  for (const auto node : cluster_.nodes_in_service()) {
    if (!follower && node != *leader && cluster_.votes(node, main_.first_partition)) {
      follower = node;
    } else if (node != *leader && node != follower) {
      cluster_.freeze(node, true);
      cluster_.events().after(options_.split_outage_ms * 1ms,
                              [this, node] { cluster_.freeze(node, false); });
    }
  }
}

// The checks of these clients and faults assume that `main` keeps its first partitions.
void require_for_splits(Options& options) {
  if (options.split_ms > 0) {
    options.forwarding = options.placed != 0 ? 1 : options.forwarding;
    options.cluster_clients = options.pipeline_clients = options.scan_clients = 0;
    options.subscribers = options.corrupt_ms = options.unmount_ms = 0;
  }
}

void exclude_for_splits(Options& options) {
  options.split_calm = options.split_ms > 0 ? options.split_calm : 0;
  options.member_ms = options.split_calm != 0 ? 0 : options.member_ms;
}

}  // namespace

const LoadType kSplitLoad = {
    .require = require_for_splits, .exclude = exclude_for_splits, .create = create_load<SplitLoad>};

}  // namespace kvorum::sim
