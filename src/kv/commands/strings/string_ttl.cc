// MSETEX and INCREX, which write strings together with their TTLs.
#include <algorithm>
#include <limits>

#include "base/ascii.h"
#include "kv/base/number.h"
#include "kv/commands/call.h"
#include "kv/commands/execute.h"
#include "kv/storage/string_value.h"

namespace kvorum::kv::calls {
namespace {

// EX, PX, EXAT or PXAT with its argument, or the command's option without one.
struct StringTtl {
  Bytes name;  // in upper case; empty if there is no such option
  std::optional<ByteView> time;

  // Consumes the option at `i`, unless it is another one or conflicts with an earlier one.
  bool read(const CallStep& step, std::size_t& i, std::size_t end, ByteView untimed) {
    auto word = upper(step.arg(i));
    const bool is_timed = word == "EX" || word == "PX" || word == "EXAT" || word == "PXAT";
    if ((is_timed ? i + 1 == end : word != untimed) || (!name.empty() && name != word)) {
      return false;
    }
    name = std::move(word);
    time = is_timed ? std::optional(step.arg(++i)) : std::nullopt;
    return true;
  }

  Result<std::optional<WallMs>> deadline(const CallStep& step) const {
    if (!time) {
      return std::optional<WallMs>();
    }
    const auto value = parse_integer(*time);
    if (!value) {
      return fail(ErrorCode::kNotInteger);
    }
    const std::int64_t unit = name.starts_with('E') ? 1000 : 1;
    const std::int64_t base = name.ends_with("AT") ? 0 : step.now.value();
    if (*value <= 0 || *value > (INT64_MAX - base) / unit) {
      return fail(ErrorCode::kGeneric, "invalid expire time in '{}' command",
                  cmd::spec_of(step.command).name);
    }
    const WallMs named(base + *value * unit);
    return std::optional(name.ends_with("AT") ? step.table.clock_offset().to_log(named) : named);
  }
};

// A deadline that has passed deletes the key; then the result is false.
bool put_until(const CallStep& step, const Spot& spot, ByteView value,
               std::optional<WallMs> deadline, std::uint32_t tag) {
  if (!deadline || *deadline > step.now) {
    step.target->put(spot, value, step.version, deadline, Type::kString, tag);
    return true;
  }
  if (spot.row != nullptr) {
    step.target->erase(spot);
    notify(step, {kGenericEvents, "del", spot.ref.key});
  }
  return false;
}

struct IncrexOptions {
  std::optional<ByteView> by_integer;
  std::optional<ByteView> by_float;
  std::optional<ByteView> lower;
  std::optional<ByteView> upper;
  bool saturates = false;
  StringTtl ttl;
  bool keeps_existing_ttl = false;  // ENX
};

Result<IncrexOptions> parse_increx(const CallStep& step, std::size_t end) {
  IncrexOptions options;
  for (std::size_t i = 1; i < end; ++i) {
    const auto word = upper(step.arg(i));
    auto* const number = word == "BYINT"     ? &options.by_integer
                         : word == "BYFLOAT" ? &options.by_float
                         : word == "LBOUND"  ? &options.lower
                         : word == "UBOUND"  ? &options.upper
                                             : nullptr;
    if (number != nullptr && !*number && i + 1 < end) {
      *number = step.arg(++i);
    } else if (word == "SATURATE" && !options.saturates) {
      options.saturates = true;
    } else if (word == "ENX" && !options.keeps_existing_ttl) {
      options.keeps_existing_ttl = true;
    } else if (!options.ttl.name.empty() || !options.ttl.read(step, i, end, "PERSIST")) {
      return fail(ErrorCode::kSyntax);
    }
  }
  if ((options.by_integer && options.by_float) ||
      (options.keeps_existing_ttl && options.ttl.name == "PERSIST")) {
    return fail(ErrorCode::kSyntax);
  }
  if (options.keeps_existing_ttl && !options.ttl.time) {
    return fail(ErrorCode::kGeneric, "ENX flag requires an expiration");
  }
  return options;
}

void store_incremented(const CallStep& step, const IncrexOptions& options,
                       std::optional<WallMs> deadline, ByteView value) {
  const auto key = step.arg(0);
  const auto spot = step.target->look(step.ref_of(key));
  const auto current = spot.row != nullptr ? step.table.deadline(*spot.row) : std::nullopt;
  const bool keeps = options.ttl.name.empty() || (options.keeps_existing_ttl && current);
  const auto tag = spot.row != nullptr ? spot.row->tag() : 0;
  if (put_until(step, spot, value, keeps ? current : deadline, tag)) {
    notify(step, {kStringEvents, options.by_float ? "incrbyfloat" : "incrby", key});
    if (!keeps && (deadline || current)) {
      notify(step, {kGenericEvents, deadline ? "expire" : "persist", key});
    }
  }
}

// The arithmetic of INCREX with integers. Sums of two of them fit the type.
struct IntegerIncrement {
  __extension__ using Number = __int128;
  static constexpr Number kLowest = INT64_MIN;
  static constexpr Number kHighest = INT64_MAX;
  static constexpr ByteView kInvalid = "is not an integer or out of range";

  static std::optional<Number> parse(ByteView text) {
    const auto number = parse_integer(text);
    return number ? std::optional<Number>(*number) : std::nullopt;
  }
  static Bytes format(Number number) { return std::to_string(static_cast<std::int64_t>(number)); }
  static void reply(ReplyWriter& writer, Number number) {
    writer.integer(static_cast<std::int64_t>(number));
  }
};

struct FloatIncrement {
  using Number = long double;
  static constexpr Number kLowest = std::numeric_limits<Number>::lowest();
  static constexpr Number kHighest = std::numeric_limits<Number>::max();
  static constexpr ByteView kInvalid = "is not a valid float";

