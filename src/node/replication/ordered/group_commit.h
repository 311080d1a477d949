// Lets the partitions of a keyspace start their runs in the same iteration, so that the runs share
// messages and syncs (docs/internals/architecture.md, Event loop). Such runs form a round.
#pragma once

#include <cstdint>
#include <optional>

#include "base/time.h"

namespace kvorum::node {

class GroupCommit {
 public:
  // The outboxes count their commands here.
  std::uint64_t* submitted() { return &submitted_; }

  // A partition has started a run. If that `is_awaited`, the next round waits for a call of
  // on_finished() with this time as `started`.
  void on_started(Instant now, bool is_awaited);
  // A partition has applied all its runs, and has answered `commands` with the last of them.
  void on_finished(std::optional<Instant> started, std::uint64_t commands, Duration took,
                   Instant now);
  // The last submitted command is a consequence of an earlier round, as a blocked client's pop is
  // of a push. If the clients came back during the previous one, it waits briefly to share their
  // run.
  void on_follow_up();
  // When a partition whose runs usually take that long may start one.
  Instant next_start(Instant now, Duration usual) const;

 private:
  Instant started_ = Instant::min();  // of the last round
  std::size_t unfinished_ = 0;        // its awaited partitions
  std::uint64_t submitted_ = 0;
  std::uint64_t submitted_at_start_ = 0;
  std::uint64_t expected_ = 0;  // `submitted_` once the answered clients have come back
  Instant expected_until_ = Instant::min();
  std::optional<std::uint64_t> last_follow_up_;  // `submitted_` after it, until its round is done
  bool clients_return_ = false;
};

}  // namespace kvorum::node
