// The versions of one element of a mergeable record: a string, a field or a member.
//
// An element's value is its winning kValue entry plus its counters. Each replica keeps one running
// total for its own increments. A write that resets the element removes the totals that it sees.
// Their replicas may meanwhile have continued them, so it also leaves an offset for each total.
#pragma once

#include <boost/container/small_vector.hpp>
#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "dynamo/merge/amount.h"
#include "dynamo/merge/end_time.h"
#include "dynamo/records/version.h"
#include "model/dot.h"

namespace kvorum::dynamo {

// Stored: append new ones.
enum class ValueType : std::uint8_t { kNone = 0, kString, kHash, kSet, kSortedSet };

inline bool is_collection(ValueType type) { return type > ValueType::kString; }

// The lifetime that a value or total belongs to (lifetimes.h, element_lifetimes.h).
struct Lifetime {
  std::uint64_t id = 0;  // 0: none, so the entry expires with its key (expiry.h)
  EndTime end = {};      // as the entry's writer saw it
};

// Borrows its value. An entry never changes once it has a dot.
struct Entry {
  enum class Kind : std::uint8_t { kValue = 0, kTotal = 1, kOffset = 2, kTombstone = 3 };
  // How a value combines with concurrent ones of the same rule. The last writer's rule applies.
  // Only kLast exists before cluster version 9.
  enum class Rule : std::uint8_t { kLast = 0, kMaxScore = 1, kMinScore = 2, kUnion = 3 };

  Dot dot = {};  // of the write, which may have made several entries
  HybridTime stamp = {};
  Kind kind = Kind::kValue;
  Rule rule = Rule::kLast;
  std::uint32_t tag = 0;  // of a string (model/command.h)
  // Totals and offsets: the first increment of the sequence, and the counter of its last one.
  // Tombstones: the write that they stand for, which also gives them their timestamp.
  Dot first = {};
  std::uint64_t last = 0;
  ByteView value = {};  // totals and offsets: an encoded Amount
  Lifetime lifetime = {};
};

// Sorted by dot, kind and `first`.
using Entries = boost::container::small_vector<Entry, 4>;
using EntryFilter = std::function<bool(const Entry&)>;

inline const Dot& origin_of(const Entry& entry) {
  return entry.kind == Entry::Kind::kTombstone ? entry.first : entry.dot;
}

inline bool is_newer(const Entry& a, const Entry& b) {
  return a.stamp != b.stamp ? a.stamp > b.stamp : origin_of(a) > origin_of(b);
}

inline bool is_value_or_tombstone(const Entry& entry) {
  return entry.kind == Entry::Kind::kValue || entry.kind == Entry::Kind::kTombstone;
}

// A replica that starts a total in another lifetime closes its previous one: it writes that again
// under the new dot, and never continues it.
inline bool is_closed(const Entry& total) {
  return total.last != total.dot.counter && total.first.replica == total.dot.replica;
}

inline bool is_open_total_of(const Entry& entry, ReplicaId replica) {
  return entry.kind == Entry::Kind::kTotal && entry.first.replica == replica && !is_closed(entry);
}

// Whether an expiry with this horizon hides the entry. Offsets stay, because they only subtract.
inline bool is_written_before(const Entry& entry, HybridTime horizon) {
  return entry.kind != Entry::Kind::kOffset && entry.lifetime.id == 0 && entry.stamp < horizon;
}

void encode(const Dot& dot, Bytes& out);
bool decode(Reader& reader, Dot& dot);
void sort_entries(Entries& entries);
Bytes encoded(const Entries& entries);
// False if the bytes are malformed. Amounts are not checked.
bool decode(ByteView bytes, Entries& entries);

// What a replica has seen of a record.
struct SeenDots {
  const Context& context;
  const Context& stable;  // the stable cut covers dots that have left the context

  bool covers(const Dot& dot) const { return context.covers(dot) || stable.covers(dot); }
  bool covers(const Context& other) const;
};

struct Joined {
  Entries entries;
  Entries dropped;        // from either side
  bool changed = false;   // `entries` differs from ours
  bool obsolete = false;  // they have an entry that only the stable cut covers
};

// An entry stays if both sides have it, or if the other side has not seen its dot.
void join(const Entries& ours, const SeenDots& seen_here, const Entries& theirs,
          const Context& seen_there, Joined& joined);

// The offset that reduces this total most; null if there is none.
const Entry* offset_of(const Entries& entries, const Entry& total);
// Whether the entry is a value that no tombstone hides, or a total with increments that no reset
// has seen.
bool is_live(const Entries& entries, const Entry& entry);
bool is_live(const Entries& entries);
// The increments of a live total that no reset has seen.
Amount net_amount(const Entries& entries, const Entry& total);
// The value or tombstone of the last writer; null if there is none.
const Entry* last_written(const Entries& entries);
// The last writer's value, or the one that its rule prefers; null if there is none.
const Entry* winning_value(const Entries& entries);

struct ElementValue {
  std::optional<ByteView> base;  // as last written; a score is the 8 bytes of a double
  std::uint32_t tag = 0;
  std::optional<Amount> sum;          // of the increments on top of it
  std::vector<ByteView> united = {};  // with Rule::kUnion: the concurrent values besides `base`
};

// Empty if the element does not exist.
std::optional<ElementValue> value_of(const Entries& entries);

// What a write with this dot leaves of an element that it removes or overwrites.
Entries after_reset(const Entries& entries, const Dot& dot, HybridTime stamp);
// The same if it removes only some values and totals. Tombstones stay.
Entries after_removal(const Entries& entries, const EntryFilter& is_removed, const Dot& dot,
                      HybridTime stamp);
// The new total borrows `storage`.
Entries after_increment(const Entries& entries, const Dot& dot, HybridTime stamp,
                        const Lifetime& lifetime, const Amount& amount, Bytes& storage);

}  // namespace kvorum::dynamo
