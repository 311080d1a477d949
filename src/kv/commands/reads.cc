// The reads of single rows, and what a well-formed command is.
#include <algorithm>
#include <array>

#include "base/work_containers.h"
#include "kv/base/number.h"
#include "kv/base/reply_meter.h"
#include "kv/commands/call.h"
#include "kv/commands/execute.h"
#include "kv/commands/many_keys.h"
#include "kv/commands/memory_limit.h"
#include "kv/commands/nominal_size.h"
#include "kv/commands/streams/feed.h"
#include "kv/legacy/rules.h"
#include "kv/storage/string_value.h"
#include "kv/storage/value.h"
#include "kv/types/descriptor.h"
#include "model/calls.h"
#include "model/keys.h"
#include "model/transaction.h"

namespace kvorum::kv {
namespace {

// GET and GETRANGE carry no memory limit, but a sparse string can be far longer than any value.
// Replicas must agree on a logged reply, so it gets the lowest limit that a node can have.
void reply_range(const ReadStep& step, StringValue value, Span range) {
  const auto limit = step.is_logged ? kMinCommandValues * step.scripts.max_value_bytes
                                    : step.scripts.command_memory_bytes;
  if (value.sparse() && step.table.memory_scope() == nullptr && range.size() > limit) {
    return step.reply.error(over_memory_limit(limit));
  }
  value.reply(range, step.reply);
}

void reply_value(const ReadStep& step, const Row* row) {
  if (row == nullptr || row->type() != Type::kString) {
    step.reply.nil();
  } else if (row->is_paged()) [[unlikely]] {
    reply_range(step, StringValue(step.table, row), {0, step.table.value_bytes(*row)});
  } else {
    step.reply.bulk(row->value());
  }
}

// These two return how many of the keys exist.
std::size_t mget(const Command& command, const ReadStep& step) {
  std::size_t found = 0;
  step.reply.array(command.args.size());
  each_spot(step.table, command, 1, [&](const Spot& spot, std::size_t) {
    found += spot.row != nullptr ? 1 : 0;
    work::charge(work::kLookupNs);
    work::charge_bytes(spot.row != nullptr ? spot.row->value_size() : 0);
    reply_value(step, spot.row);
  });
  return found;
}

std::size_t exists(const Command& command, const ReadStep& step) {
  std::size_t found = 0;
  each_spot(step.table, command, 1, [&](const Spot& spot, std::size_t) {
    found += spot.row != nullptr ? 1 : 0;
    work::charge(work::kLookupNs);
  });
  step.reply.integer(static_cast<std::int64_t>(found));
  return found;
}

std::size_t total_value_bytes(const Command& command, const Table& table) {
  std::size_t sum = 0;
  each_spot(table, command, 1, [&](const Spot& spot, std::size_t) {
    sum += spot.row != nullptr ? table.value_bytes(*spot.row) : 0;
  });
  return sum;
}

// The bytes that GETRANGE selects from a string of this length.
Span byte_range(std::size_t length, const Command& command) {
  const auto size = static_cast<std::int64_t>(length);
  auto start = command.number;
  auto end = command.number2;
  if (start < 0 && end < 0 && start > end) {
    return {};
  }
  start = std::max<std::int64_t>(start < 0 ? size + start : start, 0);
  end = std::min(std::max<std::int64_t>(end < 0 ? size + end : end, 0), size - 1);
  if (start > end) {
    return {};
  }
  return {static_cast<std::size_t>(start), static_cast<std::size_t>(end + 1)};
}

void get_range(const Command& command, const ReadStep& step) {
  const StringValue value(step.table, step.table.find(command.args[0]));
  reply_range(step, value, byte_range(value.size(), command));
}

void reply_time(const Command& command, const ReadStep& step) {
  const auto* row = step.table.find(command.args[0]);
  step.reply.integer(row == nullptr ? -2
                                    : time_of(step.table.deadline(*row), command, step.now,
                                              step.table.clock_offset()));
}

void search(const Command& command, const ReadStep& step) {
  const auto* row = step.table.find(command.args[0]);
  if (row == nullptr) {
    return step.reply.array(0);
  }
  const auto deadline = step.table.deadline(*row);
  step.reply.array(1);
  step.reply.array(3);
  reply_whole(step.table, *row, step.reply);
  step.reply.integer(static_cast<std::int64_t>(row->version().packed));
  step.reply.integer(deadline ? step.table.clock_offset().to_system(*deadline).value() : -1);
}

void random_key(const Command& command, const ReadStep& step) {
  const auto* row = step.table.rows().random(static_cast<std::uint64_t>(command.number));
  if (row == nullptr) {
    return step.reply.nil();
  }
  step.reply.bulk(row->key());
}

void refuse(const Command& command, const ReadStep& step) {
  const auto code = static_cast<std::uint8_t>(command.number);
  step.reply.error({is_error_code(code) ? static_cast<ErrorCode>(code) : ErrorCode::kGeneric,
                    Bytes(command.args[0])});
}

void digest(const ReadStep& step) {
  std::array<char, 16> text;
  fmt::format_to_n(text.data(), text.size(), "{:016x}", step.table.digest());
  step.reply.bulk({text.data(), text.size()});
}

struct Arity {
  std::size_t least = 0;
  std::size_t most = 0;
  std::size_t step = 1;
};
constexpr std::size_t kMany = SIZE_MAX;

// tidy: allow function-length, because it is a table with one line per opcode
[[gnu::always_inline]] inline Arity arity(Op op) {
  switch (op) {
    case Op::kNoop:
    case Op::kFlush:
    case Op::kOpenClient:
    case Op::kCloseClient:
    case Op::kDbSize:
    case Op::kRandomKey:
    case Op::kDump:
    case Op::kDigest:
    case Op::kWatch:
    case Op::kScriptTime:
    case Op::kKillScript:
    case Op::kForgetScripts:
    case Op::kCatalogFence:
      return {0, 0};
    case Op::kScan:
    case Op::kDropLibraries:
    case Op::kLibraries:
    case Op::kFeedInfo:
      return {0, 1};
    case Op::kPersist:
    case Op::kGetDel:
    case Op::kGetEx:
    case Op::kIncrBy:
    case Op::kExpire:
    case Op::kGet:
    case Op::kStrLen:
    case Op::kGetRange:
    case Op::kTtl:
    case Op::kExpireTime:
    case Op::kType:
    case Op::kKeys:
    case Op::kSearch:
    case Op::kSay:
    case Op::kRefuse:
    case Op::kLoadScript:
    case Op::kLoadLibrary:
    case Op::kUserClient:
      return {1, 1};
    case Op::kSet:
      return {2, 4};
    case Op::kRange:
    case Op::kExecRead:
      return {2, 3};
    case Op::kCatalogScript:
    case Op::kSetNx:
    case Op::kAppend:
    case Op::kSetRange:
    case Op::kIncrByFloat:
    case Op::kOnce:
    case Op::kExec:
    case Op::kStore:
    case Op::kCacheScript:
    case Op::kOnceReply:
    case Op::kDropFeed:
      return {2, 2};
    case Op::kCreateFeed:
      return {2, kMany};
    case Op::kEffects:
      return {4, 4};
    case Op::kExecWatched:
    case Op::kCas:
    case Op::kUserOnce:
      return {3, 3};
    case Op::kMSet:
    case Op::kMSetNx:
      return {2, kMany, 2};
    case Op::kDel:
    case Op::kCatalogLibrary:
    case Op::kCatalogRemove:
    case Op::kCatalogRestore:
    case Op::kMGet:
    case Op::kExists:
    case Op::kCall:
    case Op::kAsk:
    case Op::kKnowsScripts:
      return {1, kMany};
  }
  return {1, 0};  // no such op: nothing fits
}

// No key is too long to be stored.
bool keys_fit(const Command& command) {
  const auto fits = [](ByteView key) { return key.size() < Row::kMaxKeyBytes; };
  bool all = true;
  switch (command.op) {
    case Op::kOnce:
    case Op::kUserClient:
    case Op::kUserOnce:
    case Op::kExec:
    case Op::kExecWatched:
    case Op::kExecRead:
    case Op::kLoadScript:
    case Op::kCatalogScript:
    case Op::kCatalogLibrary:
    case Op::kCatalogRemove:
    case Op::kCatalogRestore:
    case Op::kLoadLibrary:
    case Op::kKnowsScripts:
      return true;
    case Op::kCall:
    case Op::kAsk:
      if (!std::all_of(command.args.begin(), command.args.end(), fits)) {
        each_key(command, [&](ByteView key) { all = all && fits(key); });
      }
      return all;
    case Op::kMSet:
    case Op::kMSetNx:
      for (std::size_t i = 0; i < command.args.size(); i += 2) {
        all = all && fits(command.args[i]);
      }
      return all;
    default:
      return command.args.empty() || fits(command.args[0]);
  }
}

// No value is too long to be stored. Arguments that hold commands or a whole collection are limited
// only by memory.
bool args_fit(const Command& command) {
  const auto fits = [](ByteView arg) { return arg.size() < Row::kMaxBytes; };
  return std::all_of(command.args.begin(), command.args.end(), fits) ||
         ((is_transaction(command.op) || is_once(command.op) || command.op == Op::kStore) &&
          !legacy::fits_one_entry(command));
}

}  // namespace

ScoreFormatter score_format(const Command& command) {
  if (legacy::prints_long_scores(command)) {
    return format_double;
  }
  return legacy::prints_exponents_by_magnitude(command) ? format_shortest : format_redis_double;
}

void reply_whole(const Table& table, const Row& row, ReplyWriter& reply, ScoreFormatter format) {
  descriptor_of(row.type()).reply(table, row, reply, format);
}

bool is_string(const Row* row) { return row == nullptr || row->type() == Type::kString; }

bool is_known(Op op) {
  const auto args = arity(op);
  return args.least <= args.most;
}

bool well_formed(const Command& command) {
  if (cmd::is_call(command.op)) {
    const auto& spec = cmd::spec_of_call(command.number);
    if (spec.op != command.op || spec.preset_number != command.number ||
        !spec.accepts(given_args(command) + 1)) {
      return false;
    }
  }
  const auto [least, most, step] = arity(command.op);
  const auto count = command.args.size();
  std::size_t bytes = 0;
  for (const auto arg : command.args) {
    bytes += arg.size();
  }
  return count >= least && count <= most && (step == 1 || count % step == 0) &&
         (bytes < Row::kMaxKeyBytes || (keys_fit(command) && args_fit(command)));
}

bool needs_values(const Command& command) {
  if (command.op == Op::kSet) {
    return command.has(kReturnOld) || command.has(kIfEqual);
  }
  return cmd::is_call(command.op) || cmd::spec_of(command.op).behavior.memory != cmd::Memory::kNone;
}

std::size_t value_bytes(const Command& command, const Table& table, Reach reach) {
  const auto bytes_of = [&](ByteView key) {
    const auto* row = table.find(key);
    const auto* const large = row != nullptr ? table.large(*row) : nullptr;
    const bool called = command.op == Op::kCall || command.op == Op::kAsk;
    // The step costs of scripts do not depend on whether a string is paged.
    if (large != nullptr && called && !(row->is_paged() && reach == Reach::kWork)) {
      return reach == Reach::kAnswer ? replied_bytes(command, key, *large)
                                     : reached_bytes(command, *large, reach);
    }
    return row != nullptr ? table.value_bytes(*row) : 0;
  };
  switch (command.op) {
    case Op::kSet:
      return command.has(kReturnOld) ? bytes_of(command.args[0]) : 0;
    case Op::kGetDel:
    case Op::kGetEx:
    case Op::kGet:
      return bytes_of(command.args[0]);
    case Op::kGetRange: {
      const auto size = bytes_of(command.args[0]);
      return reach == Reach::kWork ? size : byte_range(size, command).size();
    }
    case Op::kMGet:
      return total_value_bytes(command, table);
    case Op::kRange:
      return reach == Reach::kWork ? nominal_size(table)
                                   : std::min(table.memory_bytes(), 2 * KeyPage::kMaxBytes);
    case Op::kKeys:
    case Op::kScan:
    case Op::kDump:
      return reach == Reach::kWork ? nominal_size(table) : table.memory_bytes();  // at most
    case Op::kCall:
    case Op::kAsk: {
      std::size_t sum = 0;
      const bool may_skip = command.op == Op::kCall && reach == Reach::kAnswer;
      if (may_skip && cmd::spec_of_call(command.number).has(cmd::kShortReply)) {
        return 0;
      }
      each_key(command, [&](ByteView key) {
        sum += may_skip && !table.may_be_long(key) ? 0 : bytes_of(key);
      });
      return sum;
    }
    case Op::kExec:
    case Op::kExecWatched:
    case Op::kExecRead: {
      std::size_t sum = 0;
      each_command(command, [&](const Command& inner) {
        sum += value_bytes(inner, table, reach);
        return true;
      });
      return sum;
    }
    default:
      return 0;
  }
}

ByteView range_of(ByteView value, const Command& command) {
  const auto range = byte_range(value.size(), command);
  return value.substr(range.first, range.size());
}

std::int64_t time_of(std::optional<WallMs> deadline, const Command& command, WallMs now,
                     ClockOffset offset) {
  if (!deadline) {
    return -1;
  }
  auto ms = deadline->value();
  if (command.op == Op::kTtl) {
    // The row is there until log time says otherwise, so what remains may already be nothing.
    ms = __builtin_sub_overflow(ms, now.value(), &ms) ? INT64_MAX : std::max<std::int64_t>(ms, 0);
  } else {
    ms = offset.to_system(*deadline).value();
  }
  const auto unit = std::max<std::int64_t>(command.number, 1);
  return ms / unit + (ms % unit >= (unit + 1) / 2 && unit > 1 ? 1 : 0);
}

namespace {

void read_rest(const Command& command, const ReadStep& step) {
  if ((command.op == Op::kStrLen || command.op == Op::kGetRange) &&
      !is_string(step.table.find(command.args[0]))) {
    return step.reply.error({ErrorCode::kWrongType, {}});
  }
  switch (command.op) {
    case Op::kMGet:
      return void(mget(command, step));
    case Op::kExists:
      return void(exists(command, step));
    case Op::kStrLen: {
      const auto* row = step.table.find(command.args[0]);
      return step.reply.integer(
          row != nullptr ? static_cast<std::int64_t>(step.table.value_bytes(*row)) : 0);
    }
    case Op::kGetRange:
      return get_range(command, step);
    case Op::kTtl:
      return reply_time(command, step);
    case Op::kExpireTime:
      return reply_time(command, step);
    case Op::kType: {
      const auto* row = step.table.find(command.args[0]);
      return step.reply.status(row != nullptr ? descriptor_of(row->type()).name() : "none");
    }
    case Op::kAsk:
      return ask(command, step);
    case Op::kKeys:
      return read_keys(command, step);
    case Op::kScan:
      return read_scan(command, step);
    case Op::kRange:
      return read_range(command, step);
    case Op::kDbSize:
      return read_key_count(command, step);
    case Op::kRandomKey:
      return random_key(command, step);
    case Op::kDump:
      return read_dump(command, step);
    case Op::kSearch:
      return search(command, step);
    case Op::kDigest:
      return digest(step);
    case Op::kFeedInfo:
      return reply_feed_info(step.table, step.reply);
    case Op::kExecRead:
      return read_transaction(command, step);
    case Op::kSay:
      return command.has(kIfPresent) ? step.reply.status(command.args[0])
                                     : step.reply.bulk(command.args[0]);
    case Op::kRefuse:
      return refuse(command, step);
    case Op::kKillScript:  // inside a transaction
      return step.reply.error({ErrorCode::kNotBusy, {}});
    case Op::kLibraries:
      return list_libraries(command, step);
    case Op::kKnowsScripts:
      step.reply.array(command.args.size());
      for (const auto name : command.args) {
        step.reply.integer(step.scripts.find(name) != nullptr ? 1 : 0);
      }
      return;
    default:
      return step.reply.error({ErrorCode::kGeneric, {}});
  }
}

RowRead read_admitted(const Command& command, const ReadStep& step) {
  if (command.op != Op::kGet) {
    read_rest(command, step);
    return {};
  }
  const auto* row = step.table.find(command.args[0]);
  if (command.number != 0 && !is_string(row)) {
    step.reply.map(1);
    step.reply.bulk(descriptor_of(row->type()).name());
    reply_whole(step.table, *row, step.reply, score_format(command));
    return {row->version(), 0};
  }
  return reply_get(row, step);
}

// The reads whose replies can be much larger than what they reserve themselves.
bool needs_measuring(const Command& command, const Table& table) {
  constexpr std::size_t kFewArguments = 256;
  if (command.op != Op::kAsk) {
    return command.op == Op::kDump || command.op == Op::kSearch || command.op == Op::kLibraries ||
           (command.op == Op::kGet && command.number != 0 &&
            !is_string(table.find(command.args[0])));
  }
  const auto memory = cmd::spec_of_call(command.number).behavior.memory;
  if (memory == cmd::Memory::kMeasured) {
    return !table.memory_scope()->ignores({.output = kMaxShortGroupReplyBytes}) ||
           !is_short_group_read(command, table);
  }
  return memory == cmd::Memory::kNamedMeasured && command.args.size() > kFewArguments;
}

// Runs the read without storing its reply. False: the command has been answered.
bool reserve_measured(const Command& command, const ReadStep& step, MemoryScope& memory) {
  ReplyMeter meter;
  read_admitted(command, {step.table, step.now, meter, step.scripts});
  return !memory.has_refused() && memory.reserve({.output = meter.bytes()});
}

}  // namespace

RowRead reply_get(const Row* row, const ReadStep& step) {
  if (!is_string(row)) {
    step.reply.error({ErrorCode::kWrongType, {}});
    return {};
  }
  reply_value(step, row);
  return row != nullptr ? RowRead{row->version(), row->tag()} : RowRead{};
}

RowRead read(const Command& command, const ReadStep& step) {
  if (!MemoryScope::applies(command, step.table)) {
    return read_admitted(command, step);
  }
  MemoryScope memory(command, step.table, step.reply);
  const bool admitted =
      memory.admit(step.scripts) && (!memory.is_exact() || !needs_measuring(command, step.table) ||
                                     reserve_measured(command, step, memory));
  return admitted ? read_admitted(command, step) : RowRead{};
}

RowRead read_and_count(const Command& command, const ReadStep& step, Lookups* lookups) {
  const auto keys = command.args.size();
  const auto limit = std::size_t{command.memory_limit_kb} << 10;
  if (lookups != nullptr && command.op == Op::kAsk && has_single_key(command) &&
      cmd::spec_of(command).has(cmd::kFast)) {
    const auto* const row = step.table.find(command.args[0]);
    lookups->count(row != nullptr);
    // Such a read needs at most the whole value and a short reply for each argument.
    constexpr std::size_t kMarginBytes = 1024;
    const auto bytes = kMarginBytes + (row != nullptr ? step.table.value_bytes(*row) : 0);
    return command.args.size() * bytes <= limit / 2 ? read_admitted(command, step)
                                                    : read(command, step);
  }
  const bool needs_one_pass =
      command.op == Op::kExists || (command.op == Op::kMGet && step.table.strings_fit(keys, limit));
  if (!needs_one_pass || lookups == nullptr) {
    count_lookups(command, step.table, lookups);
    return read(command, step);
  }
  const auto found = command.op == Op::kMGet ? mget(command, step) : exists(command, step);
  lookups->hits += found;
  lookups->misses += keys - found;
  return {};
}

}  // namespace kvorum::kv
