#include "kv/commands/notifications.h"

#include <algorithm>
#include <utility>

#include "base/ascii.h"
#include "kv/base/number.h"
#include "kv/storage/table.h"
#include "model/keys.h"

namespace kvorum::kv {
namespace {

// By bit of EventClass. `A` stands for the first ten.
constexpr ByteView kEventLetters = "g$lshzxetdnKEm";
constexpr EventClasses kAllEvents = kNewKeyEvents - 1;

using EventKind = cmd::Events::Kind;

// The effect kStore has the events of the call that it replaces.
const cmd::Events& event_rule(const Command& command) {
  const auto& spec =
      command.op == Op::kStore ? cmd::spec_of_call(command.number2) : cmd::spec_of(command);
  return spec.behavior.events;
}

// In these two the command has succeeded, so its arguments are valid.
bool pops_from(const Command& command, ByteView end) {
  std::size_t keys = 0;
  each_key(command, [&](ByteView) { ++keys; });
  return same_word(command.args[(may_block(command) ? 2 : 1) + keys], end);
}

bool increments_score(const Command& command) {
  for (std::size_t i = 1; !parse_double(command.args[i]); ++i) {
    if (same_word(command.args[i], "INCR")) {
      return true;
    }
  }
  return false;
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
  const auto& rule = event_rule(command);
  if (!changed_.empty() && !add_for_move(command, rule, table)) {
    for (const auto& key : changed_) {
      add_for_key(command, rule, key, table);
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

bool WriteEvents::add_unless_deleted(EventClass type, ByteView name, ByteView key,
                                     const Table& table) {
  if (table.find(key) == nullptr) {
    events_.push_back({kGenericEvents, "del", key});
    return false;
  }
  add(type, name, key);
  return true;
}

void WriteEvents::add_for_key(const Command& command, const cmd::Events& rule, ByteView key,
                              const Table& table) {
  const auto modified = [&](ByteView name) {
    add(rule.type, name, key);
    add_if_deleted(key, table);
  };
  const auto stored = [&](ByteView name) {
    return add_unless_deleted(rule.type, name, key, table);
  };
  const bool sets_ttl = command.has(kRelativeTtl) || command.has(kAbsoluteTtl);
  switch (rule.kind) {
    case EventKind::kModifies:
      return modified(rule.name);
    case EventKind::kStores:
      return void(stored(rule.name));
    case EventKind::kRecreates:
      absent_.insert(key);
      return void(stored(rule.name));
    case EventKind::kSetsString:
      if (stored(command.has(kFloatResult) ? "incrbyfloat" : "set") && sets_ttl) {
        add(kGenericEvents, "expire", key);
      }
      return;
    case EventKind::kSetsFields:
      return modified(command.has(kFloatResult) ? "hincrbyfloat" : "hset");
    case EventKind::kSetsScores:
      return modified(increments_score(command) ? "zincr" : "zadd");
    case EventKind::kChangesTtl:
      return void(stored(sets_ttl ? "expire" : "persist"));
    case EventKind::kDeletes:
      return command.has(kEvicts) ? add(kEvictedEvents, "evicted", key)
                                  : add_if_deleted(key, table);
    case EventKind::kPopsLeftOrRight:
      return modified(pops_from(command, "LEFT") ? "lpop" : "rpop");
    case EventKind::kPopsMinOrMax:
      return modified(pops_from(command, "MIN") ? "zpopmin" : "zpopmax");
    case EventKind::kNone:
    case EventKind::kRenames:  // these three are left to add_for_move()
    case EventKind::kMovesElement:
    case EventKind::kMovesMember:
      return;
  }
}

bool WriteEvents::add_for_move(const Command& command, const cmd::Events& rule,
                               const Table& table) {
  const auto& args = command.args;
  const bool names_ends = given_args(command) > 3;  // LMOVE does, RPOPLPUSH does not
  switch (rule.kind) {
    case EventKind::kRenames:
      events_ = {{kNewKeyEvents, "new", args[1]},
                 {kGenericEvents, "rename_from", args[0]},
                 {kGenericEvents, "rename_to", args[1]}};
      return true;
    case EventKind::kMovesElement:
      add(kListEvents, names_ends && same_word(args[3], "RIGHT") ? "rpush" : "lpush", args[1]);
      add(kListEvents, names_ends && same_word(args[2], "LEFT") ? "lpop" : "rpop", args[0]);
      add_if_deleted(args[0], table);
      return true;
    case EventKind::kMovesMember:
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
