#include "dynamo/merge/test_merging.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "base/check.h"

namespace kvorum::dynamo::test {

ClusterSetup merging(unsigned nodes) {
  static TestInterpreter interpreter;
  ClusterSetup setup = quick();
  setup.nodes = nodes;
  setup.conflict = Conflict::kMerge;
  setup.options.interpreter = &interpreter;
  return setup;
}

WriteRequest MergingCluster::write_of(const std::string& command, unsigned w) {
  WriteRequest request;
  request.key = kMergedKey;
  request.value = command;
  request.w = static_cast<std::uint8_t>(w);
  return request;
}

ReadRequest MergingCluster::read_of(const std::string& command, unsigned r) {
  ReadRequest request{0, kPartition, Bytes(kMergedKey), static_cast<std::uint8_t>(r)};
  request.command = command;
  return request;
}

std::string MergingCluster::outcome(unsigned id, std::uint64_t ticket) {
  settle();
  const Result* done = result(id, ticket);
  return done == nullptr ? "waits" : done->ended == Ended::kDone ? done->reply : done->why;
}

void MergingCluster::add_members(int count) {
  std::string command;
  for (int i = 0; i < count; ++i) {
    command += fmt::format("sadd m{} ", i);
  }
  run(1, command);
  run_for(5s);
  for (const NodeId replica : config().replicas) {
    run(replica.value(), "sadd m0");  // its next writes need not wait for bounds on disk
  }
}

MergeRecord MergingCluster::record(unsigned id) {
  MergeRecord copy;
  Row row;
  core(id).table(kPartition)->record(kMergedKey, copy).to_row(row);
  CHECK(copy.load(row));
  return copy;
}

std::string MergingCluster::agreed() {
  std::set<Bytes> rows;
  std::vector<std::string> shown;
  for (const NodeId replica : config().replicas) {
    if (is_up(replica.value())) {
      const MergeRecord held = record(replica.value());
      rows.insert(row_bytes(held));
      shown.push_back(test::show(held));
    }
  }
  return rows.size() == 1 ? shown.front() : fmt::format("{}", fmt::join(shown, " | "));
}

std::uint64_t MergingCluster::total(std::uint64_t Stats::* counter) {
  std::uint64_t sum = 0;
  for (const auto& [id, one] : nodes()) {
    sum += one.core ? one.core->stats().*counter : 0;
  }
  return sum;
}

void MergingCluster::drop_anti_entropy() {
  loses = [](const Message& message) { return message.type == MessageType::kSync; };
}

void MergingCluster::restart(unsigned id, bool crashes) {
  crashes ? crash(id) : stop(id);
  start(id);
}

bool MergingCluster::advance_move(const std::vector<unsigned>& to) {
  PartitionConfig& next = config();
  if (next.phase == MovePhase::kStable) {
    next.others = std::vector<NodeId>(to.begin(), to.end());
    ++next.placement;
  } else {
    next.complete = next.placement++;
  }
  next.phase = next.phase == MovePhase::kDrain
                   ? MovePhase::kStable
                   : static_cast<MovePhase>(static_cast<int>(next.phase) + 1);
  if (next.phase == MovePhase::kSwitch) {
    std::swap(next.replicas, next.others);
  } else if (next.phase == MovePhase::kStable) {
    next.others.clear();
  }
  configure();
  const auto has_copied = [&](const auto& entry) {
    const Core& one = *entry.second.core;
    return !one.holds(kPartition) || one.copied(kPartition) >= next.placement;
  };
  return next.phase == MovePhase::kStable ||
         run_until([&] { return std::ranges::all_of(nodes(), has_copied); });
}

}  // namespace kvorum::dynamo::test
