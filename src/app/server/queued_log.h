// A log sink that does not wait for its reader. A line is written at once if the output has room.
// Otherwise a thread writes it later, and lines that do not fit into its buffer are dropped and
// counted. Lines keep their order, because none is written at once while another is pending.
#pragma once

#include <spdlog/sinks/base_sink.h>

#include <atomic>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>

#include "base/time.h"

namespace kvorum::app {

// Gives up if the reader has gone, or the disk is full. Safe in a signal handler.
void write_log_bytes(int descriptor, std::string_view bytes);

class QueuedLog final : public spdlog::sinks::base_sink<std::mutex> {
 public:
  // One buffer is filled while the other is written.
  static constexpr std::size_t kBufferBytes = std::size_t{512} << 10;
  static constexpr std::size_t kMemoryBytes = 2 * kBufferBytes;
  // The lines of the logger with this name are always queued, and leave a quarter of the buffer to
  // all others.
  static constexpr const char* kActivityLogger = "activity";

  // The thread shares the sink, because it may be blocked when the process exits.
  static std::shared_ptr<QueuedLog> start(int descriptor);

  // The log on this process's standard error. From the first call on, it also takes what is printed
  // to `stderr`, such as a failed CHECK.
  static std::shared_ptr<QueuedLog> of_process();
  // Gives that log a second to write its pending lines. Safe in a signal handler.
  static void drain();

  static constexpr std::string_view kEraseLine = "\r\033[K";
  // From now on, a log on a terminal replaces the prompt there with its lines, and then signals
  // this eventfd, so that the prompt is drawn again. -1: there is no prompt any more.
  static void share_terminal(int prompt_was_erased);

 private:
  void sink_it_(const spdlog::details::log_msg& message) override;
  void flush_() override {}
  void add(std::string_view text, std::size_t limit_bytes, bool may_write);
  void write_lines();

  int descriptor_ = -1;
  bool is_terminal_ = false;
  std::condition_variable changed_;
  std::string queued_;
  std::uint64_t dropped_ = 0;
  std::atomic<bool> is_pending_ = false;  // the thread has work; changed only under the mutex
};

}  // namespace kvorum::app
