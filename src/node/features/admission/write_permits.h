// Flow control for large writes (docs/internals/large-writes.md). Before such a write starts, its
// origin gets a permit from the WriteWindow of each nearby replica. It asks them in the order of
// their ids, so that writes cannot deadlock. Permits only limit memory and extend election
// timeouts: no guarantee depends on them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "model/cluster/peer_command.h"
#include "node/base/cluster/module.h"
#include "node/base/resources/disk_budget.h"
#include "node/base/resources/memory_budget.h"
#include "node/base/resources/write_window.h"
#include "node/base/runtime.h"
#include "node/base/session/request.h"
#include "node/base/session/sessions.h"
#include "node/replication/leaderless/coordinator.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

struct PermitMessage {
  static constexpr PeerOp kOp = PeerOp::kWritePermit;
  enum class Type : std::uint8_t { kRequest, kGrant, kRelease };

  Type type = Type::kRequest;
  std::int64_t write_id = 0;
  std::size_t bytes = 0;  // of a request; positive

  // One number holds the size of a request, 0 for a grant, or -1 for a release.
  static void each_field(auto& self, auto& field) {
    auto code = self.type == Type::kRelease ? -1 : static_cast<std::int64_t>(self.bytes);
    field.command_header(self.write_id, code);
    field.arguments();
    field.require(code >= -1);
    field.on_decoded(self, [code](PermitMessage& message) {
      message.type = code > 0 ? Type::kRequest : code == 0 ? Type::kGrant : Type::kRelease;
      message.bytes = code > 0 ? static_cast<std::size_t>(code) : 0;
    });
  }
};

class WritePermits {
 public:
  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    Partitions& partitions;
    ClusterModule& cluster;
    const DiskBudget& disk;
    MemoryBudget& memory;
    const Coordinator& coordinator;
  };

  explicit WritePermits(const Deps& deps);
  WritePermits(const WritePermits&) = delete;  // its requests refer to it

  bool is_large(const Pending& pending) const { return pending.charge.bytes() >= large_bytes_; }
  // For a large request: one without a reply, to be queued directly ahead of it. Null if it needs
  // no permit. Otherwise `command` is saved in the large request.
  RequestPtr admit(Pending& pending, const Command& command);

  void on_message(const Query& query, const PermitMessage& message) {
    receive(query.from, message);
  }
  // Every 100 ms.
  void tick();
  // After the iteration's queries were sent, so that a release cannot overtake its write.
  void drain() {
    if (!writes_.empty() || window_.has_waiting()) {
      advance();
    }
  }

 private:
  class Gate;
  // It is released when its last owner, the gate and then the write, is destroyed.
  struct Permit {
    bool is_granted = false;
    NodeId awaited;
    std::shared_ptr<const void> pending_write;  // which it replaces in the request
  };
  struct Write {
    std::weak_ptr<Permit> permit;
    ConnId conn;
    std::size_t bytes = 0;
    std::vector<NodeId> nodes;  // ascending
    std::size_t asked = 0;
    std::size_t granted = 0;
    Instant ends_at = Instant::max();
  };

  // 0: the node has no limit.
  std::size_t window_of(NodeId node) const;
  std::size_t large_bytes_of(NodeId node) const;
  bool is_absent(NodeId node) const;
  std::size_t backlog_bytes() const;
  std::size_t excess_data_bytes() const;
  bool is_behind() const;
  void charge_account();
  void advance();
  // Returns false if the write has ended.
  bool advance(std::int64_t id, Write& write);
  void send(NodeId to, const PermitMessage& message);
  void receive(NodeId from, const PermitMessage& message);
  void extend_timeouts(std::size_t bytes) const;

  Deps deps_;
  WriteWindow window_;
  SharedTotal::Part incoming_{deps_.memory.work().incoming()};
  std::size_t large_bytes_ = SIZE_MAX;    // the least of all nodes
  std::map<std::int64_t, Write> writes_;  // at most two per connection
  std::int64_t next_id_;
  Instant renew_at_;
};

}  // namespace kvorum::node
