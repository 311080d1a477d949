// The other nodes, as far as we have heard of them.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "base/ids.h"
#include "model/dot.h"

namespace kvorum::dynamo {

struct Chain {             // of rows messages without a gap (cover.cc)
  std::uint64_t from = 0;  // all that was made after it, ...
  std::uint64_t upto = 0;  // ... up to here, is in them
  std::uint64_t last = 0;  // number of the last one
};

struct Peer {
  bool up = false;
  bool is_stopping = false;  // it has refused a forwarded write for that reason
  std::optional<Incarnation> incarnation;
  Chain chain;  // of its rows messages to us
};

class Peers {
 public:
  explicit Peers(NodeId self) : self_(self) {}

  Peer& operator[](NodeId node) { return peers_[node]; }  // adds it, if it is new
  const std::map<NodeId, Peer>& all() const { return peers_; }
  std::optional<Incarnation> incarnation(NodeId node) const {
    const auto at = peers_.find(node);
    return at == peers_.end() ? std::nullopt : at->second.incarnation;
  }
  // Null: that one is not there, or another one by now.
  const Chain* chain(ReplicaId replica) const {
    const auto at = peers_.find(replica.node);
    return at != peers_.end() && at->second.incarnation == replica.incarnation ? &at->second.chain
                                                                               : nullptr;
  }
  bool is_up(NodeId node) const {
    const auto at = peers_.find(node);
    return node == self_ || (at != peers_.end() && at->second.up);
  }
  bool is_stopping(NodeId node) const {
    const auto at = peers_.find(node);
    return at != peers_.end() && at->second.is_stopping;
  }
  bool is_current(ReplicaId replica) const { return chain(replica) != nullptr; }

 private:
  const NodeId self_;
  std::map<NodeId, Peer> peers_;
};

}  // namespace kvorum::dynamo
