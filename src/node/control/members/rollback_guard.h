// Detects that this node runs on an older copy of its data directory, which has the same
// incarnation but has forgotten votes, acknowledgements and counters.
//
// The node adds a mark to its synced writes, and reports it to its peers once it is on disk. They
// repeat it in every handshake. A node that lacks the mark refuses all links, stores a new
// incarnation and stops. From its next start on it is a node that has lost its disk
// (node/replication/ordered/leadership/voter_recovery.h), except that it has less to copy.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "node/base/cluster/module.h"
#include "node/base/runtime.h"
#include "node/control/members/disk_history.h"
#include "node/replication/leaderless/leaderless.h"
#include "store/store.h"

namespace kvorum::node {

class RollbackGuard {
 public:
  struct Deps {
    Runtime& runtime;
    ClusterModule& cluster;
    Leaderless& leaderless;
  };

  explicit RollbackGuard(const Deps& deps) : deps_(deps) {}
  Result<void> open(const store::Store& store);

  void fill_handshake(PeerHello& hello) const { hello.disk_marks = encode_marks(history_.peers); }
  // The peer must belong to this cluster.
  void meet(const PeerHello& peer);
  // Gives up this incarnation, and stops the node with that reason.
  void fence(std::string reason);
  bool is_fenced() const { return !reason_.empty(); }
  // Why this node accepts no link; empty if it does.
  std::string objection() const { return reason_; }
  void on_peer_up(NodeId peer) const;
  void on_mark(ByteView encoded);

  // Must be the last to add to the batch.
  void persist(store::Batch& batch);
  void ticketed(std::uint64_t ticket);
  void persisted(std::uint64_t ticket);

 private:
  struct Write {
    DiskMark mark;
    std::uint64_t ticket = 0;  // 0: not known yet
  };

  void persist_fence(store::Batch& batch);

  Deps deps_;
  DiskHistory history_;
  std::uint64_t run_ = 0;
  bool has_met_peer_ = false;
  bool urgent_ = true;  // the history does not wait for another write
  Instant mark_at_;     // the next one, at the earliest
  std::optional<Write> write_;
  std::optional<DiskMark> durable_;
  std::string reason_;  // of the fence
  Incarnation successor_;
  std::uint64_t fence_ticket_ = 0;
};

}  // namespace kvorum::node
