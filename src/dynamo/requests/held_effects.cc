#include "dynamo/requests/held_effects.h"

#include <algorithm>
#include <iterator>

#include "dynamo/partition.h"

namespace kvorum::dynamo {

void HeldEffects::add(PartitionId partition, ByteView key) {
  new_keys_.emplace_back(partition, Table::hash_of(key));
  if (is_overdue()) {
    overdue_keys_.insert(new_keys_.back());
  }
}

bool HeldEffects::blocks(PartitionId partition, ByteView key) const {
  return is_overdue() && overdue_keys_.contains(Key(partition, Table::hash_of(key)));
}

bool HeldEffects::has_effect(const Message& message) const {
  bool found = false;
  for (const auto& item : message.rows) {
    found = found || blocks(message.partition, item.key);
  }
  return found;
}

void HeldEffects::drain(std::uint64_t ticket, std::vector<Message>& messages) {
  if (!new_keys_.empty()) {
    const Duration limit = std::min(kCauseWait, self_.options.request_timeout / 8);
    waits_.push_back({ticket, self_.now.mono + limit, std::exchange(new_keys_, {}), {}});
  }
  if (waits_.empty()) {
    return;
  }
  auto fresh = std::exchange(messages, {});
  release_logged(messages);
  if (wake_at() <= self_.now.mono) {
    become_overdue(messages);
  }
  for (Message& message : fresh) {
    if (waits_.empty() || (is_overdue() && !has_effect(message))) {
      messages.push_back(std::move(message));
    } else if (late_bytes_ < kHeldEffectBytes) {  // further ones count as lost
      late_bytes_ += is_overdue() ? size_of(message) : 0;
      waits_.back().messages.push_back(std::move(message));
    }
  }
}

void HeldEffects::release_logged(std::vector<Message>& out) {
  for (; !waits_.empty() && waits_.front().ticket <= logged_; waits_.pop_front()) {
    std::ranges::move(waits_.front().messages, std::back_inserter(out));
  }
  if (waits_.empty()) {
    overdue_keys_.clear();
    late_bytes_ = 0;
  }
}

void HeldEffects::become_overdue(std::vector<Message>& out) {
  std::vector<Key> keys;
  for (const Wait& wait : waits_) {
    keys.insert(keys.end(), wait.keys.begin(), wait.keys.end());
  }
  overdue_keys_.insert(keys.begin(), keys.end());
  for (Wait& wait : waits_) {
    for (Message& message : std::exchange(wait.messages, {})) {
      (has_effect(message) ? wait.messages : out).push_back(std::move(message));
    }
  }
}

Instant HeldEffects::wake_at() const {
  return waits_.empty() || is_overdue() ? Instant::max() : waits_.front().overdue_at;
}

}  // namespace kvorum::dynamo
