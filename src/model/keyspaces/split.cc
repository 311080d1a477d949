#include "model/keyspaces/split.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/parse.h"
#include "base/percent.h"
#include "base/shown_text.h"
#include "base/words.h"
#include "model/keyspaces/keyspace.h"

namespace kvorum {
namespace {

constexpr std::array<ByteView, 3> kSplitPhaseNames{"plan", "cancelled", "copy"};
constexpr std::size_t kMaxShownOptionBytes = 64;

Result<void> check_split(const Keyspace& keyspace, const Split& split) {
  const auto parents = keyspace.partitions;
  if (keyspace.leaderless()) {
    return fail(ErrorCode::kGeneric,
                "keyspace '{}' is leaderless, and only ordered keyspaces can be split",
                keyspace.name);
  }
  if (split.partitions % parents != 0 || split.partitions / parents < 2 ||
      split.partitions / parents > Split::kMaxChildren ||
      split.partitions > Keyspace::kMaxPartitions) {
    return fail(ErrorCode::kGeneric,
                "partitions= must be a multiple of the current {}: 2 to {} times as many, and at "
                "most {}",
                parents, Split::kMaxChildren, Keyspace::kMaxPartitions);
  }
  if (Keyspace scoped; split.scope.empty() ? parents == 1 : !set_scope(scoped, split.scope)) {
    return fail(ErrorCode::kGeneric,
                "the plan must name the scope of commands with keys in several partitions: "
                "scope=keyspace, scope=transaction or scope=partition");
  }
  return {};
}

}  // namespace

ByteView to_string(SplitPhase phase) { return kSplitPhaseNames.at(std::to_underlying(phase)); }

void Split::cancel(ByteView why) {
  phase = SplitPhase::kCancelled;
  first_child = PartitionId();
  members = placement = 0;
  reason = printable(why);
}

Keyspace after_split(const Keyspace& keyspace) {
  auto after = keyspace;
  const auto split = std::exchange(after.split, std::nullopt).value_or(Split());
  after.first_partition = split.first_child;
  after.partitions = split.partitions;
  if (!split.scope.empty()) {
    set_scope(after, split.scope);
  }
  return after;
}

Result<Split> parse_split(const Keyspace& keyspace, std::span<const ByteView> options) {
  Split split;
  for (const auto option : options) {
    auto value = option;
    const auto name = take_until(value, '=');
    if (name == "partitions") {
      split.partitions = parse_number<std::uint32_t>(value).value_or(0);
    } else if (name == "scope" && !value.empty()) {
      split.scope = value;
    } else {
      return fail(ErrorCode::kGeneric,
                  "'{}' is not a valid option; PLAN takes partitions= and scope=",
                  printable(option.substr(0, kMaxShownOptionBytes)));
    }
  }
  return check_split(keyspace, split).transform([&] { return split; });
}

Bytes encode(const Split& split) {
  return fmt::format("{} {} {} {} {} {} {} {}", split.plan, split.partitions,
                     log_field(split.scope), to_string(split.phase), split.first_child.value(),
                     split.members, split.placement, log_field(split.reason));
}

std::optional<Split> decode_split(ByteView line, const Keyspace& keyspace) {
  const auto next = [&line] { return take_until(line, ' '); };
  const auto whole = line;
  Split split;
  split.plan = parse_number<std::uint64_t>(next()).value_or(0);
  split.partitions = parse_number<std::uint32_t>(next()).value_or(0);
  split.scope = read_log_field(next()).value_or(Bytes());
  const auto* const phase = std::ranges::find(kSplitPhaseNames, next());
  if (phase == kSplitPhaseNames.end()) {
    return std::nullopt;
  }
  split.phase = static_cast<SplitPhase>(phase - kSplitPhaseNames.begin());
  split.first_child = PartitionId(parse_number<std::uint32_t>(next()).value_or(0));
  split.members = parse_number<std::uint64_t>(next()).value_or(0);
  split.placement = parse_number<std::uint64_t>(next()).value_or(0);
  split.reason = read_log_field(next()).value_or(Bytes());
  // A malformed field is encoded differently.
  const bool is_valid = encode(split) == whole && check_split(keyspace, split) &&
                        split.is_running() == (split.first_child != PartitionId());
  return is_valid ? std::optional(split) : std::nullopt;
}

}  // namespace kvorum
