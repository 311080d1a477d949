#include "sim/loads/merge/merge_replicas.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <tuple>

#include "base/codec.h"
#include "model/cluster/meta.h"
#include "sim/invariants/versions.h"

namespace kvorum::sim {
namespace {

double number_of(dynamo::ValueType type, ByteView value) {
  return type == dynamo::ValueType::kSet         ? 1
         : type == dynamo::ValueType::kSortedSet ? Reader(value).fixed<double>()
                                                 : std::strtod(Bytes(value).c_str(), nullptr);
}

std::string values_text(const ElementValues& values) {
  std::string text;
  for (const auto& [element, value] : values) {
    text += fmt::format(" '{}'={}", element.second, value);
  }
  return text;
}

// Empty if a member is older than lifetimes.
ElementValues values_at(const dynamo::MergeRecord& record, const MergeHistory& key, WallMs now) {
  if (key.type == dynamo::ValueType::kString) {
    const auto string = record.find({}, now).value_or(dynamo::ElementValue());
    const double number = (string.base ? number_of(key.type, *string.base) : 0) +
                          (string.sum ? string.sum->to_double() : 0);
    return {{{key.type, ""}, number}};
  }
  ElementValues members;
  bool has_lifetimes = true;
  record.read_at(now);
  record.each_entries([&](dynamo::ValueType, ByteView name, const dynamo::Entries& entries) {
    has_lifetimes = has_lifetimes && entries.front().lifetime.id != 0;
    if (record.find(name)) {
      members[{key.type, std::string(name)}] = 1;
    }
  });
  record.read_at({});
  return has_lifetimes ? members : ElementValues();
}

// Reads the string or set just before each of its deadlines, and after the last.
std::map<std::size_t, dynamo::EndTime> ends_shown_by(const dynamo::MergeRecord& record,
                                                     const MergeHistory& key) {
  std::map<std::size_t, dynamo::EndTime> ends;
  const auto read = [&](WallMs now, std::optional<WallMs> deadline) {
    const auto shown = key.writes_in(values_at(record, key, now)).value_or(WriteSet());
    for (std::size_t write = 0; write < key.writes.size(); ++write) {
      if (shown[write]) {
        ends[write] = dynamo::EndTime::at(deadline);
      }
    }
  };
  for (const WallMs deadline : record.deadlines()) {
    read(deadline + -1, deadline);
  }
  if (!record.deadline()) {
    read(WallMs(INT64_MAX), std::nullopt);
  }
  return ends;
}

ShownExpiry expiry_shown_by(const dynamo::MergeRecord& record, const MergeHistory& key) {
  ShownExpiry shown{
      record.type() != dynamo::ValueType::kNone, record.deadline(), record.stamp(), {}};
  if (key.type == dynamo::ValueType::kString || key.type == dynamo::ValueType::kSet) {
    shown.ends = ends_shown_by(record, key);
  }
  if (record.stamp() != HybridTime::at(record.stamp().wall())) {
    return shown;  // it may be ahead of its writer's clock, and equal to that of a concurrent
                   // EXPIRE
  }
  record.each_entries([&](dynamo::ValueType, ByteView, const dynamo::Entries& entries) {
    for (const auto& entry : entries) {
      if (entry.stamp == record.stamp() && dynamo::is_live(entries, entry)) {
        shown.last = entry.dot;
      }
    }
  });
  return shown;
}

// Whether one replica's resets have left offsets for two removed sequences of another replica.
bool has_needless_offset(const dynamo::Entries& entries) {
  std::map<std::pair<ReplicaId, ReplicaId>, Dot> sequences;
  return std::ranges::any_of(entries, [&](const dynamo::Entry& entry) {
    const auto is_its_total = [&entry](const dynamo::Entry& other) {
      return other.kind == dynamo::Entry::Kind::kTotal && other.first == entry.first;
    };
    return entry.kind == dynamo::Entry::Kind::kOffset &&
           std::ranges::none_of(entries, is_its_total) &&
           sequences.try_emplace({entry.dot.replica, entry.first.replica}, entry.first)
                   .first->second != entry.first;
  });
}

}  // namespace

void MergeReplicas::fail(const char* invariant, const std::string& why) {
  cluster_.fail(Failure::kSafety, invariant, why);
}

void MergeReplicas::on_start(const Server& server) {
  // A node that finds on its disk that it was fenced has dropped its data by now.
  begin_process(server, processes_[server.id()].disk == server.incarnation() &&
                            !Versions::is_fenced(server, server.id()));
}

void MergeReplicas::begin_process(const Server& server, bool same_disk) {
  auto& process = processes_[server.id()];
  const auto before = std::exchange(process.copies, {});
  process.disk = server.incarnation();
  process.replica = server.node().replica();
  lost_power_ = lost_power_ || server.power_failures() > 0;
  process.deltas_held = 0;
  process.tables.clear();
  if (!same_disk) {
    given_up_.erase(server.id());
  }
  inspect(server);
  for (const auto& [key, copy] : before) {
    lost_copy_ = lost_copy_ || !same_disk || !process.copies.contains(key);
  }
  note_losses();
}

void MergeReplicas::on_retired(const Server& server) {
  lost_copy_ = true;
  processes_[server.id()].copies.clear();
  note_losses();
}

void MergeReplicas::on_iteration(const Server& server) {
  auto& process = processes_[server.id()];
  if (process.replica != server.node().replica()) {
    return begin_process(server, false);  // it was fenced
  }
  const auto* metadata = server.node().machine(kMetaPartition);
  if (metadata != nullptr &&
      std::exchange(process.metadata, metadata->applied()) != metadata->applied()) {
    note_metadata(server);
  }
  inspect(server);
}

void MergeReplicas::note_metadata(const Server& server) {
  const auto before = given_up_.size();
  for (const auto& [node, process] : processes_) {
    if (Versions::is_fenced(server, node)) {
      given_up_.insert(node);
    }
  }
  for (const auto& keyspace : cluster_.table().keyspaces) {
    if (keyspace.conflict != Conflict::kMerge) {
      continue;
    }
    const auto& placement = keyspace.placement;
    given_up_.insert(placement.skipped.begin(), placement.skipped.end());
    fewest_replicas_ = std::min<std::size_t>(fewest_replicas_, keyspace.n);
    for (const auto* sets : {&placement.replicas, &placement.others}) {
      for (const auto& set : *sets) {
        fewest_replicas_ = std::min(fewest_replicas_, set.size());
      }
    }
  }
  if (given_up_.size() > before) {
    lost_copy_ = true;
    note_losses();
  }
}

void MergeReplicas::inspect(const Server& server) {
  auto& process = processes_[server.id()];
  const auto& core = *server.node().leaderless();
  for (const auto& keyspace : cluster_.table().keyspaces) {
    for (std::uint32_t i = 0; keyspace.conflict == Conflict::kMerge && i < keyspace.partitions;
         ++i) {
      const PartitionId partition(keyspace.first_partition.value() + i);
      const auto* table = core.table(partition);
      if (table == nullptr) {
        const auto is_in_it = [&](const auto& copy) {
          return keys_[copy.first].partition == partition;
        };
        if (process.tables.erase(partition) > 0 && std::erase_if(process.copies, is_in_it) > 0) {
          lost_copy_ = true;
          note_losses();
        }
        continue;
      }
      const std::pair state(table->digest(), table->cold());
      const auto [known, is_new] = process.tables.try_emplace(partition, state);
      if (std::exchange(known->second, state) == state && !is_new) {
        continue;
      }
      for (std::size_t key = 0; key < keys_.size(); ++key) {
        if (keys_[key].partition == partition) {
          inspect_key(server.id(), key, *table);
        }
      }
      const auto held = core.stats().deltas_held;
      counts_["merge deltas held"] +=
          held - std::min(held, std::exchange(process.deltas_held, held));
    }
  }
}

// Includes the values and types that have lost a conflict, because they may still reappear.
ElementValues MergeReplicas::values_of(const dynamo::MergeRecord& record, std::size_t key) {
  ElementValues values;
  record.each_entries([&](dynamo::ValueType type, ByteView name, const dynamo::Entries& entries) {
    const auto value = dynamo::value_of(entries);
    if (!value &&
        std::ranges::count(entries, dynamo::Entry::Kind::kValue, &dynamo::Entry::kind) == 0) {
      return;
    }
    auto& total = values[{type, std::string(name)}] =
        value && value->sum ? value->sum->to_double() : 0;
    for (const auto& entry : entries) {
      if (entry.kind == dynamo::Entry::Kind::kValue) {
        total += number_of(type, entry.value);
      } else if (entry.kind == dynamo::Entry::Kind::kTotal &&
                 entry.dot.replica != entry.first.replica) {
        folded_keys_.insert(key);
      }
    }
  });
  return values;
}

void MergeReplicas::check_entries(NodeId node, MergeHistory& key,
                                  const dynamo::MergeRecord& record) {
  counts_["merge records with several deadlines"] += record.expires_in_parts() ? 1 : 0;
  record.each_entries([&](dynamo::ValueType type, ByteView name, const dynamo::Entries& entries) {
    const auto where = [&] {
      return fmt::format("'{}' of {} at node {}", name, key.title(), node.value());
    };
    for (const auto& entry : entries) {
      key.entry_dots.insert(entry.dot);
      if (entry.kind == dynamo::Entry::Kind::kValue) {
        key.value_stamps.try_emplace(entry.dot, entry.stamp);
      }
    }
    if (has_needless_offset(entries)) {
      fail("resets do not grow a counter", where() + " has an obsolete offset");
    }
    const auto shown = type == record.type() ? record.find(name) : std::nullopt;
    if (!shown || !shown->base) {
      return;
    }
    const auto last = std::ranges::max_element(entries, {}, [](const dynamo::Entry& entry) {
      return std::tuple(entry.kind == dynamo::Entry::Kind::kValue, entry.stamp, entry.dot);
    });
    if (last->value != *shown->base) {
      fail("the last writer wins", where() + " shows an earlier value");
    }
  });
}

void MergeReplicas::inspect_key(NodeId node, std::size_t index, const dynamo::Table& table) {
  auto& key = keys_[index];
  auto& process = processes_[node];
  auto& copy = process.copies[index];
  const auto item = table.item(key.name);
  if (std::exchange(copy.print, item.print) == item.print && (copy.shown || item.cold)) {
    return;
  }
  const auto before =
      std::exchange(copy.context, item.print == 0 ? dynamo::Context() : table.context_of(item));
  for (const auto& [replica, counter] : before.seen()) {
    if (copy.context.of(replica) < counter && !key.forgotten.covers(Dot{replica, counter})) {
      key.forgotten.add({replica, counter});
      ++counts_[copy.context.empty() ? "merge dots dropped with keys" : "merge replicas forgotten"];
    }
  }
  copy.covered.merge(copy.context);
  process.ever_covered[index].merge(copy.context);
  const auto previous = std::exchange(copy.shown, std::nullopt);
  if (item.cold) {
    return;
  }
  dynamo::MergeRecord scratch;
  const auto& record = table.record(key.name, scratch);
  record.read_at({});
  const auto values = values_of(record, index);
  check_entries(node, key, record);
  copy.shown = key.writes_in(values);
  if (!copy.shown) {
    return fail("a write counts once",
                fmt::format("node {} has{} in {}", node.value(), values_text(values), key.title()));
  }
  if (const auto back = *copy.shown & copy.shown_before & ~previous.value_or(*copy.shown);
      back.any()) {
    return fail(
        "what is gone stays gone",
        fmt::format("{} is back in {} at node {}", key.describe(back), key.title(), node.value()));
  }
  copy.shown_before |= *copy.shown;
  auto& observation = key.observations.emplace_back();
  observation.who = fmt::format("node {}", node.value());
  observation.at = cluster_.now();
  observation.shown = *copy.shown;
  observation.context = copy.context;
  observation.expiry = expiry_shown_by(record, key);
  observation.shown_before = copy.shown_before;
}

void MergeReplicas::note_losses() {
  for (std::size_t key = 0; key < keys_.size(); ++key) {
    for (std::size_t write = 0; write < keys_[key].writes.size(); ++write) {
      note_loss(key, write);
    }
  }
}

void MergeReplicas::note_loss(std::size_t key, std::size_t index) {
  auto& history = keys_[key];
  auto& write = history.writes[index];
  const auto* keyspace = cluster_.table().find(ByteView(history.keyspace));
  const auto has_it = [&](const auto& process) {
    const auto copy = process.second.copies.find(key);
    return copy != process.second.copies.end() && !given_up_.contains(process.first) &&
           (keyspace == nullptr ||
            !Versions::is_filling(*keyspace, history.partition, process.first)) &&
           (copy->second.covered.covers(write.dot) || copy->second.shown_before[index]);
  };
  // A forgotten write was on the disks of all replicas, so no crash can take it.
  const bool is_stable = !lost_copy_ && history.forgotten.covers(write.dot);
  if (!write.is_binding() || is_stable || std::ranges::any_of(processes_, has_it)) {
    return;
  }
  write.lost = true;
  ++counts_["merge writes lost"];
  if ((history.fsync || !lost_power_) && write.replicas > 0 && !lost_copy_) {
    fail("durable acknowledgements", fmt::format("no disk is lost, but no replica has {} of {}",
                                                 write.command, history.title()));
  }
}

void MergeReplicas::on_acknowledged(std::size_t key, std::size_t write, Share share) {
  const auto& acknowledged = keys_[key].writes[write];
  const auto has_had_it = [&](const auto& process) {
    const auto context = process.second.ever_covered.find(key);
    return context != process.second.ever_covered.end() && context->second.covers(acknowledged.dot);
  };
  const auto w = acknowledged.replicas;
  const auto replicas = std::ranges::count_if(processes_, has_had_it);
  if (std::cmp_less(replicas, std::min(w, quorum_of(w, share, fewest_replicas_)))) {
    fail("W replicas have it",
         fmt::format("{} of {} is acknowledged with w={}; {} replicas have seen it",
                     acknowledged.command, keys_[key].title(), w, replicas));
  }
  const auto& stamps = keys_[key].value_stamps;
  if (const auto stamp = stamps.find(acknowledged.dot); stamp != stamps.end()) {
    cluster_.timestamps().on_acknowledged(acknowledged.dot.replica.node, stamp->second,
                                          acknowledged.sent, cluster_.now());
  }
  note_loss(key, write);
}

void MergeReplicas::check_equal(std::size_t key) {
  auto& history = keys_[key];
  std::optional<WriteSet> first;
  for (const auto& [node, process] : processes_) {
    const auto copy = process.copies.find(key);
    if (copy == process.copies.end() || !copy->second.shown) {
      continue;
    }
    auto& observation = history.observations.emplace_back();
    observation.who = fmt::format("node {}", node.value());
    observation.at = cluster_.now();
    observation.shown = *copy->second.shown;
    observation.shown_before = copy->second.shown_before;
    observation.required.set();
    first = first.value_or(observation.shown);
    if (*first != observation.shown && !history.expires()) {
      fail("replicas are equal", fmt::format("{} has {} of {}, and another replica has {}",
                                             observation.who, history.describe(observation.shown),
                                             history.title(), history.describe(*first)));
    }
  }
}

std::map<std::string, std::uint64_t> MergeReplicas::counts() const {
  auto counts = counts_;
  counts["merge keys folded"] = folded_keys_.size();
  return counts;
}

}  // namespace kvorum::sim
