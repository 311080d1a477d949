#include "dynamo/merge/element_lifetimes.h"

#include <algorithm>
#include <tuple>

#include "base/check.h"
#include "base/codec.h"
#include "base/mutant.h"

namespace kvorum::dynamo {
namespace {

// A timestamp may be ahead of the clocks, so it is late only if it also follows the renewal's.
bool is_late_for(const ElementLifetimes::Renewal& renewal, HybridTime stamp) {
  return renewal.end.has_passed(stamp.wall()) && stamp > renewal.stamp &&
         !KVORUM_MUTANT(kExpireLaterWrites);
}

}  // namespace

// The end is stored plus one, so that zero means "never".
Bytes encoded(const ElementRenewal& renewal) {
  Bytes out;
  put_varint(out, renewal.end.ms + 1);
  put_fixed(out, static_cast<std::uint8_t>(renewal.is_fallback));
  if (renewal.is_summary()) {
    put_fixed(out, renewal.reach.packed);
  }
  return out;
}

bool decode(ByteView bytes, ElementRenewal& renewal) {
  Reader reader(bytes);
  renewal.end.ms = reader.varint() - 1;
  const auto flags = reader.fixed<std::uint8_t>();
  renewal.is_fallback = flags != 0;
  renewal.reach.packed = reader.rest().empty() ? 0 : reader.fixed<std::uint64_t>();
  return reader.done() && flags <= 1 && (renewal.end.is_never() || renewal.end.ms <= INT64_MAX);
}

const ElementLifetimes::Renewal* ElementLifetimes::renewal_of(std::uint64_t lifetime) const {
  const auto found = std::ranges::find(renewals_, lifetime, &Renewal::lifetime);
  if (KVORUM_MUTANT(kShareElementDeadline) && found != renewals_.end() && !found->is_fallback) {
    return &*std::ranges::max_element(renewals_, {}, &Renewal::end);
  }
  return found != renewals_.end() ? &*found : nullptr;
}

// An entry without any deadline of its own expires with the key that was created concurrently, as
// it would on a single server. A summary only shortens, so it brings back nothing that has expired.
const ElementLifetimes::Renewal* ElementLifetimes::renewal_for(const Entry& entry) const {
  const Renewal* found = renewal_of(entry.lifetime.id);
  if (found != nullptr) {
    return found;
  }
  for (const Renewal& other : renewals_) {
    const bool applies = other.is_fallback ? entry.stamp < other.reach
                                           : entry.lifetime.end.is_never() &&
                                                 !other.end.has_passed(entry.stamp.wall());
    if (applies && other.end < (found != nullptr ? found->end : entry.lifetime.end)) {
      found = &other;
    }
  }
  return found;
}

EndTime ElementLifetimes::end_by(const Entry& entry, const Renewal* renewal) {
  if (renewal == nullptr) {
    return entry.lifetime.end;
  }
  return is_late_for(*renewal, entry.stamp) ? std::max(renewal->end, entry.lifetime.end)
                                            : renewal->end;
}

bool ElementLifetimes::has_deadlines() const {
  return std::ranges::any_of(groups_, [](const Group& group) { return !group.end.is_never(); });
}

bool ElementLifetimes::is_used(std::uint64_t renewed_lifetime) const {
  return std::ranges::find(groups_, renewed_lifetime, &Group::follows) != groups_.end();
}

bool ElementLifetimes::has_unused_renewals() const {
  return std::ranges::any_of(renewals_,
                             [this](const Renewal& one) { return !is_used(one.lifetime); });
}

// Among equals, a lifetime with its own renewal also takes the concurrent ones.
std::optional<Lifetime> ElementLifetimes::to_join() const {
  const auto last = std::ranges::max_element(groups_, {}, [](const Group& group) {
    return std::tuple(group.end, group.follows == group.lifetime, group.lifetime);
  });
  if (last == groups_.end()) {
    return std::nullopt;
  }
  return Lifetime{last->lifetime, KVORUM_MUTANT(kRemoveExpiry) ? EndTime() : last->end};
}

void ElementLifetimes::set_renewals(std::uint64_t lifetime, const Entries& entries) {
  const auto rank = [](const Renewal& one) {
    const bool is_reversed = KVORUM_MUTANT(kEarliestExpiry) && !one.end.is_never();
    return std::tuple(!one.is_fallback, is_reversed ? INT64_MAX - one.end.ms : one.end.ms,
                      one.stamp);
  };
  std::optional<Renewal> winner;
  for (const Entry& entry : entries) {
    Renewal renewal{{}, lifetime, entry.stamp};
    CHECK(decode(entry.value, renewal), "a renewal is damaged");
    if (!winner || rank(renewal) > rank(*winner)) {
      winner = renewal;
    }
  }
  auto at = std::ranges::lower_bound(renewals_, lifetime, {}, &Renewal::lifetime);
  if (at != renewals_.end() && at->lifetime == lifetime) {
    at = renewals_.erase(at);
  }
  if (winner) {
    renewals_.insert(at, *winner);
  }
  is_stale_ = is_stale_ || !(winner ? regroup_by(*winner) : groups_.empty());
}

// False if the renewal may divide a group, or affect another lifetime.
bool ElementLifetimes::regroup_by(const Renewal& renewal) {
  const auto is_simple = [&renewal](const Group& group) {
    return group.lifetime == renewal.lifetime
               ? !is_late_for(renewal, group.latest)
               : group.follows == group.lifetime && !KVORUM_MUTANT(kShareElementDeadline);
  };
  if (!std::ranges::all_of(groups_, is_simple) ||
      std::ranges::count(groups_, renewal.lifetime, &Group::lifetime) > 1) {
    return false;
  }
  for (Group& group : groups_) {
    if (group.lifetime == renewal.lifetime) {
      group.follows = renewal.lifetime;
      group.end = renewal_of(renewal.lifetime)->end;
    }
  }
  return true;
}

void ElementLifetimes::count(ValueType type, const Entry& entry, int sign) {
  if (is_stale_) {
    return;
  }
  const Renewal* const renewal = renewal_for(entry);
  const Group own{type, entry.lifetime.id, renewal != nullptr ? renewal->lifetime : 0,
                  end_by(entry, renewal)};
  auto group = std::ranges::find_if(groups_, [&own](const Group& other) {
    return other.lifetime == own.lifetime && other.end == own.end && other.follows == own.follows &&
           other.type == own.type;
  });
  if (group == groups_.end()) {
    group = groups_.insert(group, own);
  }
  group->latest = std::max(group->latest, entry.stamp);
  group->entries += static_cast<std::size_t>(sign);
  if (group->entries == 0) {
    groups_.erase(group);
  }
}

void ElementLifetimes::restart() {
  groups_.clear();
  is_stale_ = false;
}

void ElementLifetimes::clear() {
  renewals_.clear();
  restart();
}

}  // namespace kvorum::dynamo
