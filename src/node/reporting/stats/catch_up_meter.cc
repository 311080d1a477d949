#include "node/reporting/stats/catch_up_meter.h"

#include <algorithm>

#include "dynamo/records/table.h"
#include "health/catch_ups.h"
#include "model/keyspaces/partitions.h"
#include "node/replication/ordered/integrity/integrity_message.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {
namespace {

constexpr Duration kCatchUpSampleInterval = 1s;
constexpr Duration kShortestCatchUp = 2s;  // a healthy follower can lag for a moment
constexpr Duration kCatchUpRateWindow = 5s;

// Estimates the encoded size of all records.
std::uint64_t transfer_bytes_of(const dynamo::Table& table) {
  constexpr std::size_t kMemoryOverhead = 28;  // per record
  constexpr std::size_t kSampleSize = 4;       // at least, on average
  const auto resident =
      table.row_bytes() - std::min(table.row_bytes(), kMemoryOverhead * table.rows());
  if (table.cold() == 0) {
    return resident;
  }
  dynamo::Range range;
  for (auto cold = table.cold() / dynamo::Table::kFanOut;
       cold >= kSampleSize && range.level < dynamo::Table::kDepth; cold /= dynamo::Table::kFanOut) {
    ++range.level;
  }
  std::uint64_t count = 0;
  std::uint64_t bytes = 0;
  for (const auto& print : table.prints(range)) {
    table.each_of(print.hash, [&](const dynamo::Table::Item& item) {
      count += item.cold ? 1 : 0;
      bytes += item.cold ? item.bytes : 0;
    });
  }
  return resident + table.cold() * (bytes / std::max<std::uint64_t>(count, 1));
}

// The nodes that get their first copy of the i-th partition.
std::vector<NodeId> move_receivers(const Keyspace& keyspace, std::size_t i) {
  const auto& placement = keyspace.placement;
  if (placement.phase != MovePhase::kCopy) {
    return {};
  }
  if (!keyspace.leaderless()) {
    return placement.holders(i, Residence::kArriving);
  }
  auto nodes = placement.others[i];
  std::erase_if(nodes, [&](NodeId node) {
    return has_node(placement.replicas[i], node) || has_node(placement.skipped, node);
  });
  return nodes;
}

std::optional<Index> match_of_follower(const Partition& partition, NodeId follower) {
  const auto followers = partition.raft().progress();
  const auto found = std::ranges::find(followers, follower, &raft::Progress::node);
  return found == followers.end() ? std::nullopt : std::optional(found->match);
}

}  // namespace

void CatchUpMeter::Stream::on_chunk(std::uint64_t transfer_id, std::uint64_t chunk, bool is_last,
                                    std::size_t bytes) {
  // About what a sender has in flight. Starting over and over for a deaf receiver is no progress.
  constexpr std::uint64_t kMaxRepeated = std::uint64_t{8} << 20;
  if (std::exchange(transfer, transfer_id) != transfer_id || next_chunk == 0) {
    repeated = std::min(std::max(repeated, done), kMaxRepeated);
    done = next_chunk = 0;
  }
  if (chunk >= next_chunk) {
    next_chunk = chunk + 1;
    has_last_chunk = is_last;
    done += bytes;
    unsampled += done > repeated ? bytes : 0;
  }
}

void CatchUpMeter::Stream::on_entries(const raft::Message& append) {
  position = std::min(position.value_or(append.log_index), append.log_index);
  entries += append.entries.size();
  for (const auto& entry : append.entries) {
    entry_bytes += entry.byte_size();
  }
}

void CatchUpMeter::Stream::advance(std::uint64_t bytes) {
  done += bytes;
  unsampled += bytes;
}

std::uint64_t CatchUpMeter::Stream::chunk_bytes_left(std::uint64_t estimate) const {
  return has_last_chunk ? 0 : status::unfinished_total(done, estimate) - done;
}

void CatchUpMeter::observe(const Output& out) {
  if (!deps_.runtime.options().resource_usage) {
    return;  // such a node reports no vitals
  }
  for (const auto& [partition, message] : out.messages) {
    if (message.is_bulk || message.type == raft::MessageType::kSnapshot) {
      on_raft(partition, message);
    }
  }
  for (const auto& query : out.queries) {
    if (const auto chunk = query.is_bulk ? integrity_message(query) : std::nullopt) {
      auto& repair = stream({query.partitions.front(), query.to, Channel::kRepair});
      repair.sent_at = deps_.runtime.now().mono;
      repair.on_chunk(chunk->transfer, chunk->chunk, chunk->last, chunk->data.size());
    }
  }
  for (const auto& message : out.leaderless) {
    if (message.is_bulk() && is_arriving(message.partition, message.to)) {
      stream({message.partition, message.to, Channel::kLeaderless})
          .advance(message.rows.bytes().size());
    }
  }
}

