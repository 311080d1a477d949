// The time limit of one command's scripts. Options::script_timeout is a hard limit. Without it, the
// default limit restarts whenever the command changes a key, up to Options::script_total_timeout.
// The longest call since then does not count, because a script first has to read its whole backlog,
// perhaps from disk.
#pragma once

#include <optional>

#include "base/error.h"
#include "base/time.h"
#include "node/base/options.h"

namespace kvorum::node {

class ScriptTimer {
 public:
  explicit ScriptTimer(Instant now = {}) : started_(now), changed_(now) {}

  Instant started() const { return started_; }
  // Leaves out a time in which the command could not run. It must not be in a script's call.
  void postpone(Duration time) {
    started_ += time;
    changed_ += time;
  }
  void on_key_changed(Instant now);
  void set_in_call(bool in_call, Instant now);
  void set_in_script(bool in_script, Instant now);
  // The time spent in the command's scripts since it began, or since the last reset.
  Duration script_time(Instant now) const;
  void reset_script_time(Instant now);
  // How long the command may run in all, as far as is known now.
  Duration limit(const Options& options, Instant now) const;
  // The error for a script that has run out of time.
  std::optional<Error> check(const Options& options, Instant now) const;

 private:
  Duration longest_call(Instant now) const;
  // What is added to the default limit.
  Duration extension(Instant now) const { return changed_ - started_ + longest_call(now); }

  Instant started_;
  Instant changed_;
  std::optional<Instant> call_started_;
  Duration longest_call_{};  // of those that have ended
  std::optional<Instant> script_started_;
  Duration earlier_scripts_{};
};

}  // namespace kvorum::node
