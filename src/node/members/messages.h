// What the nodes tell each other while the membership changes, and in a recovery.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "model/query.h"

namespace kvorum::node {

// Each node sends one to all others every 100 ms while a change is in progress.
struct MemberReport {
  struct Move {
    std::uint64_t placement = 0;  // its number, as the node has it on disk
    std::uint64_t copied = 0;     // partitions whose rounds for that number are complete

    friend bool operator==(const Move&, const Move&) = default;
  };

  bool caught_up = false;             // with the logs of all groups
  std::vector<NodeId> links;          // that are up
  std::map<PartitionId, Move> moves;  // by a keyspace's first partition, which is never reused

  Bytes encode() const;
  static std::optional<MemberReport> decode(ByteView bytes);
  friend bool operator==(const MemberReport&, const MemberReport&) = default;
};

struct MembersMessage {
  enum class Type : std::uint8_t {
    kReport,  // a MemberReport; not answered
    // The steps of a recovery (recovery.h).
    kSurvey,
    kPrepare,
    kCommit,
    kDiskMark,  // rollback_guard.h; not answered
    kChoose,    // another step of a recovery
  };

  Type type = Type::kReport;
  Formation recovery;
  ByteView body = {};

  Query to_query(NodeId from, NodeId to) const;
  // The result borrows from the query.
  static std::optional<MembersMessage> of(const Query& query);
};

}  // namespace kvorum::node
