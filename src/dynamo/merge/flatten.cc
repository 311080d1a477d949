// MergeRecord::flatten(), for restoring a backup.
#include <map>
#include <utility>

#include "dynamo/merge/element_key.h"
#include "dynamo/merge/record.h"

namespace kvorum::dynamo {
namespace {

// Without its dot and timestamp. `united` holds the combined value, if there are several.
Entry flat_value(const ElementValue& value, const MergeRecord::Unite& unite, Bytes& united) {
  if (value.united.empty()) {
    return {.tag = value.tag, .value = value.base.value_or("")};
  }
  united = unite(value);
  return {.value = united};
}

}  // namespace

// One lifetime without renewals, in which each entry has its own deadline.
Bytes MergeRecord::flat_string(const Dot& dot, const Unite& unite) const {
  Entries string;
  entries_of(kStringKey, string);
  const Lifetimes lifetimes = lifetimes_of(string, key_expiry());
  Entries flat;
  Bytes united;
  std::map<EndTime, Amount> sums;
  for (const Lifetimes::Part& part : lifetimes.parts()) {
    if (part.entry->kind == Entry::Kind::kTotal) {
      sums[part.end] += net_amount(string, *part.entry);
    } else if (flat.empty()) {
      flat.push_back(flat_value(value_of(string).value_or(ElementValue()), unite, united));
      flat.back().lifetime.end = part.end;
    }
  }
  // All totals but the last are closed.
  std::vector<Bytes> amounts(sums.size());
  std::uint64_t number = 0;
  for (const auto& [end, sum] : sums) {
    Bytes& amount = amounts[number++];
    sum.encode(amount);
    flat.push_back({.kind = Entry::Kind::kTotal,
                    .first = {dot.replica, number},
                    .last = number == sums.size() ? dot.counter : 0,
                    .value = amount,
                    .lifetime = {.end = end}});
  }
  for (Entry& entry : flat) {
    entry.dot = dot;
    entry.stamp = stamp_;
    entry.lifetime.id = lifetime_id(dot);
  }
  return encoded(flat);
}

void MergeRecord::flatten(const Dot& dot, const Unite& unite) {
  const Bytes string = shows_lifetimes() ? flat_string(dot, unite) : Bytes();
  Bytes storage;
  Bytes united;
  rewrite([&](ByteView key, Entries& entries) {
    if (!string.empty()) {
      decode(key == kStringKey ? ByteView(string) : ByteView(), entries);
      return;
    }
    leave_visible(entries);
    const bool is_shown = type_in(key) == type_ && type_ != ValueType::kNone;
    const auto value = is_shown ? value_of(entries) : std::nullopt;
    entries.clear();
    storage.clear();
    if (key == kExpiryKey && deadline()) {
      storage = encoded(Expiry{deadline()});
      entries.push_back({.value = storage});
    }
    if (value && value->base) {
      entries.push_back(flat_value(*value, unite, united));
    }
    if (value && value->sum) {
      value->sum->encode(storage);
      entries.push_back(
          {.kind = Entry::Kind::kTotal, .first = dot, .last = dot.counter, .value = storage});
    }
    for (Entry& entry : entries) {
      entry.dot = dot;
      entry.stamp = stamp_;
    }
  });
  context_.clear();
  context_.add(dot);
  summarize();
}

}  // namespace kvorum::dynamo
