#include "text/progress_line.h"

#include <fmt/format.h>

#include <chrono>
#include <condition_variable>
#include <cstdio>
#include <mutex>
#include <thread>
#include <utility>

#include "text/status_line.h"

namespace kvorum {

struct ProgressLine::State {
  static constexpr std::chrono::milliseconds kRedrawInterval{500};

  void redraw_until_done() {
    const auto start = std::chrono::steady_clock::now();
    std::unique_lock lock(mutex);
    while (!done_changed.wait_for(lock, kRedrawInterval, [this] { return done; })) {
      const auto elapsed = std::chrono::steady_clock::now() - start;
      line.draw(fmt::format("{}: {} s", text, elapsed / std::chrono::seconds(1)));
    }
  }

  std::mutex mutex;  // for `line`, `text` and `done`
  std::condition_variable done_changed;
  StatusLine line;
  std::string text;
  bool done = false;
  std::thread thread;
};

ProgressLine::ProgressLine(std::string text) : state_(std::make_unique<State>()) {
  state_->text = std::move(text);
  if (state_->line.is_terminal()) {
    std::fflush(stdout);
    state_->thread = std::thread([this] { state_->redraw_until_done(); });
  }
}

ProgressLine::~ProgressLine() {
  if (state_->thread.joinable()) {
    {
      const std::lock_guard lock(state_->mutex);
      state_->done = true;
    }
    state_->done_changed.notify_one();
    state_->thread.join();
  }
}

void ProgressLine::set_text(std::string text) {
  const std::lock_guard lock(state_->mutex);
  state_->text = std::move(text);
}

void ProgressLine::print(const std::string& line) {
  const std::lock_guard lock(state_->mutex);
  state_->line.print(line);
}

}  // namespace kvorum
