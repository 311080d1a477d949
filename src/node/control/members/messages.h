// What the nodes tell each other while the membership changes, and in a recovery.
#pragma once

#include <cstdint>
#include <optional>

#include "model/cluster/peer_command.h"
#include "model/cluster/query.h"

namespace kvorum::node {

struct MembersMessage {
  static constexpr PeerOp kOp = PeerOp::kMembers;

  enum class Type : std::uint8_t {
    kReport,  // a MemberReport; not answered
    // The steps of a recovery (recovery.h).
    kSurvey,
    kPrepare,
    kCommit,
    kDiskMark,   // rollback_guard.h; not answered
    kChoose,     // another step of a recovery
    kCondition,  // answered with a NodeCondition
    kTable,      // the sender's keyspace table, in a recovery; not answered
  };

  Type type = Type::kReport;
  Formation recovery;
  ByteView body = {};

  static void each_field(auto& self, auto& field) {
    field.command_header(self.type, self.recovery);
    field.arguments(self.body);
  }
  Query to_query(NodeId from, NodeId to) const { return make_query(from, to, *this); }
  // The result borrows from the query.
  static std::optional<MembersMessage> of(const Query& query) {
    return decode_message<MembersMessage>(query.command);
  }
};

}  // namespace kvorum::node
