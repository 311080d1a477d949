// The writes.
#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <optional>

#include "base/work_containers.h"
#include "kv/base/number.h"
#include "kv/commands/execute.h"
#include "kv/commands/many_keys.h"
#include "kv/commands/memory_limit.h"
#include "kv/commands/strings/string_match.h"
#include "kv/commands/strings/write_options.h"
#include "kv/storage/string_value.h"

namespace kvorum::kv {
namespace {

using Deadline = std::optional<WallMs>;

void ok(const WriteStep& step) { step.reply.status("OK"); }

void invalid_expire(const WriteStep& step, ByteView name) {
  step.reply.error({ErrorCode::kGeneric, fmt::format("invalid expire time in '{}' command", name)});
}

// Whether the command looks at the value, or keeps a part of it. MSET, SETNX and EXPIRE do not.
bool wants_string(const Command& command) {
  switch (command.op) {
    case Op::kSet:
      return command.has(kReturnOld) || command.has(kIfEqual);
    case Op::kAppend:
    case Op::kSetRange:
    case Op::kIncrBy:
    case Op::kIncrByFloat:
    case Op::kGetDel:
    case Op::kGetEx:
    case Op::kCas:
      return true;
    default:
      return false;
  }
}

void reply_value(const WriteStep& step, const Row* row) {
  if (row != nullptr) {
    reply_string(step.table, *row, step.reply);
  } else {
    step.reply.nil();
  }
}

// KV.IF: no row has version 0.
bool has_version(const Command& command, const Row* row) {
  return !command.has(kIfVersion) || (row == nullptr ? 0 : row->version().packed) ==
                                         static_cast<std::uint64_t>(command.number2);
}

// A deadline in the past means that the row does not come to be, or goes.
void put(const Spot& spot, ByteView value, Deadline deadline, const WriteStep& step,
         std::uint32_t tag = 0) {
  if (!deadline || *deadline > step.now) {
    step.table.put(spot, value, step.version, deadline, Type::kString, tag);
  } else if (spot.row != nullptr) {
    step.table.erase(spot);
  }
}

// Another value, of which all else stays.
void put_same(const Spot& spot, ByteView value, const WriteStep& step) {
  const auto deadline = spot.row != nullptr ? step.table.deadline(*spot.row) : std::nullopt;
  const auto tag = spot.row != nullptr ? spot.row->tag() : 0;
  step.table.put(spot, value, step.version, deadline, Type::kString, tag);
}

void set(const Command& command, const WriteStep& step) {
  Deadline deadline;
  if (!lifetime_of(command, step.now, step.table.clock_offset(), deadline)) {
    return invalid_expire(step, "set");
  }
  const auto spot = step.table.look(step.first);
  bool differs = false;
  if (command.has(kIfEqual)) {
    const auto matches = string_matches(step.table, spot.row, command.flags, command.args.back());
    if (!matches) {
      return step.reply.error(matches.error());
    }
    differs = !*matches;
  }
  if (command.has(kReturnOld)) {
    reply_value(step, spot.row);
  }
  if (differs || !has_version(command, spot.row) ||
      command.has(spot.row != nullptr ? kIfAbsent : kIfPresent)) {
    if (!command.has(kReturnOld)) {
      step.reply.nil();
    }
    return;
  }
  if (command.has(kKeepTtl) && !deadline && spot.row != nullptr) {
    deadline = step.table.deadline(*spot.row);
  }
  put(spot, command.args[1], deadline, step, tag_of(command));
  if (!command.has(kReturnOld)) {
    ok(step);
  }
}

void mset(const Command& command, const WriteStep& step) {
  const bool only_new = command.op != Op::kMSet;  // MSETNX and SETNX
  if (only_new) {
    for (std::size_t i = 0; i < command.args.size(); i += 2) {
      work::charge(work::kLookupNs);
      if (step.table.find(command.args[i]) != nullptr) {
        return step.reply.integer(0);
      }
    }
  }
  each_spot(step.table, command, 2, [&](const Spot& spot, std::size_t at) {
    put(spot, command.args[at + 1], std::nullopt, step);
    work::charge(work::kKeyChangeNs);
    work::charge_bytes(command.args[at + 1].size());
  });
  if (only_new) {
    step.reply.integer(1);
  } else {
    ok(step);
  }
}

void del(const Command& command, const WriteStep& step) {
  std::int64_t count = 0;
  for (const auto key : command.args) {
    work::charge(work::kKeyChangeNs);
    const auto spot = step.table.look(key);
    if (spot.row != nullptr && has_version(command, spot.row)) {
      work::charge_bytes(spot.row->value_size());
      step.table.erase(spot);
      ++count;
    }
  }
  step.reply.integer(count);
}

bool fits(const Command& command, std::size_t offset, std::size_t size, const WriteStep& step) {
  const auto limit = max_string_bytes(command, step.max_value_bytes);
  if (offset > limit || size > limit - offset) {
    step.reply.error({ErrorCode::kTooLong, {}});
    return false;
  }
  return true;
}

void append(const Command& command, const WriteStep& step) {
  const auto spot = step.table.look(step.first);
  const auto part = command.args[1];
  const auto old_size = StringValue(step.table, spot.row).size();
  // As in Redis, a first APPEND is a SET and is not measured again.
  if (spot.row != nullptr && !fits(command, old_size, part.size(), step)) {
    return;
  }
  StringWriter(step.table, step.first, command, step.version).write(old_size, part);
  step.reply.integer(static_cast<std::int64_t>(old_size + part.size()));
}

void set_range(const Command& command, const WriteStep& step) {
  if (command.number < 0) {
    return step.reply.error({ErrorCode::kOffset, {}});
  }
  const auto spot = step.table.look(step.first);
  const auto part = command.args[1];
  const auto offset = static_cast<std::size_t>(command.number);
  auto size = StringValue(step.table, spot.row).size();
  if (!part.empty()) {
    if (!fits(command, offset, part.size(), step)) {
      return;
    }
    StringWriter(step.table, step.first, command, step.version).write(offset, part);
    size = std::max(size, offset + part.size());
  }
  step.reply.integer(static_cast<std::int64_t>(size));
}

void incr_by(const Command& command, const WriteStep& step) {
  const auto spot = step.table.look(step.first);
  std::int64_t number = 0;
  if (spot.row != nullptr) {
    const auto old = spot.row->is_paged() ? std::nullopt : parse_integer(spot.row->value());
    if (!old) {
      return step.reply.error({ErrorCode::kNotInteger, {}});
    }
    number = *old;
  }
  if (__builtin_add_overflow(number, command.number, &number)) {
    return step.reply.error({ErrorCode::kOverflow, {}});
  }
  std::array<char, 24> text;
  const auto end = std::to_chars(text.data(), text.data() + text.size(), number).ptr;
  put_same(spot, ByteView(text.data(), static_cast<std::size_t>(end - text.data())), step);
  step.reply.integer(number);
}

void incr_by_float(const Command& command, const WriteStep& step) {
  const auto spot = step.table.look(step.first);
  if (SparseString::of(step.table, spot.row)) {
    return step.reply.error({ErrorCode::kNotFloat, {}});
  }
  const auto old =
      spot.row != nullptr ? parse_float(StringValue(step.table, spot.row).read()) : 0.0L;
  const auto delta = parse_float(command.args[1]);
  if (!old || !delta) {
    return step.reply.error({ErrorCode::kNotFloat, {}});
  }
  const auto sum = *old + *delta;
  if (std::isnan(sum) || std::isinf(sum)) {
    return step.reply.error({ErrorCode::kNanOrInfinity, {}});
  }
  const auto text = format_float(sum);
  put_same(spot, text, step);
  step.reply.bulk(text);
}

// NX, XX, GT and LT of EXPIRE. A row without a deadline counts as one that lives for ever.
bool expire_allowed(const Command& command, Deadline current, WallMs wanted) {
  if (command.has(kIfAbsent) && current) {
    return false;
  }
  if (command.has(kIfPresent) && !current) {
    return false;
  }
  if (command.has(kIfGreater) && (!current || wanted <= *current)) {
    return false;
  }
  return !(command.has(kIfLess) && current && wanted >= *current);
}

// SET followed by one EXPIRE leaves a string flat: that TTL is rarely changed again.
void change_deadline(const Command& command, Spot spot, Deadline deadline, const WriteStep& step) {
  if (step.table.deadline(*spot.row)) {
    spot = StringWriter(step.table, step.first, command, step.version).prepare_metadata_change();
  }
  step.table.set_deadline(spot, deadline, step.version);
}

void expire(const Command& command, const WriteStep& step) {
  Deadline deadline;
  if (!deadline_of(command, step.now, step.table.clock_offset(), deadline) || !deadline) {
    return invalid_expire(step, "expire");
  }
  const auto spot = step.table.look(step.first);
  if (spot.row == nullptr || !expire_allowed(command, step.table.deadline(*spot.row), *deadline)) {
    return step.reply.integer(0);
  }
  if (*deadline <= step.now) {
    step.table.erase(spot);
  } else {
    change_deadline(command, spot, deadline, step);
  }
  step.reply.integer(1);
}

bool persist(const Command& command, const Spot& spot, const WriteStep& step) {
  if (spot.row == nullptr || !step.table.deadline(*spot.row)) {
    return false;
  }
  change_deadline(command, spot, std::nullopt, step);
  return true;
}

void get_ex(const Command& command, const WriteStep& step) {
  Deadline deadline;
  if (!lifetime_of(command, step.now, step.table.clock_offset(), deadline)) {
    return invalid_expire(step, "getex");
  }
  const auto spot = step.table.look(step.first);
  reply_value(step, spot.row);
  if (spot.row == nullptr) {
    return;
  }
  if (command.has(kPersistTtl)) {
    persist(command, spot, step);
  } else if (deadline && *deadline <= step.now) {
    step.table.erase(spot);
  } else if (deadline) {
    change_deadline(command, spot, deadline, step);
  }
}

void get_del(const WriteStep& step) {
  const auto spot = step.table.look(step.first);
  reply_value(step, spot.row);
  if (spot.row != nullptr) {
    step.table.erase(spot);
  }
}

// Like SET where the comparison holds: the deadline goes unless it is kept or named.
void cas(const Command& command, const WriteStep& step) {
  Deadline deadline;
  if (!lifetime_of(command, step.now, step.table.clock_offset(), deadline)) {
    return invalid_expire(step, "kv.cas");
  }
  const auto spot = step.table.look(step.first);
  const bool equal =
      command.has(kExpectAbsent)
          ? spot.row == nullptr
          : spot.row != nullptr && StringValue(step.table, spot.row).equals(command.args[1]);
  if (equal && command.has(kKeepTtl) && !deadline) {
    put_same(spot, command.args[2], step);
  } else if (equal) {
    put(spot, command.args[2], deadline, step);
  }
  step.reply.integer(equal ? 1 : 0);
}

// A key that exists keeps its own deadline, because its other elements belong to other writers.
void call_with_deadline(const Command& command, const WriteStep& step) {
  const WallMs deadline(command.number2);
  const bool creates = step.table.look(step.first).row == nullptr;
  if (creates && deadline <= step.now) {
    return step.reply.integer(0);
  }
  call(command, step);
  if (const auto spot = step.table.look(step.first); creates && spot.row != nullptr) {
    step.table.set_deadline(spot, deadline, step.version);
  }
}

void run_write(const Command& command, const WriteStep& step) {
  std::optional<MemoryScope> memory;
  if (MemoryScope::applies(command, step.table) &&
      !memory.emplace(command, step.table, step.reply).admit(step.scripts)) {
    return;
  }
  if (wants_string(command) && !is_string(step.table.look(step.first).row)) {
    return step.reply.error({ErrorCode::kWrongType, {}});
  }
  switch (command.op) {
    case Op::kNoop:
      return ok(step);
    case Op::kSet:
      return set(command, step);
    case Op::kMSet:
    case Op::kMSetNx:
    case Op::kSetNx:
      return mset(command, step);
    case Op::kDel:
      return del(command, step);
    case Op::kAppend:
      return append(command, step);
    case Op::kSetRange:
      return set_range(command, step);
    case Op::kIncrBy:
      return incr_by(command, step);
    case Op::kIncrByFloat:
      return incr_by_float(command, step);
    case Op::kExpire:
      return expire(command, step);
    case Op::kPersist:
      return step.reply.integer(persist(command, step.table.look(step.first), step) ? 1 : 0);
    case Op::kGetDel:
      return get_del(step);
    case Op::kGetEx:
      return get_ex(command, step);
    case Op::kCas:
      return cas(command, step);
    case Op::kCall:
      return command.has(kRestoresDeadline) ? call_with_deadline(command, step)
                                            : call(command, step);
    case Op::kCatalogScript:
    case Op::kCatalogLibrary:
    case Op::kCatalogRemove:
    case Op::kCatalogRestore:
    case Op::kCatalogFence:
      return change_catalog(command, step);
    case Op::kLoadScript:
      return load_script(command.args[0], step);
    case Op::kForgetScripts:
      step.scripts.forget_texts();
      return ok(step);
    case Op::kLoadLibrary:
      return load_library(command, step);
    case Op::kDropLibraries:
      return drop_libraries(command, step);
    default:
      return step.reply.error({ErrorCode::kGeneric, {}});
  }
}

}  // namespace

void write(const Command& command, const WriteStep& step) {
  if (auto* listener = step.table.listener()) {
    listener->before_write(command, step.table);
  }
  run_write(command, step);
  if (auto* listener = step.table.listener()) {
    listener->after_write(command, step.table);
  }
}

}  // namespace kvorum::kv
