#include "node/base/pacer.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"

namespace kvorum::node {
namespace {

constexpr Duration kLongestTransferPause = 50ms;
constexpr Duration kReceiverIdleTimeout = 1s;

}  // namespace

void Pacer::on_log_write(std::size_t bytes) {
  ++events_;
  for (auto& [id, receiver] : receivers_) {
    const auto factor = slowdown(id) > 1 ? kCatchUpFactor / 2 : kCatchUpFactor;
    receiver.credit += id == kBackup ? 0 : factor * bytes;
  }
}

void Pacer::end_interval(Instant now) {
  busy_ = std::exchange(events_, 0) >= kBusyEvents;
  std::erase_if(receivers_, [now](const auto& one) {
    return now >= one.second.ready_at + kReceiverIdleTimeout;
  });
  own_.is_late = busy_ && late_ > on_time_;
  late_ = on_time_ = {};
  own_.end_interval();
  for (auto& [id, peer] : peers_) {
    peer.end_interval();
    peer.is_late = false;  // unless its next answers say so again
  }
  std::erase_if(peers_, [](const auto& one) { return one.second.factor == 1; });
}

void Pacer::on_timer_delay(Duration delay) {
  (delay > kLateDelay ? late_ : on_time_) += kSampleInterval + delay;
}

bool Pacer::is_late(Instant now) {
  sample_until_ = now + kReceiverIdleTimeout;
  return own_.is_late;
}

void Pacer::set_peer_late(NodeId peer, bool is_late) {
  if (is_late) {
    peers_[peer].is_late = true;
  }
}

int Pacer::slowdown(NodeId receiver) const {
  const auto found = peers_.find(receiver);
  const auto factor = std::max(own_.factor, found == peers_.end() ? 1 : found->second.factor);
  return KVORUM_MUTANT(kIgnoredLateness) ? 1 : factor;
}

int Pacer::own_slowdown(Instant now) {
  sample_until_ = now + kReceiverIdleTimeout;
  return std::min(slowdown(kBackup), kMaxOwnSlowdown);
}

int Pacer::worst_slowdown() const {
  auto worst = slowdown(kBackup);
  for (const auto& [id, peer] : peers_) {
    worst = std::max(worst, slowdown(id));
  }
  return worst;
}

std::size_t Pacer::credit(NodeId receiver) const {
  const auto found = receivers_.find(receiver);
  return found == receivers_.end() ? 0 : found->second.credit;
}

Instant Pacer::ready_at(NodeId receiver) const {
  const auto found = receivers_.find(receiver);
  const bool waits = is_paced(receiver) && found != receivers_.end() &&
                     found->second.credit < std::max(kSmallChunkBytes, found->second.unpaid);
  return waits ? found->second.ready_at : Instant::min();
}

std::size_t Pacer::chunk_bytes(NodeId receiver, std::size_t limit) const {
  const auto least = receiver == kBackup ? kBackupChunkBytes
                     : receiver == kLog  ? kLogChunkBytes
                                         : kSmallChunkBytes;
  return is_paced(receiver) ? std::min(std::max(credit(receiver), least), limit) : limit;
}

void Pacer::on_chunk(NodeId receiver, std::size_t bytes, Instant now) {
  const Duration pause =
      kPause * static_cast<std::int64_t>(bytes) / static_cast<std::int64_t>(kSmallChunkBytes);
  const auto [found, is_first] = receivers_.try_emplace(receiver);
  auto& state = found->second;
  auto wait = std::min(pause, kLongestTransferPause) * slowdown(receiver);
  if (receiver == kBackup && !is_first) {
    wait = std::clamp<Duration>(now - state.ready_at, {}, wait);
  }
  state.ready_at = now + wait;
  sample_until_ = now + kReceiverIdleTimeout;
  const auto paid = std::min(state.credit, bytes);
  state.credit -= paid;
  state.unpaid = bytes - paid;
}

}  // namespace kvorum::node
