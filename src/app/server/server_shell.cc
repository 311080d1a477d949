#include "app/server/server_shell.h"

#include <editline/readline.h>
#include <fmt/format.h>
#include <poll.h>
#include <spdlog/spdlog.h>
#include <sys/eventfd.h>
#include <termios.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cwchar>
#include <thread>

#include "app/cli/cli_shell.h"
#include "app/server/queued_log.h"

namespace kvorum::app {
namespace {

constexpr std::size_t kIncompleteCharacter = static_cast<std::size_t>(-2);
constexpr std::size_t kInvalidCharacter = static_cast<std::size_t>(-1);

// Readable after the log has overwritten the prompt. libedit's callback takes no context.
int prompt_was_erased = -1;

termios modes_without_prompt;
std::atomic<bool> was_suspended = false;

// Ctrl-Z. Some shells keep the modes that a stopped job has left.
void suspend_without_prompt(int /*signal*/) {
  const int interrupted_errno = errno;
  if (ServerShell::has_terminal()) {
    ::tcsetattr(STDIN_FILENO, TCSANOW, &modes_without_prompt);
  }
  struct sigaction stop{};
  stop.sa_handler = SIG_DFL;
  struct sigaction own{};
  ::sigaction(SIGTSTP, &stop, &own);
  ::raise(SIGTSTP);
  ::sigaction(SIGTSTP, &own, nullptr);
  was_suspended = true;
  ::eventfd_write(prompt_was_erased, 1);
  errno = interrupted_errno;
}

// False after a hangup, so that the next read ends the input.
bool is_background_job() {
  const pid_t foreground = ::tcgetpgrp(STDIN_FILENO);
  return foreground > 0 && foreground != ::getpgrp();
}

// No signal announces that a running job has returned to the foreground.
void resume_prompt(const termios& modes) {
  QueuedLog::share_terminal(-1);
  while (is_background_job()) {
    std::this_thread::sleep_for(200ms);
  }
  ::tcsetattr(STDIN_FILENO, TCSANOW, &modes);
  QueuedLog::share_terminal(prompt_was_erased);
  ::eventfd_write(prompt_was_erased, 1);
}

void await_terminal_input() {
  static const termios modes_of_prompt = [] {
    termios modes{};
    ::tcgetattr(STDIN_FILENO, &modes);
    return modes;
  }();
  while (true) {
    std::array<pollfd, 2> events{{{STDIN_FILENO, POLLIN, 0}, {prompt_was_erased, POLLIN, 0}}};
    ::poll(events.data(), events.size(), -1);
    if (was_suspended.exchange(false) || is_background_job()) {
      resume_prompt(modes_of_prompt);
      continue;
    }
    if (eventfd_t count = 0; ::eventfd_read(prompt_was_erased, &count) == 0) {
      fmt::print("{}", QueuedLog::kEraseLine);
      rl_forced_update_display();
    }
    if (events[0].revents != 0) {
      return;
    }
  }
}

// libedit takes the result for a wide character, and -1 for the end of the input.
int read_terminal_character(std::FILE* /*in*/) {
  std::mbstate_t state{};
  while (true) {
    await_terminal_input();
    char byte = 0;
    if (::read(STDIN_FILENO, &byte, 1) != 1) {
      return -1;
    }
    wchar_t character = 0;
    const auto length = std::mbrtowc(&character, &byte, 1, &state);
    if (length == kInvalidCharacter) {
      state = {};
    } else if (length != kIncompleteCharacter) {
      return static_cast<int>(character);
    }
  }
}

void run_server_shell(const CliOptions& options) {
  rl_catch_signals = 0;  // they are for the event loop
  rl_getc_function = read_terminal_character;
  CliSession session(options, stdout, stdout);
  QueuedLog::share_terminal(prompt_was_erased);
  const auto end = run_shell(session);
  QueuedLog::share_terminal(-1);
  if (end == ShellEnd::kExit) {
    ::kill(::getpid(), SIGTERM);
  } else {
    fmt::print("\n");
    spdlog::info("the input has ended; the server runs until Ctrl-C");
  }
}

}  // namespace

bool ServerShell::has_terminal() {
  return ::isatty(STDOUT_FILENO) == 1 && ::tcgetpgrp(STDIN_FILENO) == ::getpgrp();
}

ServerShell::ServerShell(const client::Endpoint& server, Duration request_timeout) {
  ::tcgetattr(STDIN_FILENO, &modes_without_prompt);
  prompt_was_erased = ::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  struct sigaction suspend{};
  suspend.sa_handler = suspend_without_prompt;
  suspend.sa_flags = SA_NODEFER | SA_RESTART;
  ::sigaction(SIGTSTP, &suspend, nullptr);
  CliOptions options;
  options.endpoints = {server};
  options.wait_longer_than(request_timeout);
  options.client_name = kClientName;
  options.terminal = options.tables = true;
  options.colour = std::getenv("NO_COLOR") == nullptr;
  sigset_t all;
  sigset_t before;
  ::sigfillset(&all);
  ::pthread_sigmask(SIG_SETMASK, &all, &before);
  std::thread(run_server_shell, options).detach();
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

ServerShell::~ServerShell() {
  QueuedLog::share_terminal(-1);
  if (has_terminal()) {
    fmt::print("{}", QueuedLog::kEraseLine);
    std::fflush(stdout);
    ::tcsetattr(STDIN_FILENO, TCSANOW, &modes_without_prompt);
  }
}

}  // namespace kvorum::app
