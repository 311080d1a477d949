// The blocking XREAD of an HTTP watch (docs/internals/feeds.md, HTTP watches). It skips the entries
// of other prefixes, so its position advances while it waits.
#pragma once

#include <algorithm>
#include <cstddef>

#include "kv/commands/streams/stream_wait.h"
#include "node/features/blocking/blocking_command.h"

namespace kvorum::node {

// Its demand has no sources, so the leader sends it no grants.
class FeedWatch final : public BlockingCommand {
 public:
  // The most entries that are examined at a time.
  static constexpr std::size_t kScanEntries = 2048;

  // `read` has a prefix and one stream.
  FeedWatch(const Command& command, const kv::StreamRead& read, kv::StreamId after);

  // Whether XREAD returns -GAP from there.
  static bool has_gap(const kv::Table& table, ByteView feed, kv::StreamId position);

  FeedWatch* as_feed_watch() override { return this; }
  // Skips to the next entry with the prefix.
  Readiness inspect(Partition& partition) override;
  std::size_t reply_bytes(const kv::Table& table) const override {
    return kv::estimate_bytes_after(table, feed_, position_, count_);
  }
  // How many entries the last inspect() has skipped, and whether it has reached the feed's end.
  std::size_t skipped() const { return skipped_; }
  bool is_caught_up() const { return is_caught_up_; }

  const Bytes& feed() const { return feed_; }
  ByteView prefix() const { return prefix_; }
  // No entry between its position and `id` concerns it.
  void skip_to(kv::StreamId id) { position_ = std::max(position_, id); }
  bool has_advanced() const { return position_ != first_position_; }
  // Writes the position into command().
  void store_position();
  // The recorded reply at its timeout: the position, as an entry without fields.
  Bytes position_reply() const;

 private:
  // Returns whether it has stopped before an entry that concerns it.
  bool skip_others(const kv::Stream& stream);

  Bytes feed_;
  Bytes prefix_;
  std::size_t id_argument_;
  std::size_t count_;
  kv::StreamId first_position_;
  kv::StreamId position_;
  kv::StreamId stored_position_;
  std::size_t skipped_ = 0;
  bool is_caught_up_ = false;
};

}  // namespace kvorum::node
