// What a node knows about the queue of its link to a peer.
#pragma once

#include <cstdint>

namespace kvorum {

struct LinkState {
  bool has_backlog = false;  // messages that are not bulk data are waiting
  // Bytes of bulk data that have entered the queue, and that have left it. Neither ever falls.
  std::uint64_t bulk_queued = 0;
  std::uint64_t bulk_sent = 0;
  bool is_peer_late = false;  // its event loop, as of the last mark that it answered

  bool has_bulk_backlog() const { return bulk_sent < bulk_queued; }

  friend bool operator==(const LinkState&, const LinkState&) = default;
};

}  // namespace kvorum
