// Strings as arrays of bits, the highest of each byte first.
#include <algorithm>
#include <cstring>
#include <limits>

#include "base/ascii.h"
#include "kv/base/count_ones.h"
#include "kv/base/number.h"
#include "kv/commands/call.h"
#include "kv/commands/execute.h"
#include "kv/legacy/rules.h"
#include "kv/storage/string_value.h"

namespace kvorum::kv {
namespace {

constexpr const char* kBadOffset = "bit offset is not an integer or out of range";
constexpr std::uint64_t kMostBits = std::uint64_t{Row::kMaxBytes} * 8;

// The string at a key, empty if there is none. Nothing: it is no string, and that was answered.
std::optional<StringValue> string_at(const CallStep& step, ByteView key) {
  const auto* row = step.table.find(key);
  if (!is_string(row)) {
    refuse(step, ErrorCode::kWrongType);
    return std::nullopt;
  }
  return StringValue(step.table, row);
}

// Whether a string of so many bytes may be stored; if not, that was answered.
bool may_grow_to(const CallStep& step, std::uint64_t bytes) {
  if (bytes > max_string_bytes(step.command, step.max_value_bytes)) {
    refuse(step, ErrorCode::kTooLong);
    return false;
  }
  return true;
}

bool bit_at(ByteView value, std::uint64_t at) {
  return at / 8 < value.size() &&
         (static_cast<unsigned char>(value[at / 8]) >> (7 - at % 8) & 1) != 0;
}

void set_bit_at(Bytes& value, std::uint64_t at, bool on) {
  const auto mask = static_cast<char>(1 << (7 - at % 8));
  char& byte = value[at / 8];
  byte = static_cast<char>(on ? byte | mask : byte & ~mask);
}

std::optional<std::uint64_t> bit_offset(const CallStep& step, std::size_t at) {
  const auto offset = parse_integer(step.arg(at));
  if (!offset || *offset < 0 || static_cast<std::uint64_t>(*offset) >= kMostBits) {
    refuse(step, kBadOffset);
    return std::nullopt;
  }
  return static_cast<std::uint64_t>(*offset);
}

// A range of bits as BITCOUNT and BITPOS take it from the arguments [start end [BYTE|BIT]].
struct BitRange {
  std::uint64_t first = 0;
  std::uint64_t end = 0;

