// MergeRecord: which entries have expired, and when the others will.
#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "dynamo/legacy/string_expiry.h"
#include "dynamo/merge/element_key.h"
#include "dynamo/merge/record.h"

namespace kvorum::dynamo {

void MergeRecord::Survivors::count(ValueType type, const Entries& entries, std::size_t step) {
  bool has_earlier = false;
  bool has_later = false;
  bool has_lifetime = false;
  for (const Entry& entry : entries) {
    if (is_live(entries, entry)) {
      (entry.lifetime.id != 0  ? has_lifetime
       : entry.stamp < horizon ? has_earlier
                               : has_later) = true;
    }
  }
  elements[static_cast<std::size_t>(type)] += has_later || has_lifetime ? step : 0;
  earlier += has_earlier ? step : 0;
  later += has_later ? step : 0;
}

// Usually no timestamp has reached the horizon, so changing the TTL of a large key needs no scan.
void MergeRecord::apply_horizon() {
  const bool is_reached =
      expiry_ && expiry_->horizon <= stamp_ && !KVORUM_MUTANT(kExpireLaterWrites);
  if (const HybridTime horizon = is_reached ? expiry_->horizon : kNoHorizon;
      horizon != survivors_.horizon) {
    survivors_ = {horizon};
    if (is_reached) {
      each_entries([this](ValueType type, ByteView, const Entries& entries) {
        survivors_.count(type, entries, 1);
      });
    }
  }
  const bool hides = survivors_.any() && survivors_.earlier > 0;
  const HybridTime hidden_before = hides ? survivors_.horizon : HybridTime();
  if (std::exchange(hidden_before_, hidden_before) != hidden_before) {
    view_.reset();
  }
}

KeyExpiry MergeRecord::key_expiry() const {
  if (!expiry_ || type_ == ValueType::kNone) {
    return {};
  }
  if (!survivors_.any() || type_ != ValueType::kString) {
    return {survivors_.any() ? std::nullopt : expiry_->deadline, hidden_before_};
  }
  Entries string;
  entries_of(kStringKey, string);
  return {surviving_string_deadline(string, *expiry_), hidden_before_};
}

bool MergeRecord::uses_key_expiry() const {
  Counts counts = live_;
  if (strings_.entries > 0) {
    Entries string;
    entries_of(kStringKey, string);
    counts[static_cast<std::size_t>(ValueType::kString)] = std::ranges::any_of(
        string, [&](const Entry& one) { return one.lifetime.id == 0 && is_live(string, one); });
  }
  return counts != Counts();
}

Lifetimes MergeRecord::lifetimes_of(const Entries& string, const KeyExpiry& key_expiry) const {
  Entries renewals;
  entries_of(kRenewalsKey, renewals);
  return {string, renewals, key_expiry};
}

void MergeRecord::set_deadline() {
  if (!shows_lifetimes()) {
    deadline_ = key_expiry().deadline;
    first_end_ = EndTime::at(deadline_);
    return;
  }
  Entries string;
  entries_of(kStringKey, string);
  const Lifetimes lifetimes = lifetimes_of(string, key_expiry());
  EndTime last{0};
  first_end_ = {};
  for (const Lifetimes::Part& part : lifetimes.parts()) {
    first_end_ = std::min(first_end_, part.end);
    last = std::max(last, part.end);
  }
  deadline_ = last.deadline();
}

MergeRecord::Deadlines MergeRecord::deadlines() const {
  Deadlines all;
  if (!expires_in_parts()) {
    all.resize(deadline() ? 1 : 0, deadline().value_or(WallMs()));
    return all;
  }
  Entries string;
  entries_of(kStringKey, string);
  const Lifetimes lifetimes = lifetimes_of(string, key_expiry());
  for (const Lifetimes::Part& part : lifetimes.parts()) {
    if (const auto deadline = part.end.deadline()) {
      all.push_back(*deadline);
    }
  }
  std::sort(all.begin(), all.end());
  all.erase(std::unique(all.begin(), all.end()), all.end());
  return all;
}

void MergeRecord::leave_visible(Entries& entries) const {
  if (hides_entries()) {
    const auto is_hidden = [this](const Entry& one) {
      return is_written_before(one, hidden_before_);
    };
    entries.erase(std::remove_if(entries.begin(), entries.end(), is_hidden), entries.end());
  }
}

// The parts that end last stay, because callers ask exists() about those.
void MergeRecord::leave_unexpired(Entries& string, WallMs now) const {
  const Lifetimes lifetimes = lifetimes_of(string, key_expiry());
  Entries left;
  for (const Entry& entry : string) {
    const EndTime end = lifetimes.end_of(entry);
    if (!end.has_passed(now) || end == EndTime::at(deadline_)) {
      left.push_back(entry);
    }
  }
  string = std::move(left);
}

}  // namespace kvorum::dynamo
