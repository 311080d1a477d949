// Keyspace notifications: the classes of events, and the events that each write causes.
#pragma once

#include <cstdint>
#include <set>
#include <vector>

#include "base/error.h"
#include "kv/base/key_listener.h"
#include "model/command.h"
#include "model/commands/behavior.h"

namespace kvorum::kv {

inline constexpr EventClasses kWriteEvents = kGenericEvents | kStringEvents | kListEvents |
                                             kSetEvents | kHashEvents | kZsetEvents |
                                             kEvictedEvents | kStreamEvents | kNewKeyEvents;

// The letters of the setting notify-keyspace-events.
Result<EventClasses> parse_event_classes(ByteView text);
Bytes event_classes_text(EventClasses classes);

// Derives the events of one write from its row and the keys that it changed. A command whose
// events do not follow from these reports them itself, with notify().
class WriteEvents {
 public:
  // Before the command runs.
  WriteEvents(const Command& command, const Table& table, EventClasses classes);
  void on_key_changed(ByteView key) { changed_.emplace_back(key); }
  void on_event(const KeyEvent& event) { reported_.push_back(event); }
  // In the order of Redis. The events borrow from this object and from the command.
  std::vector<KeyEvent> finish(const Command& command, const Table& table);

 private:
  void add(EventClass type, ByteView name, ByteView key);
  void add_if_deleted(ByteView key, const Table& table);
  // False: the key no longer exists, and "del" was added instead.
  bool add_unless_deleted(EventClass type, ByteView name, ByteView key, const Table& table);
  void add_for_key(const Command& command, const cmd::Events& rule, ByteView key,
                   const Table& table);
  // Returns false if the command does not move anything between two keys.
  bool add_for_move(const Command& command, const cmd::Events& rule, const Table& table);

  std::set<ByteView> absent_;  // before the command; only filled for kNewKeyEvents
  std::vector<Bytes> changed_;
  std::vector<KeyEvent> reported_;
  std::vector<KeyEvent> events_;
};

}  // namespace kvorum::kv
