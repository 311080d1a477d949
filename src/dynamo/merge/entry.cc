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
constexpr std::uint8_t kEntryFlagsEnd = 64;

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
  entry.rule = static_cast<Entry::Rule>(flags >> kEntryRuleShift);
  if (flags >= kEntryFlagsEnd || entry.kind > Entry::Kind::kOffset || !decode(reader, entry.dot)) {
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
  entry.value = reader.bytes();
  return reader.ok();
}

Amount amount_of(const Entry& entry) {
  const auto amount = Amount::decode(entry.value);
  CHECK(amount.has_value(), "a counter is damaged");
  return amount.value_or(Amount());
}

// Whether a reset that sees `other` no longer needs the offset. A replica starts a new sequence of
// increments only after its previous one has ended.
bool makes_obsolete(const Entry& other, const Entry& offset) {
  if (other.kind == Entry::Kind::kValue || other.first.replica != offset.first.replica) {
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
  constexpr std::size_t kUsualHeadBytes = 40;
  std::size_t bytes = 0;
  for (const Entry& entry : entries) {
    bytes += kUsualHeadBytes + entry.value.size();
  }
  Bytes out;
  out.reserve(bytes);
  for (const Entry& entry : entries) {
    const bool is_counter = entry.kind != Entry::Kind::kValue;
    const bool has_origin = is_counter && entry.first.replica != entry.dot.replica;
    put_fixed(out, static_cast<std::uint8_t>(
                       static_cast<std::uint8_t>(entry.kind) |
                       static_cast<std::uint8_t>(entry.rule) << kEntryRuleShift |
                       (entry.tag != 0 ? kEntryHasTag : 0) | (has_origin ? kEntryHasOrigin : 0)));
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
    return entry.kind == Entry::Kind::kValue;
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

const Entry* winning_value(const Entries& entries) {
  const Entry* newest = nullptr;
  for (const Entry& entry : entries) {
    if (entry.kind == Entry::Kind::kValue &&
        (newest == nullptr || is_newer(entry, *newest) != KVORUM_MUTANT(kFirstValueWins))) {
      newest = &entry;
    }
  }
  if (newest == nullptr || newest->rule == Entry::Rule::kLast ||
      newest->rule == Entry::Rule::kUnion) {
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
        winner->rule == entry.rule && !KVORUM_MUTANT(kLoseSketch)) {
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

// A replica's own total needs no offset: it starts a new one with its next increment.
Entries after_reset(const Entries& entries, const Dot& dot, HybridTime stamp) {
  Entries left;
  for (const Entry& entry : entries) {
    if (entry.kind == Entry::Kind::kOffset) {
      const auto replaces = [&entry](const Entry& other) { return makes_obsolete(other, entry); };
      if (std::none_of(entries.begin(), entries.end(), replaces)) {
        left.push_back(entry);
      }
    } else if (entry.kind == Entry::Kind::kTotal && entry.first.replica != dot.replica &&
               is_live(entries, entry)) {
      left.push_back({dot, stamp, Entry::Kind::kOffset, 0, entry.first, entry.last, entry.value});
    }
  }
  sort_entries(left);
  return left;
}

Entries after_increment(const Entries& entries, const Dot& dot, HybridTime stamp,
                        const Amount& amount, Bytes& storage) {
  Entries after = entries;
  auto own = std::find_if(after.begin(), after.end(), [&dot](const Entry& entry) {
    return entry.kind == Entry::Kind::kTotal && entry.first.replica == dot.replica;
  });
  Amount total = amount;
  if (own != after.end()) {
    total += amount_of(*own);
  } else {
    own = after.insert(own, {dot, stamp, Entry::Kind::kTotal, 0, dot});
  }
  storage.clear();
  total.encode(storage);
  *own = {dot, stamp, Entry::Kind::kTotal, 0, own->first, dot.counter, storage};
  sort_entries(after);
  return after;
}

}  // namespace kvorum::dynamo
