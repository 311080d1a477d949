#include "app/server/queued_log.h"

#include <fmt/format.h>
#include <poll.h>
#include <spdlog/details/os.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <chrono>
#include <climits>
#include <csignal>
#include <cstdio>
#include <thread>
#include <utility>

namespace kvorum::app {
namespace {

constexpr Duration kLogDrainTimeout = 1s;
constexpr std::size_t kActivityLogBytes = QueuedLog::kBufferBytes / 4 * 3;
// The rest of the buffer is for errors, which may be the last lines of the process.
constexpr std::size_t kOrdinaryLogBytes = QueuedLog::kBufferBytes / 16 * 15;
// By level, from trace to critical.
constexpr std::array kLogLevelColors{"\033[37m",   "\033[36m",   "\033[32m",
                                     "\033[1;33m", "\033[1;31m", "\033[1;41m"};

std::atomic<const std::atomic<bool>*> process_log_is_pending = nullptr;
std::atomic<int> erased_prompt_event = -1;

// A pipe that is writable accepts PIPE_BUF bytes without blocking.
bool log_output_has_room(int descriptor, std::size_t bytes) {
  pollfd writable{descriptor, POLLOUT, 0};
  return bytes <= PIPE_BUF && ::poll(&writable, 1, 0) == 1;
}

}  // namespace

void write_log_bytes(int descriptor, std::string_view bytes) {
  while (!bytes.empty()) {
    if (const auto written = ::write(descriptor, bytes.data(), bytes.size()); written > 0) {
      bytes.remove_prefix(static_cast<std::size_t>(written));
    } else if (errno == EAGAIN) {
      pollfd writable{descriptor, POLLOUT, 0};
      ::poll(&writable, 1, -1);
    } else if (errno != EINTR) {
      return;
    }
  }
}

std::shared_ptr<QueuedLog> QueuedLog::start(int descriptor) {
  auto log = std::make_shared<QueuedLog>();
  log->descriptor_ = descriptor;
  log->is_terminal_ = ::isatty(descriptor) == 1;
  log->queued_.reserve(kBufferBytes);
  sigset_t all;
  sigset_t before;
  ::sigfillset(&all);
  ::pthread_sigmask(SIG_SETMASK, &all, &before);  // the signals are for the event loop
  std::thread([log] { log->write_lines(); }).detach();
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
  return log;
}

std::shared_ptr<QueuedLog> QueuedLog::of_process() {
  static const auto kLog = [] {
    auto log = start(STDERR_FILENO);
    process_log_is_pending = &log->is_pending_;
    cookie_io_functions_t calls{};
    calls.write = [](void* cookie, const char* text, std::size_t size) {
      auto& self = *static_cast<QueuedLog*>(cookie);
      const std::lock_guard lock(self.mutex_);
      self.add({text, size}, kBufferBytes, true);
      return static_cast<ssize_t>(size);
    };
    if (auto* const stream = ::fopencookie(log.get(), "w", calls)) {
      std::setvbuf(stream, nullptr, _IOLBF, BUFSIZ);
      stderr = stream;  // glibc's standard streams are variables
    }
    return log;
  }();
  return kLog;
}

void QueuedLog::drain() {
  const auto* const is_pending = process_log_is_pending.load();
  const auto deadline = std::chrono::steady_clock::now() + kLogDrainTimeout;
  while (is_pending != nullptr && *is_pending && std::chrono::steady_clock::now() < deadline) {
    ::poll(nullptr, 0, 1);
  }
}

void QueuedLog::share_terminal(int prompt_was_erased) { erased_prompt_event = prompt_was_erased; }

void QueuedLog::sink_it_(const spdlog::details::log_msg& message) {
  spdlog::memory_buf_t formatted;
  formatter_->format(message, formatted);
  std::string line(formatted.data(), formatted.size());
  if (is_terminal_ && spdlog::details::os::is_color_terminal()) {
    line.insert(message.color_range_end, "\033[m");
    line.insert(message.color_range_start,
                kLogLevelColors.at(static_cast<std::size_t>(message.level)));
  }
  if (message.logger_name == kActivityLogger) {
    add(line, kActivityLogBytes, false);
  } else {
    add(line, message.level >= spdlog::level::err ? kBufferBytes : kOrdinaryLogBytes, true);
  }
}

// A line that is written at once also survives SIGKILL. A writable terminal can still block.
void QueuedLog::add(std::string_view text, std::size_t limit_bytes, bool may_write) {
  if (may_write && !is_pending_ && !is_terminal_ && log_output_has_room(descriptor_, text.size())) {
    const auto written = ::write(descriptor_, text.data(), text.size());
    text.remove_prefix(written > 0 ? static_cast<std::size_t>(written) : 0);
    if (text.empty()) {
      return;
    }
  }
  if (queued_.size() + text.size() <= limit_bytes) {
    queued_.append(text);
  } else {
    ++dropped_;
  }
  is_pending_ = true;
  changed_.notify_one();
}

void QueuedLog::write_lines() {
  std::string lines;
  lines.reserve(kBufferBytes);
  std::unique_lock lock(mutex_);
  while (true) {
    is_pending_ = !queued_.empty() || dropped_ > 0;
    changed_.wait(lock, [this] { return is_pending_.load(); });
    lines.clear();
    lines.swap(queued_);
    if (const auto dropped = std::exchange(dropped_, 0); dropped > 0) {
      const auto text =
          fmt::format("log lines dropped because the output is too slow: {}", dropped);
      sink_it_({"", spdlog::level::warn, text});
    }
    lock.unlock();
    const int prompt = is_terminal_ ? erased_prompt_event.load() : -1;
    write_log_bytes(descriptor_, prompt >= 0 ? kEraseLine : "");
    write_log_bytes(descriptor_, lines);
    if (prompt >= 0) {
      ::eventfd_write(prompt, 1);
    }
    lock.lock();
  }
}

}  // namespace kvorum::app
