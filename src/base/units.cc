#include "base/units.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <optional>
#include <utility>

#include "base/ascii.h"
#include "base/parse.h"
#include "base/shown_text.h"

namespace kvorum {
namespace {

using WideCount = __uint128_t;

// Further digits are dropped, so that a mantissa times the largest unit fits into a WideCount.
constexpr WideCount kMaxMantissa = WideCount{UINT64_MAX} * 1000;
constexpr std::size_t kQuotedBytes = 40;

// Largest first, for format_duration().
constexpr std::pair<ByteView, Duration> kSmallTimeUnits[] = {
    {"s", 1s}, {"ms", 1ms}, {"us", std::chrono::microseconds(1)}, {"ns", Duration(1)}};
constexpr std::pair<ByteView, Duration> kLargeTimeUnits[] = {
    {"m", std::chrono::minutes(1)}, {"h", std::chrono::hours(1)}, {"d", std::chrono::hours(24)}};

// mantissa * 10^exponent, and a unit. Unlike a double, it holds 0.29 and 2^64 - 1 exactly.
struct DecimalAmount {
  WideCount mantissa = 0;
  std::int64_t exponent = 0;
  bool is_exact = true;  // no digit other than 0 was dropped
  bool has_minus = false;
  ByteView unit;
};

// Removes a leading sign, and returns whether it is a minus.
bool take_sign(ByteView& text) {
  const bool is_minus = text.starts_with('-');
  text.remove_prefix(is_minus || text.starts_with('+') ? 1 : 0);
  return is_minus;
}

// Moves the leading digits into the mantissa, and returns their number.
std::int64_t take_mantissa_digits(ByteView& text, DecimalAmount& amount) {
  std::int64_t count = 0;
  for (; !text.empty() && text[0] >= '0' && text[0] <= '9'; text.remove_prefix(1), ++count) {
    if (amount.mantissa < kMaxMantissa) {
      amount.mantissa = amount.mantissa * 10 + static_cast<unsigned>(text[0] - '0');
    } else {
      ++amount.exponent;
      amount.is_exact = amount.is_exact && text[0] == '0';
    }
  }
  return count;
}

std::optional<DecimalAmount> parse_decimal_amount(ByteView text) {
  DecimalAmount amount;
  amount.has_minus = take_sign(text);
  auto digits = take_mantissa_digits(text, amount);
  if (text.starts_with('.')) {
    text.remove_prefix(1);
    const auto decimals = take_mantissa_digits(text, amount);
    amount.exponent -= decimals;
    digits += decimals;
  }
  if (digits == 0) {
    return std::nullopt;
  }
  if (!text.empty() && lower(text[0]) == 'e') {
    text.remove_prefix(1);
    const std::int64_t sign = take_sign(text) ? -1 : 1;
    const auto length = std::min(text.find_first_not_of("0123456789"), text.size());
    const auto exponent = parse_number<std::uint32_t>(text.substr(0, length));
    if (!exponent) {
      return std::nullopt;
    }
    amount.exponent += sign * *exponent;
    text.remove_prefix(length);
  }
  while (text.size() > 1 && text[0] == ' ') {
    text.remove_prefix(1);
  }
  amount.unit = text;
  return amount;
}

struct ScaledAmount {
  std::uint64_t count = 0;  // rounded down
  bool is_exact = true;
};

// Multiplies by `unit`. Returns nothing if the product is negative, or not within the limits.
std::optional<ScaledAmount> scale_amount(const DecimalAmount& amount, std::uint64_t unit,
                                         std::uint64_t min, std::uint64_t max) {
  auto count = amount.mantissa * unit;
  auto is_exact = amount.is_exact;
  for (auto i = amount.exponent; i > 0 && count != 0 && count <= max; --i) {
    count *= 10;
  }
  for (auto i = amount.exponent; i < 0 && count != 0; ++i) {
    is_exact = is_exact && count % 10 == 0;
    count /= 10;
  }
  if ((amount.has_minus && amount.mantissa != 0) || count < min || count > max) {
    return std::nullopt;
  }
  return ScaledAmount{static_cast<std::uint64_t>(count), is_exact};
}

// Zero if there is no such unit.
Duration time_unit_of(ByteView name) {
  for (const auto& [known, unit] : kSmallTimeUnits) {
    if (same_word(name, known)) {
      return unit;
    }
  }
  for (const auto& [known, unit] : kLargeTimeUnits) {
    if (same_word(name, known)) {
      return unit;
    }
  }
  return {};
}

// Zero if there is no such unit.
std::uint64_t size_unit_of(ByteView name, bool redis_units) {
  if (name.empty() || same_word(name, "b")) {
    return 1;
  }
  const auto prefix = ByteView("kmgt").find(lower(name[0]));
  const auto rest = name.substr(1);
  if (prefix == ByteView::npos ||
      !(rest.empty() || same_word(rest, "b") || same_word(rest, "i") || same_word(rest, "ib"))) {
    return 0;
  }
  const std::uint64_t base = redis_units && rest.empty() ? 1000 : 1024;
  std::uint64_t unit = base;
  for (std::size_t i = 0; i < prefix; ++i) {
    unit *= base;
  }
  return unit;
}

std::unexpected<Error> invalid_amount(ByteView text, ByteView problem) {
  return fail(ErrorCode::kGeneric, "'{}{}' is not {}", printable(text.substr(0, kQuotedBytes)),
              text.size() > kQuotedBytes ? "..." : "", problem);
}

}  // namespace

Result<Duration> parse_duration(ByteView text, const DurationRules& rules) {
  const auto amount = parse_decimal_amount(text);
  Duration unit{};
  if (amount) {
    unit = amount->unit.empty() ? rules.bare_unit : time_unit_of(amount->unit);
  }
  if (unit == Duration()) {
    return invalid_amount(text, "a duration such as 500ms, 10s or 2m");
  }
  const auto scaled = scale_amount(*amount, unit.count(), rules.min.count(), rules.max.count());
  if (!scaled) {
    return invalid_amount(text, fmt::format("a duration from {} to {}", format_duration(rules.min),
                                            format_duration(rules.max)));
  }
  const Duration duration(static_cast<Duration::rep>(scaled->count));
  if (rules.resolution != Duration() &&
      (!scaled->is_exact || duration % rules.resolution != Duration())) {
    return invalid_amount(text, "a multiple of " + format_duration(rules.resolution));
  }
  return duration;
}

Result<std::uint64_t> parse_size(ByteView text, const SizeRules& rules) {
  const auto amount = parse_decimal_amount(text);
  const auto unit = amount ? size_unit_of(amount->unit, rules.redis_units) : 0;
  if (unit == 0) {
    return invalid_amount(text, "a size such as 4096, 512MB or 4GB");
  }
  const auto scaled = scale_amount(*amount, unit, rules.min, rules.max);
  if (!scaled) {
    return invalid_amount(text, fmt::format("a size from {} to {} bytes", rules.min, rules.max));
  }
  if (!scaled->is_exact && !rules.round_down) {
    return invalid_amount(text, "a whole number of bytes");
  }
  return scaled->count;
}

std::string format_duration(Duration duration) {
  const auto* const found = std::ranges::find_if(kSmallTimeUnits, [duration](const auto& unit) {
    return duration % unit.second == Duration();
  });
  return fmt::format("{}{}", duration / found->second, found->first);
}

}  // namespace kvorum
