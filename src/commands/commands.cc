#include "commands/commands.h"

#include <array>
#include <cmath>
#include <limits>
#include <optional>
#include <string>

#include "base/ascii.h"
#include "base/parse.h"
#include "base/shown_text.h"
#include "commands/arguments.h"
#include "commands/command_table.h"
#include "commands/instead.h"
#include "commands/radius_store.h"
#include "commands/range_arguments.h"
#include "commands/script_arguments.h"
#include "commands/subcommands.h"
#include "kv/base/number.h"
#include "kv/commands/strings/string_match.h"
#include "kv/types/descriptor.h"
#include "model/calls.h"

namespace kvorum::node {
namespace {

constexpr std::int64_t kMaxInt = std::numeric_limits<std::int64_t>::max();
constexpr std::int64_t kMinInt = std::numeric_limits<std::int64_t>::min();
// No stamp of an entry reaches this (the year 287,396), so stamp + a relative time below can't
// overflow.
constexpr std::int64_t kLatestStampMs = std::int64_t{1} << 53;
constexpr std::size_t kQuotedBytes =
    128;  // of an unknown command that its error repeats, as in Redis
// A glob that no key matches: an empty set of characters.
constexpr ByteView kMatchesNothing = "[]";

std::unexpected<Error> unknown_command(Args args) {
  const auto name = args.empty() ? std::string() : printable(args[0].substr(0, kQuotedBytes));
  if (const auto instead = instead_of(name); !instead.empty()) {
    return fail(ErrorCode::kGeneric, "unknown command '{}': {}", name, instead);
  }
  std::string quoted;
  for (std::size_t i = 1; i < args.size() && quoted.size() < kQuotedBytes; ++i) {
    quoted += fmt::format("'{}' ", printable(args[i].substr(0, kQuotedBytes - quoted.size())));
  }
  return fail(ErrorCode::kGeneric, "unknown command '{}', with args beginning with: {}", name,
              quoted);
}

std::unexpected<Error> wrong_arity(const CommandSpec& spec) {
  return fail(ErrorCode::kGeneric, "wrong number of arguments for '{}' command", spec.name);
}

std::unexpected<Error> bad_expire_time(const CommandSpec& spec) {
  return fail(ErrorCode::kGeneric, "invalid expire time in '{}' command", spec.name);
}

// A time to live or a deadline, into command.number in milliseconds. `unit` is ms per unit; flags
// say relative or absolute.
Result<void> set_deadline(const CommandSpec& spec, ByteView text, std::int64_t unit,
                          bool positive_only, Command& command) {
  const auto value = kv::parse_integer(text);
  if (!value) {
    return fail(ErrorCode::kNotInteger);
  }
  const auto limit = command.has(kRelativeTtl) ? kMaxInt - kLatestStampMs : kMaxInt;
  if ((positive_only && *value <= 0) || *value > limit / unit || *value < kMinInt / unit) {
    return bad_expire_time(spec);
  }
  command.number = *value * unit;
  return {};
}

struct TtlOption {
  ByteView word;
  std::int64_t unit;
  CommandFlag flag;
};
constexpr TtlOption kTtlOptions[] = {{"EX", 1000, kRelativeTtl},
                                     {"PX", 1, kRelativeTtl},
                                     {"EXAT", 1000, kAbsoluteTtl},
                                     {"PXAT", 1, kAbsoluteTtl}};
constexpr std::uint16_t kAnyTtl = kRelativeTtl | kAbsoluteTtl | kKeepTtl | kPersistTtl;

const TtlOption* find_ttl_option(ByteView word) {
  for (const auto& option : kTtlOptions) {
    if (same_word(word, option.word)) {
      return &option;
    }
  }
  return nullptr;
}

struct WordOption {
  ByteView word;
  CommandFlag flag;
  std::uint32_t excludes;
};
constexpr WordOption kSetWords[] = {{"NX", kIfAbsent, kIfPresent | kIfEqual},
                                    {"XX", kIfPresent, kIfAbsent | kIfEqual},
                                    {"GET", kReturnOld, 0},
                                    {"KEEPTTL", kKeepTtl, kAnyTtl & ~kKeepTtl}};
constexpr WordOption kGetExWords[] = {{"PERSIST", kPersistTtl, kAnyTtl & ~kPersistTtl}};

// Options of SET and GETEX. A conflict is a syntax error; only then are times looked at, as in
// Redis.
Result<void> read_options(const CommandSpec& spec, Args options, std::span<const WordOption> words,
                          Command& command) {
  ByteView time;
  std::int64_t unit = 1;
  for (std::size_t i = 0; i < options.size(); ++i) {
    if (const auto* ttl = find_ttl_option(options[i])) {
      if ((command.flags & kAnyTtl) != 0 || i + 1 == options.size()) {
        return fail(ErrorCode::kSyntax);
      }
      command.flags |= ttl->flag;
      unit = ttl->unit;
      time = options[++i];
      continue;
    }
    if (const auto match = kv::parse_match_option(options[i]);
        match && command.op == Op::kSet && i + 1 < options.size() &&
        (command.flags & (kIfAbsent | kIfPresent | kIfEqual)) == 0) {
      command.flags |= *match;
      command.args.resize(3, "0");  // the tag
      command.args.push_back(options[++i]);
      continue;
    }
    const WordOption* found = nullptr;
    for (const auto& word : words) {
      found = same_word(options[i], word.word) ? &word : found;
    }
    if (found == nullptr || (command.flags & found->excludes) != 0) {
      return fail(ErrorCode::kSyntax);
    }
    command.flags |= found->flag;
  }
  if ((command.flags & (kRelativeTtl | kAbsoluteTtl)) != 0) {
    return set_deadline(spec, time, unit, true, command);
  }
  return {};
}

// For a few arguments, this is much faster than assigning them.
void add_arguments(Args args, Command& command) {
  command.args.reserve(args.size());
  for (const auto arg : args) {
    command.args.push_back(arg);
  }
}

Result<void> decode_set(const CommandSpec& spec, Args args, Command& command) {
  add_arguments(args.subspan(1, 2), command);
  auto options = args.subspan(3);
  if (options.size() > 1 && same_word(options[0], "TAG")) {
    if (!parse_number<std::uint32_t>(options[1])) {
      return fail(ErrorCode::kNotInteger);
    }
    command.args.push_back(options[1]);
    options = options.subspan(2);
  }
  return options.empty() ? Result<void>() : read_options(spec, options, kSetWords, command);
}

Result<void> decode_get_ex(const CommandSpec& spec, Args args, Command& command) {
  command.args.push_back(args[1]);
  if (args.size() == 2) {
    command.op = Op::kGet;  // nothing to change: a plain read, without the log
    return {};
  }
  return read_options(spec, args.subspan(2), kGetExWords, command);
}

Result<void> decode_expire(const CommandSpec& spec, Args args, Command& command) {
  command.args.push_back(args[1]);
  for (const auto option : args.subspan(3)) {
    if (same_word(option, "NX")) {
      command.flags |= kIfAbsent;
    } else if (same_word(option, "XX")) {
      command.flags |= kIfPresent;
    } else if (same_word(option, "GT")) {
      command.flags |= kIfGreater;
    } else if (same_word(option, "LT")) {
      command.flags |= kIfLess;
    } else {
      return fail(ErrorCode::kGeneric, "Unsupported option {}",
                  printable(option.substr(0, kQuotedBytes)));
    }
  }
  if (command.has(kIfAbsent) && (command.flags & (kIfPresent | kIfGreater | kIfLess)) != 0) {
    return fail(ErrorCode::kGeneric,
                "NX and XX, GT or LT options at the same time are not compatible");
  }
  if (command.has(kIfGreater) && command.has(kIfLess)) {
    return fail(ErrorCode::kGeneric, "GT and LT options at the same time are not compatible");
  }
  return set_deadline(spec, args[2], spec.preset_number, false, command);
}

Result<void> decode_set_range(Args args, Command& command) {
  const auto offset = kv::parse_integer(args[2]);
  if (!offset) {
    return fail(ErrorCode::kNotInteger);
  }
  if (*offset < 0) {
    return fail(ErrorCode::kOffset);
  }
  const auto end = static_cast<std::uint64_t>(*offset) + args[3].size();
  if (!args[3].empty() && end > kMaxValueBytes) {
    return fail(ErrorCode::kTooLong);
  }
  add_arguments(std::array{args[1], args[3]}, command);
  command.number = *offset;
  return {};
}

Result<void> decode_get_range(Args args, Command& command) {
  const auto start = kv::parse_integer(args[2]);
  const auto end = kv::parse_integer(args[3]);
  if (!start || !end) {
    return fail(ErrorCode::kNotInteger);
  }
  command.args.push_back(args[1]);
  command.number = *start;
  command.number2 = *end;
  return {};
}

Result<void> decode_delta(const CommandSpec& spec, Args args, Command& command) {
  const auto delta = kv::parse_integer(args[2]);
  if (!delta) {
    return fail(ErrorCode::kNotInteger);
  }
  if (spec.preset_number < 0 && *delta == kMinInt) {
    return fail(ErrorCode::kGeneric, "decrement would overflow");
  }
  command.args.push_back(args[1]);
  command.number = spec.preset_number < 0 ? -*delta : *delta;
  return {};
}

// Refused here, before the log, is what the machine would refuse too; the text itself goes on.
Result<void> decode_float_delta(Args args, Command& command) {
  const auto value = kv::parse_float(args[2]);
  if (!value) {
    return fail(ErrorCode::kNotFloat);
  }
  if (std::isinf(*value)) {
    return fail(ErrorCode::kNanOrInfinity);
  }
  command.args = {args[1], args[2]};
  return {};
}

Result<void> decode_scan(Args args, Command& command) {
  const auto cursor = parse_number<std::uint64_t>(args[1]);
  if (!cursor || *cursor > static_cast<std::uint64_t>(kMaxInt)) {
    return fail(ErrorCode::kInvalidCursor);
  }
  command.number = static_cast<std::int64_t>(*cursor);
  constexpr std::int64_t kDefaultCount = 100;  // Redis has 10, but there a call asks no other node
  command.number2 = kDefaultCount;
  std::optional<ByteView> pattern;
  std::optional<ByteView> type;
  for (std::size_t i = 2; i < args.size(); i += 2) {
    if (i + 1 == args.size()) {
      return fail(ErrorCode::kSyntax);
    }
    if (same_word(args[i], "COUNT")) {
      const auto count = kv::parse_integer(args[i + 1]);
      if (!count) {
        return fail(ErrorCode::kNotInteger);
      }
      if (*count < 1) {
        return fail(ErrorCode::kSyntax);
      }
      command.number2 = *count;
    } else if (same_word(args[i], "MATCH")) {
      pattern = args[i + 1];
    } else if (same_word(args[i], "TYPE")) {
      type = args[i + 1];
    } else {
      return fail(ErrorCode::kSyntax);
    }
  }
  if (const auto known = type ? kv::type_from_name(*type) : std::nullopt) {
    command.flags = static_cast<std::uint16_t>(static_cast<unsigned>(*known) + 1);
  }
  if (type && command.flags == 0) {
    pattern = kMatchesNothing;
  }
  if (pattern) {
    command.args = {*pattern};
  }
  return {};
}

Result<void> decode_cas(const CommandSpec& spec, Args args, Command& command) {
  command.args = {args[1], args[2], args[3]};
  if (args.size() > 5) {
    return wrong_arity(spec);
  }
  if (args.size() == 4) {
    return {};
  }
  if (same_word(args[4], "IFABSENT")) {
    command.flags |= kExpectAbsent;
  } else if (same_word(args[4], "KEEPTTL")) {
    command.flags |= kKeepTtl;
  } else {
    return fail(ErrorCode::kSyntax);
  }
  return {};
}

Result<void> decode_search(const CommandSpec& spec, Args args, Command& command) {
  if (args.size() > 3) {
    return wrong_arity(spec);
  }
  if (args.size() == 3 && !same_word(args[2], "VECTORS")) {
    return fail(ErrorCode::kSyntax);
  }
  command.args.push_back(args[1]);
  command.number = args.size() == 3 ? 1 : 0;
  return {};
}

Result<void> decode_flush(Args args) {
  const bool fits =
      args.size() == 1 ||
      (args.size() == 2 && (same_word(args[1], "ASYNC") || same_word(args[1], "SYNC")));
  return fits ? Result<void>() : fail(ErrorCode::kSyntax);
}

Result<void> decode(const CommandSpec& spec, Args args, Command& command) {
  switch (spec.decode) {
    case Decode::kPairs:
      if (args.size() % 2 == 0) {
        return wrong_arity(spec);
      }
      [[fallthrough]];
    case Decode::kPlain:
      add_arguments(args.subspan(1), command);
      return {};
    case Decode::kAtMostOne:
      return args.size() > 2 ? wrong_arity(spec) : Result<void>();
    case Decode::kSet:
      return decode_set(spec, args, command);
    case Decode::kSetEx:
      add_arguments(std::array{args[1], args[3]}, command);
      return set_deadline(spec, args[2], spec.preset_number, true, command);
    case Decode::kGetEx:
      return decode_get_ex(spec, args, command);
    case Decode::kSetRange:
      return decode_set_range(args, command);
    case Decode::kGetRange:
      return decode_get_range(args, command);
    case Decode::kDelta:
      return decode_delta(spec, args, command);
    case Decode::kFloatDelta:
      return decode_float_delta(args, command);
    case Decode::kExpire:
      return decode_expire(spec, args, command);
    case Decode::kFlush:
      return decode_flush(args);
    case Decode::kScan:
      return decode_scan(args, command);
    case Decode::kRange:
      return decode_range(args, command);
    case Decode::kScript:
      return decode_script(args, command);
    case Decode::kFunction:
      return decode_function(args, command);
    case Decode::kSearch:
      return decode_search(spec, args, command);
    case Decode::kCas:
      return decode_cas(spec, args, command);
  }
  return fail(ErrorCode::kSyntax);
}

bool is_restore_payload(const Command& command, const ByteView& arg) {
  return command.op == Op::kCall && command.number == static_cast<std::int64_t>(Call::restore) &&
         &arg == &command.args[2];
}

Result<void> check_sizes(const Command& command, const Limits& limits) {
  bool may_have_long_key = false;
  for (const auto& arg : command.args) {
    may_have_long_key = may_have_long_key || arg.size() > limits.key_bytes;
    if (arg.size() > limits.value_bytes &&
        !(arg.size() <= limits.payload_bytes && is_restore_payload(command, arg))) {
      return fail(ErrorCode::kTooLong);
    }
  }
  if (!may_have_long_key) {
    return {};
  }
  std::size_t longest = 0;
  each_key(command, [&](ByteView key) { longest = key.size() > longest ? key.size() : longest; });
  if (longest > limits.key_bytes) {
    return fail(ErrorCode::kGeneric, "key is too long: {} bytes, the limit is {}", longest,
                limits.key_bytes);
  }
  return {};
}

Result<void> parse_into(const NamedArgs& named, const Limits& limits, Parsed& parsed) {
  const auto args = named.args;
  const auto found = look_up(named);
  if (const auto* const row = found ? nullptr : node_subcommand(args)) {
    parsed.handler = row->handler;
    parsed.spec = named.spec;
    return {};
  }
  if (!found) {
    return std::unexpected(found.error());
  }
  const auto* spec = *found;
  auto& command = parsed.command;
  if (spec->group == Group::kGeo) {
    if (const auto request = as_geosearchstore(*spec, args); !request.empty()) {
      return parse_into(NamedArgs(request), limits, parsed).transform([&command] {
        command.flags |= kFromRadius;
      });
    }
  }
  parsed.handler = spec->handler;
  parsed.spec = spec;
  if (spec->handler != Handler::kData && spec->op == Op::kNoop && spec->decode == Decode::kPlain) {
    return {};
  }
  command.op = spec->op;
  command.flags = spec->preset_flags;
  command.number = spec->preset_number;
  if (auto done = decode(*spec, args, command); !done) {
    return done;
  }
  return check_sizes(command, limits);
}

// Returns `spec` if the subcommand has a row and the right number of arguments.
Result<const CommandSpec*> check_subcommand_row(const CommandSpec& spec,
                                                std::span<const ByteView> args) {
  const auto* subcommand = cmd::find_subcommand(spec, args[1]);
  if (subcommand == nullptr) {
    return unknown_subcommand(args);
  }
  if (!subcommand->accepts(args.size())) {
    return wrong_arity(*subcommand);
  }
  return &spec;
}

}  // namespace

Result<const CommandSpec*> look_up(const NamedArgs& named) {
  const auto& [args, spec] = named;
  if (spec == nullptr) {
    return unknown_command(args);
  }
  if (!spec->accepts(args.size())) {
    return wrong_arity(*spec);
  }
  return spec->has(cmd::kStrictSubcommands) ? check_subcommand_row(*spec, args) : spec;
}

Result<const CommandSpec*> look_up_queued(const NamedArgs& named) {
  const auto args = named.args;
  return look_up(named).and_then([args](const CommandSpec* spec) -> Result<const CommandSpec*> {
    const bool has_rows = args.size() > 1 && spec->group != Group::kKvorum &&
                          (spec->subcommand_rank != UINT8_MAX || spec->name == "pubsub");
    return has_rows ? check_subcommand_row(*spec, args) : spec;
  });
}

const CommandSpec* node_subcommand(std::span<const ByteView> args) {
  const auto* const spec = args.size() == 2 ? find_command(args[0]) : nullptr;
  const auto* const row = spec != nullptr ? cmd::find_subcommand(*spec, args[1]) : nullptr;
  return row != nullptr && row->handler != Handler::kData ? row : nullptr;
}

// There is one return statement, so that the arguments are not moved.
Result<Parsed> parse(const NamedArgs& named, const Limits& limits) {
  Result<Parsed> parsed;
  if (auto done = parse_into(named, limits, *parsed); !done) {
    parsed = std::unexpected(std::move(done.error()));
  }
  return parsed;
}

Result<Parsed> parse_in_script(std::span<const ByteView> args, std::size_t max_value_bytes) {
  const NamedArgs named(args);
  const auto* spec = named.spec;
  if (spec == nullptr || (spec->has(cmd::kStrictSubcommands) && args.size() > 1 &&
                          cmd::find_subcommand(*spec, args[1]) == nullptr)) {
    return fail(ErrorCode::kGeneric, "Unknown Redis command called from script");
  }
  auto parsed = parse(named, {.value_bytes = max_value_bytes});
  if (!parsed || parsed->handler != spec->handler) {
    if (!look_up(named)) {
      return fail(ErrorCode::kGeneric, "Wrong number of args calling Redis command from script");
    }
    return std::unexpected(parsed.error());
  }
  if (spec->script_id == 0 || spec->has(cmd::kRunsScript)) {
    return fail(ErrorCode::kGeneric, "This Redis command is not allowed from script");
  }
  auto& command = parsed->command;
  if (spec->handler == Handler::kPing || spec->handler == Handler::kEcho ||
      spec->handler == Handler::kTime) {
    command = Command();
    command.op = Op::kSay;
    command.flags = args.size() == 1 ? kIfPresent : 0;
    if (spec->handler != Handler::kTime) {
      command.args = {args.size() == 1 ? ByteView("PONG") : args[1]};
    }
  }
  return parsed;
}

}  // namespace kvorum::node