const std::vector<status::CatchUpProgress>& CatchUpMeter::report() {
  if (const auto now = deps_.runtime.now().mono; now - sampled_at_ >= kCatchUpSampleInterval) {
    sampled_at_ = now;
    add_moves();
    add_loads();
    sample();
  }
  return report_;
}

CatchUpMeter::Stream& CatchUpMeter::stream(const StreamId& id) {
  const auto [found, is_new] = streams_.try_emplace(id);
  if (is_new) {
    found->second.begun = deps_.runtime.now().mono;
    found->second.is_move = is_arriving(id.partition, id.receiver);
  }
  return found->second;
}

void CatchUpMeter::on_raft(PartitionId partition, const raft::Message& message) {
  auto& sent = stream({partition, message.to, Channel::kRaft});
  if (message.type == raft::MessageType::kSnapshot) {
    sent.on_chunk(message.tag, message.chunk, message.last_chunk, message.data.size());
    sent.snapshot = std::max(sent.snapshot, message.snapshot.index);
    sent.position = sent.snapshot;
  } else if (message.type == raft::MessageType::kAppend) {
    sent.on_entries(message);
  }
}

bool CatchUpMeter::is_arriving(PartitionId partition, NodeId node) const {
  const auto* keyspace = deps_.metadata.keyspace_of(partition);
  return keyspace != nullptr &&
         has_node(move_receivers(*keyspace, keyspace->ordinal(partition)), node);
}

void CatchUpMeter::add_moves() {
  for (const auto& keyspace : deps_.metadata.keyspaces().keyspaces) {
    if (keyspace.placement.phase != MovePhase::kCopy) {
      continue;
    }
    for (const auto id : partitions_of(keyspace)) {
      for (const auto receiver : move_receivers(keyspace, keyspace.ordinal(id))) {
        add_move(keyspace, id, receiver);
      }
    }
  }
}

void CatchUpMeter::add_move(const Keyspace& keyspace, PartitionId partition, NodeId receiver) {
  if (keyspace.leaderless()) {
    if (receiver == deps_.runtime.self() || deps_.leaderless.core().has_data(partition)) {
      stream({partition, receiver, Channel::kLeaderless});
    }
    return;
  }
  const auto* replica = deps_.partitions.find(partition);
  if (replica != nullptr && replica->raft().role() == raft::Role::kLeader &&
      receiver != deps_.runtime.self() &&
      match_of_follower(*replica, receiver).value_or(Index()) == Index()) {
    stream({partition, receiver, Channel::kRaft});
  }
}

std::optional<CatchUpMeter::Share> CatchUpMeter::measure(const StreamId& id, Stream& stream) const {
  if (id.channel == Channel::kLoad) {
    return measure_load(id, stream);
  }
  if (id.channel == Channel::kLeaderless) {
    return measure_leaderless(id, stream);
  }
  return id.channel == Channel::kRaft ? measure_raft(id, stream) : measure_repair(id, stream);
}

// The log's progress is what the follower has acknowledged, in entries of the average size.
std::optional<CatchUpMeter::Share> CatchUpMeter::measure_raft(const StreamId& id,
                                                              Stream& stream) const {
  const auto* partition = deps_.partitions.find(id.partition);
  if (partition == nullptr || partition->raft().role() != raft::Role::kLeader) {
    return std::nullopt;
  }
  const auto known_match = match_of_follower(*partition, id.receiver);
  if (!(known_match && deps_.membership.is_up(id.receiver)) &&
      !is_arriving(id.partition, id.receiver)) {
    return std::nullopt;
  }
  const auto match = known_match.value_or(Index());
  const auto commit = partition->raft().commit();
  const auto entry_size = stream.entry_bytes / std::max<std::uint64_t>(stream.entries, 1);
  if (stream.position && match > *stream.position) {
    stream.advance((match.value() - stream.position->value()) * entry_size);
    stream.position = match;
  }
  // Under load, even a healthy follower never has the very latest entry.
  if (match >= std::exchange(stream.awaited, commit).value_or(commit)) {
    return std::nullopt;
  }
  const auto position = std::min(stream.position.value_or(commit), commit);
  auto left = (commit.value() - position.value()) * entry_size;
  if (match < stream.snapshot || !stream.position) {
    left += stream.chunk_bytes_left(partition->logical_bytes());
  } else if (stream.is_move && match == Index()) {
    left = std::max(left, partition->logical_bytes());  // the leader is still probing
  }
  return Share{stream.done + std::max<std::uint64_t>(left, 1)};
}

// The source does not learn that a repair has ended, but the target repeats its requests until
// then.
std::optional<CatchUpMeter::Share> CatchUpMeter::measure_repair(const StreamId& id,
                                                                const Stream& stream) const {
  const Duration timeout = stream.has_last_chunk ? 2s : 10s;
  const auto* partition = deps_.partitions.find(id.partition);
  if (partition == nullptr || !deps_.membership.is_up(id.receiver) ||
      deps_.runtime.now().mono - stream.sent_at >= timeout) {
    return std::nullopt;
  }
  const auto left = stream.chunk_bytes_left(partition->logical_bytes());
  return Share{stream.done + std::max<std::uint64_t>(left, 1)};
}

