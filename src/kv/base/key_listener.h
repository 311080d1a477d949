// Hears what committed entries do to the keys. Trials and evaluations report nothing.
#pragma once

#include "base/bytes.h"
#include "model/command.h"
#include "model/event_class.h"

namespace kvorum::kv {

class Table;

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
