#include "node/features/admission/key_limit.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <string>

#include "base/ascii.h"
#include "base/mutant.h"
#include "commands/arguments.h"
#include "model/calls.h"
#include "model/keys.h"
#include "model/transaction.h"
#include "node/base/version.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {
namespace {

bool may_create_keys(const CommandSpec& spec) {
  return spec.has(cmd::kDenyOom) && spec.behavior.growth != cmd::Growth::kMove &&
         spec.behavior.frees != cmd::Frees::kYes;
}

// The keys that a write creates if they are absent, and those that it deletes.
struct KeyChanges {
  void add(const Command& command) {
    if (is_once(command.op)) {
      add(decoded(command.args[0]));
    } else if (is_transaction(command.op)) {
      each_command(command, [this](const Command& inner) { return add(inner), true; });
    } else if (command.op == Op::kDel) {
      deleted.insert(command.args.begin(), command.args.end());
    } else if (command.op == Op::kFlush) {
      flushes = true;
    } else if (is_write(command.op) &&
               (!is_script(command) || KVORUM_MUTANT(kScriptRefusedInAdvance))) {
      add_write(command);
    }
  }

  void add_write(const Command& command) {
    using cmd::Growth;
    const auto& spec = cmd::spec_of(command);
    const auto growth = spec.behavior.growth;
    const bool creates = may_create_keys(spec) || is_script(command) ||
                         (spec.name == "xgroup" && same_word(command.args[0], "CREATE"));
    if (!creates || (command.op == Op::kSet && command.has(kIfPresent))) {
      return;
    }
    if (growth == Growth::kAllSources || growth == Growth::kLargestSource) {
      written.insert(command.args[0]);
    } else if (growth == Growth::kCopy || growth == Growth::kBitOp) {
      written.insert(command.args[1]);
    } else if (is_script(command) && !slot_of_any_key(command)) {
      written.emplace();  // stands for the keys that it does not declare
    } else {
      each_key(command, [this](ByteView key) { written.insert(key); });
    }
  }

  bool flushes = false;
  std::set<ByteView> written = {};
  std::set<ByteView> deleted = {};
};

std::string key_limit_remedy(const KeyPressure& pressure, const Keyspace* largest) {
  if (largest == nullptr) {
    return "; delete keys, or give the node more memory";
  }
  const auto cause = fmt::format(", and keyspace '{}' uses the most", largest->name);
  if (pressure.awaited) {
    return fmt::format(
        "{0}; it keeps expired and deleted keys until node {1} has seen them: bring node {1} back, "
        "or remove it with KV.MEMBERS REMOVE {1} FORCE",
        cause, pressure.awaited.value());
  }
  if (pressure.evicts) {
    return cause + "; it is evicting keys: try again, or give the node more memory";
  }
  return fmt::format("{}; delete keys there, {}or give the node more memory", cause,
                     largest->leaderless() ? "" : "give it a maxmemory and an eviction policy, ");
}

}  // namespace

KeyLimit::KeyLimit(const KeyMonitor::Deps& deps)
    : deps_(deps),
      monitor_(deps),
      gate_(deps.runtime, [this] { return is_reached_; }, Error{ErrorCode::kOom, {}}) {
  deps.cluster.query_router.add<KeyPressure>(monitor_);
  deps.cluster.keyspaces.on_create(std::bind_front(&KeyLimit::check_new_keyspace, this));
}

void KeyLimit::on_refreshed() {
  is_reached_ = !monitor_.full_nodes().empty();
  gate_.wake_all();
  if (deps_.runtime.has_woken()) {
    deps_.runtime.continue_at_once();
  }
}

KeyLimit::Verdict KeyLimit::verdict_on(const Keyspace& keyspace, PartitionId id) const {
  Verdict worst;
  for (const auto& [node, pressure] : monitor_.full_nodes()) {
    if (const Verdict one{pressure.admission(keyspace.id),
                          pressure.workers_reserve_used(pressure.is_largest(keyspace.id)), node};
        one.admission != KeyAdmission::kOpen && one.severity() > worst.severity() &&
        (monitor_.has_replica(node, keyspace, id) || KVORUM_MUTANT(kKeyLimitOfAnyNode))) {
      worst = one;
    }
  }
  return worst;
}

Error KeyLimit::refusal(const Keyspace& keyspace, NodeId node) const {
  const auto& pressure = monitor_.full_nodes().at(node);
  const auto* largest = pressure.largest.empty()
                            ? nullptr
                            : deps_.cluster.keyspaces.table().find(pressure.largest.front());
  return {ErrorCode::kOom,
          fmt::format("keyspace '{}' cannot add keys: node {} has filled its {} bytes of memory "
                      "for keys{}",
                      keyspace.name, node.value(), pressure.limit,
                      key_limit_remedy(pressure, largest))};
}

