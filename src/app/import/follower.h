// Applies the source's writes until the cutover, which the operator starts with a signal.
#pragma once

#include <cstdint>

#include "app/import/replayer.h"
#include "app/import/stream_spool.h"
#include "wire/resp.h"

namespace kvorum::app::importer {

class Follower {
 public:
  Follower(StreamSpool& spool, Replayer& replayer, Target& target, Console& console);

  // Returns once the target has all writes that the source had executed at the signal.
  Result<void> follow(const SourceServer& server);
  // Afterwards: how many more writes have arrived. Deletions do not count, because the source
  // sends one for each key that expires.
  std::uint64_t count_late_writes();

 private:
  Result<void> apply_next();

  StreamSpool& spool_;
  Replayer& replayer_;
  Target& target_;
  Console& console_;
  wire::RequestParser parser_;
  std::uint64_t applied_offset_;
};

}  // namespace kvorum::app::importer
