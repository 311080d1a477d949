#include "dynamo/records/conflict_list.h"

#include <algorithm>
#include <utility>

namespace kvorum::dynamo {
namespace {

std::size_t listed_bytes(const Loss& loss) {
  return sizeof(loss) + loss.key.size() + loss.lost.value.size() +
         (loss.element ? loss.element->size() : 0);
}

}  // namespace

void ConflictList::add(Loss loss) {
  const auto bytes = listed_bytes(loss);
  if (bytes > max_bytes_) {
    return;
  }
  loss.lost.value.shrink_to_fit();  // its buffer may have held a longer value
  bytes_ += bytes;
  entries_.push_back(std::move(loss));
  if (entries_.size() > max_entries_) {
    erase(entries_.begin());
  }
  // The large values of one application must not displace the small ones of all others.
  while (bytes_ > max_bytes_) {
    const auto average = bytes_ / entries_.size();
    erase(std::ranges::find_if(
        entries_, [average](const Loss& entry) { return listed_bytes(entry) >= average; }));
  }
}

void ConflictList::erase(const std::deque<Loss>::iterator& entry) {
  // A short string that is moved into its place would otherwise keep its buffer.
  const auto erased = std::move(*entry);
  bytes_ -= listed_bytes(erased);
  entries_.erase(entry);
}

}  // namespace kvorum::dynamo
