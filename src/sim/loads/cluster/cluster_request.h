// The requests of simulated cluster clients. Each partition has a list, to which writes append
// their id, and a constant string for large replies.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/prng.h"
#include "sim/engine/caller.h"

namespace kvorum::sim {

// The key of each partition's list.
std::vector<std::string> cluster_list_keys(std::uint32_t partitions);

struct ClusterRequest {
  enum class Kind : std::uint8_t {
    kPush,
    kScript,
    kKeylessScript,
    kTransaction,
    kWatchedTransaction,
    kOnce,
    kLength,
    kLargeRead,
    kSetString,
    kEcho,
    kCrossSlot,
  };

  // Sets `commands` and `level`. `other_list` is for kCrossSlot.
  void generate(Prng& random, const std::string& other_list);
  bool appends() const { return kind <= Kind::kOnce; }
  bool reads() const { return kind == Kind::kLength || kind == Kind::kLargeRead; }
  // The last reply without its receipt, or the error that aborted the transaction.
  const wire::Reply& result() const;
  // Whether the replies can be those of this request.
  bool replies_fit() const;
  std::uint64_t length() const;  // of the list, from a result that fits

  Kind kind = Kind::kPush;
  std::string id;
  std::string list;
  std::string level = "linearizable";
  std::vector<Caller::Args> commands;
  std::vector<wire::Reply> replies;      // of the current attempt
  std::optional<Instant> unknown_since;  // the start of the first attempt with an unknown outcome
};

}  // namespace kvorum::sim
