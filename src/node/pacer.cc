#include "node/pacer.h"

#include <algorithm>
#include <utility>

namespace kvorum::node {
namespace {

constexpr Duration kLongestTransferPause = 50ms;
constexpr Duration kReceiverIdleTimeout = 1s;

}  // namespace

void Pacer::on_log_write(std::size_t bytes) {
  ++events_;
  for (auto& [id, receiver] : receivers_) {
    receiver.credit += id == kBackup ? 0 : kCatchUpFactor * bytes;
  }
}

void Pacer::end_interval(Instant now) {
  busy_ = std::exchange(events_, 0) >= kBusyEvents;
  std::erase_if(receivers_, [now](const auto& one) {
    return now >= one.second.ready_at + kReceiverIdleTimeout;
  });
}

std::size_t Pacer::credit(NodeId receiver) const {
  const auto found = receivers_.find(receiver);
  return found == receivers_.end() ? 0 : found->second.credit;
}

Instant Pacer::ready_at(NodeId receiver) const {
  const auto found = receivers_.find(receiver);
  const bool waits = busy_ && found != receivers_.end() &&
                     found->second.credit < std::max(kSmallChunkBytes, found->second.unpaid);
  return waits ? found->second.ready_at : Instant::min();
}

std::size_t Pacer::chunk_bytes(NodeId receiver, std::size_t limit) const {
  return busy_ ? std::min(std::max(credit(receiver), kSmallChunkBytes), limit) : limit;
}

void Pacer::on_chunk(NodeId receiver, std::size_t bytes, Instant now) {
  const Duration pause =
      kPause * static_cast<std::int64_t>(bytes) / static_cast<std::int64_t>(kSmallChunkBytes);
  auto& state = receivers_[receiver];
  state.ready_at = now + std::min(pause, kLongestTransferPause);
  const auto paid = std::min(state.credit, bytes);
  state.credit -= paid;
  state.unpaid = bytes - paid;
}

}  // namespace kvorum::node
