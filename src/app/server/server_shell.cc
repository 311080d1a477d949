#include "app/server/server_shell.h"

#include <editline/readline.h>
#include <fmt/format.h>
#include <poll.h>
#include <spdlog/spdlog.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <array>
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

void await_terminal_input() {
  while (true) {
    std::array<pollfd, 2> events{{{STDIN_FILENO, POLLIN, 0}, {prompt_was_erased, POLLIN, 0}}};
    ::poll(events.data(), events.size(), -1);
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
  prompt_was_erased = ::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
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
  ::tcgetattr(STDIN_FILENO, &modes_);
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
    ::tcsetattr(STDIN_FILENO, TCSANOW, &modes_);
  }
}

}  // namespace kvorum::app
