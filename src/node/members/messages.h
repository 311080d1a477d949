// What the nodes tell each other while the membership changes, and in a recovery.
#pragma once

#include <cstdint>
#include <optional>

#include "model/query.h"
#include "node/planning/cluster_view.h"

namespace kvorum::node {

Bytes encode_report(const MemberReport& report);
std::optional<MemberReport> decode_report(ByteView bytes);

struct MembersMessage {
  enum class Type : std::uint8_t {
    kReport,  // a MemberReport; not answered
    // The steps of a recovery (recovery.h).
    kSurvey,
    kPrepare,
    kCommit,
    kDiskMark,   // rollback_guard.h; not answered
    kChoose,     // another step of a recovery
    kCondition,  // answered with a NodeCondition; from kHealingSince on
  };

  Type type = Type::kReport;
  Formation recovery;
  ByteView body = {};

  Query to_query(NodeId from, NodeId to) const;
  // The result borrows from the query.
  static std::optional<MembersMessage> of(const Query& query);
};

}  // namespace kvorum::node
