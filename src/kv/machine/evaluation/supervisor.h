// What an evaluation or a long read needs from the node that runs it.
#pragma once

#include <optional>
#include <vector>

#include "base/error.h"
#include "kv/machine/machine.h"

namespace kvorum::kv {

class Supervisor {
 public:
  virtual ~Supervisor() = default;
  // Suspends the caller until some cold data is restored; the caller then looks again at what it
  // lacks. False: the work has to end without it.
  virtual bool fetch(const std::vector<ColdRow>& rows) = 0;
  // The time limit of scripts counts from here.
  virtual void begin_command() = 0;
  // The command has changed a key, which restarts the default time limit.
  virtual void on_key_changed() {}
  // A script's longest call does not count against the default time limit.
  virtual void set_in_call(bool /*in_call*/) {}
  // The EVAL or FCALL whose script starts, or null when it has ended.
  virtual void set_script(const Command* command) = 0;
  // The script is about to hold this much memory. May suspend it.
  virtual void hold_memory(std::size_t /*bytes*/) {}
  // Why the running script has to stop, if it has to.
  virtual std::optional<Error> script_interruption() const = 0;
  // Whether an evaluation should take no further command.
  virtual bool is_batch_over() const = 0;
  virtual void log(int level, ByteView message) = 0;
};

}  // namespace kvorum::kv
