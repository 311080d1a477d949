// A log sink that never blocks its callers. A thread writes the lines, and those that do not fit
// into its buffer are dropped and counted.
#pragma once

#include <spdlog/sinks/base_sink.h>

#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>

#include "base/time.h"

namespace kvorum::app {

class QueuedLog final : public spdlog::sinks::base_sink<std::mutex> {
 public:
  // One buffer is filled while the other is written.
  static constexpr std::size_t kBufferBytes = std::size_t{512} << 10;
  static constexpr std::size_t kMemoryBytes = 2 * kBufferBytes;
  // The lines of the logger with this name leave a quarter of the buffer to all others.
  static constexpr const char* kActivityLogger = "activity";

  // The thread shares the sink, because it may be blocked when the process exits.
  static std::shared_ptr<QueuedLog> start(int descriptor);

  // Ends the thread once all lines are written. Returns whether that happened in time.
  bool stop(Duration timeout);

 private:
  void sink_it_(const spdlog::details::log_msg& message) override;
  void flush_() override {}
  void write_lines(int descriptor);

  std::condition_variable changed_;
  std::string queued_;
  std::uint64_t dropped_ = 0;
  bool is_stopping_ = false;
  bool has_stopped_ = false;
};

}  // namespace kvorum::app
