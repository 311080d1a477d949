// Strings as arrays of bits, the highest of each byte first.
#include <algorithm>
#include <bit>
#include <limits>

#include "base/ascii.h"
#include "kv/commands/call.h"
#include "kv/commands/execute.h"
#include "kv/number.h"

namespace kvorum::kv {
namespace {

constexpr const char* kBadOffset = "bit offset is not an integer or out of range";
constexpr std::uint64_t kMostBits = std::uint64_t{Row::kMaxBytes} * 8;

// The string at a key, empty if there is none. Nothing: it is no string, and that was answered.
std::optional<ByteView> string_at(const CallStep& step, ByteView key) {
  const auto* row = step.table.find(key);
  if (!is_string(row)) {
    refuse(step, ErrorCode::kWrongType);
    return std::nullopt;
  }
  return row == nullptr ? ByteView() : row->value();
}

// Whether a string of so many bytes may be stored; if not, that was answered.
bool may_grow_to(const CallStep& step, std::uint64_t bytes) {
  if (bytes > std::min<std::uint64_t>(step.max_value_bytes, Row::kMaxBytes)) {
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
  const auto value = string_at(step, step.arg(0));
  if (!value || !may_grow_to(step, *at / 8 + 1)) {
    return;
  }
  const bool before = bit_at(*value, *at);
  Bytes byte(*at / 8 < value->size() ? value->substr(*at / 8, 1) : ByteView("\0", 1));
  set_bit_at(byte, *at % 8, step.arg(2) == "1");
  step.target->splice(step.target->look(step.arg(0)), *at / 8, byte, step.version);
  step.reply.integer(before ? 1 : 0);
}

void getbit(const CallStep& step) {
  const auto at = bit_offset(step, 1);
  const auto value = at ? string_at(step, step.arg(0)) : std::nullopt;
  if (value) {
    step.reply.integer(bit_at(*value, *at) ? 1 : 0);
  }
}

void bitcount(const CallStep& step) {
  const auto value = string_at(step, step.arg(0));
  if (value && step.table.find(step.arg(0)) == nullptr) {
    return step.reply.integer(0);  // whatever else there is
  }
  if (value && (step.count() == 2 || step.count() > 4)) {
    return refuse(step, ErrorCode::kSyntax);
  }
  const auto range = value ? bit_range(step, 1, value->size(), false) : std::nullopt;
  if (!range) {
    return;
  }
  std::int64_t count = 0;
  for (auto at = range->first; at < range->end;) {
    if (at % 8 == 0 && at + 8 <= range->end) {
      count += std::popcount(static_cast<unsigned char>((*value)[at / 8]));
      at += 8;
    } else {
      count += bit_at(*value, at++) ? 1 : 0;
    }
  }
  step.reply.integer(count);
}

void bitpos(const CallStep& step) {
  const auto bit = integer(step, 1);
  if (!bit) {
    return;
  }
  if (*bit != 0 && *bit != 1) {
    return refuse(step, "The bit argument must be 1 or 0.");
  }
  const auto value = string_at(step, step.arg(0));
  if (value && step.table.find(step.arg(0)) == nullptr) {
    return step.reply.integer(*bit == 1 ? -1 : 0);
  }
  if (value && step.count() > 5) {
    return refuse(step, ErrorCode::kSyntax);
  }
  const auto range = value ? bit_range(step, 2, value->size(), true) : std::nullopt;
  if (!range) {
    return;
  }
  const char none = *bit == 1 ? '\0' : '\xff';
  for (auto at = range->first; at < range->end;) {
    if (at % 8 == 0 && at + 8 <= range->end && (*value)[at / 8] == none) {
      at += 8;
    } else if (bit_at(*value, at) == (*bit == 1)) {
      return step.reply.integer(static_cast<std::int64_t>(at));
    } else {
      ++at;
    }
  }
  // Behind a string whose end was not named, there are zeros without end.
  const bool open = *bit == 0 && step.count() < 4 && range->end > range->first;
  step.reply.integer(open ? static_cast<std::int64_t>(value->size() * 8) : -1);
}

void bitop(const CallStep& step) {
  const auto word = upper(step.arg(0));
  if (word != "AND" && word != "OR" && word != "XOR" && word != "NOT") {
    return refuse(step, ErrorCode::kSyntax);
  }
  if (word == "NOT" && step.count() != 3) {
    return refuse(step, "BITOP NOT must be called with a single source key.");
  }
  std::vector<ByteView> sources;
  std::size_t size = 0;
  for (std::size_t i = 2; i < step.count(); ++i) {
    const auto value = string_at(step, step.arg(i));
    if (!value) {
      return;
    }
    sources.push_back(*value);
    size = std::max(size, value->size());
  }
  Bytes result(sources[0]);
  result.resize(size);
  for (std::size_t i = 0; word == "NOT" && i < size; ++i) {
    result[i] = static_cast<char>(~result[i]);
  }
  for (std::size_t source = 1; source < sources.size(); ++source) {
    for (std::size_t i = 0; i < size; ++i) {
      const char byte = i < sources[source].size() ? sources[source][i] : '\0';
      result[i] = static_cast<char>(word == "AND"  ? result[i] & byte
                                    : word == "OR" ? result[i] | byte
                                                   : result[i] ^ byte);
    }
  }
  if (result.empty()) {
    erase(step, step.arg(1));
  } else {
    step.target->put(step.target->look(step.arg(1)), result, step.version, std::nullopt);
  }
  step.reply.integer(static_cast<std::int64_t>(size));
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
    value = ((value % range) + range) % range;
    return value > most() ? value - range : value;
  }
  Wide read(ByteView from) const {
    Wide value = 0;
    for (unsigned i = 0; i < bits; ++i) {
      value = value << 1 | (bit_at(from, at + i) ? 1 : 0);
    }
    return wrapped(value);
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
  const auto found = string_at(step, step.arg(0));
  if (!found || (end > 0 && !may_grow_to(step, (end + 7) / 8))) {
    return;
  }
  Bytes value(*found);
  value.resize(std::max<std::size_t>(value.size(), (end + 7) / 8));
  step.reply.array(fields->size());
  for (const auto& field : *fields) {
    field.kind == FieldStep::Kind::kGet
        ? step.reply.integer(static_cast<std::int64_t>(field.read(value)))
        : change_field(field, value, step.reply);
  }
  if (end > 0) {
    const auto spot = step.target->look(step.arg(0));
    step.target->put(spot, value, step.version,
                     spot.row != nullptr ? step.table.deadline(*spot.row) : std::nullopt);
  }
}

void bitfield_ro(const CallStep& step) { bitfield(step); }

}  // namespace calls

}  // namespace kvorum::kv
