// The input and the result of Machine::evaluate().
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/time.h"

namespace kvorum::kv {

// A reply with a size between these two goes to its node in a message, unless KV.ONCE has to keep
// it. Any other one goes into the log, where it can span a series.
inline constexpr std::size_t kMaxLoggedReplyBytes = std::size_t{256} << 10;
inline constexpr std::size_t kMaxSentReplyBytes = std::size_t{8} << 20;

struct EvaluationBatch {
  std::vector<SharedBytes> runs;  // one encoded run each (model/command.h)
  Index first_index;              // of the entries that the results will be
  WallMs stamp;                   // of all of them
  // A longer result may take several indexes, so it is the last one.
  std::size_t max_entry_bytes = SIZE_MAX;
};

struct EvaluatedRun {
  struct LongReply {
    std::uint64_t seq = 0;
    Bytes recorded;
  };

  Bytes payload;         // of the next entry; empty if all its commands are applied already
  bool complete = true;  // false: the batch ended inside the run, so it must be evaluated again
  std::vector<LongReply> long_replies;
};

}  // namespace kvorum::kv
