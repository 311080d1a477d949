#include "dynamo/merge/lifetimes.h"

#include <algorithm>
#include <tuple>

#include "base/check.h"
#include "base/codec.h"
#include "base/mutant.h"

namespace kvorum::dynamo {
namespace {

// Timestamps have 48 bits of milliseconds, so adding an interval to one cannot overflow.
constexpr std::uint64_t kLongestIntervalMs = std::uint64_t{1} << 48;

EndTime after_interval(HybridTime stamp, std::uint64_t interval_ms) {
  return {EndTime::at(stamp.wall()).ms + interval_ms};
}

std::uint64_t interval_between(HybridTime from, HybridTime to) {
  return static_cast<std::uint64_t>(std::max<std::int64_t>(to.wall() - from.wall(), 0));
}

const Renewal* later_of(const Renewal* best, const Renewal& other) {
  return best == nullptr || std::tie(other.end, other.stamp) > std::tie(best->end, best->stamp)
             ? &other
             : best;
}

std::optional<std::uint64_t> gap_after(const Lifetimes::Part& part, HybridTime stamp) {
  if (part.renewal != nullptr && part.renewal->gap_ms) {
    return std::max(*part.renewal->gap_ms, interval_between(part.renewal->stamp, stamp));
  }
  return part.entry->kind == Entry::Kind::kValue
             ? std::optional(interval_between(part.entry->stamp, stamp))
             : std::nullopt;
}

}  // namespace

std::uint64_t lifetime_id(const Dot& dot) {
  constexpr std::uint64_t kOdd = 0x9e3779b97f4a7c15;
  const std::uint64_t replica = dot.replica.incarnation.value() * kOdd + dot.replica.node.value();
  return std::max<std::uint64_t>((replica ^ (replica >> 32)) * kOdd + dot.counter, 1);
}

// The end and the gap are stored plus one, so that zero means "never" and "none".
bool decode(const Entry& entry, Renewals& renewals) {
  Reader reader(entry.value);
  const EndTime end{reader.varint() - 1};
  const std::uint64_t duration_ms = end.is_never() ? 0 : reader.varint();
  bool is_valid = (end.is_never() ? reader.ok() && is_persistent(entry) : end.ms <= INT64_MAX) &&
                  duration_ms <= kLongestIntervalMs;
  do {
    const auto lifetime = reader.fixed<std::uint64_t>();
    const auto gap = reader.varint();
    is_valid = is_valid && reader.ok() && gap <= kLongestIntervalMs;
    renewals.push_back({lifetime, entry.stamp, end, duration_ms,
                        gap != 0 ? std::optional(gap - 1) : std::nullopt});
  } while (is_valid && !reader.done());
  return is_valid;
}

Lifetimes::Lifetimes(const Entries& string, const Entries& renewals, const KeyExpiry& key_expiry)
    : key_expiry_(key_expiry) {
  for (const Entry& entry : renewals) {
    CHECK(decode(entry, renewals_), "a renewal is damaged");
  }
  const Entry* const winner = winning_value(string);
  const Renewal* extension = nullptr;
  if (winner != nullptr) {
    Part& value = parts_.emplace_back(part_of(*winner));
    extension = extension_of(value);
    if (extension != nullptr) {
      value = {winner, extension->end, extension};
    }
  }
  for (const Entry& entry : string) {
    const bool is_united = winner != nullptr && &entry != winner &&
                           winner->rule == Entry::Rule::kUnion && entry.rule == winner->rule;
    if ((entry.kind != Entry::Kind::kTotal && !is_united) || !is_live(string, entry)) {
      continue;
    }
    Part part = part_of(entry);
    if (extension != nullptr && entry.lifetime.id == winner->lifetime.id &&
        extension->end > part.end) {
      part = {&entry, extension->end, extension};
    }
    if (is_united) {
      part.end = std::min(part.end, parts_.front().end);
    }
    parts_.push_back(part);
  }
}

// A concurrent write may have replaced the renewals of the entry's lifetime. An entry that has no
// deadline of its own then follows the key's, so that a counter does not become persistent.
const Renewal* Lifetimes::renewal_for(const Entry& entry) const {
  const Renewal* own = nullptr;
  const Renewal* latest = nullptr;
  for (const Renewal& renewal : renewals_) {
    latest = later_of(latest, renewal);
    if (renewal.lifetime == entry.lifetime.id || KVORUM_MUTANT(kShareDeadline)) {
      own = later_of(own, renewal);
    }
  }
  return own != nullptr || !entry.lifetime.end.is_never() ? own : latest;
}

Lifetimes::Part Lifetimes::part_of(const Entry& entry) const {
  if (entry.lifetime.id == 0) {
    const bool is_hidden = is_written_before(entry, key_expiry_.hidden_before);
    return {&entry, is_hidden ? EndTime{0} : EndTime::at(key_expiry_.deadline)};
  }
  const Renewal* const renewal = renewal_for(entry);
  if (renewal == nullptr) {
    return {&entry, entry.lifetime.end};
  }
  // A timestamp may be ahead of the clocks, so it is late only if it also follows the renewal's.
  if (!renewal->end.has_passed(entry.stamp.wall()) || entry.stamp <= renewal->stamp) {
    return {&entry, renewal->end, renewal};
  }
  const EndTime again = after_interval(entry.stamp, renewal->duration_ms);
  return {&entry, std::max(renewal->end, std::min(entry.lifetime.end, again)), renewal};
}

// The renewal of another lifetime that would have found the value alive on a single server.
const Renewal* Lifetimes::extension_of(const Part& value) const {
  const Entry& entry = *value.entry;
  const Renewal* best = nullptr;
  for (const Renewal& renewal : renewals_) {
    if (entry.lifetime.id == 0 || renewal.stamp <= entry.stamp || renewal.end <= value.end ||
        !renewal.gap_ms) {
      continue;
    }
    // An earlier renewal of that lifetime followed the value within the gap.
    const EndTime first =
        std::min(EndTime::at(renewal.stamp.wall()), after_interval(entry.stamp, *renewal.gap_ms));
    if (first < value.end || KVORUM_MUTANT(kRenewLate)) {
      best = later_of(best, renewal);
    }
  }
  return best;
}

EndTime Lifetimes::end_of(const Entry& entry) const {
  if (const auto part = std::ranges::find(parts_, &entry, &Part::entry); part != parts_.end()) {
    return part->end;
  }
  const bool has_lost = entry.kind == Entry::Kind::kValue && !parts_.empty() &&
                        parts_.front().entry->kind == Entry::Kind::kValue;
  return has_lost ? parts_.front().end : EndTime();
}

// Among equals, the replica's own lifetime spares it a new total.
Lifetime Lifetimes::to_join(Entry::Kind kind, ReplicaId replica) const {
  const auto rank = [replica](const Part& part) {
    return std::tuple(part.end, is_open_total_of(*part.entry, replica), part.entry->lifetime.id);
  };
  const auto last = std::ranges::max_element(parts_, {}, rank);
  if (last == parts_.end() || last->entry->lifetime.id == 0) {
    return {};
  }
  // No earlier renewal extends a new value, so it joins the lifetime that has the deadline.
  const bool takes_over = kind == Entry::Kind::kValue && last->renewal != nullptr;
  return {takes_over ? last->renewal->lifetime : last->entry->lifetime.id,
          KVORUM_MUTANT(kOutliveLifetime) ? EndTime() : last->end};
}

Bytes Lifetimes::renew(EndTime end, HybridTime stamp, WallMs now) const {
  Bytes out;
  put_varint(out, end.ms + 1);
  if (!end.is_never()) {
    put_varint(out, std::min(end.ms - std::min(end, EndTime::at(now)).ms, kLongestIntervalMs));
  }
  const std::size_t head_bytes = out.size();
  for (const Part& part : parts_) {
    const auto id_of = [](const Part& one) { return one.entry->lifetime.id; };
    if (id_of(part) != 0 && &*std::ranges::find(parts_, id_of(part), id_of) == &part) {
      const auto gap_ms = gap_after(part, stamp);
      put_fixed(out, id_of(part));
      put_varint(out, gap_ms ? *gap_ms + 1 : 0);
    }
  }
  return out.size() > head_bytes ? out : Bytes();
}

}  // namespace kvorum::dynamo
