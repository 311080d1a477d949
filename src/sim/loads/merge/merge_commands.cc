#include "sim/loads/merge/merge_commands.h"

#include <fmt/format.h>

#include <array>
#include <cmath>
#include <cstdlib>
#include <utility>

namespace kvorum::sim {
namespace {

using MergeType = dynamo::ValueType;
using MergeAction = MergeWrite::Action;

constexpr std::uint64_t kElementNames = 3;
constexpr std::uint64_t kShortTtlBits = 12;
constexpr const char* kLongTtlMs = "86400000000";  // beyond any jump of a clock

MergeAction draw_action(Prng& random, MergeType type, bool may_expire) {
  const auto percent = random.below(100);
  if (percent < 6) {
    return MergeAction::kDelete;
  }
  if (percent < 14) {
    return MergeAction::kRenewal;
  }
  if (type == MergeType::kString && may_expire && percent < 60) {
    return percent < 32 ? MergeAction::kRenewal : MergeAction::kSet;
  }
  if (type == MergeType::kString) {
    return percent < 22 ? MergeAction::kSet : MergeAction::kAdd;
  }
  if (type == MergeType::kSet && may_expire && percent < 40) {
    return MergeAction::kRenewal;
  }
  if (type == MergeType::kSet) {
    return percent < 40 ? MergeAction::kRemove : MergeAction::kPut;
  }
  return percent < 26 ? MergeAction::kRemove : percent < 46 ? MergeAction::kPut : MergeAction::kAdd;
}

std::string draw_element_name(Prng& random, const MergeHistory& key, const MergeWrite& write) {
  const auto type = write.element.first;
  if (type == MergeType::kString) {
    return {};
  }
  if (type != MergeType::kSet) {
    return fmt::format("e{}", random.below(kElementNames));
  }
  const auto position = key.writes.size();
  return fmt::format("m{}",
                     write.action == MergeAction::kPut ? position : random.below(position + 1));
}

Caller::Args increment_command(const MergeHistory& key, const ElementId& element, double amount) {
  const bool is_float = std::abs(key.unit) < 1;
  const auto text = fmt::to_string(amount);
  if (element.first == MergeType::kSortedSet) {
    return {"ZINCRBY", key.name, text, element.second};
  }
  if (element.first == MergeType::kHash) {
    return {is_float ? "HINCRBYFLOAT" : "HINCRBY", key.name, element.second, text};
  }
  if (!is_float && amount < 0) {
    return {"DECRBY", key.name, fmt::to_string(-amount)};
  }
  return {is_float ? "INCRBYFLOAT" : "INCRBY", key.name, text};
}

Caller::Args write_command(Prng& random, const MergeHistory& key, double value) {
  const auto& write = key.writes.back();
  const auto& [type, name] = write.element;
  const auto text = fmt::to_string(value);
  // The shortest TTLs end before they reach the other replicas.
  const auto longest_ms = std::uint64_t{1} << random.below(kShortTtlBits);
  const auto ttl =
      write.expires ? fmt::to_string(1 + random.below(longest_ms)) : std::string(kLongTtlMs);
  const bool has_ttl = write.expires || random.chance(1, 2);
  using Args = Caller::Args;
  switch (write.action) {
    case MergeAction::kPut:
      return type == MergeType::kHash  ? Args{"HSET", key.name, name, text}
             : type == MergeType::kSet ? Args{"SADD", key.name, name}
                                       : Args{"ZADD", key.name, text, name};
    case MergeAction::kAdd:
      return increment_command(key, write.element, value);
    case MergeAction::kRemove:
      return {type == MergeType::kHash  ? "HDEL"
              : type == MergeType::kSet ? "SREM"
                                        : "ZREM",
              key.name, name};
    case MergeAction::kSet:
      return has_ttl ? Args{"SET", key.name, text, "PX", ttl} : Args{"SET", key.name, text};
    case MergeAction::kDelete:
      return {"DEL", key.name};
    case MergeAction::kRenewal:
      break;
  }
  if (!has_ttl) {
    return {"PERSIST", key.name};
  }
  return key.type == MergeType::kString && random.chance(1, 2) ? Args{"GETEX", key.name, "PX", ttl}
                                                               : Args{"PEXPIRE", key.name, ttl};
}

// A script with the same effect, in several steps that depend on one another. Some fail at the end,
// and so must have no effect.
Caller::Args as_script(Prng& random, const MergeHistory& key, const Caller::Args& command) {
  const auto& name = command.front();
  std::string text;
  if (name == "INCRBY" || name == "DECRBY") {
    text =
        "redis.call(ARGV[1], KEYS[1], ARGV[2]) "
        "redis.call(ARGV[1] == 'INCRBY' and 'DECRBY' or 'INCRBY', KEYS[1], ARGV[2]) ";
  } else if (name == "HSET") {
    text =
        "redis.call('HSET', KEYS[1], ARGV[2], 3) "
        "assert(redis.call('HSETNX', KEYS[1], ARGV[2], 2) == 0) ";
  } else if (name == "SET") {
    text =
        "redis.call('SET', KEYS[1], 3) assert(not redis.call('SET', KEYS[1], 2, 'NX')) "
        "assert(redis.call('GETDEL', KEYS[1]) == '3') ";
  }
  text += "local reply = redis.call(ARGV[1], KEYS[1], unpack(ARGV, 2)) ";
  text += random.chance(1, 8) ? fmt::format("error('{}')", kPlannedScriptError) : "return reply";
  Caller::Args args{"EVAL", text, "1", key.name, name};
  args.insert(args.end(), command.begin() + 2, command.end());
  return args;
}

}  // namespace

bool draw_key_kind(Prng& random, MergeHistory& key) {
  constexpr std::array kKeyTypes = {MergeType::kString, MergeType::kString,    MergeType::kHash,
                                    MergeType::kSet,    MergeType::kSortedSet, MergeType::kNone};
  constexpr std::array kUnits = {1.0, -1.0, 0.25};
  key.type = kKeyTypes[random.below(kKeyTypes.size())];
  key.unit = kUnits[random.below(kUnits.size())];
  return random.chance(1, 4);
}

dynamo::ValueType draw_type(Prng& random, const MergeHistory& key) {
  return key.type != MergeType::kNone ? key.type : static_cast<MergeType>(1 + random.below(4));
}

Caller::Args draw_merge_write(Prng& random, MergeHistory& key, bool may_expire) {
  MergeWrite write;
  const auto type = draw_type(random, key);
  write.action = draw_action(random, type, may_expire);
  // Deletes let the writers of a key with several types race for the empty key.
  if (key.type == MergeType::kNone && random.chance(1, 6)) {
    write.action = MergeAction::kDelete;
  }
  if (write.action != MergeAction::kDelete && write.action != MergeAction::kRenewal) {
    write.element.first = type;
    write.element.second = draw_element_name(random, key, write);
  }
  write.expires = may_expire && random.chance(2, 3) &&
                  (write.action == MergeAction::kSet || write.action == MergeAction::kRenewal);
  const double value = key.add(std::move(write));
  auto args = write_command(random, key, value);
  key.writes.back().command = fmt::format("{} (#{})", fmt::join(args, " "), key.writes.size());
  if (!random.chance(1, 4)) {
    return args;
  }
  key.writes.back().command += " in a script";
  return as_script(random, key, args);
}

bool has_changed_nothing(const MergeWrite& write, const wire::Reply& reply) {
  return (write.action == MergeAction::kRenewal || write.action == MergeAction::kRemove) &&
         (reply.type == wire::Reply::Type::kNil ||
          (reply.type == wire::Reply::Type::kInteger && reply.integer == 0));
}

Caller::Args read_command(const MergeHistory& key, dynamo::ValueType type) {
  if (type == MergeType::kSortedSet) {
    return {"ZRANGE", key.name, "0", "-1", "WITHSCORES"};
  }
  return {type == MergeType::kHash  ? "HGETALL"
          : type == MergeType::kSet ? "SMEMBERS"
                                    : "GET",
          key.name};
}

ElementValues values_in(const wire::Reply& reply, dynamo::ValueType type) {
  const auto number = [](const wire::Reply& one) { return std::strtod(one.text.c_str(), nullptr); };
  ElementValues values;
  if (reply.type == wire::Reply::Type::kBulk) {
    values[{type, ""}] = number(reply);
  }
  const auto& elements = reply.elements;
  const std::size_t step = type == MergeType::kSet ? 1 : 2;
  for (std::size_t i = 0; i + step <= elements.size(); i += step) {
    values[{type, elements[i].text}] += step == 1 ? 1 : number(elements[i + 1]);
  }
  return values;
}

}  // namespace kvorum::sim
