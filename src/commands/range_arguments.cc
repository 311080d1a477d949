#include "commands/range_arguments.h"

#include <algorithm>
#include <array>
#include <optional>

#include "base/ascii.h"
#include "base/shown_text.h"
#include "commands/subcommands.h"
#include "kv/base/number.h"
#include "model/range_command.h"

namespace kvorum::node {

Result<void> decode_range(std::span<const ByteView> args, Command& command) {
  constexpr std::array<ByteView, 5> kOptions = {"PREFIX", "FROM", "AFTER", "BEFORE", "COUNT"};
  std::array<std::optional<ByteView>, kOptions.size()> values;
  for (std::size_t i = 1; i < args.size(); i += 2) {
    const auto* const option =
        std::ranges::find_if(kOptions, [&](ByteView name) { return same_word(args[i], name); });
    if (option == kOptions.end()) {
      return fail(ErrorCode::kGeneric,
                  "unknown option {}; KV.RANGE has PREFIX, FROM, AFTER, BEFORE and COUNT",
                  quoted_argument(args[i]));
    }
    auto& value = values[static_cast<std::size_t>(option - kOptions.begin())];
    if (value || i + 1 == args.size()) {
      return fail(ErrorCode::kGeneric, "{} needs exactly one value", *option);
    }
    value = args[i + 1];
  }
  const auto& [prefix, from, after, before, count] = values;
  if (from && after) {
    return fail(ErrorCode::kGeneric, "FROM and AFTER cannot be combined");
  }
  const auto start = from.value_or(after.value_or(""));
  if (before && start > *before) {
    return fail(ErrorCode::kGeneric, "the range ends before it starts: {} is above BEFORE",
                from ? "FROM" : "AFTER");
  }
  command.number2 = count ? kv::parse_integer(*count).value_or(0) : std::int64_t{kDefaultPageKeys};
  if (command.number2 < 1 || command.number2 > std::int64_t{KeyPage::kMaxKeys}) {
    return fail(ErrorCode::kGeneric, "COUNT must be an integer from 1 to {}", KeyPage::kMaxKeys);
  }
  command.flags |= after ? kStartsAfter : 0;
  command.args = {prefix.value_or(""), start};
  if (before) {
    command.args.push_back(*before);
  }
  return {};
}

}  // namespace kvorum::node
