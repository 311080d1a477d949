// MergeRecord::Change: the writes to a string that has lifetimes (lifetimes.h).
#include <algorithm>

#include "base/mutant.h"
#include "dynamo/merge/change.h"
#include "dynamo/merge/element_key.h"

namespace kvorum::dynamo {

Entries MergeRecord::Change::without(const Entries& entries, const EntryFilter& is_removed) const {
  Entries left = after_removal(entries, is_removed, writer_.dot, writer_.stamp);
  const Entry* const winner = winning_value(entries);
  if (winner != nullptr && is_removed(*winner) && !KVORUM_MUTANT(kForgetEndedValue)) {
    add_tombstone(left, winner->stamp, winner->dot);
  }
  return left;
}

void MergeRecord::Change::add_tombstone(Entries& entries, HybridTime stamp,
                                        const Dot& origin) const {
  entries.erase(std::remove_if(entries.begin(), entries.end(), is_value_or_tombstone),
                entries.end());
  entries.push_back({.dot = writer_.dot,
                     .stamp = stamp,
                     .kind = Entry::Kind::kTombstone,
                     .first = origin,
                     .lifetime = {lifetime_id(origin)}});
  sort_entries(entries);
}

void MergeRecord::Change::remove_ended(const KeyExpiry& key_expiry, WallMs now) {
  Entries before;
  record_.entries_of(kStringKey, before);
  const Lifetimes lifetimes = record_.lifetimes_of(before, key_expiry);
  const auto has_ended = [&](const Entry& one) { return lifetimes.end_of(one).has_passed(now); };
  replace(kStringKey, before, without(before, has_ended));
}

// Increments that it has not seen survive, so their deadlines stay.
void MergeRecord::Change::delete_string() {
  Entries before;
  record_.entries_of(kStringKey, before);
  Entries after = before;
  if (!KVORUM_MUTANT(kDeleteWithoutTombstone)) {
    add_tombstone(after, writer_.stamp, writer_.dot);
  }
  replace(kStringKey, before, after);
  if (record_.strings_.renewals > 0) {
    record_.entries_of(kRenewalsKey, before);
    after = before;
    after.erase(std::remove_if(after.begin(), after.end(), is_persistent), after.end());
    replace(kRenewalsKey, before, after);
  }
}

Lifetime MergeRecord::Change::lifetime_to_join(Entry::Kind kind, const Entries& string,
                                               const KeyExpiry& key_expiry) const {
  if (!record_.expiry_ && record_.strings_.deadlines == 0) {  // nothing ends
    for (const Entry& entry : string) {
      if (is_open_total_of(entry, writer_.dot.replica)) {
        return entry.lifetime;
      }
    }
  }
  return record_.lifetimes_of(string, key_expiry).to_join(kind, writer_.dot.replica);
}

void MergeRecord::Change::write_string(const Edit& edit, bool is_new, const KeyExpiry& key_expiry) {
  if (is_new && record_.strings_.renewals > 0) {
    remove(kRenewalsKey);
  }
  Entries before;
  record_.entries_of(kStringKey, before);
  const Edit::Step& step = edit.steps.front();
  const auto kind =
      step.action == Edit::Step::Action::kAdd ? Entry::Kind::kTotal : Entry::Kind::kValue;
  const Lifetime lifetime =
      is_new ? Lifetime{lifetime_id(writer_.dot)} : lifetime_to_join(kind, before, key_expiry);
  if (kind == Entry::Kind::kTotal) {
    Bytes total;
    replace(kStringKey, before,
            after_increment(before, writer_.dot, writer_.stamp, lifetime, step.amount, total));
  } else {
    put(kStringKey, before,
        {.rule = edit.rule, .tag = edit.tag, .value = step.value, .lifetime = lifetime});
  }
}

void MergeRecord::Change::renew(EndTime end, const KeyExpiry& key_expiry, WallMs now) {
  Entries string;
  record_.entries_of(kStringKey, string);
  const Bytes renewal = record_.lifetimes_of(string, key_expiry).renew(end, writer_.stamp, now);
  if (!renewal.empty()) {
    put(kRenewalsKey, {.value = renewal});
  }
}

}  // namespace kvorum::dynamo
