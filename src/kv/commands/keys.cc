// Commands on keys whose values are of any type.
#include <cmath>
#include <limits>

#include "base/ascii.h"
#include "base/checksum.h"
#include "base/codec.h"
#include "base/shown_text.h"
#include "kv/commands/call.h"
#include "kv/commands/stream_call.h"
#include "kv/nominal_size.h"
#include "kv/number.h"
#include "kv/storage/string_value.h"

namespace kvorum::kv::calls {
namespace {

void copy_value(const CallStep& step, const Row& row, ByteView to) {
  const auto deadline = step.table.deadline(row);
  if (const auto* const large = step.table.large(row)) {
    auto copy = step.target->copy_of(*large);
    return step.target->put(step.target->look(to), std::move(copy), step.version, deadline,
                            row.tag());
  }
  work::charge_bytes(2 * row.value_size());
  const Bytes value(row.value());
  const auto type = row.type();
  const auto tag = row.tag();
  step.target->put(step.target->look(to), value, step.version, deadline, type, tag);
}

void move_value(const CallStep& step, const Row& row) {
  if (const auto* const large = step.table.large(row)) {
    auto moved = *large;
    const auto deadline = step.table.deadline(row);
    const auto tag = row.tag();
    erase(step, step.arg(0));
    const auto to = step.target->look(step.arg(1));
    return step.target->put(to, std::move(moved), step.version, deadline, tag);
  }
  copy_value(step, row, step.arg(1));
  erase(step, step.arg(0));
}

void move_key(const CallStep& step, bool may_replace) {
  const auto* row = step.table.find(step.arg(0));
  if (row == nullptr) {
    return refuse(step, ErrorCode::kNoSuchKey);
  }
  const bool same = step.arg(0) == step.arg(1);
  if (!may_replace && step.table.find(step.arg(1)) != nullptr) {
    return step.reply.integer(0);
  }
  if (!same) {
    StringWriter source(*step.target, KeyRef(step.arg(0)), step.command, step.version);
    move_value(step, *source.prepare_metadata_change().row);
  }
  may_replace ? step.reply.status("OK") : step.reply.integer(1);
}

constexpr std::size_t kShortString = 44;

// As Redis 7.0 would keep it.
ByteView encoding_of(const Row& row, const Table& table) {
  const auto& words = words_of(row.type());
  if (row.stored_type() == Type::kString && parse_integer(row.value())) {
    return "int";
  }
  const bool is_long = row.type() == Type::kString ? table.value_bytes(row) > kShortString
                                                   : table.elements(row).marks() != 0;
  return is_long ? words.long_encoding : words.short_encoding;
}

// What DUMP gives: the type, the value, and a mark with the sum of all before it.
constexpr ByteView kDumpMark = "kv1";
constexpr std::size_t kDumpTail = kDumpMark.size() + sizeof(std::uint64_t);

// The elements of a value that somebody else may have made, as a new one. Nothing: it is none.
std::optional<Packed> rebuilt(Type type, ByteView bytes) {
  Reader reader(bytes);
  const auto count = reader.fixed<std::uint32_t>();
  reader.fixed<std::uint8_t>();
  Packed value(type);
  work::Set<ByteView> names;
  double last = -INFINITY;
  for (std::uint32_t i = 0; i < count && reader.ok(); ++i) {
    const auto score = type == Type::kZset ? reader.fixed<double>() : 0;
    const auto name = reader.bytes();
    if (type == Type::kZset) {
      if (!(score >= last)) {
        return std::nullopt;
      }
      last = score;
      value.append(Element{name, {}, score});
    } else {
      value.append(name, type == Type::kHash ? reader.bytes() : ByteView());
    }
    if (type != Type::kList && !names.insert(name).second) {
      return std::nullopt;
    }
  }
  return reader.done() && count > 0 ? std::optional(std::move(value)) : std::nullopt;
}

struct RestoreOptions {
  bool replaces = false;
  bool absolute = false;
};

// Nothing: that was answered.
std::optional<RestoreOptions> restore_options(const CallStep& step) {
  RestoreOptions options;
  for (std::size_t i = 3; i < step.count(); ++i) {
    const bool idle = same_word(step.arg(i), "IDLETIME");
    if (same_word(step.arg(i), "REPLACE")) {
      options.replaces = true;
    } else if (same_word(step.arg(i), "ABSTTL")) {
      options.absolute = true;
    } else if ((idle || same_word(step.arg(i), "FREQ")) && i + 1 < step.count()) {
      const auto number = integer(step, ++i);
      if (!number) {
        return std::nullopt;
      }
      if (*number < 0 || (!idle && *number > 255)) {
        refuse(step, idle ? "Invalid IDLETIME value, must be >= 0"
                          : "Invalid FREQ value, must be >= 0 and <= 255");
        return std::nullopt;
      }
    } else {
      refuse(step, ErrorCode::kSyntax);
      return std::nullopt;
    }
  }
  return options;
}

}  // namespace

void dump(const CallStep& step) {
  const auto* row = step.table.find(step.arg(0));
  if (row == nullptr) {
    return step.reply.nil();
  }
  Bytes dumped(1, static_cast<char>(row->type()));
  if (row->is_paged()) {
    dumped += StringValue(step.table, row).read();
  } else if (row->type() == Type::kStream) {
    streams::serialize(Stream(*step.table.large(*row)), dumped);
  } else if (const auto* const large = step.table.large(*row)) {
    const Elements elements(*large);
    auto whole = Packed::emptied(elements);
    whole.reserve(large->value_bytes() + Elements::kHeadBytes);
    for (const auto& element : elements) {
      whole.append(element);
    }
    dumped.reserve(1 + whole.bytes().size() + kDumpTail);
    work::in_steps(whole.bytes(), [&dumped](ByteView piece) { dumped += piece; });
  } else {
    dumped += row->value();
  }
  dumped += kDumpMark;
  put_fixed(dumped, checksum(dumped));
  work::charge_bytes(dumped.size());
  step.reply.bulk(dumped);
}

void restore(const CallStep& step) {
  const auto options = restore_options(step);
  if (!options) {
    return;
  }
  const auto spot = step.target->look(step.arg(0));
  if (spot.row != nullptr && !options->replaces) {
    return step.reply.error({ErrorCode::kBusyKey, {}});
  }
  const auto ttl = integer(step, 1);
  if (!ttl) {
    return;
  }
  if (*ttl < 0 || *ttl > std::numeric_limits<std::int64_t>::max() / 2) {
    return refuse(step, "Invalid TTL value, must be >= 0");
  }
  const auto dumped = step.arg(2);
  const auto known_types =
      step.command.has(kVersion6) ? kTypes : static_cast<unsigned>(Type::kStream);
  const bool whole = dumped.size() > kDumpTail;
  const auto summed = dumped.substr(0, whole ? dumped.size() - sizeof(std::uint64_t) : 0);
  Reader sum(dumped.substr(summed.size()));
  if (!whole || !summed.ends_with(kDumpMark) || sum.fixed<std::uint64_t>() != checksum(summed) ||
      static_cast<unsigned char>(dumped[0]) >= known_types) {
    return refuse(step, "DUMP payload version or checksum are wrong");
  }
  const auto type = static_cast<Type>(dumped[0]);
  const auto bytes = summed.substr(1, summed.size() - 1 - kDumpMark.size());
  auto stream = type == Type::kStream ? streams::deserialize(*step.target, bytes) : std::nullopt;
  const auto value =
      type == Type::kString || type == Type::kStream ? std::nullopt : rebuilt(type, bytes);
  if (type != Type::kString && !value && !stream) {
    return refuse(step, "Bad data format");
  }
  const WallMs deadline((options->absolute ? 0 : step.now.value()) + *ttl);
  const auto lives = *ttl > 0 ? std::optional(deadline) : std::nullopt;
  if (*ttl > 0 && deadline <= step.now) {
    erase(step, step.arg(0));
  } else if (stream) {
    step.target->put(spot, std::move(*stream), step.version, lives);
  } else if (!value) {
    step.target->put(spot, bytes, step.version, lives, type);
  } else if (!replace(step, step.arg(0), *value, lives)) {
    return;
  }
  step.reply.status("OK");
}

void memory(const CallStep& step) {
  if (!same_word(step.arg(0), "USAGE")) {
    return refuse(step, fmt::format("unknown subcommand '{}'. Try USAGE.", printable(step.arg(0))));
  }
  const bool samples = step.count() == 4 && same_word(step.arg(2), "SAMPLES");
  if (step.count() != 2 && (!samples || !positive(step, 3))) {
    return samples ? void() : refuse(step, ErrorCode::kSyntax);
  }
  const auto* row = step.table.find(step.arg(1));
  row == nullptr ? step.reply.nil()
                 : step.reply.integer(static_cast<std::int64_t>(nominal_size(step.table, *row)));
}

void rename(const CallStep& step) { move_key(step, true); }
void renamenx(const CallStep& step) { move_key(step, false); }

void copy(const CallStep& step) {
  bool replaces = false;
  for (std::size_t i = 2; i < step.count(); ++i) {
    if (same_word(step.arg(i), "DB")) {
      return refuse(step, "a copy stays in its database");
    }
    if (!same_word(step.arg(i), "REPLACE")) {
      return refuse(step, ErrorCode::kSyntax);
    }
    replaces = true;
  }
  if (step.arg(0) == step.arg(1)) {
    return refuse(step, "source and destination objects are the same");
  }
  const auto* row = step.table.find(step.arg(0));
  if (row == nullptr || (!replaces && step.table.find(step.arg(1)) != nullptr)) {
    return step.reply.integer(0);
  }
  copy_value(step, *row, step.arg(1));
  step.reply.integer(1);
}

void object(const CallStep& step) {
  const auto* row = step.table.find(step.arg(1));
  const auto word = upper(step.arg(0));
  if (word != "ENCODING" && word != "REFCOUNT" && word != "IDLETIME") {
    return refuse(step, fmt::format("unknown subcommand '{}'. Try ENCODING, IDLETIME or REFCOUNT.",
                                    printable(step.arg(0))));
  }
  if (step.count() != 2) {
    return refuse(step,
                  fmt::format("wrong number of arguments for 'object|{}' command", lower(word)));
  }
  if (row == nullptr) {
    return step.reply.nil();
  }
  if (word == "ENCODING") {
    return step.reply.bulk(encoding_of(*row, step.table));
  }
  step.reply.integer(word == "REFCOUNT" ? 1 : 0);
}

}  // namespace kvorum::kv::calls
