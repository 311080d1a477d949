// Test support: a client that goes from node to node with what it has seen.
#pragma once

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "dynamo/test_cluster.h"

namespace kvorum::dynamo::test {

class Session {
 public:
  explicit Session(Cluster& cluster) : cluster_(cluster) {}

  // What became of it: as Cluster::put_now().
  std::string put(unsigned id, const std::string& key, const std::string& value,
                  PartitionId partition = kPartition) {
    WriteRequest request;
    request.partition = partition;
    request.key = key;
    request.value = value;
    return write(id, std::move(request));
  }
  std::string del(unsigned id, const std::string& key) {
    WriteRequest request;
    request.partition = kPartition;
    request.key = key;
    request.deleted = true;
    return write(id, std::move(request));
  }
  std::string write(unsigned id, WriteRequest request) {
    request.after = token.stamp;
    if (causal()) {
      request.since = token.seen;
    }
    const auto ticket = cluster_.write(id, std::move(request));
    if (cluster_.result(id, ticket) == nullptr) {
      cluster_.settle();
    }
    const Result* result = cluster_.result(id, ticket);
    if (result == nullptr) {
      return "waits";
    }
    asked = result->asked;
    token.note(result->row, cluster_.now(id).wall);
    return cluster_.show(id, *result);
  }

  std::string get(unsigned id, const std::string& key, PartitionId partition = kPartition) {
    if (const Row* row = cluster_.core(id).read_here(partition, key, true, &token.seen)) {
      asked.clear();
      note(id, *row);
      return cluster_.show(id, *row);
    }
    const auto ticket = ++tickets_;
    cluster_.core(id).read({ticket, partition, key, 1, token.seen}, cluster_.now(id));
    cluster_.drain(id);
    cluster_.settle();
    const Result* result = cluster_.result(id, ticket);
    if (result == nullptr) {
      return "waits";
    }
    asked = result->asked;
    note(id, result->row);
    for (const Dot& dot : result->exposed) {
      token.seen.add(dot);
    }
    return cluster_.show(id, *result);
  }

  Token token;
  std::vector<NodeId> asked;  // by the last request

 private:
  bool causal() const { return cluster_.config().causal; }
  void note(unsigned id, const Row& row) {
    cluster_.core(id).note_read(row, causal(), cluster_.now(id).wall, token);
  }

  Cluster& cluster_;
  static inline std::uint64_t tickets_ = 1'000'000;
};

// Nothing repairs by itself for a while.
inline ClusterSetup slow(unsigned partitions = 1) {
  ClusterSetup setup;
  setup.partitions = partitions;
  return setup;
}

// The next round is far away, and writes need no disk for their stamps.
inline void calm(Cluster& cluster) {
  cluster.run_for(25s);
  for (const auto node : cluster.config().replicas) {
    cluster.put_now(node.value(), "before", "all");
  }
  cluster.loses = [](const Message& message) { return message.type == MessageType::kSync; };
}

}  // namespace kvorum::dynamo::test
