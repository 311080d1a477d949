// Delays or refuses the writes that add a key to a partition while one of its replicas is at its
// limit for keys.
#pragma once

#include <functional>
#include <optional>

#include "model/command.h"
#include "model/keyspaces/keyspace.h"
#include "node/base/session/command_gate.h"
#include "node/base/session/session.h"
#include "node/features/admission/key_monitor.h"

namespace kvorum::node {

class KeyLimit {
 public:
  explicit KeyLimit(const KeyMonitor::Deps& deps);

  // Whether any node is at its limit.
  bool is_reached() const { return is_reached_; }
  Result<void> admit(const Keyspace& keyspace, const Command& write,
                     const std::function<ReserveClaim()>& claim) const;
  // The request that holds the command until keys are evicted, or null. `spec` and `inner` are of
  // the command without its prefixes.
  RequestPtr admit(const Session& session, const Keyspace& keyspace, const CommandSpec& spec,
                   Args inner, Args args);
  // Whether new keys are refused, and so many percent of the workers' reserve are used.
  bool has_used(PartitionId id, unsigned percent) const;
  // The error in that case.
  std::optional<Error> refusal_at(PartitionId id, unsigned percent) const;

  const KeyMonitor& monitor() const { return monitor_; }
  void drain() {
    if (monitor_.drain()) {
      on_refreshed();
    }
  }

 private:
  struct Verdict {
    KeyAdmission admission = KeyAdmission::kOpen;
    unsigned reserve_used = 0;
    NodeId node = {};

    auto severity() const { return std::pair(admission, reserve_used); }
  };

  void on_refreshed();
  // That of the partition's fullest replica.
  Verdict verdict_on(const Keyspace& keyspace, PartitionId id) const;
  Error refusal(const Keyspace& keyspace, NodeId node) const;
  Result<void> check_new_keyspace(const Keyspace& keyspace) const;
  // False if this node has no replica.
  bool has_key(const Keyspace& keyspace, ByteView key) const;

  KeyMonitor::Deps deps_;
  KeyMonitor monitor_;
  CommandGate gate_;
  bool is_reached_ = false;
};

}  // namespace kvorum::node
