#include "dynamo/merge/entry.h"

#include <algorithm>
#include <limits>
#include <tuple>

#include "base/check.h"
#include "base/codec.h"
#include "base/mutant.h"

namespace kvorum::dynamo {
namespace {

// The first byte of an encoded entry.
constexpr std::uint8_t kEntryKindMask = 3;
constexpr std::uint8_t kEntryHasTag = 4;
constexpr std::uint8_t kEntryHasOrigin = 8;  // `first` is of another replica than `dot`
constexpr int kEntryRuleShift = 4;           // two bits
constexpr std::uint8_t kEntryRuleMask = 3;
constexpr std::uint8_t kEntryHasLifetime = 64;
constexpr std::uint8_t kEntryHasEnd = 128;  // only with a lifetime

auto identity(const Entry& entry) { return std::tie(entry.dot, entry.kind, entry.first); }

void put_replica(Bytes& out, ReplicaId replica) {
  put_varint(out, replica.node.value());
  put_fixed(out, replica.incarnation.value());
}

bool read_replica(Reader& reader, ReplicaId& replica) {
  const auto node = reader.varint();
  replica = {NodeId(static_cast<NodeId::rep>(node)), Incarnation(reader.fixed<std::uint64_t>())};
  return node <= std::numeric_limits<NodeId::rep>::max();
}

bool read_entry(Reader& reader, Entry& entry) {
  const auto flags = reader.fixed<std::uint8_t>();
  entry.kind = static_cast<Entry::Kind>(flags & kEntryKindMask);
  entry.rule = static_cast<Entry::Rule>((flags >> kEntryRuleShift) & kEntryRuleMask);
  if (!decode(reader, entry.dot)) {
    return false;
  }
  entry.stamp.packed = reader.fixed<std::uint64_t>();
  entry.tag = (flags & kEntryHasTag) != 0 ? reader.fixed<std::uint32_t>() : 0;
  if (entry.kind != Entry::Kind::kValue) {
    entry.first.replica = entry.dot.replica;
    if ((flags & kEntryHasOrigin) != 0 && !read_replica(reader, entry.first.replica)) {
      return false;
    }
    entry.first.counter = reader.varint();
    entry.last = reader.varint();
  }
  if ((flags & kEntryHasLifetime) != 0) {
    entry.lifetime.id = reader.fixed<std::uint64_t>();
  }
  if ((flags & kEntryHasEnd) != 0) {
    entry.lifetime.end.ms = reader.varint();
    if (entry.lifetime.id == 0 || entry.lifetime.end.ms > INT64_MAX) {
      return false;
    }
  }
  entry.value = reader.bytes();
  return reader.ok();
}

Amount amount_of(const Entry& entry) {
  const auto amount = Amount::decode(entry.value);
  CHECK(amount.has_value(), "a counter is damaged");
  return amount.value_or(Amount());
}

// Whether a reset that sees `other` no longer needs the offset. A replica starts a new sequence of
// increments only after it has removed or closed its previous one.
bool makes_obsolete(const Entry& other, const Entry& offset) {
  if (is_value_or_tombstone(other) || other.first.replica != offset.first.replica) {
    return false;
  }
  return other.first == offset.first
             ? other.kind == Entry::Kind::kTotal && other.last > offset.last
             : other.first.counter > offset.first.counter && !KVORUM_MUTANT(kKeepOffsets);
}

bool has_better_score(const Entry& entry, const Entry& other) {
  const auto score = Reader(entry.value).fixed<double>();
  const auto other_score = Reader(other.value).fixed<double>();
  if (score == other_score) {
    return is_newer(entry, other);
  }
  return entry.rule == Entry::Rule::kMaxScore ? score > other_score && !KVORUM_MUTANT(kLoseMaximum)
                                              : score < other_score && !KVORUM_MUTANT(kLoseMinimum);
}

}  // namespace

void encode(const Dot& dot, Bytes& out) {
  put_replica(out, dot.replica);
  put_varint(out, dot.counter);
}

bool decode(Reader& reader, Dot& dot) {
  const bool valid = read_replica(reader, dot.replica);
  dot.counter = reader.varint();
  return valid && dot.counter != 0;
}

void sort_entries(Entries& entries) {
  std::sort(entries.begin(), entries.end(),
            [](const Entry& a, const Entry& b) { return identity(a) < identity(b); });
}

Bytes encoded(const Entries& entries) {
  constexpr std::size_t kUsualHeadBytes = 48;
  std::size_t bytes = 0;
  for (const Entry& entry : entries) {
    bytes += kUsualHeadBytes + entry.value.size();
  }
  Bytes out;
  out.reserve(bytes);
  for (const Entry& entry : entries) {
    const bool is_counter = entry.kind != Entry::Kind::kValue;
    const bool has_origin = is_counter && entry.first.replica != entry.dot.replica;
    const bool has_lifetime = entry.lifetime.id != 0;
    const bool has_end = !entry.lifetime.end.is_never();
    put_fixed(out, static_cast<std::uint8_t>(
                       static_cast<std::uint8_t>(entry.kind) |
                       static_cast<std::uint8_t>(entry.rule) << kEntryRuleShift |
                       (entry.tag != 0 ? kEntryHasTag : 0) | (has_origin ? kEntryHasOrigin : 0) |
                       (has_lifetime ? kEntryHasLifetime : 0) | (has_end ? kEntryHasEnd : 0)));
    encode(entry.dot, out);
    put_fixed(out, entry.stamp.packed);
    if (entry.tag != 0) {
      put_fixed(out, entry.tag);
    }
    if (has_origin) {
      put_replica(out, entry.first.replica);
    }
    if (is_counter) {
      put_varint(out, entry.first.counter);
      put_varint(out, entry.last);
    }
    if (has_lifetime) {
      put_fixed(out, entry.lifetime.id);
    }
    if (has_end) {
      put_varint(out, entry.lifetime.end.ms);
    }
    put_bytes(out, entry.value);
  }
  return out;
}

bool decode(ByteView bytes, Entries& entries) {
  entries.clear();
  Reader reader(bytes);
  while (!reader.rest().empty()) {
    Entry& entry = entries.emplace_back();
    if (!read_entry(reader, entry) ||
        (entries.size() > 1 && identity(entry) <= identity(entries[entries.size() - 2]))) {
      return false;
    }
  }
  return true;
}

bool SeenDots::covers(const Context& other) const {
  return std::all_of(other.seen().begin(), other.seen().end(), [this](const Context::Seen& seen) {
    return covers(Dot{seen.replica, seen.counter});
  });
}

void join(const Entries& ours, const SeenDots& seen_here, const Entries& theirs,
          const Context& seen_there, Joined& joined) {
  joined.entries.clear();
  joined.dropped.clear();
  joined.changed = joined.obsolete = false;
  auto here = ours.begin();
  auto there = theirs.begin();
  while (here != ours.end() || there != theirs.end()) {
    if (there == theirs.end() || (here != ours.end() && identity(*here) < identity(*there))) {
      const bool removed = seen_there.covers(here->dot) &&
                           !(KVORUM_MUTANT(kCountTwice) && here->kind == Entry::Kind::kTotal);
      joined.changed = joined.changed || removed;
      (removed ? joined.dropped : joined.entries).push_back(*here++);
    } else if (here == ours.end() || identity(*there) < identity(*here)) {
      const bool removed = seen_here.covers(there->dot) &&
                           !(KVORUM_MUTANT(kReviveElement) && there->kind == Entry::Kind::kValue);
      joined.changed = joined.changed || !removed;
      joined.obsolete = joined.obsolete || (removed && !seen_here.context.covers(there->dot));
      (removed ? joined.dropped : joined.entries).push_back(*there++);
    } else {
      joined.entries.push_back(*here++);
      ++there;
    }
  }
}

const Entry* offset_of(const Entries& entries, const Entry& total) {
  const Entry* best = nullptr;
  for (const Entry& entry : entries) {
    if (entry.kind == Entry::Kind::kOffset && entry.first == total.first &&
        (best == nullptr || entry.last > best->last)) {
      best = &entry;
    }
  }
  return best;
}

bool is_live(const Entries& entries, const Entry& entry) {
  if (entry.kind != Entry::Kind::kTotal) {
    const auto hides = [&entry](const Entry& other) {
      return other.kind == Entry::Kind::kTombstone && is_newer(other, entry);
    };
    return entry.kind == Entry::Kind::kValue && std::none_of(entries.begin(), entries.end(), hides);
  }
  const Entry* offset = offset_of(entries, entry);
  return offset == nullptr || offset->last < entry.last;
}

bool is_live(const Entries& entries) {
  return std::any_of(entries.begin(), entries.end(),
                     [&entries](const Entry& entry) { return is_live(entries, entry); });
}

Amount net_amount(const Entries& entries, const Entry& total) {
  Amount amount = amount_of(total);
  if (const Entry* offset = offset_of(entries, total)) {
    amount -= amount_of(*offset);
  }
  return amount;
}

const Entry* last_written(const Entries& entries) {
  const Entry* newest = nullptr;
  for (const Entry& entry : entries) {
    if (is_value_or_tombstone(entry) &&
        (newest == nullptr || is_newer(entry, *newest) != KVORUM_MUTANT(kFirstValueWins))) {
      newest = &entry;
    }
  }
  return newest;
}

const Entry* winning_value(const Entries& entries) {
  const Entry* const newest = last_written(entries);
  if (newest == nullptr || newest->kind == Entry::Kind::kTombstone) {
    return nullptr;
  }
  if (newest->rule == Entry::Rule::kLast || newest->rule == Entry::Rule::kUnion) {
    return newest;
  }
  const Entry* best = newest;
  for (const Entry& entry : entries) {
    best = entry.rule == best->rule && has_better_score(entry, *best) ? &entry : best;
  }
  return best;
}

std::optional<ElementValue> value_of(const Entries& entries) {
  ElementValue value;
  const Entry* winner = winning_value(entries);
  if (winner != nullptr) {
    value.base = winner->value;
    value.tag = winner->tag;
  }
  for (const Entry& entry : entries) {
    if (entry.rule == Entry::Rule::kUnion && winner != nullptr && winner != &entry &&
        winner->rule == entry.rule && is_live(entries, entry) && !KVORUM_MUTANT(kLoseSketch)) {
      value.united.push_back(entry.value);
    }
    if (entry.kind == Entry::Kind::kTotal && is_live(entries, entry)) {
      if (value.sum) {
        *value.sum += net_amount(entries, entry);
      } else {
        value.sum = net_amount(entries, entry);
      }
    }
  }
  return value.base || value.sum ? std::optional(std::move(value)) : std::nullopt;
}

// Only a total that another replica may continue needs an offset.
Entries after_reset(const Entries& entries, const Dot& dot, HybridTime stamp) {
  Entries left;
  for (const Entry& entry : entries) {
    if (entry.kind == Entry::Kind::kOffset) {
      const auto replaces = [&entry](const Entry& other) { return makes_obsolete(other, entry); };
      if (std::none_of(entries.begin(), entries.end(), replaces)) {
        left.push_back(entry);
      }
    } else if (entry.kind == Entry::Kind::kTotal && entry.first.replica != dot.replica &&
               !is_closed(entry) && is_live(entries, entry)) {
      left.push_back(
          {dot, stamp, Entry::Kind::kOffset, {}, 0, entry.first, entry.last, entry.value});
    }
  }
  sort_entries(left);
  return left;
}

Entries after_removal(const Entries& entries, const EntryFilter& is_removed, const Dot& dot,
                      HybridTime stamp) {
  Entries removed;
  Entries kept;
  for (const Entry& entry : entries) {
    const auto is_kept_total = [&](const Entry& other) {
      return other.kind == Entry::Kind::kTotal && other.first == entry.first && !is_removed(other);
    };
    const bool stays = entry.kind == Entry::Kind::kOffset
                           ? std::any_of(entries.begin(), entries.end(), is_kept_total)
                           : entry.kind == Entry::Kind::kTombstone || !is_removed(entry);
    (stays ? kept : removed).push_back(entry);
  }
  const Entries offsets = after_reset(removed, dot, stamp);
  kept.insert(kept.end(), offsets.begin(), offsets.end());
  sort_entries(kept);
  return kept;
}

Entries after_increment(const Entries& entries, const Dot& dot, HybridTime stamp,
                        const Lifetime& lifetime, const Amount& amount, Bytes& storage) {
  Entries after = entries;
  auto own = std::find_if(after.begin(), after.end(), [&dot](const Entry& entry) {
    return is_open_total_of(entry, dot.replica);
  });
  Amount total = amount;
  if (own != after.end() && own->lifetime.id == lifetime.id) {
    total += amount_of(*own);
  } else {
    if (own != after.end()) {
      own->dot = dot;  // closes it
    }
    own = after.insert(after.end(), {.kind = Entry::Kind::kTotal, .first = dot});
  }
  storage.clear();
  total.encode(storage);
  own->dot = dot;
  own->stamp = stamp;
  own->last = dot.counter;
  own->value = storage;
  own->lifetime = lifetime;
  if (after.size() > 1) {
    sort_entries(after);
  }
  return after;
}

}  // namespace kvorum::dynamo
