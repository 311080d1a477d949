// Hears what committed entries do to the keys. Trials and evaluations report nothing.
#pragma once

#include "base/bytes.h"

namespace kvorum::kv {

// It is called in the middle of a command, so it may neither use the state machine nor write to a
// connection.
class KeyListener {
 public:
  virtual ~KeyListener() = default;
  // The key was written, deleted or has expired; possibly several times for one command.
  virtual void on_key_changed(ByteView key) = 0;
  virtual void on_flush() = 0;
};

}  // namespace kvorum::kv
