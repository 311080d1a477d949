#include "node/leaderless/merge_commands.h"

#include <algorithm>

#include "base/ascii.h"
#include "kv/commands/write_options.h"
#include "model/calls.h"
#include "model/keys.h"
#include "node/leaderless/leaderless.h"

namespace kvorum::node {
namespace {

constexpr std::uint32_t kWriteConditions =
    kIfAbsent | kIfPresent | kIfGreater | kIfLess | kIfEqual | kIfVersion;

bool restore_replaces(const Command& command) {
  constexpr std::ptrdiff_t kOptionsAt = 3;
  return std::ssize(command.args) > kOptionsAt &&
         std::any_of(command.args.begin() + kOptionsAt, command.args.end(),
                     [](ByteView word) { return same_word(word, "REPLACE"); });
}

cmd::Merge action_of_scores(const kv::ScoreOptions& options) {
  return options.is_conditional() ? cmd::Merge::kCondition
         : options.adds           ? cmd::Merge::kIncrement
                                  : cmd::Merge::kPut;
}

cmd::Merge action_of_call(const Command& command, const cmd::Behavior& behavior) {
  using cmd::Merge;
  if (behavior.names == cmd::Names::kScored) {
    return action_of_scores(kv::zadd_options(command));
  }
  if (behavior.names == cmd::Names::kLocated) {
    return action_of_scores(kv::geoadd_options(command));
  }
  if (behavior.merge == Merge::kRead && !only_key_of(command)) {
    return Merge::kSeveralKeys;
  }
  const bool is_conditional = (behavior.merge == Merge::kDelete && command.args.size() > 1) ||
                              (behavior.merge == Merge::kRestore && !restore_replaces(command));
  return is_conditional ? Merge::kCondition : behavior.merge;
}

// What the command would need agreement for. Empty if it has an action, or if other leaderless
// keyspaces treat it alike.
ByteView unmerged_part(const Command& command, cmd::Merge merge) {
  using enum cmd::Merge;
  switch (merge) {
    case kCondition:
      return cmd::spec_of(command).behavior.merge == kRestore ? "RESTORE without REPLACE"
                                                              : "a conditional write";
    case kTakes:
      return "a write that returns what it removes";
    case kEditsString:
      return "changing a part of a string";
    case kFieldTtl:
      return "the TTL of a field";
    case kList:
      return "a list";
    case kSeveralKeys:
      return "using several keys at once";
    case kSort:
      return "SORT, unlike SORT_RO, may write, and so";
    case kPubSub:
      return "this command";
    case kNone:
      return command.op == Op::kWatch || is_transaction(command.op) ? "a transaction" : "";
    case kRead:
    case kSet:
    case kDelete:
    case kExpire:
    case kIncrement:
    case kPut:
    case kRemove:
    case kRemoveRange:
    case kRestore:
      break;
  }
  return {};
}

}  // namespace

cmd::Merge merge_action_of(const Command& command) {
  using cmd::Merge;
  const auto& behavior = cmd::spec_of(command).behavior;
  if (cmd::is_call(command.op)) {
    return action_of_call(command, behavior);
  }
  const Merge merge = behavior.merge;
  const bool takes_conditions =
      merge == Merge::kSet || merge == Merge::kDelete || merge == Merge::kExpire;
  if (takes_conditions && (command.flags & kWriteConditions) != 0) {
    return Merge::kCondition;
  }
  return merge == Merge::kSet && command.has(kReturnOld) ? Merge::kTakes : merge;
}

Result<void> check_merge(const Command& command) {
  const auto merge = merge_action_of(command);
  if (has_action(merge)) {
    return {};
  }
  const auto part = unmerged_part(command, merge);
  if (part.empty()) {
    return check_leaderless(command);
  }
  return fail(ErrorCode::kRefused,
              "{} needs agreement among the replicas, and this keyspace is leaderless: SELECT an "
              "ordered one (KV.KEYSPACE LIST shows them)",
              part);
}

std::optional<ByteView> only_key_of(const Command& command) {
  if (finds_keys(command) && !is_script(command) && !command.args.empty()) {
    // SORT reads other keys only through a pattern.
    const auto is_pattern = [](ByteView arg) { return arg.find('*') != ByteView::npos; };
    return std::any_of(command.args.begin() + 1, command.args.end(), is_pattern)
               ? std::nullopt
               : std::optional(command.args[0]);
  }
  ByteView last;
  std::size_t keys = 0;
  each_key(command, [&](ByteView key) {
    last = key;
    ++keys;
  });
  return keys == 1 ? std::optional(last) : std::nullopt;
}

dynamo::ValueType merge_type_for(const Command& command) {
  if (command.op == Op::kGet) {  // shared with KV.GET
    return command.number == 0 ? dynamo::ValueType::kString : dynamo::ValueType::kNone;
  }
  switch (cmd::spec_of(command).group) {
    case cmd::Group::kString:
      return dynamo::ValueType::kString;
    case cmd::Group::kHash:
      return dynamo::ValueType::kHash;
    case cmd::Group::kSet:
      return dynamo::ValueType::kSet;
    case cmd::Group::kZset:
    case cmd::Group::kGeo:
      // ZUNION and its like also take sets.
      return cmd::spec_of(command).has(cmd::kMovableKeys) ? dynamo::ValueType::kNone
                                                          : dynamo::ValueType::kSortedSet;
    default:
      return dynamo::ValueType::kNone;
  }
}

bool add_named_elements(const Command& command, ElementNames& names) {
  const auto add = [&](std::size_t first, std::size_t step) {
    for (auto i = first; i < command.args.size(); i += step) {
      names.push_back(command.args[i]);
    }
    std::sort(names.begin(), names.end());
    names.erase(std::unique(names.begin(), names.end()), names.end());
    return true;
  };
  switch (cmd::spec_of(command).behavior.names) {
    case cmd::Names::kEach:
      return add(1, 1);
    case cmd::Names::kPairs:
      return add(1, 2);
    case cmd::Names::kScored:
      return add(kv::zadd_options(command).end + 1, 2);
    case cmd::Names::kLocated:
      return add(kv::geoadd_options(command).end + 2, 3);
    case cmd::Names::kSecond:
      return add(2, 1);
    case cmd::Names::kAny:
      break;
  }
  return false;
}

}  // namespace kvorum::node
