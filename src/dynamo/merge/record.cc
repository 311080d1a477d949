// A mergeable record's encoding, and what a reader sees of it.
#include "dynamo/merge/record.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"
#include "dynamo/merge/element_key.h"

namespace kvorum::dynamo {
namespace {

// A view that is this far behind is cheaper to build anew.
constexpr std::size_t kMinViewBacklog = 64;
constexpr std::size_t kViewBacklogDivisor = 4;

// An entry never changes, so its dot identifies its contents.
std::uint32_t checksum_of(const Entry& entry) {
  constexpr std::uint64_t kOdd = 0x9e3779b97f4a7c15;
  const std::uint64_t mixed = (entry.dot.replica.incarnation.value() + entry.dot.counter) * kOdd;
  return static_cast<std::uint32_t>(((mixed ^ (mixed >> 32)) * kOdd) >> 32) | 1;
}

bool is_valid_value(ByteView key, const Entry& entry) {
  const ByteView value = entry.value;
  if (key == kRenewalsKey) {
    Renewals renewals;
    return decode(entry, renewals);
  }
  if (lifetime_in(key) != 0) {
    ElementRenewal renewal;
    return decode(value, renewal);
  }
  if (key == kRetiredKey) {
    Reader reader(value);
    Context retired;
    return decode(reader, retired) && reader.done();
  }
  if (key == kExpiryKey) {
    Expiry expiry;
    return decode(value, expiry);
  }
  switch (type_in(key)) {
    case ValueType::kString:
    case ValueType::kHash:
      return true;
    case ValueType::kSet:
      return value.empty();
    case ValueType::kSortedSet:
      return value.size() == sizeof(double) && !std::isnan(Reader(value).fixed<double>());
    default:
      return false;
  }
}

bool is_valid_rule(ByteView key, const Entry& entry) {
  const auto type = entry.rule == Entry::Rule::kUnion ? ValueType::kString : ValueType::kSortedSet;
  return entry.rule == Entry::Rule::kLast ||
         (entry.kind == Entry::Kind::kValue && type_in(key) == type);
}

}  // namespace

bool decode_element(ByteView key, ByteView bytes, const Context& context, Entries& entries) {
  if (key.empty() || type_in(key) > ValueType::kSortedSet ||
      (type_in(key) == ValueType::kString && key.size() > 1) || !decode(bytes, entries)) {
    return false;
  }
  const bool counts = type_in(key) != ValueType::kNone && type_in(key) != ValueType::kSet;
  return std::all_of(entries.begin(), entries.end(), [&](const Entry& entry) {
    if (!context.covers(entry.dot) || !is_valid_rule(key, entry) ||
        (type_in(key) == ValueType::kNone && entry.lifetime.id != 0)) {
      return false;
    }
    if (entry.kind == Entry::Kind::kTombstone) {
      return key == kStringKey && entry.lifetime.id != 0 && entry.value.empty();
    }
    return entry.kind == Entry::Kind::kValue ? is_valid_value(key, entry)
                                             : counts && Amount::decode(entry.value);
  });
}

bool MergeRecord::load(const Row& row) {
  clear();
  context_ = row.context;
  if (row.siblings.size() != 1 || row.cold()) {
    return row.siblings.empty();
  }
  stamp_ = row.siblings.front().stamp;
  Entries entries;
  ByteView previous;
  bool valid = true;
  const auto add = [&](ByteView key, ByteView bytes) {
    valid =
        valid && key > previous && !bytes.empty() && decode_element(key, bytes, context_, entries);
    if (valid) {
      elements_.append(key, bytes);
      count(key, entries, 1);
      previous = key;
    }
  };
  if (!ElementMap::each_pair(row.siblings.front().value, add) || !valid) {
    clear();
    return false;
  }
  summarize();
  return true;
}

void MergeRecord::load_own(const Row& row) {
  clear();
  context_ = row.context;
  for (const Sibling& summary : row.siblings) {
    CHECK(!summary.cold, "a mergeable record is used without its values");
    stamp_ = summary.stamp;
    type_ = type_of(summary);
    elements_.assign(summary.value);
    Entries entries;
    CHECK(ElementMap::each_pair(summary.value, [&](ByteView key, ByteView bytes) {
      CHECK(!key.empty() && type_in(key) <= ValueType::kSortedSet && decode(bytes, entries));
      count(key, entries, 1);
    }));
  }
  if (expiry_ || strings_.deadlines > 0 || element_lifetimes_.has_deadlines()) {
    apply_horizon();
    set_deadline();
  }
}

void MergeRecord::clear() {
  context_.clear();
  stamp_ = {};
  elements_.clear();
  live_ = {};
  leftovers_ = 0;
  checksum_ = 0;
  type_ = ValueType::kNone;
  strings_ = {};
  element_lifetimes_.clear();
  without_lifetime_ = {};
  ended_.reset();
  if (expiry_ || !first_end_.is_never()) {
    first_end_ = {};
    expiry_.reset();
    survivors_ = {};
    hidden_before_ = {};
    deadline_.reset();
  }
  view_.reset();
}

void MergeRecord::to_row(Row& row, bool values) const {
  row.context = context_;
  row.siblings.resize(context_.empty() ? 0 : 1);
  for (Sibling& summary : row.siblings) {
    summary.dot = highest_dot();
    summary.stamp = stamp_;
    summary.deleted = type_ == ValueType::kNone;
    summary.deadline = deadline();
    summary.cold = false;
    summary.is_summary = true;
    summary.tag = checksum_ * (kSummaryTypeMask + 1) + static_cast<std::uint32_t>(type_);
    summary.value.clear();
    if (values) {
      elements_.encode(summary.value);
    }
  }
}

Dot MergeRecord::highest_dot() const {
  const auto highest = std::ranges::max_element(context_.seen(), {}, &Context::Seen::counter);
  return highest != context_.seen().end() ? Dot{highest->replica, highest->counter} : Dot();
}

std::size_t MergeRecord::memory_bytes() const {
  if (!view_) {
    return elements_.memory_bytes();
  }
  return elements_.memory_bytes() + view_->memory_bytes() +
         view_->changed.capacity() * sizeof(Bytes) + (view_->changed.empty() ? 0 : backlog_bytes_);
}

void MergeRecord::entries_of(ByteView key, Entries& entries) const {
  CHECK(decode(elements_.find(key), entries));
}

std::optional<ElementValue> MergeRecord::find(ByteView name, WallMs now) const {
  if (type_ == ValueType::kNone) {
    return std::nullopt;
  }
  Entries entries;
  if (type_ == ValueType::kString && name.empty()) {
    entries_of(kStringKey, entries);
  } else {
    entries_of(element_key(type_, name), entries);
  }
  if (type_ == ValueType::kString && has_expired_part(now) && expires_in_parts()) {
    leave_unexpired(entries, now);
  }
  leave_visible(entries);
  return value_of(entries);
}

void MergeRecord::each(
    const std::function<void(ByteView name, const ElementValue& value)>& visit) const {
  Entries entries;
  elements_.each([&](ByteView key, ByteView bytes) {
    if (type_in(key) != type_ || type_ == ValueType::kNone) {
      return;
    }
    CHECK(decode(bytes, entries));
    leave_visible(entries);
    if (const auto value = value_of(entries)) {
      visit(key.substr(1), *value);
    }
  });
}

std::optional<Bytes> MergeRecord::list_names(ByteView from, std::size_t count,
                                             std::vector<Bytes>& names) const {
  Entries entries;
  for (ElementMap::Cursor at(elements_, element_key(type_, from));
       !at.done() && type_in(at.key()) == type_; at.next()) {
    if (count-- == 0) {
      return Bytes(at.key().substr(1));
    }
    CHECK(decode(at.value(), entries));
    leave_visible(entries);
    if (is_live(entries)) {
      names.emplace_back(at.key().substr(1));
    }
  }
  return std::nullopt;
}

void MergeRecord::each_entries(
    const std::function<void(ValueType type, ByteView name, const Entries& entries)>& visit) const {
  Entries entries;
  elements_.each([&](ByteView key, ByteView bytes) {
    if (type_in(key) != ValueType::kNone) {
      CHECK(decode(bytes, entries));
      visit(type_in(key), key.substr(1), entries);
    }
  });
}

// Unsigned arithmetic, so that -1 subtracts.
void MergeRecord::count(ByteView key, const Entries& entries, int sign) {
  const auto step = static_cast<std::size_t>(sign);
  const auto short_step = static_cast<std::uint32_t>(sign);
  for (const Entry& entry : entries) {
    checksum_ += short_step * checksum_of(entry);
  }
  if (type_in(key) != ValueType::kNone) {
    live_[static_cast<std::size_t>(type_in(key))] += is_live(entries) ? step : 0;
    for (const Entry& entry : entries) {
      leftovers_ += entry.kind >= Entry::Kind::kOffset ? step : 0;
      if (entry.lifetime.id != 0 && type_in(key) == ValueType::kString) {
        strings_.entries += short_step;
        strings_.deadlines += entry.lifetime.end.is_never() ? 0 : short_step;
      }
    }
    if (is_collection(type_in(key))) {
      count_lifetimes(type_in(key), entries, sign);
    }
    if (survivors_.horizon != kNoHorizon) {
      survivors_.count(type_in(key), entries, step);
    }
  } else if (key == kExpiryKey) {
    expiry_ = winning_expiry(entries);  // the last call has the new entries
  } else if (key == kRenewalsKey) {
    for (const Entry& entry : entries) {
      strings_.renewals += short_step;
      strings_.deadlines += is_persistent(entry) ? 0 : short_step;
    }
  } else if (lifetime_in(key) == 0) {
    leftovers_ += step * entries.size();
  } else if (sign > 0) {
    element_lifetimes_.set_renewals(lifetime_in(key), entries);
  }
}

// Both lists may borrow from the element that this replaces.
void MergeRecord::set(ByteView key, const Entries& before, const Entries& after) {
  count(key, before, -1);
  count(key, after, 1);
  store(key, encoded(after));
}

void MergeRecord::store(ByteView key, ByteView entries) {
  elements_.set(key, entries);
  if (view_ && type_in(key) == type_) {
    backlog_bytes_ = (view_->changed.empty() ? 0 : backlog_bytes_) + key.size();
    view_->changed.emplace_back(key.substr(1));
    if (view_->changed.size() > kMinViewBacklog + size() / kViewBacklogDivisor ||
        backlog_bytes_ > bytes()) {
      view_.reset();
    }
  }
}

bool MergeRecord::has_collection() const {
  return std::any_of(live_.begin() + static_cast<std::size_t>(ValueType::kHash), live_.end(),
                     [](std::size_t elements) { return elements > 0; });
}

bool MergeRecord::has_mixed_types() const {
  return std::ranges::count(visible(), std::size_t{0}) + 1 < std::ssize(live_);
}

std::array<std::optional<Entry>, MergeRecord::kTypes> MergeRecord::newest_of_types() const {
  std::array<std::optional<Entry>, kTypes> newest;
  each_entries([&](ValueType type, ByteView, const Entries& entries) {
    auto& best = newest[static_cast<std::size_t>(type)];
    for (const Entry& entry : entries) {
      if (is_live(entries, entry) && !is_written_before(entry, hidden_before_) &&
          (!best || is_newer(entry, *best))) {
        best = entry;
      }
    }
  });
  return newest;
}

void MergeRecord::summarize() {
  show_ended();
  regroup();
  const bool involves_expiry = expiry_ || strings_.deadlines > 0 || !first_end_.is_never() ||
                               survivors_.horizon != kNoHorizon || hides_entries() ||
                               element_lifetimes_.has_deadlines();
  if (involves_expiry) {
    apply_horizon();
  }
  std::size_t type = 0;
  if (has_mixed_types()) {
    std::optional<HybridTime> latest;
    const auto newest = newest_of_types();
    for (std::size_t i = 0; i < kTypes; ++i) {
      // Not by dots: folding gives a counter a new one.
      if (const auto& entry = newest[i]; entry && entry->stamp > latest) {
        latest = entry->stamp;
        type = i;
      }
    }
  } else {
    const Counts& counts = visible();
    for (std::size_t i = 0; i < kTypes; ++i) {
      type = counts[i] != 0 ? i : type;
    }
  }
  if (std::exchange(type_, static_cast<ValueType>(type)) != static_cast<ValueType>(type)) {
    view_.reset();
  }
  if (involves_expiry) {
    set_deadline();
  }
}

// A replica that lost its disk may hold obsolete entries of these replicas. They then stay.
void MergeRecord::forget(Context retired) {
  Entries entries;
  elements_.each([&](ByteView, ByteView bytes) {
    CHECK(decode(bytes, entries));
    for (const Entry& entry : entries) {
      retired.leave_out(
          [&](const Context::Seen& seen) { return seen.replica == entry.dot.replica; });
    }
  });
  context_.leave_out(
      [&retired](const Context::Seen& seen) { return retired.of(seen.replica) != 0; });
}

}  // namespace kvorum::dynamo
