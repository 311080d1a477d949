#include "history/times.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <ctime>
#include <optional>
#include <set>

#include "base/ascii.h"
#include "base/parse.h"

namespace kvorum::history {
namespace {

constexpr std::int64_t kMinuteMs = 60'000;
constexpr std::int64_t kHourMs = 60 * kMinuteMs;
constexpr std::int64_t kOneDayMs = 24 * kHourMs;

struct TypedTime {
  std::optional<std::int64_t> midnight_ms;  // as if it were in UTC
  std::int64_t of_day_ms = 0;
  std::optional<std::int64_t> offset_ms;
};

// Takes the text in lower case.
class TimeScanner {
 public:
  explicit TimeScanner(ByteView text) : rest_(text) {}

  std::optional<TypedTime> scan() {
    TypedTime typed;
    skip_blanks();
    if (count_digits() == 4) {
      typed.midnight_ms = date();
    }
    if (!typed.midnight_ms || skip("t") || (skip_blanks() && count_digits() > 0)) {
      typed.of_day_ms = time_of_day();
    }
    skip_blanks();
    typed.offset_ms = offset();
    skip_blanks();
    return ok_ && rest_.empty() ? std::optional(typed) : std::nullopt;
  }

 private:
  std::int64_t date() {
    using namespace std::chrono;
    const year y(number(4, 4, 9999));
    ok_ = skip("-") && ok_;
    const month m(static_cast<unsigned>(number(1, 2, 12)));
    ok_ = skip("-") && ok_;
    const auto whole = y / m / number(1, 2, 31);
    ok_ = ok_ && whole.ok();
    return ok_ ? sys_days(whole).time_since_epoch().count() * kOneDayMs : 0;
  }

  std::int64_t time_of_day() {
    auto hour = number(1, 2, 23);
    const bool has_minutes = skip(":");
    auto ms = has_minutes ? number(2, 2, 59) * kMinuteMs : 0;
    if (has_minutes && skip(":")) {
      ms += number(2, 2, 60) * std::int64_t{1000};  // RFC 3339 allows a leap second
      ms += skip(".") || skip(",") ? fraction_ms() : 0;
    }
    skip_blanks();
    if (const bool is_pm = skip("pm"); is_pm || skip("am")) {
      ok_ = ok_ && hour >= 1 && hour <= 12;
      hour = hour % 12 + (is_pm ? 12 : 0);
    } else {
      ok_ = ok_ && has_minutes;
    }
    return hour * kHourMs + ms;
  }

  int fraction_ms() {
    const auto digits = take(count_digits());
    ok_ = ok_ && !digits.empty();
    return parse_number<int>((Bytes(digits) + "000").substr(0, 3)).value_or(0);
  }

  std::optional<std::int64_t> offset() {
    if (skip("z") || skip("utc") || skip("gmt")) {
      return 0;
    }
    const int sign = skip("+") ? 1 : skip("-") ? -1 : 0;
    if (sign == 0) {
      return std::nullopt;
    }
    auto ms = number(2, 2, 23) * kHourMs;
    ms += skip(":") || count_digits() > 0 ? number(2, 2, 59) * kMinuteMs : 0;
    return sign * ms;
  }

  int number(std::size_t min_digits, std::size_t max_digits, int max) {
    const auto digits = take(std::min(count_digits(), max_digits));
    const auto value = parse_number<int>(digits).value_or(0);
    ok_ = ok_ && digits.size() >= min_digits && value <= max;
    return value;
  }
  std::size_t count_digits() const {
    return std::min(rest_.find_first_not_of("0123456789"), rest_.size());
  }
  ByteView take(std::size_t count) {
    const auto taken = rest_.substr(0, count);
    rest_.remove_prefix(taken.size());
    return taken;
  }
  bool skip(ByteView word) { return rest_.starts_with(word) && !take(word.size()).empty(); }
  bool skip_blanks() { return !take(rest_.find_first_not_of(' ')).empty(); }

  ByteView rest_;
  bool ok_ = true;
};

std::time_t whole_seconds(std::int64_t ms) {
  return std::chrono::floor<std::chrono::seconds>(std::chrono::milliseconds(ms)).count();
}

// The time zones of <chrono> ignore TZ.
std::int64_t local_offset_ms(std::int64_t utc_ms) {
  const auto seconds = whole_seconds(utc_ms);
  std::tm local{};
  ::tzset();
  return ::localtime_r(&seconds, &local) != nullptr ? local.tm_gmtoff * 1000 : 0;
}

// The times at which the clocks show `shown_ms`: none or two where daylight saving time changes.
std::set<WallMs> times_that_show(std::int64_t shown_ms, std::optional<std::int64_t> offset_ms) {
  if (offset_ms) {
    return {WallMs(shown_ms - *offset_ms)};
  }
  std::set<WallMs> times;
  for (const auto near_ms : {shown_ms - kOneDayMs, shown_ms + kOneDayMs}) {
    if (const auto offset = local_offset_ms(near_ms);
        local_offset_ms(shown_ms - offset) == offset) {
      times.emplace(shown_ms - offset);
    }
  }
  return times;
}

}  // namespace

Result<WallMs> parse_time(ByteView text, WallMs now) {
  const auto typed = TimeScanner(lower(text)).scan();
  if (!typed) {
    return fail(ErrorCode::kConfig,
                "'{}' is not a valid time; examples are 14:02, '2027-01-10 14:02:30.5', "
                "2027-01-10T13:02:00Z and latest",
                text);
  }
  const auto shown_now = now.value() + typed->offset_ms.value_or(local_offset_ms(now.value()));
  const auto shown =
      typed->midnight_ms.value_or(shown_now / kOneDayMs * kOneDayMs) + typed->of_day_ms;
  const auto times = times_that_show(shown, typed->offset_ms);
  if (times.empty()) {
    return fail(ErrorCode::kConfig,
                "{} does not exist in the local time zone, because the clocks were set forward; "
                "use {} or {}",
                text, time_text(WallMs(shown - local_offset_ms(shown + kOneDayMs))),
                time_text(WallMs(shown - local_offset_ms(shown - kOneDayMs))));
  }
  if (times.size() > 1) {
    return fail(ErrorCode::kConfig,
                "{} occurs twice in the local time zone, because the clocks were set back; use {} "
                "or {}",
                text, time_text(*times.begin()), time_text(*times.rbegin()));
  }
  // Choosing yesterday would turn a mistaken time zone into data that is a day old.
  if (!typed->midnight_ms && *times.begin() > now) {
    const auto yesterday = times_that_show(shown - kOneDayMs, typed->offset_ms);
    return fail(ErrorCode::kConfig, "{} today is {}, which is in the future; for yesterday, {}",
                text, time_text(*times.begin()),
                yesterday.size() == 1 ? "use " + time_text(*yesterday.begin()) : "add the date");
  }
  return *times.begin();
}

std::string time_text(WallMs time) {
  const auto seconds = whole_seconds(time.value());
  std::tm utc{};
  ::gmtime_r(&seconds, &utc);
  return fmt::format("{:04}-{:02}-{:02}T{:02}:{:02}:{:02}.{:03}Z", utc.tm_year + 1900,
                     utc.tm_mon + 1, utc.tm_mday, utc.tm_hour, utc.tm_min, utc.tm_sec,
                     (time.value() % 1000 + 1000) % 1000);
}

}  // namespace kvorum::history
