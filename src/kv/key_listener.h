// Hears what committed entries do to the keys. Trials and evaluations report nothing.
#pragma once

#include <cstdint>

#include "base/bytes.h"
#include "model/command.h"

namespace kvorum::kv {

class Table;

// The flags of the setting notify-keyspace-events (kv/notifications.h).
using EventClasses = std::uint16_t;
enum EventClass : EventClasses {
  kGenericEvents = 1 << 0,
  kStringEvents = 1 << 1,
  kListEvents = 1 << 2,
  kSetEvents = 1 << 3,
  kHashEvents = 1 << 4,
  kZsetEvents = 1 << 5,
  kExpiredEvents = 1 << 6,
  kEvictedEvents = 1 << 7,
  kStreamEvents = 1 << 8,
  kNewKeyEvents = 1 << 10,
  kKeyspaceChannel = 1 << 11,
  kEventChannel = 1 << 12,
  kMissEvents = 1 << 13,
};

struct KeyEvent {
  EventClass type;
  ByteView name;
  ByteView key;  // valid until the end of the command
};

// It is called in the middle of a command, so it may neither use the state machine nor write to a
// connection.
class KeyListener {
 public:
  virtual ~KeyListener() = default;
  // The key was written, deleted or has expired; possibly several times for one command.
  virtual void on_key_changed(ByteView key) = 0;
  virtual void on_flush() = 0;
  // Around each write, also inside transactions. These two may look up keys in the table.
  virtual void before_write(const Command&, const Table&) {}
  virtual void after_write(const Command&, const Table&) {}
  // A keyspace notification that WriteEvents cannot derive.
  virtual void on_event(const KeyEvent&) {}
  virtual void on_publish(ByteView /*channel*/, ByteView /*payload*/, bool /*sharded*/) {}
};

}  // namespace kvorum::kv
