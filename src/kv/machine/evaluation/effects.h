// The commands that only the leader runs, and the form in which the log carries their results.
#pragma once

#include <cstdint>
#include <optional>

#include "model/command.h"

namespace kvorum::kv {

// Op::kEffects. Its layout is that of a transaction without conditions.
struct Effects {
  ByteView commands = {};  // encoded, all replayable
  ByteView reply = {};     // recorded (kv/base/kept_reply.h)
  ByteView denials = {};   // for the ACL log of the node that was asked (Options::take_denials)
  std::uint64_t digest_before = 0;
  std::uint64_t digest_after = 0;
  bool tracks_deletions = false;  // it stands for an Op::kExecWatched
  bool is_version7 = false;       // it stands for a command with kVersion7

  Command command() const;
  // Of an Op::kEffects, also inside KV.ONCE.
  static std::optional<Effects> of(const Command& command);
};

// As encode(), but it yields while it copies a long command or moves a long `out`.
void encode_in_steps(const Command& command, Bytes& out);

// Whether the command, or one inside it, must be evaluated and may never be logged as it is.
bool needs_evaluation(const Command& command);
// Whether the command, or one inside it, runs a script.
bool holds_script(const Command& command);
// A key that the command, its script or its effects will probably use; only for prefetching.
ByteView likely_key(const Command& command);
// Whether a read can take long enough to need Machine::read_supervised().
bool may_take_long(const Command& read);

}  // namespace kvorum::kv
