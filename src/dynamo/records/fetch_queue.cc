#include "dynamo/records/fetch_queue.h"

#include <algorithm>

#include "base/check.h"
#include "dynamo/partition.h"

namespace kvorum::dynamo {

void FetchQueue::add(ByteView key, std::uint64_t print) {
  next_.rows.emplace_back(key, print);
  partition_->ready.fetching.add();
}

bool FetchQueue::add_if_cold(ByteView key) {
  if (!partition_->table.is_cold(key)) {
    return false;
  }
  add(key, partition_->table.print(key));
  return true;
}

bool FetchQueue::add_if_cold(const RowList& rows) {
  bool any = false;
  if (partition_->table.cold() > 0) {
    for (const auto& item : rows) {
      any = add_if_cold(item.key) || any;
    }
  }
  return any;
}

void FetchQueue::add_read(std::uint64_t id, ByteView key) {
  add_if_cold(key);
  add_read_key(key);
  next_.reads.push_back(id);
  partition_->ready.fetching.add();
}

void FetchQueue::park(const Message& message) {
  const auto bytes = size_of(message);
  std::size_t& total = partition_->self->parked_bytes;
  if (parked_bytes_ > 0 && parked_bytes_ + bytes > kMinParkedBytes &&
      total + bytes > kParkedBytes) {
    return;
  }
  parked_bytes_ += bytes;
  total += bytes;
  next_.messages.push_back(message);
  next_.again = next_.again || is_resuming_;
}

void FetchQueue::release(const Message& parked) {
  const auto bytes = size_of(parked);
  std::size_t& total = partition_->self->parked_bytes;
  CHECK(bytes <= parked_bytes_ && parked_bytes_ <= total, "a released message was not parked");
  parked_bytes_ -= bytes;
  total -= bytes;
}

bool FetchQueue::has_read_of(ByteView key) const {
  return !read_keys_.empty() && read_keys_.contains(Table::hash_of(key));
}

void FetchQueue::add_read_key(ByteView key) { read_keys_.insert(Table::hash_of(key)); }

bool FetchQueue::may_evict() const {
  return !next_.again && !current_.again && partition_->table.may_evict();
}

// Also removes repeated keys.
std::size_t FetchQueue::measure_next() {
  auto& rows = next_.rows;
  if (next_.measured_rows != rows.size()) {
    std::sort(rows.begin(), rows.end());
    rows.erase(std::unique(rows.begin(), rows.end()), rows.end());
    next_.measured_rows = rows.size();
    next_.bytes = 0;
    for (const auto& [key, print] : rows) {
      next_.bytes += partition_->table.item(key).bytes;
    }
  }
  return next_.bytes;
}

Missing FetchQueue::start() {
  CHECK(can_start(), "a fetch starts during another one, or nothing waits for it");
  current_ = std::exchange(next_, {});
  id_ = partition_->self->timers.new_id();
  Missing missing{partition_->config.id, partition_->config.generation, id_, {}};
  for (const auto& [key, print] : current_.rows) {
    missing.keys.push_back(key);
  }
  partition_->self->stats.fetches += current_.rows.size();
  return missing;
}

Fetch FetchQueue::finish() {
  CHECK(id_ != 0 && !is_resuming_, "a fetch finishes that is not in progress");
  id_ = 0;
  is_resuming_ = true;
  partition_->ready.fetching.add();  // for what was requested during this fetch
  partition_->ready.evictable.add();
  return std::exchange(current_, {});
}

}  // namespace kvorum::dynamo
