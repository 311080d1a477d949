#include "node/replication/leaderless/merge_commands.h"

#include <algorithm>

#include "base/ascii.h"
#include "model/calls.h"
#include "model/keys.h"
#include "node/replication/leaderless/leaderless.h"

namespace kvorum::node {
namespace {

using cmd::Merge;

constexpr std::uint32_t kWriteConditions = kIfAbsent | kIfPresent | kIfGreater | kIfLess;
constexpr ByteView kConditionalWrite = "a conditional write";

struct Need {
  MergeFeatures features = MergeFeatures::kBasic;
  ByteView what = {};  // for the error
};

bool restore_replaces(const Command& command) {
  constexpr std::ptrdiff_t kOptionsAt = 3;
  return std::ssize(command.args) > kOptionsAt &&
         std::any_of(command.args.begin() + kOptionsAt, command.args.end(),
                     [](ByteView word) { return same_word(word, "REPLACE"); });
}

Merge action_of_call(const Command& command, const cmd::Behavior& behavior) {
  if (behavior.names == cmd::Names::kScored) {
    return kv::zadd_options(command).adds ? Merge::kIncrement : Merge::kPut;
  }
  const bool may_name_several = behavior.merge == Merge::kRead || behavior.merge == Merge::kTakes;
  if (may_name_several && !only_key_of(command)) {
    return Merge::kSeveralKeys;
  }
  return behavior.merge == Merge::kDelete && command.args.size() > 1 ? Merge::kCondition
                                                                     : behavior.merge;
}

Need need_of_scores(const kv::ScoreOptions& options) {
  return options.only_new || options.only_old
             ? Need{MergeFeatures::kLocalConditions, kConditionalWrite}
             : Need{};
}

// The command has this action.
Need need_of(const Command& command, Merge action) {
  using enum MergeFeatures;
  switch (action) {
    case Merge::kExpire:
      return (command.flags & (kIfPresent | kIfLess)) != 0
                 ? Need{kLocalConditions, kConditionalWrite}
                 : Need{};
    case Merge::kPut:
    case Merge::kIncrement:
      return need_of_scores(score_options_of(command));
    case Merge::kRestore:
      return restore_replaces(command) ? Need{} : Need{kLocalConditions, "RESTORE without REPLACE"};
    case Merge::kCondition:
    case Merge::kBoundedIncrement:
      return {kLocalConditions, kConditionalWrite};
    case Merge::kTakes:
      return {kLocalConditions, "a write that returns what it removes"};
    case Merge::kScript:
      return {kLocalConditions, "a script"};
    default:
      return {};
  }
}

// What the command would need agreement for. Empty if other leaderless keyspaces treat it alike.
ByteView unmerged_part(const Command& command, Merge merge) {
  using enum cmd::Merge;
  switch (merge) {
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
    default:
      return command.op == Op::kWatch ? "WATCH" : command.has(kIfVersion) ? "KV.IF" : "";
  }
}

std::unexpected<Error> needs_agreement(ByteView what, ByteView alternative = {}) {
  return fail(ErrorCode::kRefused,
              "{} needs agreement among the replicas, and this keyspace is leaderless: SELECT an "
              "ordered one (KV.KEYSPACE LIST VERBOSE shows them){}",
              what, alternative);
}

Result<MergeFeatures> check_need(const Need& need, MergeFeatures offered) {
  if (need.features <= offered) {
    return need.features;
  }
  return needs_agreement(
      need.what, ", or let one replica decide with KV.KEYSPACE ALTER name conditions=local");
}

Result<MergeFeatures> check_transaction(const Command& transaction, MergeFeatures offered) {
  Result<MergeFeatures> needed = MergeFeatures::kBlocks;
  each_command(transaction, [&](const Command& command) {
    needed = needed.and_then([&](MergeFeatures so_far) {
      return check_nested_merge(command, offered).transform([so_far](MergeFeatures its) {
        return std::max(so_far, its);
      });
    });
    return needed.has_value();
  });
  std::optional<ByteView> first;
  bool has_several = false;
  each_key(transaction, [&](ByteView key) {
    has_several = has_several || (first && *first != key);
    first = first.value_or(key);
  });
  return needed && has_several
             ? check_need({MergeFeatures::kLocalConditions, "a transaction on several keys"},
                          offered)
             : needed;
}

}  // namespace

kv::ScoreOptions score_options_of(const Command& command) {
  const auto names = cmd::spec_of(command).behavior.names;
  return names == cmd::Names::kScored    ? kv::zadd_options(command)
         : names == cmd::Names::kLocated ? kv::geoadd_options(command)
                                         : kv::ScoreOptions();
}

Merge merge_action_of(const Command& command) {
  const auto& behavior = cmd::spec_of(command).behavior;
  if (cmd::is_call(command.op)) {
    return action_of_call(command, behavior);
  }
  if (command.op == Op::kMSetNx && command.args.size() > 2) {
    return Merge::kSeveralKeys;
  }
  if (command.flags == 0 || behavior.merge == Merge::kRead) {
    return behavior.merge;
  }
  if (command.has(kIfVersion)) {
    return Merge::kNone;
  }
  if (behavior.merge == Merge::kSet && (command.flags & (kWriteConditions | kReturnOld)) != 0) {
    return (command.flags & kWriteConditions) != 0 ? Merge::kCondition : Merge::kTakes;
  }
  return behavior.merge;
}

bool is_script_lookup(const Command& command) {
  return command.op == Op::kLoadScript || command.op == Op::kKnowsScripts ||
         command.op == Op::kLibraries || (is_script(command) && command.has(kOnlyLoads));
}

Result<MergeFeatures> check_merge(const Command& command, MergeFeatures offered) {
  const auto merge = merge_action_of(command);
  if (merge == Merge::kScript && !is_script_lookup(command) && !only_key_of(command)) {
    return needs_agreement("a script that does not declare exactly one key");
  }
  if (has_action(merge)) {
    return check_need(need_of(command, merge), offered);
  }
  if (is_transaction(command.op)) {
    return check_transaction(command, offered);
  }
  if (is_script_lookup(command) || changes_scripts(command.op)) {
    return check_need(need_of(command, Merge::kScript), offered);
  }
  const auto part = unmerged_part(command, merge);
  if (!part.empty()) {
    return needs_agreement(part);
  }
  return check_leaderless(command).transform([] { return MergeFeatures::kBasic; });
}

Result<MergeFeatures> check_nested_merge(const Command& command, MergeFeatures offered) {
  if (command.op == Op::kSay || command.op == Op::kRefuse) {
    return MergeFeatures::kBasic;
  }
  auto needed = check_merge(command, offered);
  if (needed && !has_action(merge_action_of(command)) && !is_script_lookup(command)) {
    return needs_agreement("inside a transaction or script, a command on the whole keyspace");
  }
  return needed;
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
  if (command.op == Op::kCas) {
    return dynamo::ValueType::kString;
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
      return command.op == Op::kAsk && cmd::spec_of(command).has(cmd::kMovableKeys)
                 ? dynamo::ValueType::kNone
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
    case cmd::Names::kFields:
      return add(3, 1);
    case cmd::Names::kAny:
      break;
  }
  return false;
}

}  // namespace kvorum::node
