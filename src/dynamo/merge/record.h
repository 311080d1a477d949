// A key's record in a keyspace with conflict=merge: named elements under one causal context, which
// gives add-wins sets and maps (Almeida, Shoker and Baquero, Delta State Replicated Data Types).
// See docs/internals/merging.md.
//
// Merging is commutative, associative and idempotent. Every change takes a dot, so two records with
// the same context have the same entries.
//
// In tables, messages and files, a record is a Row with one sibling. Its value is the encoded
// elements, and its other fields summarize them: `deleted`, `deadline`, and in `tag` the type and a
// checksum. Equal contexts would do for the fingerprint, except that a replica with a new disk may
// take obsolete entries from an old message.
#pragma once

#include <array>
#include <boost/container/small_vector.hpp>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "dynamo/merge/element_lifetimes.h"
#include "dynamo/merge/element_map.h"
#include "dynamo/merge/entry.h"
#include "dynamo/merge/expiry.h"
#include "dynamo/merge/lifetimes.h"
#include "dynamo/records/version.h"

namespace kvorum::dynamo {

inline constexpr std::uint32_t kSummaryTypeMask = 7;
// Of a Row's only sibling, which may be cold.
inline ValueType type_of(const Sibling& summary) {
  return static_cast<ValueType>(summary.tag & kSummaryTypeMask);
}

// What a command does to a key. If it changes anything, it first removes what has expired, and the
// elements of a type that lost a conflict.
struct Edit {
  struct Step {
    enum class Action : std::uint8_t { kPut, kAdd, kRemove };

    Action action = Action::kPut;
    Bytes name = {};     // empty for a string
    Bytes value = {};    // kPut
    Amount amount = {};  // kAdd
  };
  enum class Expiry : std::uint8_t { kKeep, kSet, kPersist };

  bool clears = false;                            // removes the whole key first, as DEL and SET do
  ValueType type = ValueType::kNone;              // of the steps
  boost::container::small_vector<Step, 1> steps;  // a string has at most one
  std::uint32_t tag = 0;                          // of a string that is put
  Entry::Rule rule = Entry::Rule::kLast;          // of the values that are put
  Expiry expiry = Expiry::kKeep;
  WallMs deadline;  // kSet
};

// The identity of a new write.
struct Writer {
  Dot dot;
  HybridTime stamp;
  const Context* causes = nullptr;  // in a causal keyspace: what its session has seen
  bool may_begin_lifetime = true;   // false in tests: a collection as 0.8.0 stored it
};

// One write, as the new entries of the elements that it changed. Borrows them.
struct Delta {
  Context base;  // the record's context at the origin, before the write
  Dot dot;
  HybridTime stamp;
  Context causes;
  ByteView elements;  // as in ElementMap::encode(); one without entries was removed

  Context gained() const {  // what it adds to the context
    Context all = causes;
    all.add(dot);
    return all;
  }
};
void encode(const Delta& delta, Bytes& out);
bool decode(ByteView bytes, Delta& delta);       // false if it is malformed
bool decode_head(ByteView bytes, Delta& delta);  // does not check the elements

// A write that has lost to a concurrent one.
struct Loser {
  std::optional<Bytes> element;  // the field or member
  Sibling lost;  // of a whole collection, the value is the name of its type; a score is in decimal
  Dot winner;
};

// What garbage collection may rely on.
struct Stability {
  // Every replica has these writes, and all that was written by a replica that lacked them.
  const Context& limit;
  // Whether the replica writes no more, and `limit` covers all that is left of its writes.
  std::function<bool(const Context::Seen&)> is_retired;
  bool may_fold = false;  // true on at most one replica at a time
  WallMs passed = {};     // this replica has all writes from before any clock reached this time
};

// A form of a large record that the reader derives from it and caches.
class RecordView {
 public:
  virtual ~RecordView() = default;
  virtual std::size_t memory_bytes() const = 0;

  // The names of the elements that have changed since the reader last cleared this.
  std::vector<Bytes> changed;
};

class MergeRecord {
 public:
  static constexpr std::size_t kMaxUnusedRenewals = 8;  // of the collections that a write removes

  struct Merged {
    bool changed = false;
    bool obsolete = false;  // the other record has entries that were dropped here long ago
  };
  enum class Applied : std::uint8_t { kDone, kRepeated, kGap };
  using Deadlines = boost::container::small_vector<WallMs, 2>;
  using Unite = std::function<Bytes(const ElementValue&)>;