std::optional<CatchUpMeter::Share> CatchUpMeter::measure_leaderless(const StreamId& id,
                                                                    Stream& stream) const {
  const auto* keyspace = deps_.metadata.keyspace_of(id.partition);
  if (keyspace == nullptr || !keyspace->leaderless() || !is_arriving(id.partition, id.receiver)) {
    return std::nullopt;
  }
  const auto& core = deps_.leaderless.core();
  const auto& placement = keyspace->placement;
  if (id.receiver == deps_.runtime.self()) {
    return Share{0, core.copied(id.partition) < placement.number};
  }
  const auto& sources = placement.replicas[keyspace->ordinal(id.partition)];
  const auto first = std::ranges::find_if(sources, [&](NodeId node) {
    return deps_.membership.reaches(node) && !has_node(placement.skipped, node);
  });
  const auto* table = core.table(id.partition);
  if (table == nullptr || first == sources.end() || *first != deps_.runtime.self()) {
    return Share{0, false};
  }
  if (!stream.table_bytes) {
    stream.table_bytes = transfer_bytes_of(*table);
  }
  return Share{*stream.table_bytes, false};
}

void CatchUpMeter::add_loads() {
  for (const auto& [id, partition] : deps_.partitions) {
    if (partition->loader() != nullptr) {
      stream({id, deps_.runtime.self(), Channel::kLoad});
    }
  }
}

std::optional<CatchUpMeter::Share> CatchUpMeter::measure_load(const StreamId& id,
                                                              Stream& stream) const {
  const auto* partition = deps_.partitions.find(id.partition);
  const auto* loader = partition != nullptr ? partition->loader() : nullptr;
  if (loader == nullptr || loader->loaded_bytes() < stream.done) {
    return std::nullopt;
  }
  stream.advance(loader->loaded_bytes() - stream.done);
  return Share{std::max(loader->total_bytes(), stream.done + 1)};
}

CatchUpMeter::GroupId CatchUpMeter::group_of(const StreamId& id, const Stream& stream) const {
  const auto* keyspace = deps_.metadata.keyspace_of(id.partition);
  const char* kind = stream.next_chunk > 0 ? "snapshot" : "log";
  if (id.channel == Channel::kRepair) {
    kind = "repair";
  } else if (id.channel == Channel::kLoad) {
    kind = "load";
  } else if (stream.is_move) {
    kind = "move";
  }
  return {id.receiver, kind, keyspace != nullptr ? keyspace->name : "(metadata)"};
}

void CatchUpMeter::sample() {
  struct Sum {
    status::CatchUpProgress running;
    Instant begun = Instant::max();  // of the oldest running stream
    std::uint64_t ended_bytes = 0;
    std::vector<Stream*> streams;
    std::uint64_t progress = 0;
  };
  const auto now = deps_.runtime.now().mono;
  std::map<GroupId, Sum> sums;
  for (auto at = streams_.begin(); at != streams_.end();) {
    auto& [id, one] = *at;
    const auto share = measure(id, one);
    auto& sum = sums[group_of(id, one)];
    sum.progress += one.unsampled;
    if (share) {
      sum.running.partitions += share->is_unfinished ? 1 : 0;
      sum.running.done_bytes += one.done;
      sum.running.total_bytes += share->total;
      sum.begun = std::min(sum.begun, one.begun);
      sum.streams.push_back(&one);
      ++at;
    } else {
      sum.ended_bytes += one.done;
      at = streams_.erase(at);
    }
  }

  auto earlier = std::exchange(groups_, {});
  std::vector<status::CatchUpProgress> parts;
  for (auto& [id, sum] : sums) {
    if (sum.streams.empty() || now - sum.begun < kShortestCatchUp) {
      continue;
    }
    auto& group = groups_[id] = std::move(earlier[id]);
    auto& history = group.history;
    if (history.empty()) {
      group.begun = sum.begun;
      history.emplace_back(sum.begun, 0);
    }
    history.emplace_back(now, history.back().second + sum.progress);
    while (now - history[1].first >= kCatchUpRateWindow) {
      history.pop_front();
    }
    for (auto* one : sum.streams) {
      one->unsampled = 0;
    }
    group.ended_bytes += sum.ended_bytes;

    auto& part = parts.emplace_back(std::move(sum.running));
    std::tie(part.node, part.kind, part.keyspace) = id;
    part.done_bytes += group.ended_bytes;
    part.total_bytes += group.ended_bytes;
    const auto window_ms = static_cast<std::uint64_t>((now - history.front().first) / 1ms);
    const auto progress = history.back().second - history.front().second;
    part.bytes_per_sec = (1000 * progress + window_ms - 1) / window_ms;
    part.elapsed_seconds = static_cast<std::uint64_t>((now - group.begun) / 1s);
  }
  report_ = status::sum_catch_ups(parts);
}

}  // namespace kvorum::node
