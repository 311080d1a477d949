// The chunks of one transfer that have been read and not acknowledged, numbered from 0. After a
// loss, the sender goes back to the oldest one (go-back-N).
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <utility>

#include "raft/transfer_windows.h"

namespace kvorum::raft {

// A Chunk has its bytes in the member `data`.
template <class Chunk>
class ChunkQueue {
 public:
  ChunkQueue(TransferWindows* windows, NodeId peer) : share_(windows, peer) {}

  bool empty() const { return chunks_.empty(); }
  std::uint64_t oldest() const { return oldest_; }
  std::uint64_t next_to_send() const { return next_; }
  std::uint64_t next_to_read() const { return oldest_ + chunks_.size(); }
  bool contains(std::uint64_t number) const { return number >= oldest_ && number < next_to_read(); }
  const Chunk& at(std::uint64_t number) const { return chunks_[number - oldest_]; }
  bool has_unsent() const { return next_ < next_to_read(); }

  // A transfer may always have one chunk on its way, whatever the window and the backlog.
  bool may_read() const { return empty() || (!has_unsent() && share_.has_room()); }
  bool may_send() const { return has_unsent() && (next_ == oldest_ || !share_.has_backlog()); }

  // For a timeout: whether chunks may still be in the link's queue, so that none is known to be
  // lost. What others queue after the first call does not prolong that.
  bool waits_for_link() {
    const auto link = share_.link_state();
    queued_through_ = queued_through_.value_or(link.bulk_queued);
    return link.bulk_sent < *queued_through_;
  }

  void push(Chunk chunk) {
    share_.set(share_.bytes() + chunk.data.size());
    chunks_.push_back(std::move(chunk));
  }
  const Chunk& take_unsent() {
    queued_through_.reset();
    return at(next_++);
  }
  void acknowledge_before(std::uint64_t number) {
    for (; !empty() && oldest_ < number; ++oldest_) {
      share_.set(share_.bytes() - chunks_.front().data.size());
      chunks_.pop_front();
    }
    next_ = std::max(next_, oldest_);
  }
  void rewind() { next_ = oldest_; }

 private:
  TransferWindows::Share share_;
  std::deque<Chunk> chunks_;
  std::uint64_t oldest_ = 0;
  std::uint64_t next_ = 0;
  std::optional<std::uint64_t> queued_through_;  // LinkState::bulk_queued after the last chunk
};

}  // namespace kvorum::raft
