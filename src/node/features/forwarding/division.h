// Divides a command among partitions, and merges the replies of the parts.
#pragma once

#include <map>
#include <optional>
#include <span>
#include <vector>

#include "base/bytes.h"
#include "model/command.h"
#include "model/keyspaces/keyspace.h"

namespace kvorum::node {

// Whether a command whose keys are in several partitions can be divided, unless scope=keyspace.
bool is_divisible(const Keyspace& keyspace, const Command& command);

// The error for the whole command, if the recorded reply of one of its parts is an error.
std::optional<Error> first_failure(std::span<const ByteView> replies, bool writes);

class Division {
 public:
  struct Part {
    PartitionId partition;
    Bytes command;  // encoded
  };

  // For WATCH, and for a divisible command. The first part has the first key.
  std::vector<Part> divide_keys(const Keyspace& keyspace, const Command& command);
  // Makes repeat() skip all other partitions.
  void restrict_to(std::span<const PartitionId> only) { only_.assign(only.begin(), only.end()); }
  // For a command that concerns all keys.
  std::vector<Part> repeat(std::span<const PartitionId> partitions, const Command& command);

  // From the recorded reply of each part, none of them an error. Empty if one is malformed.
  std::optional<Bytes> merge(std::span<const ByteView> replies) const;
  std::size_t memory_bytes() const;

 private:
  using PartNumber = std::uint32_t;

  // The command, or one of the transaction's.
  struct Step {
    Op op;
    std::vector<PartNumber> parts = {};   // ascending
    std::vector<PartNumber> owners = {};  // of each key, for Combine::kInKeyOrder
  };

  // Appends the command's pieces to the parts.
  void add_step(const Keyspace& keyspace, const Command& command, std::vector<Part>& parts);
  // `replies` is indexed by part.
  bool merge_step(const Step& step, std::span<const ByteView> replies, Bytes& out) const;

  std::vector<PartitionId> only_;
  std::vector<Step> steps_;
  std::map<PartitionId, PartNumber> numbers_;
  bool is_transaction_ = false;
  std::uint64_t draw_ = 0;  // of RANDOMKEY
  Bytes range_;             // the command, if its replies are pages
};

}  // namespace kvorum::node
