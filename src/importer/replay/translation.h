// Turns a command of the replication stream into commands that kvorum has. The source replicates
// only commands that took effect, so their conditions are dropped.
#pragma once

#include <cstdint>
#include <functional>
#include <span>

#include "base/bytes.h"

namespace kvorum::app::importer {

struct Translation {
  // Redis 6 replicates TTLs as durations, which count from this time.
  std::int64_t now_ms = 0;
  // Returns the deadline to write.
  std::function<std::int64_t(std::int64_t deadline_ms, bool of_field)> map_deadline;
  std::function<void(std::span<const ByteView>)> emit;
};

// A command that needs no translation, or has none, is emitted as it is.
void translate(std::span<const ByteView> command, const Translation& translation);

}  // namespace kvorum::app::importer
