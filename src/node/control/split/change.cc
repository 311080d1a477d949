#include "node/control/split/change.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <utility>

#include "base/ascii.h"
#include "node/base/cluster/metadata_group.h"
#include "node/base/version.h"
#include "node/control/members/member_plan.h"
#include "node/control/planning/replica_moves.h"

namespace kvorum::node {
namespace {

constexpr FeatureVersion kSplitsSince(22);

std::optional<SplitChange::Action> parse_split_action(Args args) {
  using enum SplitChange::Action;
  const auto word = args.size() > 3 ? upper(args[3]) : Bytes();
  if (word == "PLAN") {
    return kPlan;
  }
  if (word == "START" && args.size() == 5 && same_word(args[4], "FORCE")) {
    return kForceStart;
  }
  if ((word == "START" || word == "CANCEL") && args.size() == 4) {
    return word == "START" ? kStart : kCancel;
  }
  return std::nullopt;
}

}  // namespace

Result<RequestPtr> SplitChange::make(const Sources& sources, Args args) {
  if (!sources.cluster.version.allows(kSplitsSince)) {
    return fail(ErrorCode::kRefused,
                "a split needs cluster version {}; upgrade and start all nodes",
                kSplitsSince.number());
  }
  const auto action = parse_split_action(args);
  if (!action) {
    return fail(ErrorCode::kSyntax,
                "syntax error; try KV.KEYSPACE SPLIT name PLAN partitions=N [scope=S] | "
                "START [FORCE] | CANCEL");
  }
  return std::make_unique<SplitChange>(sources, *action, args);
}

Result<void> SplitChange::start(Session& session, const Command& /*command*/) {
  const auto& known = deps_.metadata.keyspaces();
  const auto* const found = known.find(ByteView(keyspace_));
  if (found == nullptr) {
    return fail(ErrorCode::kNoKeyspace);
  }
  auto table = known;
  store_founders(table, deps_.membership);
  auto& keyspace = *std::ranges::find(table.keyspaces, found->id, &Keyspace::id);
  return change(table, keyspace).transform([&] {
    const TableUpdate update(known, table);
    propose(session, update.command(), table.version);
  });
}

Result<void> SplitChange::change(KeyspaceTable& table, Keyspace& keyspace) const {
  auto& split = keyspace.split;
  if (split && split->is_running() && action_ != Action::kCancel) {
    return fail(ErrorCode::kGeneric, "keyspace '{}' is already being split", keyspace.name);
  }
  if (action_ == Action::kPlan) {
    const std::vector<ByteView> options(options_.begin(), options_.end());
    return parse_split(keyspace, options).transform([&](Split&& planned) {
      planned.plan = table.version + 1;
      split = std::move(planned);
    });
  }
  if (!split) {
    return fail(ErrorCode::kGeneric,
                "keyspace '{0}' has no plan; make one with KV.KEYSPACE SPLIT {0} PLAN",
                keyspace.name);
  }
  if (action_ == Action::kCancel) {
    split.reset();
    return {};
  }
  return check_possible(table, keyspace)
      .and_then(
          [&] { return action_ == Action::kStart ? check_advisable(keyspace) : Result<void>(); })
      .transform([&] {
        split->phase = SplitPhase::kCopy;
        split->reason.clear();
        split->members = std::max<std::uint64_t>(table.members.version, 1);  // a new list gets 1
        split->placement = keyspace.placement.number;
        split->first_child = table.next_partition;
        table.next_partition = PartitionId(table.next_partition.value() + split->partitions);
      });
}

Result<void> SplitChange::check_possible(const KeyspaceTable& table,
                                         const Keyspace& keyspace) const {
  for (const auto node : deps_.membership.nodes()) {
    if (!sources_.cluster.peer_health.is_reachable(node)) {
      return fail(ErrorCode::kNoQuorum,
                  "a split needs every member, and node {} is unreachable; nothing was done",
                  node.value());
    }
  }
  if (is_changing(table)) {
    return fail(ErrorCode::kRefused,
                "members or replicas are changing; wait for that with kvorum members wait");
  }
  for (const auto& [node, report] : sources_.reports.of(keyspace)) {
    if (report.has_feed) {
      return fail(ErrorCode::kRefused,
                  "keyspace '{}' has a change feed, which cannot be split; remove it with "
                  "KV.FEED DROP",
                  keyspace.name);
    }
  }
  return {};
}

Result<void> SplitChange::check_advisable(const Keyspace& keyspace) const {
  const auto refusal = [](ByteView why) {
    return fail(ErrorCode::kRefused, "{}. START FORCE overrides this check", why);
  };
  const auto counts = sources_.counts.of(*keyspace.split);
  if (const auto total = counts.refused.total(); total != 0) {
    return refusal(fmt::format(
        "commands that would have failed with CROSSSLOT after the split: {}, most recently {}. "
        "Give their keys one hash tag, and repeat PLAN to count again",
        total, counts.refused.last));
  }
  if (counts.age < PlanCounts::kMinAge) {
    return refusal(fmt::format("the plan has counted commands for only {} of {} seconds",
                               counts.age / 1s, PlanCounts::kMinAge / 1s));
  }
  const auto reports = sources_.reports.of(keyspace);
  for (const auto node : deps_.membership.nodes()) {
    const auto report = reports.find(node);
    if (report == reports.end()) {
      return refusal(fmt::format("node {} has not reported its counts", node.value()));
    }
    if (report->second.keys > kMaxKeys) {
      return refusal(fmt::format(
          "node {} holds {} of the keys, and with more than {} clients may time out at the switch",
          node.value(), report->second.keys, kMaxKeys));
    }
  }
  return {};
}

void SplitChange::reply(Session& session) {
  deps_.queries.take(session.id);
  deps_.sessions.reply(session).status("OK");
}

}  // namespace kvorum::node
