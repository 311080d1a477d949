#include "node/leaderless/merge_commands.h"

#include <algorithm>
#include <initializer_list>

#include "base/ascii.h"
#include "model/calls.h"
#include "model/keys.h"
#include "node/leaderless/leaderless.h"

namespace kvorum::node {
namespace {

constexpr std::uint32_t kWriteConditions =
    kIfAbsent | kIfPresent | kIfGreater | kIfLess | kIfEqual | kIfVersion;

constexpr ByteView kUnmergedCondition = "a conditional write";
constexpr ByteView kUnmergedTake = "a write that returns what it removes";
constexpr ByteView kUnmergedEdit = "changing a part of a string";

bool is_word_among(ByteView given, std::initializer_list<ByteView> words) {
  return std::ranges::any_of(words, [given](ByteView word) { return same_word(given, word); });
}

// The options of ZADD or GEOADD.
struct ScoreOptions {
  std::size_t end = 1;  // the first argument after them
  bool is_conditional = false;
  bool increments = false;
};

ScoreOptions score_options_of(const Command& command) {
  ScoreOptions options;
  const bool is_geo = static_cast<Call>(command.number) == Call::geoadd;
  for (; options.end < command.args.size(); ++options.end) {
    const auto word = command.args[options.end];
    if (is_word_among(word, {"NX", "XX"}) || (!is_geo && is_word_among(word, {"GT", "LT"}))) {
      options.is_conditional = true;
    } else if (!is_geo && same_word(word, "INCR")) {
      options.increments = true;
    } else if (!same_word(word, "CH")) {
      break;
    }
  }
  return options;
}

bool restore_replaces(const Command& command) {
  constexpr std::ptrdiff_t kOptionsAt = 3;
  return std::ssize(command.args) > kOptionsAt &&
         std::any_of(command.args.begin() + kOptionsAt, command.args.end(),
                     [](ByteView word) { return same_word(word, "REPLACE"); });
}

MergeAction action_of_call(const Command& command) {
  switch (static_cast<Call>(command.number)) {
    case Call::hset:
    case Call::hmset:
    case Call::sadd:
      return MergeAction::kPut;
    case Call::zadd:
    case Call::geoadd: {
      const auto options = score_options_of(command);
      return options.is_conditional ? MergeAction::kNone
             : options.increments   ? MergeAction::kIncrement
                                    : MergeAction::kPut;
    }
    case Call::hincrby:
    case Call::hincrbyfloat:
    case Call::zincrby:
      return MergeAction::kIncrement;
    case Call::hdel:
    case Call::srem:
    case Call::zrem:
      return MergeAction::kRemove;
    case Call::zremrangebyrank:
    case Call::zremrangebyscore:
    case Call::zremrangebylex:
      return MergeAction::kRemoveRange;
    case Call::delex:
      return command.args.size() == 1 ? MergeAction::kDelete : MergeAction::kNone;
    case Call::restore:
      return restore_replaces(command) ? MergeAction::kRestore : MergeAction::kNone;
    default:
      return MergeAction::kNone;
  }
}

bool reads_mergeable_key(const Command& command) {
  const auto group = cmd::spec_of(command).group;
  return group != cmd::Group::kList && group != cmd::Group::kStream &&
         group != cmd::Group::kScript && group != cmd::Group::kPubSub && only_key_of(command);
}

ByteView unmerged_call(const Command& command) {
  switch (static_cast<Call>(command.number)) {
    case Call::hsetnx:
    case Call::zadd:
    case Call::geoadd:
    case Call::delex:
    case Call::delifeq:
    case Call::increx:
      return kUnmergedCondition;
    case Call::restore:
      return "RESTORE without REPLACE";
    case Call::spop:
    case Call::zpopmin:
    case Call::zpopmax:
    case Call::zmpop:
    case Call::hgetdel:
      return kUnmergedTake;
    case Call::setbit:
    case Call::bitfield:
    case Call::pfadd:
      return kUnmergedEdit;
    case Call::sort:
      return "SORT, unlike SORT_RO, may write, and so";
    default:
      break;
  }
  const auto group = cmd::spec_of(command).group;
  if (group == cmd::Group::kStream || group == cmd::Group::kScript || may_block(command)) {
    return {};
  }
  return group == cmd::Group::kList     ? "a list"
         : group == cmd::Group::kHash   ? "the TTL of a field"
         : group == cmd::Group::kPubSub ? "this command"
                                        : "using several keys at once";
}

// What a command without an action would need agreement for. Empty if other leaderless keyspaces
// treat it alike.
ByteView unmerged_part(const Command& command) {
  switch (command.op) {
    case Op::kSet:
      return (command.flags & kWriteConditions) != 0 ? kUnmergedCondition : kUnmergedTake;
    case Op::kDel:
    case Op::kExpire:
    case Op::kSetNx:
    case Op::kMSetNx:
    case Op::kCas:
      return kUnmergedCondition;
    case Op::kGetDel:
      return kUnmergedTake;
    case Op::kAppend:
    case Op::kSetRange:
      return kUnmergedEdit;
    case Op::kCall:
    case Op::kAsk:
      return unmerged_call(command);
    default:
      return command.op == Op::kWatch || is_transaction(command.op) ? "a transaction" : "";
  }
}

}  // namespace

MergeAction merge_action_of(const Command& command) {
  const bool is_conditional = (command.flags & kWriteConditions) != 0;
  switch (command.op) {
    case Op::kSet:
    case Op::kMSet:
      return is_conditional || command.has(kReturnOld) ? MergeAction::kNone : MergeAction::kSet;
    case Op::kDel:
      return is_conditional ? MergeAction::kNone : MergeAction::kDelete;
    case Op::kIncrBy:
    case Op::kIncrByFloat:
      return MergeAction::kIncrement;
    case Op::kExpire:
    case Op::kPersist:
    case Op::kGetEx:
      return is_conditional ? MergeAction::kNone : MergeAction::kExpire;
    case Op::kCall:
      return action_of_call(command);
    case Op::kGet:
    case Op::kMGet:
    case Op::kExists:
    case Op::kStrLen:
    case Op::kGetRange:
    case Op::kTtl:
    case Op::kExpireTime:
    case Op::kType:
      return MergeAction::kRead;
    case Op::kAsk:
      return reads_mergeable_key(command) ? MergeAction::kRead : MergeAction::kNone;
    default:
      return MergeAction::kNone;
  }
}

Result<void> check_merge(const Command& command) {
  if (merge_action_of(command) != MergeAction::kNone) {
    return {};
  }
  const auto part = unmerged_part(command);
  if (part.empty()) {
    return check_leaderless(command);
  }
  return fail(ErrorCode::kRefused,
              "{} needs agreement among the replicas, and this keyspace is leaderless: SELECT an "
              "ordered one (KV.KEYSPACE LIST shows them)",
              part);
}

bool removes_or_overwrites(const Command& command) {
  return merge_action_of(command) != MergeAction::kIncrement &&
         (command.op != Op::kCall || static_cast<Call>(command.number) != Call::sadd);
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
  if (!cmd::is_call(command.op)) {
    return false;
  }
  switch (static_cast<Call>(command.number)) {
    case Call::hset:
    case Call::hmset:
    case Call::hincrby:
    case Call::hincrbyfloat:
      return add(1, 2);
    case Call::zadd:
      return add(score_options_of(command).end + 1, 2);
    case Call::geoadd:
      return add(score_options_of(command).end + 2, 3);
    case Call::zincrby:
      return add(2, 1);
    case Call::hdel:
    case Call::hget:
    case Call::hmget:
    case Call::hexists:
    case Call::hstrlen:
    case Call::sadd:
    case Call::srem:
    case Call::sismember:
    case Call::smismember:
    case Call::zrem:
    case Call::zscore:
    case Call::zmscore:
    case Call::geopos:
    case Call::geohash:
    case Call::geodist:
      return add(1, 1);
    default:
      return false;
  }
}

}  // namespace kvorum::node
