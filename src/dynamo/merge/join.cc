// Merges another replica's record or delta into a mergeable record.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"
#include "dynamo/merge/change.h"
#include "dynamo/merge/element_key.h"
#include "dynamo/merge/record.h"

namespace kvorum::dynamo {
namespace {

Sibling lost_write(const Entry& entry, Bytes value) {
  Sibling lost;
  lost.dot = entry.dot;
  lost.stamp = entry.stamp;
  lost.value = std::move(value);
  return lost;
}

// Reports each value when it first loses on this replica.
void note_lost_values(ByteView key, const Entries& before, const Entries& after,
                      std::vector<Loser>& losers) {
  const ValueType type = type_in(key);
  const Entry* const last = after.size() > 1 ? last_written(after) : nullptr;
  if (last == nullptr || type == ValueType::kNone) {
    return;
  }
  const bool is_deleted = last->kind == Entry::Kind::kTombstone;
  const Entry* const winner = is_deleted ? last : winning_value(after);
  const Entry* previous = winning_value(before);
  for (const Entry& entry : after) {
    const auto is_same = [&entry](const Entry& old) { return old.dot == entry.dot; };
    if (entry.kind != Entry::Kind::kValue || (entry.value == winner->value && !is_deleted) ||
        (entry.rule == winner->rule && entry.rule != Entry::Rule::kLast) ||
        (std::any_of(before.begin(), before.end(), is_same) &&
         (previous == nullptr || !is_same(*previous)))) {
      continue;
    }
    Bytes value = type == ValueType::kSortedSet
                      ? fmt::format("{}", Reader(entry.value).fixed<double>())
                      : Bytes(entry.value);
    losers.push_back(
        {type == ValueType::kString ? std::nullopt : std::optional<Bytes>(key.substr(1)),
         lost_write(entry, std::move(value)), origin_of(*winner)});
  }
}

// Returns the value of the key, if any, and leaves the reader before the first key above it.
ByteView skip_to(Reader& pairs, ByteView key) {
  while (!pairs.rest().empty()) {
    Reader next = pairs;
    const int order = next.bytes().compare(key);
    const ByteView value = next.bytes();
    if (order > 0) {
      break;
    }
    pairs = next;
    if (order == 0) {
      return value;
    }
  }
  return {};
}

// Whether an element with these entries and bytes has a stable entry that ours lacks.
bool has_obsolete(const Entries& entries, ByteView bytes, ByteView ours, const Context& stable) {
  const auto is_stable = [&stable](const Entry& entry) { return stable.covers(entry.dot); };
  if (bytes == ours || std::none_of(entries.begin(), entries.end(), is_stable)) {
    return false;
  }
  Entries held;
  CHECK(decode(ours, held));
  return std::any_of(entries.begin(), entries.end(), [&](const Entry& entry) {
    const auto is_same = [&entry](const Entry& own) { return own.dot == entry.dot; };
    return is_stable(entry) && std::none_of(held.begin(), held.end(), is_same);
  });
}

}  // namespace

// Joins elements one at a time. The record's context must not change until finish().
class MergeRecord::Join {
 public:
  Join(MergeRecord& record, const Context& stable, const Context& seen_there,
       std::vector<Loser>& losers)
      : record_(record),
        seen_here_{record.context_, stable},
        seen_there_(seen_there),
        losers_(losers),
        was_mixed_(record.has_mixed_types()) {}

  void add(ByteView key, ByteView ours, ByteView theirs) {
    if (ours == theirs) {
      return;
    }
    CHECK(decode(ours, ours_) && decode(theirs, theirs_));
    join(ours_, seen_here_, theirs_, seen_there_, joined_);
    merged_.obsolete = merged_.obsolete || joined_.obsolete;
    if (key == kRetiredKey) {
      add_retired(joined_.dropped, retired_);
    }
    if (joined_.changed) {
      note_lost_values(key, ours_, joined_.entries, losers_);
      record_.count(key, ours_, -1);
      record_.count(key, joined_.entries, 1);
      put_bytes(changes_, key);
      put_bytes(changes_, encoded(joined_.entries));
    }
  }

  Merged finish(const Context& gained, HybridTime stamp) {
    ElementMap::each_pair(changes_,
                          [this](ByteView key, ByteView bytes) { record_.store(key, bytes); });
    const Context before = record_.context_;
    record_.context_.merge(gained);
    if (!retired_.empty()) {
      // Purging an expired key removes the marker too, but leaves its replicas in the context.
      retired_.leave_out([&](const Context::Seen& seen) {
        return before.of(seen.replica) != 0 && gained.of(seen.replica) != 0;
      });
      record_.forget(retired_);
    }
    merged_.changed = !changes_.empty() || record_.context_ != before || stamp > record_.stamp_;
    record_.stamp_ = std::max(record_.stamp_, stamp);
    record_.summarize();
    if (!was_mixed_ && record_.has_mixed_types()) {
      note_lost_types();
    }
    return merged_;
  }

