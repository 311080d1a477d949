#include "node/features/blocking/feed_watchers.h"

#include <algorithm>
#include <cstdint>
#include <iterator>

#include "kv/commands/streams/feed.h"
#include "kv/storage/table.h"

namespace kvorum::node {

void FeedWatchers::add(const Partition& replica, WaiterId id, FeedWatch& watch) {
  const auto last = kv::last_stream_id(replica.machine().table(), watch.feed());
  auto& feed = feeds_.try_emplace({replica.id(), watch.feed()}, Feed{last}).first->second;
  feed.watches[{watch.prefix(), id}] = &watch;
}

void FeedWatchers::remove(PartitionId partition, WaiterId id, FeedWatch& watch) {
  const auto found = feeds_.find({partition, watch.feed()});
  if (found != feeds_.end() && found->second.watches.erase({watch.prefix(), id}) > 0) {
    watch.skip_to(found->second.examined);
    if (found->second.watches.empty()) {
      feeds_.erase(found);
    }
  }
}

std::vector<WaiterId> FeedWatchers::take_due() {
  for (auto next = feeds_.begin(); next != feeds_.end();) {
    const auto& [partition, name] = next->first;
    if (const auto* replica = partitions_.find(partition);
        replica != nullptr && !replica->is_locked()) {
      examine(replica->machine().table(), name, next->second);
    }
    next = next->second.watches.empty() ? feeds_.erase(next) : std::next(next);
  }
  return std::exchange(due_, {});
}

void FeedWatchers::examine(const kv::Table& table, ByteView name, Feed& feed) {
  const auto stream = table.is_feed(name) ? kv::stream_at(table, name) : std::nullopt;
  if (stream && stream->header().last_id == feed.examined) {
    return;
  }
  if (!stream || FeedWatch::has_gap(table, name, feed.examined)) {
    return release(feed, feed.watches.begin(), feed.watches.end());
  }
  auto unread = stream->entries_after(feed.examined);
  if (unread.size() > FeedWatch::kScanEntries) {
    unread.end = unread.first + FeedWatch::kScanEntries;
    runtime_.continue_at_once();
  }
  stream->each(unread, [&](const kv::StreamEntry& entry) {
    const auto key = kv::changed_key(entry);
    key ? release_prefixes_of(*key, feed) : release(feed, feed.watches.begin(), feed.watches.end());
    feed.examined = entry.id;
  });
}

// The key's remaining prefixes are those of what it shares with the nearest watched one below it.
void FeedWatchers::release_prefixes_of(ByteView key, Feed& feed) {
  auto& watches = feed.watches;
  for (auto end = watches.upper_bound({key, UINT64_MAX}); end != watches.begin();
       end = watches.upper_bound({key, UINT64_MAX})) {
    const auto nearest = std::prev(end)->first.first;
    const auto shared = std::ranges::mismatch(key, nearest).in1 - key.begin();
    key = key.substr(0, static_cast<std::size_t>(shared));
    if (key.size() == nearest.size()) {
      release(feed, watches.lower_bound({nearest, 0}), end);
    }
  }
}

void FeedWatchers::release(Feed& feed, Watches::iterator first, Watches::iterator end) {
  for (; first != end; first = feed.watches.erase(first)) {
    first->second->skip_to(feed.examined);
    due_.push_back(first->first.second);
  }
}

}  // namespace kvorum::node
