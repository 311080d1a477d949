// The messages between a node with blocked clients and the leader of their partition
// (docs/internals/wire.md). Any of them may be lost, repeated or reordered.
#pragma once

#include <compare>
#include <cstdint>
#include <variant>
#include <vector>

#include "base/bytes.h"
#include "base/time.h"
#include "model/cluster/peer_command.h"

namespace kvorum::node {

using WaiterId = std::uint64_t;  // unique within a node

// A node with waiters sends a heartbeat this often.
inline constexpr Duration kWaitHeartbeat = 100ms;
// After this time the leader forgets a silent node, and ends a reservation that was not used.
inline constexpr Duration kWaitLease = 1s;
// A message takes no further item once it has about this size.
inline constexpr std::size_t kWaitMessageBytes = std::size_t{1} << 20;

// Something to wait for. Waiters with the same source share a queue.
struct WaitSource {
  enum class Kind : std::uint8_t { kList, kSortedSet, kStream, kStreamGroup };

  Bytes key;
  Kind kind = Kind::kList;
  Bytes detail = {};  // kStream: the last id that the client has seen; kStreamGroup: the group

  std::size_t bytes() const { return sizeof(*this) + key.size() + detail.size(); }
  static void each_field(auto& self, auto& field) {
    field(self.key, self.kind, self.detail);
    field.require(self.kind <= Kind::kStreamGroup);
  }
  friend auto operator<=>(const WaitSource&, const WaitSource&) = default;
};

struct Demand {
  static constexpr std::size_t kMaxCount = UINT32_MAX;

  std::vector<WaitSource> sources;  // in order of preference
  std::size_t count = 1;            // the most elements that the client takes; XREAD takes none
};

// To the leader. The updates of an epoch describe the node's waiters, starting from none.
struct WaitUpdate {
  static constexpr PeerOp kOp = PeerOp::kWaitUpdate;
  struct Added {
    WaiterId id = 0;
    Duration age{};
    Demand demand;

    static void each_field(auto& self, auto& field) {
      field(self.id, self.age, self.demand.count, self.demand.sources);
      field.require(self.demand.count <= Demand::kMaxCount);
    }
  };

  std::uint64_t epoch = 0;
  std::uint64_t sequence = 0;          // from 0 in each epoch
  std::vector<WaiterId> removed = {};  // applied first
  std::vector<Added> added = {};

  bool is_heartbeat() const { return removed.empty() && added.empty(); }
  static void each_field(auto& self, auto& field) {
    field.command_header();
    field.arguments([&] { field(self.epoch, self.sequence, self.removed, self.added); });
  }
};

// From the leader.
struct WaitNotice {
  static constexpr PeerOp kOp = PeerOp::kWaitNotice;
  struct Grant {
    WaiterId id = 0;
    std::size_t source = 0;  // index into Demand::sources

    static void each_field(auto& self, auto& field) { field(self.id, self.source); }
  };
  struct Reserved {
    WaitSource source;
    std::size_t count = 0;

    static void each_field(auto& self, auto& field) { field(self.source, self.count); }
  };

  std::uint64_t epoch = 0;
  bool restart = false;  // an update of that epoch is missing
  std::vector<Grant> grants = {};
  std::vector<Reserved> reserved = {};  // elements that new clients must leave to the waiters

  static void each_field(auto& self, auto& field) {
    field.command_header();
    field.arguments([&] { field(self.epoch, self.restart, self.grants, self.reserved); });
  }
};

using WaitMessage = std::variant<WaitUpdate, WaitNotice>;

}  // namespace kvorum::node
