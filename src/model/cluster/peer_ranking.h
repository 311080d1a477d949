// The order in which a node asks the replicas of a partition. It never excludes one.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <vector>

#include "base/ids.h"
#include "base/time.h"

namespace kvorum {

class PeerRanking {
 public:
  struct Peer {
    NodeId node;
    bool is_silent = false;
    std::optional<Duration> round_trip = {};  // an unknown one ties with all others
    std::vector<PartitionId> unready = {};    // ascending
  };

  PeerRanking() = default;
  // Other nodes count as ready, with an unknown round trip.
  explicit PeerRanking(std::vector<Peer> peers);

  // Whether all peers tie, as on a healthy LAN.
  bool is_uniform() const { return peers_.empty(); }
  bool is_silent(NodeId node) const { return find(node).is_silent; }
  bool is_ready(NodeId node, PartitionId id) const;
  // Puts ready replicas first and silent ones last, and otherwise the nearest first. Ties keep
  // their order. Returns how many tie for the first place.
  std::size_t sort(PartitionId id, std::span<NodeId> replicas) const;

 private:
  const Peer& find(NodeId node) const;
  bool is_better(PartitionId id, NodeId a, NodeId b) const;
  std::size_t move_best_to_front(PartitionId id, std::span<NodeId> replicas) const;

  std::vector<Peer> peers_;
  Peer unknown_;
};

}  // namespace kvorum
