#include "node/features/backup/restorer.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <functional>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"
#include "dynamo/merge/record.h"
#include "dynamo/records/version.h"
#include "model/cluster/meta.h"
#include "model/keyspaces/partitions.h"
#include "node/base/auth/cluster_password.h"
#include "node/base/cluster/forming.h"
#include "node/base/cluster/metadata.h"
#include "node/base/cluster/version_marker.h"
#include "node/replication/leaderless/merge_values.h"
#include "node/replication/ordered/applied_state.h"

namespace kvorum::node {
namespace {

// The other keys of group 0 describe the old cluster's nodes.
constexpr std::array kRestoredKeys = {kUsersRowKey, kSettingsRowKey, kVersionRowKey};
constexpr ClientId kRestoreClient{1};

class Unobserved final : public kv::Observer {
  ReplyWriter& before(ClientId, std::uint64_t, const Command&) override { return no_reply_; }
  void after(ClientId, std::uint64_t, LogPosition, Version) override {}
  void refused(ClientId, std::uint64_t) override {}

  NoReply no_reply_;
};

void apply_next(kv::Machine& machine, const std::vector<Command>& commands) {
  Bytes body;
  for (const auto& command : commands) {
    encode(command, body);
  }
  Bytes run;
  encode(
      RunHead{kRestoreClient, machine.next_of(kRestoreClient),
              static_cast<std::uint32_t>(commands.size()), static_cast<std::uint32_t>(body.size())},
      run);
  Unobserved nobody;
  machine.apply({machine.applied_term(), machine.applied().next(), EntryType::kCommands,
                 machine.log_time(), share(run + body)},
                nobody);
}

}  // namespace

Restorer::Restorer(std::vector<NodeId> members, std::map<NodeId, store::Store*> stores,
                   PartitionPlan plan, kv::Divider::OnProgress on_progress)
    : members_(std::move(members)),
      stores_(std::move(stores)),
      plan_(std::move(plan)),
      on_progress_(std::move(on_progress)),
      checker_(std::bind_front(&Restorer::write_partition, this)) {}

Result<void> Restorer::add(const BackupFrame& frame) {
  if (auto checked = checker_.add(frame); !checked) {
    return checked;
  }
  if (const auto* header = std::get_if<BackupHeader>(&frame)) {
    return begin(*header);
  }
  if (const auto* partition = std::get_if<BackupPartition>(&frame)) {
    begin_partition(*partition);
  }
  const auto* records = std::get_if<BackupRecords>(&frame);
  return records != nullptr ? write_records(*records) : Result<void>();
}

Result<void> Restorer::begin(const BackupHeader& header) {
  header_ = header;
  header_.keyspaces.members = {};
  plan_.apply(header_.keyspaces);
  for (auto& keyspace : header_.keyspaces.keyspaces) {
    keyspace.disks.clear();
    keyspace.voters.clear();
    keyspace.learners.clear();
    keyspace.split.reset();
    keyspace.transition.reset();  // all nodes start with the same table and the same records
    if (keyspace.leaderless()) {
      fit_replicas(keyspace);
    } else if (keyspace.is_placed()) {
      fit_placement(keyspace);
    }
    fit_levels(keyspace);
  }
  store::Batch batch;
  batch.operations.push_back(put_restoring(true));
  add_version_marker(std::max(header.cluster_version, kOldestVersion), batch);
  return write(batch, members_);
}

// A keyspace that was on every node of a small cluster gets the default number of replicas.
void Restorer::fit_replicas(Keyspace& keyspace) {
  const auto wanted =
      std::max(std::exchange(keyspace.placement, {}).wanted_n,
               keyspace.n == header_.nodes ? std::max(keyspace.n, Keyspace().n) : keyspace.n);
  const auto n = static_cast<std::uint8_t>(std::min<std::size_t>(wanted, members_.size()));
  if (n != keyspace.n) {
    const auto before = fmt::format("n={} w={} r={}", keyspace.n, keyspace.w, keyspace.r);
    keyspace.n = n;
    keyspace.w = std::min(keyspace.w, n);
    keyspace.r = std::min(keyspace.r, n);
    changes_.push_back(fmt::format("keyspace '{}' has n={} w={} r={} instead of {}", keyspace.name,
                                   n, keyspace.w, keyspace.r, before));
  }
}

// The hosts and zones are not known yet, so the cluster plans the placement again when it starts.
void Restorer::fit_placement(Keyspace& keyspace) {
  auto& placement = keyspace.placement;
  const auto wanted = std::exchange(placement, {}).wanted_n;
  const auto n = std::min<std::size_t>(wanted, members_.size());
  if (n < kMinPlacedReplicas) {
    changes_.push_back(fmt::format("keyspace '{}' is on all nodes instead of having replicas={}",
                                   keyspace.name, wanted));
    return;
  }
  if (n < wanted) {
    changes_.push_back(
        fmt::format("keyspace '{}' has replicas={} instead of {}", keyspace.name, n, wanted));
  }
  placement.number = placement.complete = 1;
  placement.wanted_n = static_cast<std::uint8_t>(n);
  placement.replicas.resize(keyspace.partitions);
  for (auto& set : placement.replicas) {
    while (set.size() < n) {
      set.push_back(members_[placed_replicas_++ % members_.size()]);
    }
    std::ranges::sort(set);
  }
}

raft::Config Restorer::configuration_of(PartitionId id) const {
  for (const auto& keyspace : header_.keyspaces.keyspaces) {
    if (keyspace.is_placed() && keyspace.has(id)) {
      return {keyspace.replicas(id, members_), {}, {}, {}, keyspace.placement.number};
    }
  }
  return first_configuration(members_, nullptr);
}

std::vector<NodeId> Restorer::holders_of(PartitionId id) const {
  const auto config = configuration_of(id);
  return config.placement != 0 ? config.voters : members_;
}

// Lowers the counts that the keyspace's policies name to its number of replicas. In an ordered
// keyspace, it omits those above a majority, because r=1 would mean a stale read.
void Restorer::fit_levels(Keyspace& keyspace) {
  const auto majority = std::min(members_.size(), kMaxVoters) / 2 + 1;
  const auto fit_count = [&](std::uint8_t count) -> std::uint8_t {
    if (keyspace.leaderless()) {
      return std::min(count, keyspace.n);
    }
    return count > majority ? std::uint8_t{0} : count;
  };
  const auto fit = [&](const Level& level) {
    auto fitted = level;
    fitted.w = fit_count(level.w);
    fitted.r = fit_count(level.r);
    if (fitted != level) {
      changes_.push_back(fmt::format("keyspace '{}' has a policy with the level {} instead of {}",
                                     keyspace.name, to_string(fitted), to_string(level)));
    }
    return fitted;
  };
  if (keyspace.level) {
    keyspace.level = fit(*keyspace.level);
  }
  const auto before = keyspace.prefixes;
  for (const auto& policy : before.all()) {
    keyspace.prefixes.set(policy.prefix, fit(policy.level));
  }
}

void Restorer::begin_partition(const BackupPartition& partition) {
  generation_ = partition.record.generation;
  divider_.reset();
  if (const auto division = plan_.division_of(partition.id)) {
    std::vector<store::Store*> stores;
    stores.reserve(stores_.size());
    for (const auto& [node, store] : stores_) {
      stores.push_back(store);
    }
    divider_.emplace(
        *division, generation_, std::move(stores), [this](std::size_t i, PartitionId child) {
          return has_node(holders_of(child),
                          std::next(stores_.begin(), static_cast<std::ptrdiff_t>(i))->first);
        });
  }
}

Result<void> Restorer::write_records(const BackupRecords& records) {
  for (const auto& keyspace : header_.keyspaces.keyspaces) {
    if (keyspace.leaderless() && keyspace.has(records.partition)) {
      return KVORUM_MUTANT(kRestoreOrderedOnly) ? Result<void>()
                                                : write_leaderless(keyspace, records);
    }
  }
  if (divider_) {
    Result<void> added;
    each_record(records.records, [&](ByteView key, ByteView value) {
      added = divider_->add(key, value);
      return added.has_value();
    });
    return added;
  }
  store::RowChanges changes;
  changes.reserve(records.records.size());
  each_record(records.records, [&changes](ByteView key, ByteView value) {
    changes.put(key, value);
    return true;
  });
  store::Batch batch;
  batch.operations.emplace_back(
      store::ChangeRows{records.partition, generation_, std::move(changes), store::Staging::kNext});
  return write(batch, holders_of(records.partition));
}

// The old versions name replicas that no longer exist. The new ones are those of an earlier
// incarnation of the partition's first replica, whose writes all replicas have.
Result<void> Restorer::write_leaderless(const Keyspace& keyspace, const BackupRecords& records) {
  const auto replicas = keyspace.replicas(records.partition, members_);
  const ReplicaId origin{replicas.front(), Incarnation(header_.id)};
  store::RowChanges changes;
  Bytes encoded;
  auto& digest = leaderless_digests_[records.partition];
  each_record(records.records, [&](ByteView key, ByteView value) {
    Reader reader(value);
    dynamo::Row row;
    decode(reader, row);
    if (keyspace.conflict == Conflict::kMerge) {
      dynamo::MergeRecord record;
      CHECK(record.load(row), "BackupChecker has validated it");
      record.flatten({origin, ++last_dot_}, [](const auto& sketch) { return text_of(sketch); });
      record.to_row(row);
    } else {
      row.context.clear();
      for (auto& sibling : row.siblings) {
        sibling.dot = {origin, ++last_dot_};
        row.context.add(sibling.dot);
      }
    }
    encoded.clear();
    encode(row, encoded);
    changes.put(key, encoded);
    if (!row.context.empty() || !row.siblings.empty()) {  // a table holds no empty record
      digest.digest += dynamo::fingerprint(key, row);
    }
    return true;
  });
  store::Batch batch;
  batch.operations.emplace_back(
      store::ChangeRows{records.partition, keyspace.generation, std::move(changes)});
  digest.generation = keyspace.generation;
  batch.operations.push_back(put_table_digest(records.partition, digest));
  return write(batch, replicas);
}

Result<void> Restorer::write_partition(const BackupPartition& partition, kv::Machine& machine) {
  if (divider_) {
    return write_children(*divider_, partition.record);
  }
  store::Batch batch;
  if (partition.id == kMetaPartition) {
    rewrite_metadata(machine);
    // So the new configuration's `requirepass` counts as an edit of the current one, and applies.
    batch.operations.push_back(put_password_setting(
        decode_cluster_password(machine.get(kPasswordKey).value_or(Bytes())).value_or(Bytes())));
  }
  machine.mark_restored();
  machine.take_dirty(raft::encode(configuration_of(partition.id)), batch, true);
  add_empty_log(partition.id, machine.applied(), machine.applied_term(), batch);
  return write(batch, holders_of(partition.id));
}

// Each child continues with its parent's record, so the versions of its keys keep rising.
Result<void> Restorer::write_children(kv::Divider& divider, kv::Machine::Record record) {
  auto written = divider.finish(on_progress_);
  for (const auto child : divider.children()) {
    record.config = raft::encode(configuration_of(child));
    record.digest = divider.digest_of(child, record.log_time);
    store::Batch batch;
    begin_partition_at(child, record, batch);
    written = written.and_then([&] { return write(batch, holders_of(child)); });
  }
  return written;
}

void Restorer::rewrite_metadata(kv::Machine& group0) const {
  std::vector<Bytes> obsolete;
  const bool has_users = group0.get(kUsersRowKey).has_value();
  group0.each([&](ByteView key, ByteView) {
    if (std::ranges::count(kRestoredKeys, key) == 0 && (key != kPasswordKey || has_users)) {
      obsolete.emplace_back(key);
    }
  });
  const auto keyspaces = encode(header_.keyspaces);
  const auto origin = encode(Origin{plan_.origin_id(header_.id), group0.applied().next()});
  const Command set{.op = Op::kMSet, .args = {kKeyspacesRowKey, keyspaces, kOriginRowKey, origin}};
  apply_next(group0, {{.op = Op::kDel, .args = {obsolete.begin(), obsolete.end()}}, set});
}

Result<void> Restorer::finish() {
  dynamo::CutWrite cut;
  for (const auto node : members_) {
    if (last_dot_ > 0) {
      cut.known.add({{node, Incarnation(header_.id)}, last_dot_});
    }
  }
  store::Batch batch;
  for (const auto& keyspace : header_.keyspaces.keyspaces) {
    for (const auto id : partitions_of(keyspace)) {
      if (keyspace.leaderless()) {
        cut.partition = id;
        cut.generation = keyspace.generation;
        batch.operations.push_back(put_cut(cut));
      }
    }
  }
  batch.operations.push_back(put_keyspaces(header_.keyspaces));
  batch.operations.push_back(put_restoring(false));
  batch.sync = true;
  return write(batch, members_);
}

Result<void> Restorer::write(const store::Batch& batch, const std::vector<NodeId>& nodes) {
  for (const auto node : nodes) {
    if (const auto store = stores_.find(node); store != stores_.end()) {
      if (auto written = store->second->write({&batch}); !written) {
        return written;
      }
    }
  }
  return {};
}

}  // namespace kvorum::node
