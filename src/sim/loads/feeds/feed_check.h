// Checks the entries that the readers of one change feed receive. A function that returns a string
// describes a violation, or returns an empty string if there is none.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "wire/reply_parser.h"

namespace kvorum::sim {

struct FeedEntry {
  std::string id;
  std::string event;  // empty for a pending entry that was trimmed
  std::string key;
  std::string version;
  std::optional<std::string> value;

  friend bool operator==(const FeedEntry&, const FeedEntry&) = default;
};

// From the reply to XRANGE or XREVRANGE.
std::vector<FeedEntry> feed_entries_in_range(const wire::Reply& reply);
// From the reply to XREAD or XREADGROUP with one stream.
std::vector<FeedEntry> feed_entries_in_read(const wire::Reply& reply);
bool is_later_id(ByteView id, ByteView earlier);
std::uint64_t epoch_of_id(ByteView id);  // as docs/internals/feeds.md defines it

// Every reader, at every node, finds the same entry after a given position.
class FeedOrder {
 public:
  std::string record(const std::string& position, const FeedEntry& entry);
  bool has_entry_after(const std::string& position) const { return next_.contains(position); }

 private:
  std::map<std::string, FeedEntry> next_;
};

// A reader's copy of the keys. Every write adds 1 to a counter, so a change that is missing or
// repeated shows in the counter's next entry, even if all replicas have the same feed.
class FeedCopy {
 public:
  // `values` is the reply to MGET of the keys, sent after the reader has noted its position.
  FeedCopy(const std::vector<std::string>& keys, const wire::Reply& values);
  FeedCopy() = default;

  std::string apply(const FeedEntry& entry);
  std::string compare(const std::vector<std::string>& keys, const wire::Reply& values) const;

 private:
  struct Record {
    std::optional<std::string> value;  // of a string
    bool is_from_entry = false;        // only then is it the state at the reader's position
    bool exists = false;               // valid if is_from_entry
  };

  std::map<std::string, Record> records_;
};

inline constexpr ByteView kFeedCounterMarker = "counter";  // in the name of a key

}  // namespace kvorum::sim
