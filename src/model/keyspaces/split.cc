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

constexpr std::array<ByteView, 5> kSplitPhaseNames{"plan", "cancelled", "copy", "hold", "seal"};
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

Bytes split_line(const Split& split) {
  return fmt::format("{} {} {} {} {} {} {} {} {}", split.plan, split.partitions,
                     log_field(split.scope), to_string(split.phase), split.first_child.value(),
                     split.members, split.placement, split.holds, log_field(split.reason));
}

}  // namespace

ByteView to_string(SplitPhase phase) { return kSplitPhaseNames.at(std::to_underlying(phase)); }

void Split::cancel(ByteView why) {
  phase = SplitPhase::kCancelled;
  first_child = PartitionId();
  members = placement = 0;
  holds = 0;
  reason = printable(why);
}

bool KeyspaceTable::is_reserved(PartitionId id) const {
  return std::ranges::any_of(keyspaces, [id](const Keyspace& keyspace) {
    return keyspace.split && keyspace.split->reserves(id);
  });
}

const Keyspace* KeyspaceTable::successor_of(PartitionId parent) const {
  const auto found = std::ranges::find_if(
      keyspaces, [parent](const Keyspace& keyspace) { return keyspace.had(parent); });
  return found == keyspaces.end() ? nullptr : &*found;
}

Keyspace after_split(const Keyspace& keyspace) {
  auto after = keyspace;
  const auto split = std::exchange(after.split, std::nullopt).value_or(Split());
  after.former_layouts.push_back({keyspace.first_partition, keyspace.partitions});
  for (auto* const sets : {&after.placement.replicas, &after.placement.others}) {
    for (const auto& nodes : std::exchange(*sets, {})) {
      sets->insert(sets->end(), split.partitions / keyspace.partitions, nodes);
    }
  }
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

Bytes encode_splits(const Keyspace& keyspace) {
  Bytes out;
  for (const auto& layout : keyspace.former_layouts) {
    out += fmt::format("+former {} {}\n", layout.first.value(), layout.partitions);
  }
  return keyspace.split ? fmt::format("{}+split {}\n", out, split_line(*keyspace.split)) : out;
}

bool decode_former_layout(ByteView line, Keyspace& keyspace) {
  const auto first = parse_number<std::uint32_t>(take_until(line, ' '));
  const auto partitions = parse_number<std::uint32_t>(line).value_or(0);
  keyspace.former_layouts.push_back({PartitionId(first.value_or(0)), partitions});
  return first && partitions != 0 && keyspace.partitions % partitions == 0;
}

bool decode_split(ByteView line, Keyspace& keyspace) {
  const auto next = [&line] { return take_until(line, ' '); };
  const auto whole = line;
  Split split;
  split.plan = parse_number<std::uint64_t>(next()).value_or(0);
  split.partitions = parse_number<std::uint32_t>(next()).value_or(0);
  split.scope = read_log_field(next()).value_or(Bytes());
  const auto* const phase = std::ranges::find(kSplitPhaseNames, next());
  if (phase == kSplitPhaseNames.end()) {
    return false;
  }
  split.phase = static_cast<SplitPhase>(phase - kSplitPhaseNames.begin());
  split.first_child = PartitionId(parse_number<std::uint32_t>(next()).value_or(0));
  split.members = parse_number<std::uint64_t>(next()).value_or(0);
  split.placement = parse_number<std::uint64_t>(next()).value_or(0);
  split.holds = parse_number<std::uint32_t>(next()).value_or(0);
  split.reason = read_log_field(next()).value_or(Bytes());
  // A malformed field is encoded differently.
  keyspace.split = split;
  return split_line(split) == whole && check_split(keyspace, split) &&
         split.is_running() == (split.first_child != PartitionId());
}

}  // namespace kvorum
