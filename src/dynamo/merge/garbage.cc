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
    } else if (record.elements_end_in_parts() &&
               is_stable(record.has_expired_part(stability.passed) &&
                         stability.limit.covers(record.context_))) {
      removes_ended_ = true;
    } else if (record.has_leftovers() || !retired_.empty() || record.type_ == ValueType::kNone) {
      record.elements_.each([this](ByteView key, ByteView bytes) { examine(key, bytes); });
    }
  }

  Garbage found() const {
    if (removes_hidden_ || removes_ended_ || !changes_.empty() || needs_marker()) {
      return Garbage::kNow;
    }
    return waits_ ? Garbage::kLater : Garbage::kNone;
  }

  void apply(Change& change) const {
    if (removes_hidden_) {
      change.remove_hidden();
    }
    if (removes_ended_) {
      change.remove_ended_elements(record_.key_expiry(), stability_.passed);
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
      change.put(kRetiredKey, {.value = marker});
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
      if (is_stable(is_covered(before))) {
        add_retired(before, forgotten_);
        after.clear();
      }
    } else if (type_in(key) == ValueType::kNone) {
      // No write that could survive the removal of the key can arrive any more.
      if (is_unused(key) && is_stable(stability_.limit.covers(record_.context_))) {
        after.clear();
      }
    } else {
      drop_offsets(before, after);
      drop_tombstones(before, after);
      folded = stability_.may_fold && fold(key, after);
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

  bool is_unused(ByteView expiry_key) const {
    return expiry_key == kExpiryKey ? !record_.uses_key_expiry()
           : expiry_key == kRenewalsKey
               ? record_.has_unused_renewals()
               : !record_.element_lifetimes_.is_used(lifetime_in(expiry_key));
  }

  bool are_element_renewals_covered() const {
    Entries entries;
    return std::ranges::all_of(record_.element_lifetimes_.renewals(), [&](const auto& renewal) {
      record_.entries_of(renewal_key(renewal.lifetime), entries);
      return is_covered(entries);
    });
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

  // Once a tombstone is stable, every value that it could hide has arrived.
  void drop_tombstones(const Entries& before, Entries& after) {
    for (const Entry& tombstone : before) {
      if (tombstone.kind == Entry::Kind::kTombstone &&
          is_stable(stability_.limit.covers(tombstone.dot))) {
        erase_entries(after, [&tombstone](const Entry& entry) {
          // The same write may have put a value after it.
          return entry.kind == Entry::Kind::kValue
                     ? is_newer(tombstone, entry)
                     : entry.kind == tombstone.kind && !is_newer(entry, tombstone);
        });
      }
    }
  }

  bool is_covered(const Entries& entries) const {
    return std::all_of(entries.begin(), entries.end(),
                       [this](const Entry& one) { return stability_.limit.covers(one.dot); });
  }

  // Folds the totals of retired replicas, and an earlier fold, within one lifetime. They must also
  // end together, so that a concurrent write removes either all of them or none.
  bool fold(ByteView key, Entries& entries) {
    const auto is_due = [this](const Entry& one) { return is_retired(one.dot.replica); };
    if (std::none_of(entries.begin(), entries.end(), is_due)) {
      return false;
    }
    Entries renewals;
    if (key == kStringKey) {
      record_.entries_of(kRenewalsKey, renewals);
    }
    const Lifetimes lifetimes(entries, renewals, {});
    const auto end_of = [&](const Lifetimes::Part& part) {
      return key == kStringKey ? part.end : record_.end_of_element(*part.entry, {});
    };
    const auto is_foldable = [&](const Entry& one) {
      return one.kind == Entry::Kind::kTotal &&
             (is_due(one) || one.dot.replica != one.first.replica);
    };
    for (const Lifetimes::Part& anchor : lifetimes.parts()) {
      if (!is_foldable(*anchor.entry) || is_closed(*anchor.entry)) {
        continue;
      }
      Entries totals;
      for (const Lifetimes::Part& part : lifetimes.parts()) {
        if (is_foldable(*part.entry) && end_of(part) == end_of(anchor) &&
            part.entry->lifetime.id == anchor.entry->lifetime.id) {
          totals.push_back(*part.entry);
        }
      }
      if (std::any_of(totals.begin(), totals.end(), is_due) &&
          is_stable(is_covered(totals) && is_covered(renewals) && are_element_renewals_covered())) {
        replace_totals(totals, *anchor.entry, entries);
        return true;
      }
    }
    return false;
  }

  // The sum takes over the `first` and `last` of one of the totals. A concurrent reset has seen
  // them all, so its offset for that one cancels the whole sum.
  void replace_totals(const Entries& totals, Entry folded, Entries& entries) {
    Amount sum;
    for (const Entry& total : totals) {
      sum += net_amount(entries, total);
      if (total.stamp > folded.stamp) {
        folded.stamp = total.stamp;
        folded.lifetime = total.lifetime;
      }
      erase_entries(entries, [&total](const Entry& entry) {
        return !is_value_or_tombstone(entry) && entry.first == total.first;
      });
    }
    amount_.clear();
    sum.encode(amount_);
    folded.dot = dot_;
    folded.value = amount_;
    entries.push_back(folded);
    sort_entries(entries);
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
  bool removes_ended_ = false;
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
