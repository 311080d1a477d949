#include "kv/notifications.h"

#include <algorithm>
#include <utility>

#include "base/ascii.h"
#include "kv/number.h"
#include "kv/storage/table.h"
#include "model/keys.h"

namespace kvorum::kv {
namespace {

// By bit of EventClass. `A` stands for the first ten.
constexpr ByteView kEventLetters = "g$lshzxetdnKEm";
constexpr EventClasses kAllEvents = kNewKeyEvents - 1;

struct EventRule {
  enum Effect : std::uint8_t {
    kModifies,   // "del" follows if nothing is left
    kStores,     // an empty result causes only "del"
    kRecreates,  // the same, and the key always counts as new
  };
  Call call;
  EventClass type;
  ByteView name = {};  // by default that of the command
  Effect effect = kModifies;
};

constexpr EventRule kEventRules[] = {
    {Call::copy, kGenericEvents, "copy_to", EventRule::kRecreates},
    {Call::restore, kGenericEvents, {}, EventRule::kRecreates},
    {Call::setbit, kStringEvents},
    {Call::bitfield, kStringEvents, "setbit"},
    {Call::bitop, kStringEvents, "set", EventRule::kStores},
    {Call::pfadd, kStringEvents},
    {Call::pfmerge, kStringEvents, "pfadd"},
    {Call::hmset, kHashEvents, "hset"},
    {Call::hsetnx, kHashEvents, "hset"},
    {Call::blpop, kListEvents, "lpop"},
    {Call::brpop, kListEvents, "rpop"},
    {Call::bzpopmin, kZsetEvents, "zpopmin"},
    {Call::bzpopmax, kZsetEvents, "zpopmax"},
    {Call::lpushx, kListEvents, "lpush"},
    {Call::rpushx, kListEvents, "rpush"},
    {Call::sort, kListEvents, "sortstore", EventRule::kStores},
    {Call::sinterstore, kSetEvents, {}, EventRule::kStores},
    {Call::sunionstore, kSetEvents, {}, EventRule::kStores},
    {Call::sdiffstore, kSetEvents, {}, EventRule::kStores},
    {Call::zincrby, kZsetEvents, "zincr"},
    {Call::zrangestore, kZsetEvents, {}, EventRule::kStores},
    {Call::zunionstore, kZsetEvents, {}, EventRule::kStores},
    {Call::zinterstore, kZsetEvents, {}, EventRule::kStores},
    {Call::zdiffstore, kZsetEvents, {}, EventRule::kStores},
    {Call::geoadd, kZsetEvents, "zadd"},
    {Call::geosearchstore, kZsetEvents, {}, EventRule::kStores},
};

// For the commands without a rule.
constexpr std::pair<cmd::Group, EventClass> kGroupEvents[] = {{cmd::Group::kHash, kHashEvents},
                                                              {cmd::Group::kList, kListEvents},
                                                              {cmd::Group::kSet, kSetEvents},
                                                              {cmd::Group::kZset, kZsetEvents}};

std::optional<EventRule> event_rule(const Command& command) {
  const auto call = static_cast<Call>(command.number);
  if (call >= Call::hexpire && call <= Call::hsetex) {
    return std::nullopt;  // these report their own events
  }
  for (const auto& rule : kEventRules) {
    if (rule.call == call) {
      return rule;
    }
  }
  for (const auto& [group, type] : kGroupEvents) {
    if (group == cmd::spec_of(command).group) {
      return EventRule{call, type};
    }
  }
  return std::nullopt;
}

// The command has succeeded, so its arguments are valid.
ByteView default_event_name(const Command& command) {
  const auto& args = command.args;
  const auto pops_from = [&](ByteView end) {
    std::size_t keys = 0;
    each_key(command, [&](ByteView) { ++keys; });
    return same_word(args[(cmd::spec_of(command).has(cmd::kBlocking) ? 2 : 1) + keys], end);
  };
  switch (static_cast<Call>(command.number)) {
    case Call::hset:
      return command.has(kFloatResult) ? "hincrbyfloat" : "hset";
    case Call::lmpop:
    case Call::blmpop:
      return pops_from("LEFT") ? "lpop" : "rpop";
    case Call::zmpop:
    case Call::bzmpop:
      return pops_from("MIN") ? "zpopmin" : "zpopmax";
    case Call::zadd:
      for (std::size_t i = 1; !parse_double(args[i]); ++i) {
        if (same_word(args[i], "INCR")) {
          return "zincr";
        }
      }
      return "zadd";
    default:
      return cmd::spec_of(command).name;
  }
}

}  // namespace

Result<EventClasses> parse_event_classes(ByteView text) {
  unsigned classes = 0;
  for (const char letter : text) {
    const auto bit = kEventLetters.find(letter);
    if (letter != 'A' && bit == ByteView::npos) {
      return fail(ErrorCode::kGeneric, "Invalid event class character. Use 'Ag$lshzxeKEtmdn'.");
    }
    classes |= letter == 'A' ? kAllEvents : 1U << bit;
  }
  return static_cast<EventClasses>(classes);
}

Bytes event_classes_text(EventClasses classes) {
  const bool all = (classes & kAllEvents) == kAllEvents;
  Bytes text = all ? "A" : "";
  for (auto bit = all ? kEventLetters.find('n') : 0; bit < kEventLetters.size(); ++bit) {
    if ((classes >> bit & 1) != 0) {
      text += kEventLetters[bit];
    }
  }
  return text;
}

WriteEvents::WriteEvents(const Command& command, const Table& table, EventClasses classes) {
  if ((classes & kNewKeyEvents) == 0) {
    return;
  }
  const auto check = [&](ByteView key) {
    if (table.find(key) == nullptr) {
      absent_.insert(key);
    }
  };
  if (finds_keys(command)) {  // the destination of SORT
    std::for_each(command.args.begin(), command.args.end(), check);
  } else {
    each_key(command, check);
  }
}

std::vector<KeyEvent> WriteEvents::finish(const Command& command, const Table& table) {
  if (command.op != Op::kMSet && command.op != Op::kMSetNx) {
    changed_.erase(std::unique(changed_.begin(), changed_.end()), changed_.end());
  }
  if (!changed_.empty() && !add_for_move(command, table)) {
    for (const auto& key : changed_) {
      command.op == Op::kCall ? add_for_call(command, key, table) : add_for_op(command, key, table);
    }
  }
  for (const auto& event : reported_) {
    add(event.type, event.name, event.key);
  }
  return std::move(events_);
}

void WriteEvents::add(EventClass type, ByteView name, ByteView key) {
  if (absent_.erase(key) > 0) {
    events_.push_back({kNewKeyEvents, "new", key});
  }
  events_.push_back({type, name, key});
}

void WriteEvents::add_if_deleted(ByteView key, const Table& table) {
  if (table.find(key) == nullptr) {
    events_.push_back({kGenericEvents, "del", key});
  }
}

void WriteEvents::add_for_op(const Command& command, ByteView key, const Table& table) {
  if (command.op == Op::kDel && command.has(kEvicts)) {
    return add(kEvictedEvents, "evicted", key);
  }
  if (table.find(key) == nullptr) {
    return add_if_deleted(key, table);
  }
  const bool sets_ttl = command.has(kRelativeTtl) || command.has(kAbsoluteTtl);
  switch (command.op) {
    case Op::kAppend:
      return add(kStringEvents, "append", key);
    case Op::kSetRange:
      return add(kStringEvents, "setrange", key);
    case Op::kIncrBy:
      return add(kStringEvents, "incrby", key);
    case Op::kIncrByFloat:
      return add(kStringEvents, "incrbyfloat", key);
    case Op::kStore:
      return add_for_call({.op = Op::kCall, .number = command.number2, .args = {}}, key, table);
    case Op::kExpire:
    case Op::kPersist:
    case Op::kGetEx:
      return add(kGenericEvents, sets_ttl ? "expire" : "persist", key);
    default:
      add(kStringEvents, command.has(kFloatResult) ? "incrbyfloat" : "set", key);
      if (sets_ttl) {
        add(kGenericEvents, "expire", key);
      }
  }
}

void WriteEvents::add_for_call(const Command& command, ByteView key, const Table& table) {
  const auto rule = event_rule(command);
  if (!rule) {
    return;
  }
  if (rule->effect == EventRule::kRecreates) {
    absent_.insert(key);
  }
  if (rule->effect == EventRule::kModifies || table.find(key) != nullptr) {
    add(rule->type, rule->name.empty() ? default_event_name(command) : rule->name, key);
  }
  add_if_deleted(key, table);
}

bool WriteEvents::add_for_move(const Command& command, const Table& table) {
  if (command.op != Op::kCall) {
    return false;
  }
  const auto& args = command.args;
  const auto call = static_cast<Call>(command.number);
  const bool names_ends = call == Call::lmove || call == Call::blmove;
  switch (call) {
    case Call::rename:
    case Call::renamenx:
      events_ = {{kNewKeyEvents, "new", args[1]},
                 {kGenericEvents, "rename_from", args[0]},
                 {kGenericEvents, "rename_to", args[1]}};
      return true;
    case Call::lmove:
    case Call::blmove:
    case Call::rpoplpush:
    case Call::brpoplpush:
      add(kListEvents, names_ends && same_word(args[3], "RIGHT") ? "rpush" : "lpush", args[1]);
      add(kListEvents, names_ends && same_word(args[2], "LEFT") ? "lpop" : "rpop", args[0]);
      add_if_deleted(args[0], table);
      return true;
    case Call::smove:
      add(kSetEvents, "srem", args[0]);
      add_if_deleted(args[0], table);
      if (std::find(changed_.begin(), changed_.end(), args[1]) != changed_.end()) {
        add(kSetEvents, "sadd", args[1]);
      }
      return true;
    default:
      return false;
  }
}

}  // namespace kvorum::kv