  Span bytes() const { return {first / 8, (end + 7) / 8}; }
};

// BYTE or BIT. Nothing: neither, and that was answered.
std::optional<bool> counts_bits(const CallStep& step, std::size_t at) {
  const bool bits = at < step.count() && same_word(step.arg(at), "BIT");
  if (bits || at >= step.count() || same_word(step.arg(at), "BYTE")) {
    return bits;
  }
  refuse(step, ErrorCode::kSyntax);
  return std::nullopt;
}

// Nothing: that was answered. `seeks`: for BITPOS, which looks at the unit before the end, and at
// one byte where both lie before the beginning.
std::optional<BitRange> bit_range(const CallStep& step, std::size_t at, std::size_t bytes,
                                  bool seeks) {
  const auto start_given = step.count() > at ? integer(step, at) : 0;
  if (!start_given || (seeks && !counts_bits(step, at + 2))) {
    return std::nullopt;
  }
  const auto stop_given = step.count() > at + 1 ? integer(step, at + 1) : -1;
  // As in Redis, BITCOUNT looks at no unit behind such a range.
  if (!seeks && stop_given && *start_given < 0 && *stop_given < 0 && *start_given > *stop_given) {
    return BitRange();
  }
  const auto unit_given = stop_given ? counts_bits(step, at + 2) : std::nullopt;
  if (!unit_given) {
    return std::nullopt;
  }
  const bool in_bits = *unit_given;
  auto start = *start_given;
  auto stop = *stop_given;
  const auto size = bytes * (in_bits ? 8 : 1);
  // As Redis has it: what is before the beginning counts as the beginning, at either end.
  const auto whole = static_cast<std::int64_t>(size);
  start = std::max<std::int64_t>(start < 0 ? start + whole : start, 0);
  stop = std::min(std::max<std::int64_t>(stop < 0 ? stop + whole : stop, 0), whole - 1);
  if (start > stop) {
    return BitRange();
  }
  const std::uint64_t unit = in_bits ? 1 : 8;
  return BitRange{static_cast<std::uint64_t>(start) * unit,
                  (static_cast<std::uint64_t>(stop) + 1) * unit};
}

// Calls visit(bytes, offset) for the range, in blocks that are short enough to yield between.
template <class Visit>
void each_block(StringValue& value, Span range, const Visit& visit) {
  constexpr std::size_t kBlockBytes = std::size_t{64} << 10;
  auto offset = range.first;
  for (auto part : value.parts(range)) {
    while (!part.empty()) {
      const auto block = part.substr(0, kBlockBytes);
      work::charge_bytes(StringValue::is_filler(block) ? 0 : block.size());
      visit(block, offset);
      offset += block.size();
      part.remove_prefix(block.size());
    }
  }
}

std::uint64_t word_at(ByteView bytes, std::size_t offset) {
  std::uint64_t word = 0;
  std::memcpy(&word, bytes.data() + offset, sizeof word);
  return word;
}

// The part of the range that is in a block, relative to the start of the block.
BitRange bits_in_block(BitRange range, ByteView block, std::uint64_t offset) {
  return {std::max(range.first, 8 * offset) - 8 * offset,
          std::min<std::uint64_t>(range.end - 8 * offset, 8 * block.size())};
}

// A sparse string can be larger than the memory limit. False: the command has been answered.
bool reserve_scan(const Table& table, const StringValue& value, std::size_t bytes) {
  const auto& sparse = value.sparse();
  return !sparse || reserve_memory(table, {.input = std::min(bytes, sparse->stored_bytes())});
}

std::int64_t count_set_bits(StringValue& value, BitRange range) {
  std::int64_t count = 0;
  each_block(value, range.bytes(), [&](ByteView block, std::size_t offset) {
    if (StringValue::is_filler(block)) {
      return;
    }
    for (auto [at, end] = bits_in_block(range, block, offset); at < end;) {
      if (const auto bytes = (end - at) / 8; at % 8 == 0 && bytes > 0) {
        count += static_cast<std::int64_t>(count_ones(block.substr(at / 8, bytes)));
        at += 8 * bytes;
      } else {
        count += bit_at(block, at++) ? 1 : 0;
      }
    }
  });
  return count;
}

// Searches in growing windows, so that an early match needs few cold pages and a late one few
// trials. Returns -1 if there is no match, and nothing after it has sent an error.
std::optional<std::int64_t> find_bit(const Table& table, StringValue& value, BitRange range,
                                     bool bit) {
  const auto no_match = bit ? 0 : ~std::uint64_t{0};
  std::optional<std::uint64_t> found;
  const auto search_block = [&](ByteView block, std::size_t offset) {
    if (bit && StringValue::is_filler(block)) {
      return;
    }
    for (auto [at, end] = bits_in_block(range, block, offset); at < end && !found;) {
      if (at % 8 == 0 && at + 64 <= end && word_at(block, at / 8) == no_match) {
        at += 64;
      } else if (bit_at(block, at) == bit) {
        found = 8 * offset + at;
      } else {
        ++at;
      }
    }
  };
  auto rest = range.bytes();
  std::size_t scanned = 0;
  for (std::size_t window = 256; rest.size() > 0 && !found && !value.saw_cold_page(); window *= 4) {
    if (bit) {
      rest.first = std::min(value.next_stored(rest.first).value_or(rest.end), rest.end);
    }
    const auto end = std::min(rest.first + window, rest.end);
    scanned += end - rest.first;
    if (!reserve_scan(table, value, scanned)) {
      return std::nullopt;
    }
    each_block(value, {rest.first, end}, search_block);
    rest.first = end;
  }
  return found ? static_cast<std::int64_t>(*found) : -1;
}

StringWriter writer_of(const CallStep& step) {
  return {*step.target, step.ref_of(step.arg(0)), step.command, step.version};
}

}  // namespace

namespace calls {

void setbit(const CallStep& step) {
  const auto at = bit_offset(step, 1);
  if (!at) {
    return;
  }
  if (step.arg(2) != "0" && step.arg(2) != "1") {
    return refuse(step, "bit is not an integer or out of range");
  }
  auto value = string_at(step, step.arg(0));
  if (!value || !may_grow_to(step, *at / 8 + 1)) {
    return;
  }
  Bytes byte(value->read({*at / 8, *at / 8 + 1}));
  byte.resize(1);
  const bool before = bit_at(byte, *at % 8);
  set_bit_at(byte, *at % 8, step.arg(2) == "1");
  if (before != (step.arg(2) == "1") || *at / 8 >= value->size() ||
      legacy::rewrites_unchanged_bits(step.command)) {
    writer_of(step).write(*at / 8, byte);
  }
  step.reply.integer(before ? 1 : 0);
}

void getbit(const CallStep& step) {
  const auto at = bit_offset(step, 1);
  auto value = at ? string_at(step, step.arg(0)) : std::nullopt;
  if (value) {
    step.reply.integer(bit_at(value->read({*at / 8, *at / 8 + 1}), *at % 8) ? 1 : 0);
  }
}

void bitcount(const CallStep& step) {
  auto value = string_at(step, step.arg(0));
  if (value && value->size() == 0 && step.table.find(step.arg(0)) == nullptr) {
    return step.reply.integer(0);  // whatever else there is
  }
  const bool lacks_end = step.count() == 2 && legacy::lacks_redis8_options(step.command);
  if (value && (lacks_end || step.count() > 4)) {
    return refuse(step, ErrorCode::kSyntax);
  }
  const auto range = value ? bit_range(step, 1, value->size(), false) : std::nullopt;
  if (!range) {
    return;
  }
  if (value->sparse() && range->first == 0 && range->end == 8 * value->size()) {
    step.reply.integer(static_cast<std::int64_t>(value->sparse()->set_bits()));
  } else if (reserve_scan(step.table, *value, range->bytes().size())) {
    step.reply.integer(count_set_bits(*value, *range));
  }
}

void bitpos(const CallStep& step) {
  const auto bit = integer(step, 1);
  if (!bit) {
    return;
  }
  if (*bit != 0 && *bit != 1) {
    return refuse(step, "The bit argument must be 1 or 0.");
  }
  auto value = string_at(step, step.arg(0));
  if (value && value->size() == 0 && step.table.find(step.arg(0)) == nullptr) {
    return step.reply.integer(*bit == 1 ? -1 : 0);
  }
  if (value && step.count() > 5) {
    return refuse(step, ErrorCode::kSyntax);
  }
  const auto range = value ? bit_range(step, 2, value->size(), true) : std::nullopt;
  if (!range) {
    return;
  }
  const auto found = find_bit(step.table, *value, *range, *bit == 1);
  if (!found) {
    return;
  }
  if (*found >= 0) {
    return step.reply.integer(*found);
  }
  // Behind a string whose end was not named, there are zeros without end.
  const bool open = *bit == 0 && step.count() < 4 && range->end > range->first;
  step.reply.integer(open ? static_cast<std::int64_t>(value->size() * 8) : -1);
}

}  // namespace calls

namespace {

using Wide = __int128;  // sums of 64 bits

// One of BITFIELD's commands.
struct FieldStep {
  enum class Kind : std::uint8_t { kGet, kSet, kAdd };
  enum class Overflow : std::uint8_t { kWrap, kSaturate, kFail };

