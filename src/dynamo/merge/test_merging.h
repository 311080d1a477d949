// Test support: a cluster with conflict=merge that runs the commands of test_commands.h on one key.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "dynamo/merge/test_commands.h"
#include "dynamo/test_cluster.h"

namespace kvorum::dynamo::test {

inline constexpr ByteView kMergedKey = "key";

// With anti-entropy and garbage collection in a hurry.
ClusterSetup merging(unsigned nodes = 3);

class MergingCluster : public Cluster {
 public:
  explicit MergingCluster(const ClusterSetup& setup = merging()) : Cluster(setup) {}

  static WriteRequest write_of(const std::string& command, unsigned w = 1);
  static ReadRequest read_of(const std::string& command, unsigned r = 1);
  // Delivers everything. Returns the reply, the error's text, or "waits".
  std::string outcome(unsigned id, std::uint64_t ticket);
  std::string run(unsigned id, const std::string& command, unsigned w = 1) {
    return outcome(id, write(id, write_of(command, w)));
  }
  std::string query(unsigned id, const std::string& command = "all", unsigned r = 1) {
    return outcome(id, read(id, read_of(command, r)));
  }
  // Writes a set of this many members, which has reached every replica afterwards.
  void add_members(int count);

  // A copy of the node's own record, which must not be cold.
  MergeRecord record(unsigned id);
  // What the running replicas show, if their records are equal. Otherwise each of them.
  std::string agreed();
  std::uint64_t total(std::uint64_t Stats::* counter);

  void drop_anti_entropy();
  void restart(unsigned id, bool crashes);
  // Enters the next phase of a move to these replicas, and waits until it may end.
  bool advance_move(const std::vector<unsigned>& to);
};

}  // namespace kvorum::dynamo::test