  static std::optional<Number> parse(ByteView text) { return parse_float(text); }
  static Bytes format(Number number) { return format_float(number); }
  static void reply(ReplyWriter& writer, Number number) { writer.real(format_float(number)); }
};

template <class Kind>
void increment_within_bounds(const CallStep& step, const IncrexOptions& options,
                             std::optional<WallMs> deadline) {
  using Number = typename Kind::Number;
  constexpr std::size_t kLongestNumber = 8192;
  const auto is_finite = [](Number number) {
    return number >= Kind::kLowest && number <= Kind::kHighest;
  };
  const auto by = Kind::parse(options.by_float.value_or(options.by_integer.value_or("1")));
  const auto lower = options.lower ? Kind::parse(*options.lower) : Kind::kLowest;
  const auto upper = options.upper ? Kind::parse(*options.upper) : Kind::kHighest;
  if (!by || !lower || !upper) {
    const ByteView what = !by ? "Increment" : !lower ? "LBOUND" : "UBOUND";
    return refuse(step, fmt::format("{} {}", what, Kind::kInvalid));
  }
  if (!is_finite(*by)) {
    return refuse(step, "BYFLOAT increment cannot be Infinity");
  }
  if (*lower > *upper) {
    return refuse(step, "LBOUND can't be greater than UBOUND");
  }
  const auto* row = step.table.find(step.arg(0));
  if (!is_string(row)) {
    return refuse(step, ErrorCode::kWrongType);
  }
  StringValue text(step.table, row);
  const auto old =
      text.size() > kLongestNumber ? std::nullopt : Kind::parse(row != nullptr ? text.read() : "0");
  if (!old) {
    return refuse(step, fmt::format("value {}", Kind::kInvalid));
  }
  if (!is_finite(*old)) {
    return refuse(step, "value cannot be Infinity");
  }
  const Number sum = *old + *by;
  const Number bounded = std::clamp(sum, *lower, *upper);
  const bool applies = options.saturates || bounded == sum;
  const Number result = applies ? bounded : *old;
  if (!is_finite(result) || !is_finite(result - *old)) {
    return refuse(step, options.by_float ? "applied increment would be Infinity"
                                         : "applied increment would overflow");
  }
  if (applies) {
    store_incremented(step, options, deadline, Kind::format(result));
  }
  step.reply.array(2);
  Kind::reply(step.reply, result);
  Kind::reply(step.reply, result - *old);
}

}  // namespace

void msetex(const CallStep& step) {
  const auto pairs = parse_integer(step.arg(0)).value_or(0);
  if (pairs < 1 || pairs > INT32_MAX) {
    return refuse(step, "invalid numkeys value");
  }
  const auto end = 1 + 2 * static_cast<std::size_t>(pairs);
  if (end > step.count()) {
    return refuse(step, "wrong number of key-value pairs");
  }
  std::optional<bool> must_exist;
  StringTtl ttl;
  for (auto i = end; i < step.count(); ++i) {
    const bool is_xx = same_word(step.arg(i), "XX");
    if ((is_xx || same_word(step.arg(i), "NX")) && must_exist.value_or(is_xx) == is_xx) {
      must_exist = is_xx;
    } else if (!ttl.read(step, i, step.count(), "KEEPTTL")) {
      return refuse(step, ErrorCode::kSyntax);
    }
  }
  const auto deadline = ttl.deadline(step);
  if (!deadline) {
    return step.reply.error(deadline.error());
  }
  for (std::size_t i = 1; must_exist && i < end; i += 2) {
    work::charge(work::kLookupNs);
    if ((step.table.find(step.arg(i)) != nullptr) != *must_exist) {
      return step.reply.integer(0);
    }
  }
  for (std::size_t i = 1; i < end; i += 2) {
    work::charge(work::kKeyChangeNs);
    work::charge_bytes(step.arg(i + 1).size());
    const auto key = step.arg(i);
    const auto spot = step.target->look(key);
    const bool keeps = ttl.name == "KEEPTTL" && spot.row != nullptr;
    if (put_until(step, spot, step.arg(i + 1), keeps ? step.table.deadline(*spot.row) : *deadline,
                  0)) {
      if (*deadline) {  // before "set", as in Redis
        notify(step, {kGenericEvents, "expire", key});
      }
      notify(step, {kStringEvents, "set", key});
    }
  }
  step.reply.integer(1);
}

// With kFloatResult, the leader has appended the new value, and the replica only stores it.
void increx(const CallStep& step) {
  const bool has_result = step.command.has(kFloatResult);
  const auto options = parse_increx(step, step.count() - (has_result ? 1 : 0));
  const auto deadline =
      options.and_then([&step](const IncrexOptions& valid) { return valid.ttl.deadline(step); });
  if (!deadline) {
    step.reply.error(deadline.error());
  } else if (has_result) {
    store_incremented(step, *options, *deadline, step.command.args.back());
    step.reply.status("OK");
  } else if (options->by_float) {
    increment_within_bounds<FloatIncrement>(step, *options, *deadline);
  } else {
    increment_within_bounds<IntegerIncrement>(step, *options, *deadline);
  }
}

}  // namespace kvorum::kv::calls
