// Spreads the work for blocked readers over iterations of the event loop, because one write or one
// timeout can end the waits of thousands. The costs are estimates, as in base/work.h.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>

#include "node/base/runtime.h"
#include "node/features/blocking/messages.h"

namespace kvorum::node {

class ReaderSlices {
 public:
  // Of one iteration: for inspections, and as much for replies.
  static constexpr std::int64_t kSliceNs = 2'000'000;
  static constexpr std::int64_t kInspectionNs = 5'000;
  static constexpr std::int64_t kEntryNs = 100;     // that a watch skips
  static constexpr std::int64_t kReplyNs = 20'000;  // mostly its system call
  static constexpr std::int64_t kReplyByteNs = 8;   // as JSON

  explicit ReaderSlices(Runtime& runtime) : runtime_(runtime) {}

  // Whether this iteration has time for another reader. If not, the next one follows at once.
  bool begin_inspection();
  void on_skipped(std::size_t entries);

  // For a reader that has finished waiting.
  void add_reply(WaiterId id) { replies_.push_back(id); }
  // The oldest of those, if this iteration has time for it. If not, the next one follows at once.
  std::optional<WaiterId> next_reply();
  void on_reply(std::size_t bytes);

 private:
  // It can be overdrawn, and later iterations pay for that: a long reply is written in parts.
  struct Credit {
    bool is_left(std::uint64_t iteration);

    std::int64_t ns = kSliceNs;
    std::uint64_t as_of = 0;  // an iteration
  };

  Runtime& runtime_;
  Credit for_inspections_;
  Credit for_replies_;
  std::deque<WaiterId> replies_;
};

}  // namespace kvorum::node
