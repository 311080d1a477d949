#include "app/server/queued_log.h"

#include <fmt/format.h>
#include <poll.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <string_view>
#include <thread>
#include <utility>

namespace kvorum::app {
namespace {

// Gives up if the reader has gone, or the disk is full.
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

}  // namespace

std::shared_ptr<QueuedLog> QueuedLog::start(int descriptor) {
  auto log = std::make_shared<QueuedLog>();
  log->queued_.reserve(kBufferBytes);
  sigset_t all;
  sigset_t before;
  ::sigfillset(&all);
  ::pthread_sigmask(SIG_SETMASK, &all, &before);  // the signals are for the event loop
  std::thread([log, descriptor] { log->write_lines(descriptor); }).detach();
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
  return log;
}

bool QueuedLog::stop(Duration timeout) {
  std::unique_lock lock(mutex_);
  is_stopping_ = true;
  changed_.notify_all();
  return changed_.wait_for(lock, timeout, [this] { return has_stopped_; });
}

void QueuedLog::sink_it_(const spdlog::details::log_msg& message) {
  spdlog::memory_buf_t line;
  formatter_->format(message, line);
  const bool is_activity = message.logger_name == kActivityLogger;
  if (queued_.size() + line.size() <= (is_activity ? kBufferBytes / 4 * 3 : kBufferBytes)) {
    queued_.append(line.data(), line.size());
  } else {
    ++dropped_;
  }
  changed_.notify_all();
}

void QueuedLog::write_lines(int descriptor) {
  std::string lines;
  lines.reserve(kBufferBytes);
  std::unique_lock lock(mutex_);
  while (true) {
    changed_.wait(lock, [this] { return !queued_.empty() || dropped_ > 0 || is_stopping_; });
    if (queued_.empty() && dropped_ == 0) {
      break;
    }
    lines.clear();
    lines.swap(queued_);
    if (const auto dropped = std::exchange(dropped_, 0); dropped > 0) {
      const auto text =
          fmt::format("log lines dropped because the output is too slow: {}", dropped);
      sink_it_({"", spdlog::level::warn, text});
    }
    lock.unlock();
    write_log_bytes(descriptor, lines);
    lock.lock();
  }
  has_stopped_ = true;
  changed_.notify_all();
}

}  // namespace kvorum::app
