// How much bulk data may be on its way to each peer. All of a node's snapshots, repairs and backups
// share these windows (docs/internals/transfers.md).
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>

#include "base/ids.h"
#include "base/time.h"
#include "model/cluster/link_state.h"

namespace kvorum::raft {

// It must outlive its shares.
class TransferWindows {
 public:
  static constexpr std::size_t kMaxBytes = std::size_t{4} << 20;
  // A window holds one round trip at this rate.
  static constexpr std::size_t kBytesPerMs = std::size_t{32} << 10;
  // What a sender may have in flight at any distance.
  static constexpr std::size_t kMinSendBytes = std::size_t{256} << 10;

  // The bytes that one transfer holds. Without a peer, they count only towards the total.
  class Share {
   public:
    // With null, there is no window.
    explicit Share(TransferWindows* windows, NodeId peer = {}) : windows_(windows), peer_(peer) {}
    ~Share() { set(0); }
    Share(const Share&) = delete;
    Share& operator=(const Share&) = delete;

    std::size_t bytes() const { return bytes_; }
    void set(std::size_t bytes);
    bool has_room() const;
    bool has_backlog() const { return link_state().has_bulk_backlog(); }
    // Without a window, it is that of an idle link.
    LinkState link_state() const {
      return windows_ != nullptr ? windows_->link_state(peer_) : LinkState();
    }

   private:
    TransferWindows* windows_;
    NodeId peer_;
    std::size_t bytes_ = 0;
  };

  static std::size_t bytes_for(Duration round_trip);
  std::size_t bytes(NodeId peer) const { return bytes_for(round_trip(peer)); }
  // Zero until it has been measured.
  Duration round_trip(NodeId peer) const { return link(peer).round_trip; }
  void set_round_trip(NodeId peer, Duration time) { links_[peer].round_trip = time; }
  LinkState link_state(NodeId peer) const { return link(peer).state; }
  void set_link_state(NodeId peer, const LinkState& state) { links_[peer].state = state; }

  // Of all shares together.
  std::size_t held_bytes() const { return held_bytes_; }
  std::size_t limit() const { return limit_; }
  void set_limit(std::size_t bytes) { limit_ = bytes; }

 private:
  struct Link {
    Duration round_trip{};
    std::size_t held_bytes = 0;
    LinkState state;
  };

  Link link(NodeId peer) const;

  std::map<NodeId, Link> links_;
  std::size_t held_bytes_ = 0;
  std::size_t limit_ = SIZE_MAX;
};

}  // namespace kvorum::raft
