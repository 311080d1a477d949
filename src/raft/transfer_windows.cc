#include "raft/transfer_windows.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "model/cluster/peer_thresholds.h"

namespace kvorum::raft {

void TransferWindows::Share::set(std::size_t bytes) {
  const auto change = bytes - std::exchange(bytes_, bytes);  // a release wraps around
  if (windows_ != nullptr) {
    windows_->held_bytes_ += change;
    windows_->links_[peer_].held_bytes += change;
  }
}

bool TransferWindows::Share::has_room() const {
  return windows_ != nullptr && windows_->held_bytes_ < windows_->limit_ &&
         windows_->link(peer_).held_bytes < std::max(windows_->bytes(peer_), kMinSendBytes) &&
         !KVORUM_MUTANT(kOneChunkInFlight);
}

std::size_t TransferWindows::bytes_for(Duration round_trip) {
  return round_trip < kMinWindowRoundTrip
             ? 0
             : std::min(static_cast<std::size_t>(round_trip / 1ms) * kBytesPerMs, kMaxBytes);
}

TransferWindows::Link TransferWindows::link(NodeId peer) const {
  const auto found = links_.find(peer);
  return found != links_.end() ? found->second : Link();
}

}  // namespace kvorum::raft