Result<void> KeyLimit::admit(const Keyspace& keyspace, const Command& write,
                             const std::function<ReserveClaim()>& claim) const {
  if (std::ranges::none_of(monitor_.full_nodes(), [&](const auto& full) {
        return full.second.admission(keyspace.id) > KeyAdmission::kWait;
      })) {
    return {};
  }
  KeyChanges changes;
  changes.add(write);
  Verdict full;
  std::size_t added = 0;
  for (const auto key : changes.written) {
    const auto verdict = verdict_on(keyspace, keyspace.partition_of(slot_of(key)));
    if (verdict.admission > KeyAdmission::kWait && !has_key(keyspace, key)) {
      full = verdict.severity() > full.severity() ? verdict : full;
      added += kv::Table::kKeyOverhead + key.size();
    }
  }
  if (added == 0 || changes.flushes) {
    return {};
  }
  std::size_t freed = 0;
  for (const auto key : changes.deleted) {
    // A leaderless key leaves a tombstone.
    if (!keyspace.leaderless() && !changes.written.contains(key) && has_key(keyspace, key)) {
      freed += kv::Table::kKeyOverhead + key.size();
    }
  }
  return added <= freed || full.reserve_used < claim().percent
             ? Result<void>()
             : std::unexpected(refusal(keyspace, full.node));
}

RequestPtr KeyLimit::admit(const Session& session, const Keyspace& keyspace,
                           const CommandSpec& spec, Args inner, Args args) {
  const auto& transaction = session.transaction;
  const bool may_add =
      transaction.is_open()
          ? spec.handler == Handler::kExec && transaction.writes
          : may_create_keys(spec) || (spec.has(cmd::kRunsScript) && !spec.has(cmd::kReadOnly));
  if (!may_add) {
    return nullptr;
  }
  const auto keys = cmd::key_range(spec.keys[0], inner.subspan(1));
  const auto id = keyspace.partition_of(keys.empty() ? transaction.slot().value_or(Slot())
                                                     : slot_of(keys.front()));
  const auto verdict = verdict_on(keyspace, id);
  if (verdict.admission != KeyAdmission::kWait) {
    return nullptr;
  }
  const auto must_wait = [this, id] {
    const auto* current = deps_.cluster.metadata.keyspace_of(id);
    return current != nullptr && verdict_on(*current, id).admission == KeyAdmission::kWait;
  };
  return gate_.hold(args, [error = refusal(keyspace, verdict.node)] { return error; }, must_wait);
}

bool KeyLimit::has_used(PartitionId id, unsigned percent) const {
  const auto* keyspace = is_reached_ ? deps_.cluster.metadata.keyspace_of(id) : nullptr;
  const auto verdict = keyspace != nullptr ? verdict_on(*keyspace, id) : Verdict();
  return verdict.admission == KeyAdmission::kRefused && verdict.reserve_used >= percent;
}

std::optional<Error> KeyLimit::refusal_at(PartitionId id, unsigned percent) const {
  if (!has_used(id, percent)) {
    return std::nullopt;
  }
  const auto& keyspace = *deps_.cluster.metadata.keyspace_of(id);
  return refusal(keyspace, verdict_on(keyspace, id).node);
}

// A new keyspace begins on all nodes.
Result<void> KeyLimit::check_new_keyspace(const Keyspace& keyspace) const {
  const auto bytes = keyspace.partitions * monitor_.empty_partition_bytes(keyspace);
  auto nodes = deps_.cluster.membership.connected_nodes();
  nodes.insert(nodes.begin(), deps_.runtime.self());
  for (const auto node : nodes) {
    if (const auto pressure = monitor_.pressure_of(node);
        pressure.limit != 0 && pressure.used + bytes >= pressure.limit) {
      return fail(ErrorCode::kOom,
                  "keyspace '{}' cannot be created: node {} has no room for its partitions in its "
                  "{} bytes of memory for keys; use fewer partitions, delete keys or keyspaces, or "
                  "give the node more memory",
                  keyspace.name, node.value(), pressure.limit);
    }
  }
  return {};
}

bool KeyLimit::has_key(const Keyspace& keyspace, ByteView key) const {
  const auto id = keyspace.partition_of(slot_of(key));
  if (keyspace.leaderless()) {
    const auto* table = deps_.leaderless.core().table(id);
    return table != nullptr && table->print(key) != 0;
  }
  const auto* partition = deps_.partitions.find(id);
  return partition != nullptr &&
         (partition->loader() != nullptr || partition->machine().seems_to_have(key));
}

}  // namespace kvorum::node
