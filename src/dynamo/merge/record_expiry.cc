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
  later[static_cast<std::size_t>(type)] += has_later ? step : 0;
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
  Entries string;
  entries_of(kStringKey, string);
  return without_lifetime_ != Counts() || std::ranges::any_of(string, [&](const Entry& one) {
           return one.lifetime.id == 0 && is_live(string, one);
         });
}

Lifetimes MergeRecord::lifetimes_of(const Entries& string, const KeyExpiry& key_expiry) const {
  Entries renewals;
  entries_of(kRenewalsKey, renewals);
  return {string, renewals, key_expiry};
}

void MergeRecord::count_lifetimes(ValueType type, const Entries& entries, int sign) {
  for (const Entry& entry : entries) {
    if (!is_live(entries, entry)) {
      continue;
    }
    if (entry.lifetime.id != 0) {
      element_lifetimes_.count(type, entry, sign);
    } else {
      without_lifetime_[static_cast<std::size_t>(type)] += static_cast<std::size_t>(sign);
    }
  }
}

void MergeRecord::regroup() {
  if (!element_lifetimes_.is_stale()) {
    return;
  }
  element_lifetimes_.restart();
  without_lifetime_ = {};
  each_entries([this](ValueType type, ByteView, const Entries& entries) {
    if (is_collection(type)) {
      count_lifetimes(type, entries, 1);
    }
  });
}

EndTime MergeRecord::end_of_element(const Entry& entry, const KeyExpiry& key_expiry) const {
  return entry.lifetime.id != 0 ? element_lifetimes_.end_of(entry)
                                : EndTime::at(key_expiry.deadline);
}

// In ascending order, and never empty.
MergeRecord::Ends MergeRecord::ends_of_parts() const {
  Ends ends;
  if (shows_lifetimes()) {
    Entries string;
    entries_of(kStringKey, string);
    const Lifetimes lifetimes = lifetimes_of(string, key_expiry());
    for (const Lifetimes::Part& part : lifetimes.parts()) {
      ends.push_back(part.end);
    }
  }
  for (const auto& group : element_lifetimes_.groups()) {
    if (group.type == type_) {
      ends.push_back(group.end);
    }
  }
  const Counts& others = hides_entries() ? survivors_.later : without_lifetime_;
  if (ends.empty() || (is_collection(type_) && others[static_cast<std::size_t>(type_)] > 0)) {
    ends.push_back(EndTime::at(key_expiry().deadline));
  }
  std::sort(ends.begin(), ends.end());
  ends.erase(std::unique(ends.begin(), ends.end()), ends.end());
  return ends;
}

void MergeRecord::set_deadline() {
  const Ends ends = ends_of_parts();
  first_end_ = ends.front();
  deadline_ = ends.back().deadline();
}

MergeRecord::Deadlines MergeRecord::deadlines() const {
  Deadlines all;
  for (const EndTime end : expires_in_parts() ? ends_of_parts() : Ends{EndTime::at(deadline())}) {
    if (const auto deadline = end.deadline()) {
      all.push_back(*deadline);
    }
  }
  return all;
}

void MergeRecord::read_at(WallMs now) const {
  if (!has_expired_part(now) || !elements_end_in_parts()) {
    return show_ended();
  }
  const Ends ends = ends_of_parts();
  const EndTime ended =
      *std::prev(std::upper_bound(ends.begin(), ends.end() - 1, EndTime::at(now)));
  if (std::exchange(ended_, ended) != ended) {
    view_.reset();
    unended_size_ = 0;
    each([this](ByteView, const ElementValue&) { ++unended_size_; });
  }
}

void MergeRecord::show_ended() const {
  if (std::exchange(ended_, std::nullopt)) {
    view_.reset();
  }
}

void MergeRecord::leave_visible(Entries& entries) const {
  if (!hides_entries() && !ended_) {
    return;
  }
  const auto is_hidden = [this](const Entry& one) {
    return is_written_before(one, hidden_before_) || (ended_ && one.kind != Entry::Kind::kOffset &&
                                                      end_of_element(one, key_expiry()) <= *ended_);
  };
  entries.erase(std::remove_if(entries.begin(), entries.end(), is_hidden), entries.end());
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
