#include "model/cluster/peer_ranking.h"

#include <algorithm>
#include <utility>

#include "model/cluster/peer_thresholds.h"

namespace kvorum {
namespace {

bool is_nearer(const PeerRanking::Peer& a, const PeerRanking::Peer& b) {
  return a.round_trip && b.round_trip && *a.round_trip + kRoundTripTie <= *b.round_trip;
}

}  // namespace

PeerRanking::PeerRanking(std::vector<Peer> peers) {
  const auto is_worse = [&peers](const Peer& one) {
    return one.is_silent || !one.unready.empty() ||
           std::ranges::any_of(peers, [&one](const Peer& other) { return is_nearer(other, one); });
  };
  if (std::ranges::any_of(peers, is_worse)) {
    peers_ = std::move(peers);
  }
}

const PeerRanking::Peer& PeerRanking::find(NodeId node) const {
  const auto found = std::ranges::find(peers_, node, &Peer::node);
  return found != peers_.end() ? *found : unknown_;
}

bool PeerRanking::is_ready(NodeId node, PartitionId id) const {
  const auto& peer = find(node);
  return !peer.is_silent && !std::ranges::binary_search(peer.unready, id);
}

bool PeerRanking::is_better(PartitionId id, NodeId a, NodeId b) const {
  const auto faults = [id](const Peer& peer) {
    return std::pair(peer.is_silent, std::ranges::binary_search(peer.unready, id));
  };
  const auto& first = find(a);
  const auto& second = find(b);
  const auto order = faults(first) <=> faults(second);
  return std::is_eq(order) ? is_nearer(first, second) : std::is_lt(order);
}

std::size_t PeerRanking::move_best_to_front(PartitionId id, std::span<NodeId> replicas) const {
  auto end_of_best = replicas.begin();
  for (auto at = replicas.begin(); at != replicas.end(); ++at) {
    const auto beats = [&](NodeId other) { return other != *at && is_better(id, other, *at); };
    if (std::ranges::none_of(replicas, beats)) {
      std::rotate(end_of_best++, at, at + 1);
    }
  }
  return static_cast<std::size_t>(end_of_best - replicas.begin());
}

// Ties are not transitive, which std::stable_sort would require.
std::size_t PeerRanking::sort(PartitionId id, std::span<NodeId> replicas) const {
  if (is_uniform()) {
    return replicas.size();
  }
  const auto best = move_best_to_front(id, replicas);
  for (auto rest = replicas.subspan(best); rest.size() > 1;) {
    rest = rest.subspan(move_best_to_front(id, rest));
  }
  return best;
}

}  // namespace kvorum
