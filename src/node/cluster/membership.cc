#include "node/cluster/membership.h"

#include <algorithm>

namespace kvorum::node {

bool Membership::contains(NodeId node) const {
  return std::binary_search(nodes_.begin(), nodes_.end(), node);
}

bool Membership::is_up(NodeId node) const {
  const auto peer = peers_.find(node);
  return peer != peers_.end() && peer->second.up;
}

bool Membership::reaches_all() const {
  return std::all_of(nodes_.begin(), nodes_.end(),
                     [this](NodeId node) { return node == self_ || is_up(node); });
}

void Membership::on_peer_up(const PeerHello& hello, Instant now) {
  auto& peer = peers_[hello.node];
  peer.up_since = peer.up ? peer.up_since : now;
  peer.up = true;
  peer.hello = hello;
}

void Membership::on_peer_down(NodeId node, Instant now) {
  peers_[node].up = false;
  peers_[node].down_since = now;
}

void Membership::drain(Output& out) {
  out.greet_again = std::exchange(repeat_handshakes_, false);
  out.parted.swap(to_disconnect_);
}

}  // namespace kvorum::node