  Kind kind = Kind::kGet;
  Overflow overflow = Overflow::kWrap;
  bool is_signed = false;
  unsigned bits = 0;
  std::uint64_t at = 0;
  std::int64_t number = 0;

  Wide most() const { return (Wide{1} << (bits - (is_signed ? 1 : 0))) - 1; }
  Wide least() const { return is_signed ? -most() - 1 : Wide{0}; }
  Wide wrapped(Wide value) const {
    const auto range = Wide{1} << bits;
    value &= range - 1;
    return value > most() ? value - range : value;
  }
  Wide read(ByteView from) const {
    Wide value = 0;
    const auto bytes = BitRange{at, at + bits}.bytes();
    for (auto i = bytes.first; i < bytes.end; ++i) {
      value = value << 8 | (i < from.size() ? static_cast<unsigned char>(from[i]) : 0);
    }
    return wrapped(value >> (8 * bytes.end - at - bits));
  }
  void write(Wide value, Bytes& to) const {
    for (unsigned i = 0; i < bits; ++i) {
      set_bit_at(to, at + i, (value >> (bits - 1 - i) & 1) != 0);
    }
  }
};

bool read_field_type(ByteView text, FieldStep& field) {
  const auto kind = text.empty() ? '\0' : text[0];
  const auto bits = kind == 'i' || kind == 'u' ? parse_integer(text.substr(1)) : std::nullopt;
  field.is_signed = kind == 'i';
  if (!bits || *bits < 1 || *bits > (field.is_signed ? 64 : 63)) {
    return false;
  }
  field.bits = static_cast<unsigned>(*bits);
  return true;
}

bool read_field_offset(ByteView text, FieldStep& field) {
  const bool counts = text.starts_with('#');
  const auto offset = parse_integer(text.substr(counts ? 1 : 0));
  const std::uint64_t unit = counts ? field.bits : 1;
  if (!offset || *offset < 0 || static_cast<std::uint64_t>(*offset) > kMostBits / unit) {
    return false;
  }
  field.at = static_cast<std::uint64_t>(*offset) * unit;
  return field.at + field.bits <= kMostBits;
}

// What BITFIELD shall do. Nothing: that was answered.
std::optional<std::vector<FieldStep>> read_fields(const CallStep& step) {
  std::vector<FieldStep> fields;
  auto overflow = FieldStep::Overflow::kWrap;
  const auto wrong = [&step](auto why) {
    refuse(step, why);
    return std::nullopt;
  };
  for (std::size_t i = 1; i < step.count();) {
    work::charge(work::kLookupNs);
    const auto left = step.count() - i - 1;
    const auto word = upper(step.arg(i));
    if (word == "OVERFLOW" && left >= 1) {
      const auto how = upper(step.arg(i + 1));
      if (how != "WRAP" && how != "SAT" && how != "FAIL") {
        return wrong("Invalid OVERFLOW type specified");
      }
      overflow = how == "WRAP"  ? FieldStep::Overflow::kWrap
                 : how == "SAT" ? FieldStep::Overflow::kSaturate
                                : FieldStep::Overflow::kFail;
      i += 2;
      continue;
    }
    FieldStep field;
    field.overflow = overflow;
    const bool gets = word == "GET" && left >= 2;
    if (!gets && !((word == "SET" || word == "INCRBY") && left >= 3)) {
      return wrong(ErrorCode::kSyntax);
    }
    if (!read_field_type(step.arg(i + 1), field)) {
      return wrong(
          "Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but "
          "i64 is.");
    }
    if (!read_field_offset(step.arg(i + 2), field)) {
      return wrong(kBadOffset);
    }
    if (!gets) {
      const auto number = integer(step, i + 3);
      if (!number) {
        return std::nullopt;
      }
      field.number = *number;
      field.kind = word == "SET" ? FieldStep::Kind::kSet : FieldStep::Kind::kAdd;
    }
    i += gets ? 3 : 4;
    fields.push_back(field);
  }
  return fields;
}

// SET answers what was there, INCRBY what is there now; either nothing where it fails.
void change_field(const FieldStep& field, Bytes& value, ReplyWriter& reply) {
  const auto before = field.read(value);
  const bool sets = field.kind == FieldStep::Kind::kSet;
  // A negative number for an unsigned field is one far above it.
  auto after =
      sets ? (field.is_signed ? Wide{field.number} : Wide{static_cast<std::uint64_t>(field.number)})
           : before + field.number;
  if (after > field.most() || after < field.least()) {
    if (field.overflow == FieldStep::Overflow::kFail) {
      return reply.nil();
    }
    after = field.overflow == FieldStep::Overflow::kWrap
                ? field.wrapped(after)
                : std::clamp(after, field.least(), field.most());
  }
  field.write(after, value);
  reply.integer(static_cast<std::int64_t>(sets ? before : after));
}

// Returns whether the value has changed.
bool run_field(const FieldStep& field, Bytes& value, ReplyWriter& reply) {
  work::charge(work::kLookupNs);
  const auto before = field.read(value);
  field.kind == FieldStep::Kind::kGet ? reply.integer(static_cast<std::int64_t>(before))
                                      : change_field(field, value, reply);
  return field.read(value) != before;
}

// Reads and writes only the field's bytes. Even a write that overflows extends the string.
void run_field_in_place(const CallStep& step, FieldStep field) {
  const auto range = BitRange{field.at, field.at + field.bits}.bytes();
  Bytes bytes(StringValue(step.table, step.table.find(step.arg(0))).read(range));
  const bool extends = bytes.size() < range.size();
  bytes.resize(range.size());
  field.at %= 8;
  const bool changed = run_field(field, bytes, step.reply);
  if (field.kind != FieldStep::Kind::kGet &&
      (changed || extends || legacy::rewrites_unchanged_bits(step.command))) {
    writer_of(step).write(range.first, bytes);
  }
}

}  // namespace

namespace calls {

void bitfield(const CallStep& step) {
  const auto fields = read_fields(step);
  if (!fields) {
    return;
  }
  std::uint64_t end = 0;
  for (const auto& field : *fields) {
    end = field.kind == FieldStep::Kind::kGet ? end : std::max(end, field.at + field.bits);
  }
  if (end > 0 && step.target == nullptr) {
    return refuse(step, "BITFIELD_RO only supports the GET subcommand");
  }
  auto found = string_at(step, step.arg(0));
  if (!found || (end > 0 && !may_grow_to(step, (end + 7) / 8))) {
    return;
  }
  if (!reserve_scan(step.table, *found, fields->size() * step.table.page_bytes())) {
    return;
  }
  step.reply.array(fields->size());
  const auto spot = step.table.look(step.arg(0));
  // A write clears the memcached flags, which requires replacing the value. A sparse string is too
  // long for that, and keeps them.
  const bool has_flags = spot.row != nullptr && spot.row->tag() != 0;
  const bool is_one_edit = spot.row != nullptr && fields->size() == 1;
  if (end == 0 || (!has_flags && (is_one_edit || writer_of(step).uses_pages((end + 7) / 8))) ||
      writer_of(step).is_sparse_after({(end - 1) / 8, (end + 7) / 8})) {
    for (const auto& field : *fields) {
      run_field_in_place(step, field);
    }
    return;
  }
  Bytes value(found->read());
  bool changed = value.size() < (end + 7) / 8 || legacy::rewrites_unchanged_bits(step.command);
  value.resize(std::max<std::size_t>(value.size(), (end + 7) / 8));
  for (const auto& field : *fields) {
    changed = run_field(field, value, step.reply) || changed;
  }
  if (!changed) {
    return;
  }
  step.target->put(spot, value, step.version,
                   spot.row != nullptr ? step.table.deadline(*spot.row) : std::nullopt);
}

void bitfield_ro(const CallStep& step) { bitfield(step); }

}  // namespace calls

}  // namespace kvorum::kv
