#include "node/base/resources/write_window.h"

#include <algorithm>

#include "base/mutant.h"

namespace kvorum::node {
namespace {

// No write is larger. It keeps a peer's numbers from overflowing the sums.
constexpr std::size_t kMaxPermitBytes = std::size_t{4} << 30;

}  // namespace

bool WriteWindow::request(WriteId id, std::size_t bytes, Instant now) {
  if (const auto known = std::ranges::find(requests_, id, &Entry::id); known != requests_.end()) {
    known->expires_at = now + kLease;
    return known->is_admitted;
  }
  if (!has_waiting()) {
    held_since_.reset();
  }
  if (requests_.size() < kMaxRequests) {
    requests_.push_back({id, std::min(bytes, kMaxPermitBytes), now + kLease});
  }
  return false;
}

void WriteWindow::release(WriteId id) {
  std::erase_if(requests_, [id](const Entry& entry) { return entry.id == id; });
}

void WriteWindow::release_all(NodeId origin) {
  std::erase_if(requests_, [origin](const Entry& entry) { return entry.id.origin == origin; });
}

void WriteWindow::expire(Instant now) {
  std::erase_if(requests_, [now](const Entry& entry) { return entry.expires_at <= now; });
}

std::size_t WriteWindow::admitted_bytes() const {
  std::size_t bytes = 0;
  for (const auto& entry : requests_) {
    bytes += entry.is_admitted ? entry.bytes : 0;
  }
  return bytes;
}

std::vector<WriteWindow::WriteId> WriteWindow::admit(std::size_t room, bool is_behind,
                                                     Instant now) {
  if (!is_behind || (held_since_ && now - *held_since_ >= kSlowInterval)) {
    slow_credit_ = is_behind ? bytes_ : 0;
    held_since_.reset();
  }
  std::vector<WriteId> admitted;
  std::size_t total = 0;
  for (auto& entry : requests_) {
    const auto part = std::min(entry.bytes, bytes_);
    total += part;
    if (entry.is_admitted) {
      continue;
    }
    if (total > bytes_ && !KVORUM_MUTANT(kUnlimitedWriteWindow)) {
      break;
    }
    if (entry.bytes > room && (is_behind || &entry != &requests_.front())) {
      break;
    }
    if (is_behind && slow_credit_ < part && !KVORUM_MUTANT(kPermitWhileBehind)) {
      held_since_ = held_since_.value_or(now);
      break;
    }
    slow_credit_ -= std::min(slow_credit_, part);
    room -= std::min(room, entry.bytes);
    entry.is_admitted = true;
    admitted.push_back(entry.id);
  }
  return admitted;
}

}  // namespace kvorum::node