  // Replaces this record. A Row without siblings is a record without elements. False if the Row is
  // cold or malformed.
  bool load(const Row& row);
  // The same for what to_row() made on this replica, which needs no checks.
  void load_own(const Row& row);
  void clear();
  // Without `values`, only the summary.
  void to_row(Row& row, bool values = true) const;

  const Context& context() const { return context_; }
  Dot highest_dot() const;                     // of the context; shown as the record's version
  HybridTime stamp() const { return stamp_; }  // of the latest write
  std::size_t bytes() const { return elements_.bytes(); }
  std::size_t memory_bytes() const;

  // The type ignores expiry, and is kNone if there is no element.
  ValueType type() const { return type_; }
  std::optional<WallMs> deadline() const {
    return type_ != ValueType::kNone ? deadline_ : std::nullopt;
  }
  bool exists(WallMs now) const {
    return type_ != ValueType::kNone && (!deadline_ || *deadline_ > now);
  }
  // Whether parts of the key have different deadlines. deadline() is the last one.
  bool expires_in_parts() const { return first_end_ != EndTime::at(deadline_); }
  bool has_expired_part(WallMs now) const {
    return !first_end_.is_never() && first_end_.has_passed(now);
  }
  Deadlines deadlines() const;  // of all parts, in ascending order
  // Hides the fields and members that have ended by then, until the next change or call. Those
  // that end last stay, because callers ask exists() about them.
  void read_at(WallMs now) const;
  // The elements of type(). Values are valid until the next change.
  std::size_t size() const {
    return ended_ ? unended_size_ : visible()[static_cast<std::size_t>(type_)];
  }
  // `now` matters only for a string that expires in parts.
  std::optional<ElementValue> find(ByteView name, WallMs now = {}) const;
  void each(const std::function<void(ByteView name, const ElementValue& value)>& visit) const;
  // Appends the names of the elements among the next `count` from `from` on, and returns where to
  // continue. Empty at the end.
  std::optional<Bytes> list_names(ByteView from, std::size_t count,
                                  std::vector<Bytes>& names) const;
  // Entries with an earlier timestamp have expired, although the key exists. Zero if none has.
  HybridTime hidden_before() const { return hidden_before_; }
  // Calls visit() for every element that has entries, live, hidden or not, of any type.
  void each_entries(const std::function<void(ValueType type, ByteView name,
                                             const Entries& entries)>& visit) const;

  // The record drops its view when the type or many elements change.
  std::unique_ptr<RecordView>& view() const { return view_; }

  // Applies a local write, whose dot must be new. Appends its encoded Delta to `delta`, unless that
  // is null or the write replaces the whole record.
  void write(std::span<const Edit> edits, const Writer& writer, WallMs now, Bytes* delta);
  void write(const Edit& edit, const Writer& writer, WallMs now, Bytes* delta) {
    write({&edit, 1}, writer, now, delta);
  }
  class Draft;  // draft.h
  // `stable` is this replica's stable cut, and `stable_there` the other one's, if it is known.
  Merged merge(const MergeRecord& other, const Context& stable, std::vector<Loser>& losers,
               const Context& stable_there = {});
  // Changes nothing unless this record has all that the delta's origin had.
  Applied apply(const Delta& delta, const Context& stable, std::vector<Loser>& losers);

  // Garbage collection (garbage.cc). It is a write that no reader can notice: it drops hidden
  // entries and offsets that are of no more use, folds the totals of retired replicas, and removes
  // those from the context.
  enum class Garbage : std::uint8_t { kNone, kLater, kNow };
  Garbage find_garbage(const Stability& stability) const;
  void collect(const Stability& stability, const Writer& writer, Bytes* delta);
  // Whether a write has left something that collect() may remove later.
  bool has_leftovers() const {
    return leftovers_ > 0 || hides_entries() || has_unused_renewals() ||
           element_lifetimes_.has_unused_renewals() || elements_end_in_parts() ||
           (expiry_ && type_ != ValueType::kNone && !uses_key_expiry());
  }

  // Keeps only what a reader sees, as one write with this dot. For restoring a backup.
  // `unite` combines the values of a string with Rule::kUnion.
  void flatten(const Dot& dot, const Unite& unite = {});

 private:
  class Change;
  class Collector;
  class Join;
  static constexpr std::size_t kTypes = 5;
  using Counts = std::array<std::size_t, kTypes>;  // of elements, by type

