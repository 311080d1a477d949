#include "node/features/blocking/reader_slices.h"

#include <algorithm>
#include <utility>

namespace kvorum::node {

bool ReaderSlices::Credit::is_left(std::uint64_t iteration) {
  const auto passed = static_cast<std::int64_t>(iteration - std::exchange(as_of, iteration));
  ns = std::min(kSliceNs, ns + passed * kSliceNs);
  return ns > 0;
}

bool ReaderSlices::begin_inspection() {
  if (!for_inspections_.is_left(runtime_.iteration())) {
    runtime_.continue_at_once();
    return false;
  }
  for_inspections_.ns -= kInspectionNs;
  return true;
}

void ReaderSlices::on_skipped(std::size_t entries) {
  for_inspections_.ns -= kEntryNs * static_cast<std::int64_t>(entries);
}

std::optional<WaiterId> ReaderSlices::next_reply() {
  if (replies_.empty()) {
    return std::nullopt;
  }
  if (!for_replies_.is_left(runtime_.iteration())) {
    runtime_.continue_at_once();
    return std::nullopt;
  }
  const auto id = replies_.front();
  replies_.pop_front();
  return id;
}

void ReaderSlices::on_reply(std::size_t bytes) {
  for_replies_.ns -= kReplyNs + kReplyByteNs * static_cast<std::int64_t>(bytes);
}

}  // namespace kvorum::node
