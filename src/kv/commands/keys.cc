// Commands on keys whose values are of any type.
#include "base/ascii.h"
#include "base/shown_text.h"
#include "kv/base/number.h"
#include "kv/commands/call.h"
#include "kv/commands/nominal_size.h"
#include "kv/legacy/rules.h"
#include "kv/storage/string_value.h"
#include "kv/types/descriptor.h"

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
  if (step.table.large(row) != nullptr) {
    const auto deadline = step.table.deadline(row);
    const auto tag = row.tag();
    auto moved = step.target->extract(step.target->look(step.arg(0)));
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

}  // namespace

void memory(const CallStep& step) {
  if (!same_word(step.arg(0), "USAGE")) {
    return refuse(
        step, fmt::format("unknown subcommand '{}'. Try {}.", printable(step.arg(0)),
                          legacy::lacks_help_subcommands(step.command) ? "USAGE" : "MEMORY HELP"));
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
      if (!legacy::ignores_copy_database_number(step.command) && i + 1 < step.count() &&
          !parse_integer(step.arg(i + 1))) {
        return refuse(step, ErrorCode::kNotInteger);
      }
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
  const bool asks_frequency = word == "FREQ" && !legacy::lacks_object_freq(step.command);
  if (word != "ENCODING" && word != "REFCOUNT" && word != "IDLETIME" && !asks_frequency) {
    return refuse(step, fmt::format("unknown subcommand '{}'. Try {}.", printable(step.arg(0)),
                                    legacy::lacks_help_subcommands(step.command)
                                        ? "ENCODING, IDLETIME or REFCOUNT"
                                        : "OBJECT HELP"));
  }
  if (step.count() != 2) {
    return refuse(step,
                  fmt::format("wrong number of arguments for 'object|{}' command", lower(word)));
  }
  if (row == nullptr) {
    return step.reply.nil();
  }
  if (word == "ENCODING") {
    return step.reply.bulk(descriptor_of(row->type()).object_encoding(step.table, *row));
  }
  const bool is_tracked = step.command.has(kHasAccess);
  if (asks_frequency && !is_tracked) {
    return refuse(step,
                  "An LFU maxmemory policy is not selected, access frequency not tracked. Scripts "
                  "and transactions cannot read it");
  }
  if (word == "IDLETIME" && !is_tracked && !legacy::invents_idle_time(step.command)) {
    return refuse(step,
                  "An LRU or LFU maxmemory policy is not selected, idle time not tracked. Scripts "
                  "and transactions cannot read it");
  }
  step.reply.integer(word == "REFCOUNT" ? 1 : is_tracked ? step.command.number2 : 0);
}

}  // namespace kvorum::kv::calls
