// Change feeds: a stream key to which applying an entry appends each change of the partition's keys
// (docs/internals/feeds.md).
//
// Evaluations and most trials append nothing and see the feed outdated, so nothing that they decide
// about another key may depend on it. Machine::try_out() has the exceptions.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "base/time.h"
#include "kv/storage/stream.h"
#include "kv/storage/table.h"
#include "model/command.h"
#include "model/reply.h"

namespace kvorum::kv {

// Op::kCreateFeed and Op::kDropFeed.
void change_feed(const Command& command, Table& table, Version version, WallMs now,
                 ReplyWriter& reply);
// Op::kFeedInfo.
void reply_feed_info(const Table& table, ReplyWriter& reply);

// These two append an entry for each of Table::touched_keys() that has changed, and clear that
// list: after the expiries of a log entry, and after a command.
void append_expiries(Table& table, Version version, WallMs now);
void append_changes(Table& table, const Command& command, Version version, WallMs now);

// Of an entry of a feed. `start` and `end` have none, because they concern all keys.
std::optional<ByteView> changed_key(const StreamEntry& entry);

// Call it for each log entry of a table with a feed, before anything else is appended. If a
// recovery or a restore may have lost changes just before the entry, it begins a new epoch with
// `start`. `previous` is the term of the preceding entry.
void mark_lost_changes(Table& table, const Entry& entry, Term previous, Version version,
                       WallMs now);

// Takes a table's feed, if it has one, across a flush.
class FeedRestart {
 public:
  explicit FeedRestart(const Table& before);
  void start_in(Table& emptied, Version version, WallMs now) const;

 private:
  std::shared_ptr<const Feed> feed_;
  StreamId last_id_;
};

// Whether its result can depend on the feed's entries. XACK sees only what is pending, which
// appending and trimming leave alone. The calls of a script are checked when it makes them.
bool depends_on_feed(const Command& command, const Table& table);

enum class FeedCaller : std::uint8_t {
  kDirect,  // it may read the feed, and use its consumer groups
  kNested,  // a transaction or script that may write, or KV.ONCE: it may only acknowledge
};
// Replies with an error, and returns true, if the well-formed command may not use the feed as it
// does. KV.ONCE passes, because a retry must get its stored reply: check the command inside it.
bool refuse_feed_use(const Command& command, const Table& table, FeedCaller caller,
                     ReplyWriter& reply);
Error feed_is_read_only();

}  // namespace kvorum::kv
