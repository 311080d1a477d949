// Garbage collection in a mergeable record (docs/internals/merging.md#garbage-collection).
#include <algorithm>
#include <utility>

#include "base/check.h"
#include "dynamo/merge/change.h"
#include "dynamo/merge/element_key.h"
#include "dynamo/merge/record.h"

namespace kvorum::dynamo {
namespace {

template <class Predicate>
void erase_entries(Entries& entries, const Predicate& predicate) {
  entries.erase(std::remove_if(entries.begin(), entries.end(), predicate), entries.end());
}

}  // namespace

// Finds what one write can remove now.
class MergeRecord::Collector {
 public:
  Collector(const MergeRecord& record, const Stability& stability, const Dot& dot)
      : record_(record), stability_(stability), dot_(dot) {
    for (const auto& seen : record.context_.seen()) {
      if (stability.is_retired(seen)) {
        retired_.append(seen);
      }
    }
    unused_ = retired_;
    if (record.hides_entries()) {
      // Until the record is stable, a concurrent EXPIRE or PERSIST may reveal them again.
      removes_hidden_ = is_stable(stability.limit.covers(record.context_));
    } else if (record.leftovers_ > 0 || !retired_.empty() || record.type_ == ValueType::kNone) {
      record.elements_.each([this](ByteView key, ByteView bytes) { examine(key, bytes); });
    }
  }

  Garbage found() const {
    return removes_hidden_ || !changes_.empty() || needs_marker() ? Garbage::kNow
           : waits_                                               ? Garbage::kLater
                                                                  : Garbage::kNone;
  }

  void apply(Change& change) const {
    if (removes_hidden_) {
      change.remove_hidden();
    }
    Entries before;
    Entries after;
    ElementMap::each_pair(changes_, [&](ByteView key, ByteView bytes) {
      record_.entries_of(key, before);
      CHECK(decode(bytes, after));
      change.replace(key, before, after);
    });
    if (needs_marker()) {
      Bytes marker;
      encode(unused_, marker);
      change.put(kRetiredKey, marker);
    }
    change.finish(forgotten_);
  }

 private:
  // A replica can leave the context only when no other replica still has an entry of it. The marker
  // proves that by becoming stable. A record without entries is dropped as a whole instead.
  bool needs_marker() const { return !unused_.empty() && has_entries_ && !has_marker_; }
  bool is_retired(ReplicaId replica) const { return retired_.of(replica) != 0; }
  bool is_stable(bool stable) {
    waits_ = waits_ || !stable;
    return stable;
  }

  void examine(ByteView key, ByteView bytes) {
    Entries before;
    CHECK(decode(bytes, before));
    Entries after = before;
    bool folded = false;
    if (key == kRetiredKey) {
      has_marker_ = true;
      const auto is_covered = [this](const Entry& one) { return stability_.limit.covers(one.dot); };
      if (is_stable(std::all_of(before.begin(), before.end(), is_covered))) {
        add_retired(before, forgotten_);
        after.clear();
      }
    } else if (key == kExpiryKey) {
      // No write that could survive the removal of the key can arrive any more.
      if (record_.type_ == ValueType::kNone &&
          is_stable(stability_.limit.covers(record_.context_))) {
        after.clear();
      }
    } else {
      drop_offsets(before, after);
      folded = stability_.may_fold && fold(after);
    }
    if (folded || after.size() != before.size()) {
      put_bytes(changes_, key);
      put_bytes(changes_, encoded(after));
    }
    for (const Entry& entry : after) {
      has_entries_ = true;
      unused_.leave_out(
          [&](const Context::Seen& seen) { return seen.replica == entry.dot.replica; });
    }
  }

  // Once an offset is stable, its total has either arrived or will never be continued.
  void drop_offsets(const Entries& before, Entries& after) {
    for (const Entry& offset : before) {
      const auto is_total = [&offset](const Entry& entry) {
        return entry.kind == Entry::Kind::kTotal && entry.first == offset.first;
      };
      const auto is_reduced = [&](const Entry& one) {
        return is_total(one) && is_live(before, one);
      };
      if (offset.kind == Entry::Kind::kOffset &&
          std::none_of(before.begin(), before.end(), is_reduced) &&
          is_stable(stability_.limit.covers(offset.dot))) {
        erase_entries(after, [&](const Entry& entry) {
          return is_total(entry) || (entry.kind == offset.kind && entry.dot == offset.dot &&
                                     entry.first == offset.first);
        });
      }
    }
  }

  // Replaces the totals of retired replicas, and an earlier fold, with one total. It takes over the
  // `first` and `last` of one of them. A concurrent reset has seen them all, so its offset for that
  // one cancels the whole sum.
  bool fold(Entries& entries) {
    Entries totals;
    for (const Entry& entry : entries) {
      if (entry.kind == Entry::Kind::kTotal && is_live(entries, entry) &&
          (is_retired(entry.dot.replica) || entry.dot.replica != entry.first.replica)) {
        totals.push_back(entry);
      }
    }
    const auto is_due = [this](const Entry& one) { return is_retired(one.dot.replica); };
    const auto is_covered = [this](const Entry& one) { return stability_.limit.covers(one.dot); };
    if (std::none_of(totals.begin(), totals.end(), is_due) ||
        !is_stable(std::all_of(totals.begin(), totals.end(), is_covered))) {
      return false;
    }
    Entry folded = totals.front();
    Amount sum;
    for (const Entry& total : totals) {
      sum += net_amount(entries, total);
      folded.stamp = std::max(folded.stamp, total.stamp);
      erase_entries(entries, [&total](const Entry& entry) { return entry.first == total.first; });
    }
    amount_.clear();
    sum.encode(amount_);
    folded.dot = dot_;
    folded.value = amount_;
    entries.push_back(folded);
    sort_entries(entries);
    return true;
  }

  const MergeRecord& record_;
  const Stability& stability_;
  const Dot dot_;
  Context retired_;
  Context unused_;     // those of them that have no entry after this write
  Context forgotten_;  // by removing a stable marker
  Bytes changes_;      // pairs of key and new entries
  Bytes amount_;
  bool waits_ = false;
  bool removes_hidden_ = false;
  bool has_entries_ = false;
  bool has_marker_ = false;
};

MergeRecord::Garbage MergeRecord::find_garbage(const Stability& stability) const {
  return Collector(*this, stability, {}).found();
}

void MergeRecord::collect(const Stability& stability, const Writer& writer, Bytes* delta) {
  Change change(*this, writer, delta);
  Collector(*this, stability, writer.dot).apply(change);
}

}  // namespace kvorum::dynamo
