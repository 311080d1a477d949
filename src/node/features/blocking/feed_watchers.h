// This node's waiting HTTP watches, by prefix. It examines each new entry of a feed once, and
// touches only the watches that the entry concerns.
#pragma once

#include <map>
#include <utility>
#include <vector>

#include "node/base/runtime.h"
#include "node/features/blocking/feed_watch.h"
#include "node/features/blocking/messages.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

class FeedWatchers {
 public:
  FeedWatchers(Runtime& runtime, Partitions& partitions)
      : runtime_(runtime), partitions_(partitions) {}

  // Right after an inspect() that has caught up. The watch must live until remove().
  void add(const Partition& replica, WaiterId id, FeedWatch& watch);
  // Advances the watch over the entries that were examined for it. It need not have been added.
  void remove(PartitionId partition, WaiterId id, FeedWatch& watch);
  // Examines the new entries, and removes and returns the watches that may have a reply now.
  std::vector<WaiterId> take_due();

 private:
  // The prefixes belong to the watches.
  using Watches = std::map<std::pair<ByteView, WaiterId>, FeedWatch*>;
  struct Feed {
    kv::StreamId examined;  // no entry up to here concerns a watch that has not passed it
    Watches watches = {};
  };

  void examine(const kv::Table& table, ByteView name, Feed& feed);
  void release_prefixes_of(ByteView key, Feed& feed);
  void release(Feed& feed, Watches::iterator first, Watches::iterator end);

  Runtime& runtime_;
  Partitions& partitions_;
  std::map<std::pair<PartitionId, Bytes>, Feed> feeds_;
  std::vector<WaiterId> due_;
};

}  // namespace kvorum::node
