// Options of writes that both the handlers and merging keyspaces interpret.
#pragma once

#include <cstddef>
#include <optional>

#include "base/time.h"
#include "model/clock_offset.h"
#include "model/command.h"

namespace kvorum::kv {

// Of ZADD, or of GEOADD, which knows only NX, XX and CH.
struct ScoreOptions {
  bool only_new = false, only_old = false, greater = false, less = false;
  bool changes = false;  // CH: count them, too
  bool adds = false;     // INCR
  std::size_t end = 1;   // the first argument after them

  bool is_conditional() const { return only_new || only_old || greater || less; }
};
ScoreOptions zadd_options(const Command& command);
ScoreOptions geoadd_options(const Command& command);

// Sets `deadline` if the command names one. False if it does not fit into 64 bits.
inline bool deadline_of(const Command& command, WallMs now, const ClockOffset& offset,
                        std::optional<WallMs>& deadline) {
  auto ms = command.number;
  if (command.has(kRelativeTtl)) {
    if (__builtin_add_overflow(now.value(), command.number, &ms)) {
      return false;
    }
  } else if (command.has(kAbsoluteTtl)) {
    ms = offset.to_log(WallMs(ms)).value();
  } else {
    return true;
  }
  deadline = WallMs(ms);
  return true;
}

// The same for commands whose TTL must be positive. That of EXPIRE may be negative.
inline bool lifetime_of(const Command& command, WallMs now, const ClockOffset& offset,
                        std::optional<WallMs>& deadline) {
  const bool named = command.has(kRelativeTtl) || command.has(kAbsoluteTtl);
  return (!named || command.number > 0) && deadline_of(command, now, offset, deadline);
}

}  // namespace kvorum::kv
