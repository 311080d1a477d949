// The plan to split each partition of an ordered keyspace, a parent, into several children, and its
// progress (docs/internals/splits.md).
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>

#include "base/bytes.h"
#include "base/error.h"
#include "base/ids.h"

namespace kvorum {

struct Keyspace;

enum class SplitPhase : std::uint8_t {
  kPlan,       // nodes only count commands
  kCancelled,  // the same, after an attempt has failed
  kCopy,       // the replicas copy their records to the children
  kHold,       // nodes hold new commands, and finish their writes
  kSeal,       // the same, while the parents end their logs and the replicas store the children
};
ByteView to_string(SplitPhase phase);

struct Split {
  static constexpr std::uint32_t kMaxChildren = 8;  // of one parent

  std::uint64_t plan = 0;        // the version of the table that first had it
  std::uint32_t partitions = 0;  // after the switch
  std::string scope;             // the same; empty: it stays as it is

  SplitPhase phase = SplitPhase::kPlan;
  // While it runs. Each attempt reserves new ids, so `first_child` also identifies the attempt.
  PartitionId first_child;
  std::uint64_t members = 0;    // the version of the member list at its start
  std::uint64_t placement = 0;  // the number of the placement at its start
  std::uint32_t holds = 0;      // how many have begun, so it identifies the current one
  std::string reason;           // for kCancelled

  bool is_running() const { return phase >= SplitPhase::kCopy; }
  bool holds_commands() const { return phase >= SplitPhase::kHold; }
  bool reserves(PartitionId id) const {
    return is_running() && id >= first_child && id.value() - first_child.value() < partitions;
  }
  // Drops the children's ids, and keeps the plan.
  void cancel(ByteView why);
  friend bool operator==(const Split&, const Split&) = default;
};

// The partitions that a keyspace had before a split.
struct FormerLayout {
  PartitionId first;
  std::uint32_t partitions = 0;

  bool has(PartitionId id) const { return id >= first && id.value() - first.value() < partitions; }
  friend bool operator==(const FormerLayout&, const FormerLayout&) = default;
};

// The keyspace, which must have a plan, with the partitions and the scope of that plan. Children
// keep their parent's nodes.
Keyspace after_split(const Keyspace& keyspace);

// The options of KV.KEYSPACE SPLIT name PLAN: partitions=N [scope=S].
Result<Split> parse_split(const Keyspace& keyspace, std::span<const ByteView> options);

// The keyspace table's lines for the plan, "+split", and for the former layouts, "+former".
Bytes encode_splits(const Keyspace& keyspace);
// These take a line without its first word. False: it is malformed.
bool decode_split(ByteView line, Keyspace& keyspace);
bool decode_former_layout(ByteView line, Keyspace& keyspace);

}  // namespace kvorum
