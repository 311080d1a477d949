#include "node/base/runtime.h"

#include <iterator>

#include "model/command.h"

namespace kvorum::node {

Runtime::Runtime(const Options& options, Now now)
    : options_(options),
      now_(now),
      started_(now.mono),
      client_id_(client_of(options.self, options.incarnation, options.boot)),
      random_(options.seed ^ client_id_.value()) {}

void Runtime::resume_yielded() {
  woken_.insert(woken_.end(), yielded_.begin(), yielded_.end());
  yielded_.clear();
}

void Runtime::drain(Output& out) {
  std::move(log_.begin(), log_.end(), std::back_inserter(out.log));
  log_.clear();
  out.fatal = fatal_;
  out.wake_at = std::exchange(continues_, false) || !yielded_.empty() ? now_.mono : timers_.next();
  ++iteration_;
}

}  // namespace kvorum::node
