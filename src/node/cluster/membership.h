// The nodes of the cluster and the state of the links to them. Every module takes the node list
// from here.
#pragma once

#include <map>
#include <utility>
#include <vector>

#include "model/forward.h"
#include "node/output.h"

namespace kvorum::node {

class Membership {
 public:
  struct Peer {
    bool up = false;
    PeerHello hello;  // from the last handshake
    Instant up_since;
    Instant down_since;
  };

  // `nodes` is in ascending order and includes `self`.
  Membership(NodeId self, std::vector<NodeId> nodes) : self_(self), nodes_(std::move(nodes)) {}

  const std::vector<NodeId>& nodes() const { return nodes_; }
  bool contains(NodeId node) const;
  // The other nodes whose link has gone up or down since the start.
  const std::map<NodeId, Peer>& peers() const { return peers_; }
  bool is_up(NodeId node) const;
  bool reaches_all() const;

  void on_peer_up(const PeerHello& hello, Instant now);
  void on_peer_down(NodeId node, Instant now);

  // Both take effect with the next drain().
  void disconnect(NodeId node) { to_disconnect_.push_back(node); }
  void repeat_handshakes() { repeat_handshakes_ = true; }
  void drain(Output& out);

 private:
  NodeId self_;
  std::vector<NodeId> nodes_;
  std::map<NodeId, Peer> peers_;
  std::vector<NodeId> to_disconnect_;
  bool repeat_handshakes_ = false;
};

}  // namespace kvorum::node