  // Counts elements by their live entries. One at or after the horizon proves that the deadline has
  // passed. The horizon does not apply to entries with a lifetime.
  struct Survivors {
    HybridTime horizon = kNoHorizon;  // kNoHorizon: they are not counted
    Counts elements = {};             // with an entry that the horizon does not hide
    std::size_t earlier = 0;
    Counts later = {};

    void count(ValueType type, const Entries& entries, std::size_t step);
    bool any() const { return later != Counts(); }
  };
  // Counts the entries that earlier releases cannot read.
  struct StringCounts {
    std::uint32_t entries = 0;    // with a lifetime
    std::uint32_t renewals = 0;   // of kRenewalsKey
    std::uint32_t deadlines = 0;  // of both kinds that have one
  };

  bool hides_entries() const { return hidden_before_.packed != 0; }
  const Counts& visible() const { return hides_entries() ? survivors_.elements : live_; }
  // Whether the edit replaces the key, or finds none.
  bool starts_anew(const Edit& edit, WallMs now) const {
    return edit.clears || (edit.type != ValueType::kNone && edit.type != type_) || !exists(now);
  }
  bool is_unchanged_by(const Edit& edit, WallMs now) const;
  bool has_lifetimes() const { return strings_.entries > 0 || strings_.renewals > 0; }
  bool shows_lifetimes() const { return type_ == ValueType::kString && strings_.entries > 0; }
  bool has_unused_renewals() const {
    return strings_.renewals > 0 && live_[static_cast<std::size_t>(ValueType::kString)] == 0;
  }

  bool has_collection() const;  // whether a field or member is live
  bool elements_end_in_parts() const { return is_collection(type_) && expires_in_parts(); }

  // record_expiry.cc
  using Ends = boost::container::small_vector<EndTime, 4>;
  Ends ends_of_parts() const;
  EndTime end_of_element(const Entry& entry, const KeyExpiry& key_expiry) const;
  void count_lifetimes(ValueType type, const Entries& entries, int sign);
  void regroup();
  void show_ended() const;
  void apply_horizon();
  void set_deadline();
  KeyExpiry key_expiry() const;
  bool uses_key_expiry() const;  // whether a live entry has no lifetime
  Lifetimes lifetimes_of(const Entries& string, const KeyExpiry& key_expiry) const;
  void leave_visible(Entries& entries) const;
  void leave_unexpired(Entries& string, WallMs now) const;

  // These take the keys of element_key.h.
  void entries_of(ByteView key, Entries& entries) const;
  void count(ByteView key, const Entries& entries, int sign);
  void set(ByteView key, const Entries& before, const Entries& after);
  void store(ByteView key, ByteView entries);  // without counting
  void rewrite(const std::function<void(ByteView key, Entries& entries)>& change);

  void copy_summary(const MergeRecord& from);                   // draft.cc
  Bytes flat_string(const Dot& dot, const Unite& unite) const;  // flatten.cc
  Bytes flat_parts(const Entries& entries, std::span<const Lifetimes::Part> parts, const Dot& dot,
                   const Unite& unite) const;
  void flatten_parts(const Dot& dot);
  void flatten_whole(const Dot& dot, const Unite& unite);
  void forget(Context retired);
  void summarize();
  bool has_mixed_types() const;
  std::array<std::optional<Entry>, kTypes> newest_of_types() const;

  Context context_;
  HybridTime stamp_;
  ElementMap elements_;
  Counts live_ = {};
  std::size_t leftovers_ = 0;
  std::uint32_t checksum_ = 0;  // the sum over all entries
  StringCounts strings_;
  ElementLifetimes element_lifetimes_;
  Counts without_lifetime_ = {};  // the live entries of collections
  ValueType type_ = ValueType::kNone;
  std::optional<Expiry> expiry_;  // the winning one
  Survivors survivors_;
  HybridTime hidden_before_;
  std::optional<WallMs> deadline_;        // as a reader sees it
  EndTime first_end_;                     // of any part
  mutable std::optional<EndTime> ended_;  // read_at() hides the elements that end by then
  mutable std::size_t unended_size_ = 0;
  mutable std::unique_ptr<RecordView> view_;
  std::size_t backlog_bytes_ = 0;  // of the names in the view's `changed`, unless that is empty
};

// Whether `from` is valid, and merging it into `ours` would give exactly `from`, with no conflict
// to report and no garbage to collect. It loads neither record. `ours` may be only a summary.
bool is_plain_successor(const Row& from, const Row& ours, const Context& stable);

// Merges records in their Row form. False if one is malformed.
bool merge_rows(Row& into, const Row& from);

}  // namespace kvorum::dynamo
