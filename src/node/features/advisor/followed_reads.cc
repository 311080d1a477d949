#include "node/features/advisor/followed_reads.h"

#include <functional>
#include <iterator>

#include "node/base/resources/memory_plan.h"

namespace kvorum::node {
namespace {

constexpr Duration kMaxRewriteDelay = 1s;
constexpr Duration kMaxFillDelay = 10s;
constexpr std::uint64_t kMaxRepeatedMisses = 32;  // beyond that, the client is polling
constexpr std::size_t kMaxFollowedBytes = kAdvisorBytes / 2;
// Misses stay longer, and must leave room for the other reads.
constexpr std::size_t kMaxFollowedMissBytes = kMaxFollowedBytes / 4 * 3;

}  // namespace

std::size_t FollowedReads::bytes_for(ByteView key) {
  return sizeof(Entries::value_type) + 4 * sizeof(void*) + key.size();
}

bool FollowedReads::add(ConnId conn, ByteView key, const Read& read, Instant now) {
  const bool found = read.returned.exists();
  if (!found && !read.returns_value) {
    return true;  // a test that a new name is unused is no cache miss
  }
  if (bytes_ + bytes_for(key) > (found ? kMaxFollowedBytes : kMaxFollowedMissBytes)) {
    return false;
  }
  const auto hash = std::hash<ByteView>()(key);
  const auto [slot, is_new] = entries_.try_emplace({hash, conn});
  auto& entry = slot->second;
  if (is_new) {
    entry.key = key;
    bytes_ += bytes_for(key);
    ++entries_near(hash);
  } else if (entry.key != key) {
    return false;
  } else if (entry.read.place.keyspace != read.place.keyspace ||
             count_if_written(entry, read.returned) || found) {
    entry.misses = {};
  }
  if (!found && entry.misses.samples < kMaxRepeatedMisses) {
    entry.misses.add_sample(read.weight);
  }
  entry.read = read;
  entry.expires_at = now + (found ? kMaxRewriteDelay : kMaxFillDelay);
  reading_until_[conn.value() % reading_until_.size()] = now + kMaxRewriteDelay;
  return true;
}

void FollowedReads::on_write(ConnId conn, PartitionId keyspace, ByteView key, bool stores,
                             Instant now) {
  const auto hash = std::hash<ByteView>()(key);
  for (auto slot = entries_.lower_bound({hash, ConnId()});
       slot != entries_.end() && slot->first.first == hash;) {
    const auto& entry = slot->second;
    const auto& read = entry.read;
    if (read.place.keyspace != keyspace || entry.key != key) {
      ++slot;
      continue;
    }
    // If the key has expired since the read, the write does not depend on the old value.
    const auto state = keys_.state(read.place, key).value_or(read.returned);
    const bool follows_read = !count_if_written(entry, state) && now < entry.expires_at &&
                              (state == read.returned || state == read.local);
    if (follows_read && slot->first.second == conn && read.returned.exists()) {
      observations_.add_uses(keyspace, key, {.rewrites = 1});
    } else if (follows_read && stores) {
      count_written(entry);
    } else if (follows_read) {
      ++slot;  // a collection is replaced by DEL and a write
      continue;
    }
    slot = erase(slot);
  }
}

void FollowedReads::check(Instant now) {
  for (auto slot = entries_.begin(); slot != entries_.end();) {
    const auto& entry = slot->second;
    const bool is_done = count_if_written(entry, keys_.state(entry.read.place, entry.key)) ||
                         now >= entry.expires_at;
    slot = is_done ? erase(slot) : std::next(slot);
  }
}

void FollowedReads::clear() {
  entries_.clear();
  bytes_ = 0;
  counts_ = {};
}

bool FollowedReads::count_if_written(const Entry& entry,
                                     const std::optional<LocalKeys::State>& state) {
  const bool is_written =
      state && state->exists() && *state != entry.read.returned && *state != entry.read.local;
  if (is_written) {
    count_written(entry);
  }
  return is_written;
}

void FollowedReads::count_written(const Entry& entry) {
  if (!entry.read.returns_value) {
    return;
  }
  auto& row = observations_.row(entry.read.place.keyspace, entry.key);
  if (entry.read.returned.exists()) {
    ++row.overwritten_samples;
  } else {
    row.fills.add(entry.misses);
  }
}

FollowedReads::Entries::iterator FollowedReads::erase(Entries::iterator entry) {
  bytes_ -= bytes_for(entry->second.key);
  --entries_near(entry->first.first);
  return entries_.erase(entry);
}

}  // namespace kvorum::node
