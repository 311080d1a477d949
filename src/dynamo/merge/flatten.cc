// MergeRecord::flatten(), for restoring a backup.
#include <algorithm>
#include <functional>
#include <map>
#include <utility>
#include <vector>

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
Bytes MergeRecord::flat_parts(const Entries& entries, std::span<const Lifetimes::Part> parts,
                              const Dot& dot, const Unite& unite) const {
  Entries flat;
  Bytes united;
  std::map<EndTime, Amount> sums;
  for (const Lifetimes::Part& part : parts) {
    if (part.entry->kind == Entry::Kind::kTotal) {
      sums[part.end] += net_amount(entries, *part.entry);
    } else if (flat.empty()) {
      flat.push_back(flat_value(value_of(entries).value_or(ElementValue()), unite, united));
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

Bytes MergeRecord::flat_string(const Dot& dot, const Unite& unite) const {
  Entries string;
  entries_of(kStringKey, string);
  return flat_parts(string, lifetimes_of(string, key_expiry()).parts(), dot, unite);
}

// An element keeps one value, which ends with the last of its equals.
void MergeRecord::flatten_parts(const Dot& dot) {
  ElementMap flat;
  each_entries([&](ValueType type, ByteView name, Entries entries) {
    leave_visible(entries);
    const Entry* const winner = winning_value(entries);
    std::vector<Lifetimes::Part> parts;
    for (const Entry& entry : entries) {
      if (type == type_ && is_live(entries, entry) &&
          (entry.kind == Entry::Kind::kTotal || entry.value == winner->value)) {
        parts.push_back({&entry, end_of_element(entry, key_expiry())});
      }
    }
    if (!parts.empty()) {
      std::ranges::sort(parts, std::greater(), &Lifetimes::Part::end);
      flat.append(element_key(type, name), flat_parts(entries, parts, dot, {}));
    }
  });
  rewrite([&flat](ByteView key, Entries& entries) { decode(flat.find(key), entries); });
}

void MergeRecord::flatten_whole(const Dot& dot, const Unite& unite) {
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
}

void MergeRecord::flatten(const Dot& dot, const Unite& unite) {
  const bool has_parts = is_collection(type_) && !element_lifetimes_.groups().empty();
  has_parts ? flatten_parts(dot) : flatten_whole(dot, unite);
  context_.clear();
  context_.add(dot);
  summarize();
}

}  // namespace kvorum::dynamo
