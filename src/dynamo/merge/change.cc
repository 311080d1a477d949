#include "dynamo/merge/change.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"
#include "dynamo/merge/element_key.h"

namespace kvorum::dynamo {

void encode(const Delta& delta, Bytes& out) {
  encode(delta.base, out);
  encode(delta.dot, out);
  put_fixed(out, delta.stamp.packed);
  encode(delta.causes, out);
  out.append(delta.elements);
}

bool decode_head(ByteView bytes, Delta& delta) {
  Reader reader(bytes);
  if (!decode(reader, delta.base) || !decode(reader, delta.dot)) {
    return false;
  }
  delta.stamp.packed = reader.fixed<std::uint64_t>();
  if (!decode(reader, delta.causes) || delta.base.covers(delta.dot)) {
    return false;
  }
  delta.elements = reader.rest();
  return true;
}

bool decode(ByteView bytes, Delta& delta) {
  if (!decode_head(bytes, delta)) {
    return false;
  }
  Context after = delta.base;
  after.add(delta.dot);
  Entries entries;
  ByteView previous;
  bool valid = true;
  const auto check = [&](ByteView key, ByteView element) {
    valid =
        valid && key > std::exchange(previous, key) && decode_element(key, element, after, entries);
  };
  return ElementMap::each_pair(delta.elements, check) && valid;
}

void add_retired(const Entries& markers, Context& retired) {
  for (const Entry& marker : markers) {
    Reader reader(marker.value);
    Context named;
    CHECK(decode(reader, named));
    retired.merge(named);
  }
}

void MergeRecord::Change::replace(ByteView key, const Entries& before, const Entries& after) {
  if (before.empty() && after.empty()) {
    return;
  }
  record_.set(key, before, after);
  if (delta_ != nullptr) {
    keys_.emplace_back(key);
  }
}

void MergeRecord::Change::put(ByteView key, const Entries& before, Entry value) {
  value.dot = writer_.dot;
  value.stamp = writer_.stamp;
  Entries after = after_reset(before, writer_.dot, writer_.stamp);
  if (value.rule == Entry::Rule::kUnion) {  // it must not unite with deleted or overwritten values
    std::copy_if(before.begin(), before.end(), std::back_inserter(after),
                 [](const Entry& entry) { return entry.kind == Entry::Kind::kTombstone; });
    if (const Entry* const set = winning_value(before); set != nullptr && set->rule != value.rule) {
      add_tombstone(after, set->stamp, set->dot);
    }
  }
  after.push_back(value);
  sort_entries(after);
  replace(key, before, after);
}

void MergeRecord::Change::put(ByteView key, const Entry& value) {
  Entries before;
  record_.entries_of(key, before);
  put(key, before, value);
}

void MergeRecord::Change::add(ByteView key, const Amount& amount, const Lifetime& lifetime) {
  Entries before;
  record_.entries_of(key, before);
  Bytes total;
  replace(key, before,
          after_increment(before, writer_.dot, writer_.stamp, lifetime, amount, total));
}

void MergeRecord::Change::remove(ByteView key) {
  Entries before;
  record_.entries_of(key, before);
  replace(key, before, after_reset(before, writer_.dot, writer_.stamp));
}

void MergeRecord::Change::remove_all(bool keeps_own_type) {
  const ValueType kept = keeps_own_type ? record_.type_ : ValueType::kNone;
  record_.rewrite([&](ByteView key, Entries& entries) {
    if (type_in(key) != ValueType::kNone && type_in(key) != kept) {
      entries = key == kStringKey ? without(entries, [](const Entry&) { return true; })
                                  : after_reset(entries, writer_.dot, writer_.stamp);
    }
  });
  delta_ = nullptr;
}

void MergeRecord::Change::remove_hidden() {
  const EntryFilter is_hidden = [horizon = record_.hidden_before_](const Entry& entry) {
    return is_written_before(entry, horizon);
  };
  const bool leaves_tombstone = record_.has_lifetimes();
  record_.rewrite([&](ByteView key, Entries& entries) {
    if (type_in(key) != ValueType::kNone) {
      entries = leaves_tombstone && key == kStringKey
                    ? without(entries, is_hidden)
                    : after_removal(entries, is_hidden, writer_.dot, writer_.stamp);
    }
  });
  delta_ = nullptr;
}

void MergeRecord::Change::update_expiry(const ExpiryChange& change) {
  const std::optional<Expiry> before = record_.expiry_;
  const auto after = expiry_after(before, change);
  if (!after) {
    remove(kExpiryKey);
  } else if (change.is_set || after != before) {
    put(kExpiryKey, {.value = encoded(*after)});
  }
}

void MergeRecord::Change::finish(const Context& retired) {
  if (delta_ != nullptr) {
    const Context causes = writer_.causes != nullptr ? *writer_.causes : Context();
    encode(Delta{record_.context_, writer_.dot, writer_.stamp, causes, {}}, *delta_);
    std::sort(keys_.begin(), keys_.end());
    keys_.erase(std::unique(keys_.begin(), keys_.end()), keys_.end());
    for (const Bytes& key : keys_) {
      put_bytes(*delta_, key);
      put_bytes(*delta_, record_.elements_.find(key));
    }
  }
  record_.context_.add(writer_.dot);
  if (writer_.causes != nullptr) {
    record_.context_.merge(*writer_.causes);
  }
  if (!retired.empty()) {
    record_.forget(retired);
  }
  settle();
}

void MergeRecord::Change::settle() {
  record_.stamp_ = std::max(record_.stamp_, writer_.stamp);
  record_.summarize();
}

void MergeRecord::rewrite(const std::function<void(ByteView key, Entries& entries)>& change) {
  const ElementMap before = std::exchange(elements_, {});
  live_ = {};
  leftovers_ = 0;
  checksum_ = 0;
  strings_ = {};
  element_lifetimes_.clear();
  without_lifetime_ = {};
  expiry_.reset();
  survivors_ = {};
  view_.reset();
  Entries entries;
  before.each([&](ByteView key, ByteView bytes) {
    CHECK(decode(bytes, entries));
    change(key, entries);
    if (!entries.empty()) {
      elements_.append(key, encoded(entries));
      count(key, entries, 1);
    }
  });
}

bool MergeRecord::is_unchanged_by(const Edit& edit, WallMs now) const {
  const auto removes = [](const Edit::Step& step) {
    return step.action == Edit::Step::Action::kRemove;
  };
  return !edit.clears && std::all_of(edit.steps.begin(), edit.steps.end(), removes) &&
         (!exists(now) || (edit.steps.empty() && edit.expiry == Edit::Expiry::kKeep));
}

void MergeRecord::Change::apply_steps(const Edit& edit, bool is_new, const KeyExpiry& key_expiry) {
  const Lifetime lifetime = lifetime_of_elements(is_new, key_expiry);
  for (const Edit::Step& step : edit.steps) {
    const Bytes key = element_key(edit.type, step.name);
    if (step.action == Edit::Step::Action::kPut) {
      put(key, {.rule = edit.rule, .tag = edit.tag, .value = step.value, .lifetime = lifetime});
    } else if (step.action == Edit::Step::Action::kAdd) {
      add(key, step.amount, lifetime);
    } else {
      remove(key);
    }
  }
}

void MergeRecord::Change::apply(const Edit& edit, WallMs now) {
  const bool writes_string = edit.type == ValueType::kString && !edit.steps.empty();
  if (!writes_string && record_.is_unchanged_by(edit, now) &&
      !KVORUM_MUTANT(kRemoveWhenUnchanged)) {
    return;
  }
  const bool is_new = record_.starts_anew(edit, now);
  const bool has_lapsed = record_.survivors_.any();
  const bool used_key_expiry = record_.expiry_ && record_.uses_key_expiry();
  const KeyExpiry key_expiry = record_.expiry_ ? record_.key_expiry() : KeyExpiry();
  if (record_.type_ != ValueType::kNone && (is_new || record_.has_mixed_types())) {
    remove_all(!is_new);
  }
  if (record_.hides_entries() && !is_new) {
    remove_hidden();
  }
  if (record_.has_expired_part(now) && !is_new) {
    is_collection(record_.type_) ? remove_ended_elements(key_expiry, now)
                                 : remove_ended(key_expiry, now);
  }
  retire_renewals();
  if (edit.clears && !writes_string) {
    delete_string();
  }
  writes_string ? write_string(edit, is_new, key_expiry) : apply_steps(edit, is_new, key_expiry);
  retire_renewals();
  if (!record_.expiry_ && edit.expiry == Edit::Expiry::kKeep) {
    return;
  }
  const auto asked =
      edit.expiry == Edit::Expiry::kSet ? std::optional(edit.deadline) : std::nullopt;
  if (edit.expiry != Edit::Expiry::kKeep && record_.strings_.entries > 0) {
    renew(EndTime::at(asked), key_expiry, now);
  }
  if (edit.expiry != Edit::Expiry::kKeep) {
    renew_elements(EndTime::at(asked));
  }
  const bool is_empty = !record_.uses_key_expiry();
  if (used_key_expiry || !is_empty) {
    using Effect = ExpiryChange::Effect;
    const auto effect = is_empty ? Effect::kLeavesEmpty
                        : is_new ? Effect::kCreates
                                 : Effect::kUpdates;
    const bool is_set = edit.expiry != Edit::Expiry::kKeep && !is_empty;
    // Another replica may have collected an unused deadline, and then written before it.
    const auto seen = used_key_expiry ? key_expiry.deadline : std::nullopt;
    update_expiry({effect, is_set, is_set ? asked : seen, has_lapsed, writer_.stamp, now});
  }
}

void MergeRecord::write(std::span<const Edit> edits, const Writer& writer, WallMs now,
                        Bytes* delta) {
  Change change(*this, writer, delta);
  for (const Edit& edit : edits) {
    if (&edit != edits.data()) {
      change.settle();
    }
    change.apply(edit, now);
  }
  change.finish();
}

}  // namespace kvorum::dynamo