 private:
  void note_lost_types() {
    constexpr std::array<ByteView, kTypes> kNames = {"", "string", "hash", "set", "zset"};
    const auto newest = record_.newest_of_types();
    const auto own = static_cast<std::size_t>(record_.type_);
    for (std::size_t type = 0; type < kTypes; ++type) {
      if (const auto& entry = newest[type]; entry && type != own) {
        const bool is_text = type == static_cast<std::size_t>(ValueType::kString) &&
                             entry->kind == Entry::Kind::kValue;
        losers_.push_back({std::nullopt,
                           lost_write(*entry, Bytes(is_text ? entry->value : kNames[type])),
                           newest[own].value_or(Entry()).dot});
      }
    }
  }

  MergeRecord& record_;
  const SeenDots seen_here_;
  const Context& seen_there_;
  std::vector<Loser>& losers_;
  const bool was_mixed_;
  Entries ours_;
  Entries theirs_;
  Joined joined_;
  Bytes changes_;  // pairs of key and entries
  Context retired_;
  Merged merged_;
};

MergeRecord::Merged MergeRecord::merge(const MergeRecord& other, const Context& stable,
                                       std::vector<Loser>& losers, const Context& stable_there) {
  Context seen_there = other.context_;
  seen_there.merge(stable_there);
  if (KVORUM_MUTANT(kClearUnseen) && other.type_ == ValueType::kNone && other.stamp_ > stamp_) {
    seen_there.merge(context_);
  }
  Join join(*this, stable, seen_there, losers);
  ElementMap::Cursor ours(elements_);
  ElementMap::Cursor theirs(other.elements_);
  while (!ours.done() || !theirs.done()) {
    const int order = ours.done() ? 1 : theirs.done() ? -1 : ours.key().compare(theirs.key());
    join.add(order <= 0 ? ours.key() : theirs.key(), order <= 0 ? ours.value() : ByteView(),
             order >= 0 ? theirs.value() : ByteView());
    if (order <= 0) {
      ours.next();
    }
    if (order >= 0) {
      theirs.next();
    }
  }
  return join.finish(other.context_, other.stamp_);
}

MergeRecord::Applied MergeRecord::apply(const Delta& delta, const Context& stable,
                                        std::vector<Loser>& losers) {
  const SeenDots seen{context_, stable};
  if (seen.covers(delta.dot)) {
    return Applied::kRepeated;
  }
  if (!seen.covers(delta.base) && !KVORUM_MUTANT(kSkipGap)) {
    return Applied::kGap;
  }
  Context seen_there = delta.base;
  seen_there.add(delta.dot);
  Join join(*this, delta.base, seen_there, losers);
  ElementMap::each_pair(delta.elements, [&](ByteView key, ByteView theirs) {
    join.add(key, elements_.find(key), theirs);
  });
  // Not the base, which may name replicas that this record has already forgotten.
  join.finish(delta.gained(), delta.stamp);
  return Applied::kDone;
}

bool is_plain_successor(const Row& from, const Row& ours, const Context& stable) {
  if (from.siblings.size() != 1 || from.siblings.front().deleted ||
      !from.siblings.front().is_summary || !from.context.covers(ours.context)) {
    return false;
  }
  Reader held(ours.siblings.empty() ? ByteView() : ours.siblings.front().value);
  const ValueType type = type_of(from.siblings.front());
  Entries entries;
  ByteView previous;
  bool is_plain = true;
  HybridTime horizon;  // if a timestamp has reached it
  bool has_key_expiry = false;
  std::uint64_t renewed = 0;  // the lifetime of all elements, so that they end together
  const auto examine = [&](ByteView key, ByteView bytes) {
    const bool is_own_renewal =
        type == ValueType::kString ? key == kRenewalsKey : lifetime_in(key) != 0 && renewed == 0;
    is_plain = is_plain && key > std::exchange(previous, key) && !bytes.empty() &&
               (type_in(key) != ValueType::kNone ? type_in(key) == type
                                                 : key == kExpiryKey || is_own_renewal) &&
               decode_element(key, bytes, from.context, entries);
    std::size_t values = 0;
    for (const Entry& entry : entries) {
      values += entry.kind == Entry::Kind::kValue ? 1 : 0;
      is_plain = is_plain && values <= 1 && entry.kind <= Entry::Kind::kTotal &&
                 (!has_key_expiry || (entry.stamp >= horizon && entry.lifetime.id == 0)) &&
                 (!is_collection(type_in(key)) ||
                  (renewed != 0 ? entry.lifetime.id == renewed : entry.lifetime.end.is_never()));
    }
    if (ElementRenewal renewal; is_plain && lifetime_in(key) != 0) {
      renewed = lifetime_in(key);
      is_plain = decode(entries.front().value, renewal) &&
                 !renewal.end.has_passed(from.siblings.front().stamp.wall());
    }
    if (is_plain && key == kExpiryKey) {
      has_key_expiry = true;
      horizon = winning_expiry(entries).value_or(Expiry()).horizon;
      horizon = horizon <= from.siblings.front().stamp ? horizon : HybridTime();
    }
    is_plain = is_plain && !has_obsolete(entries, bytes, skip_to(held, key), stable);
  };
  return ElementMap::each_pair(from.siblings.front().value, examine) && is_plain;
}

bool merge_rows(Row& into, const Row& from) {
  MergeRecord ours;
  MergeRecord theirs;
  if (!ours.load(into) || !theirs.load(from)) {
    return false;
  }
  std::vector<Loser> losers;
  ours.merge(theirs, {}, losers);
  ours.to_row(into);
  return true;
}

}  // namespace kvorum::dynamo
