// Limits the cold chunks that a search with an early exit requests in one trial
// (kv/machine/trial.cc).
//
// A trial finds no match in cold chunks, so it would request the whole collection. Stopping at the
// first cold chunk would take one trial per chunk. Instead, each trial goes about four times as far
// as the previous one.
#pragma once

#include <cstddef>
#include <vector>

#include "kv/commands/call.h"

namespace kvorum::kv {

class ReadAhead {
 public:
  explicit ReadAhead(const CallStep& step)
      : missing_(step.scripts.missing),
        missing_before_(missing_ != nullptr ? missing_->size() : 0) {}

  // If so, the command's result is discarded and it runs again.
  bool saw_cold() const { return missing_ != nullptr && missing_->size() > missing_before_; }

  // Call once per element. `complete`: the search has enough matches.
  bool should_stop(bool complete) {
    if (saw_cold()) {
      return --elements_left_ == 0;
    }
    elements_left_ += 3;
    return complete;
  }

 private:
  const std::vector<ColdRow>* missing_;
  std::size_t missing_before_;
  std::size_t elements_left_ = 8;
};

}  // namespace kvorum::kv
