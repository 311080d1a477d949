#include "app/crash_report.h"

#include <cxxabi.h>
#include <dlfcn.h>
#include <link.h>
#include <poll.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <boost/core/demangle.hpp>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <exception>
#include <memory_resource>
#include <optional>
#include <stacktrace>
#include <system_error>

#include "app/common/version.h"
#include "app/server/queued_log.h"
#include "base/format.h"

namespace kvorum::app {
namespace {

constexpr int kCrashReportSeconds = 3;
constexpr std::size_t kMaxCrashFrames = 48;
constexpr std::size_t kHandlerFrames = 2;  // the handler, and the C library's return from it

std::array<struct sigaction, NSIG> earlier_crash_actions;
std::atomic<pid_t> crashed_thread = 0;
std::atomic<int> crash_signal = 0;

// Allocates nothing, because the heap may be damaged or locked.
template <class... Args>
void write_crash_line(fmt::format_string<Args...> text, Args&&... args) {
  std::array<char, 256> line{};
  char* end = fmt::format_to_n(line.data(), line.size() - 1, text, std::forward<Args>(args)...).out;
  *end++ = '\n';
  write_log_bytes(STDERR_FILENO, {line.data(), end});
}

// The report shows no register or faulting address, since these can hold a client's data.
void write_crash_report(int number, const std::pmr::stacktrace& stack) {
  std::array<char, 16> thread{};
  ::prctl(PR_GET_NAME, thread.data());
  write_crash_line("kvorum {} crashed with SIG{} in thread {} ({})", kVersion,
                   ::sigabbrev_np(number), ::gettid(),
                   ::gettid() == ::getpid() ? "main" : thread.data());
  for (int depth = 0; const auto& frame : stack) {
    const auto address = frame.native_handle();
    dl_find_object file{};
    // NOLINTNEXTLINE(performance-no-int-to-ptr)
    if (::_dl_find_object(reinterpret_cast<void*>(address), &file) == 0) {
      const auto& loaded = *file.dlfo_link_map;
      write_crash_line("  #{} {} {:#x}", depth, *loaded.l_name == '\0' ? "kvorum" : loaded.l_name,
                       address - loaded.l_addr);
    }
    ++depth;
  }
  // Names need the heap, so they come last.
  for (int depth = 0; const auto& frame : stack) {
    if (const auto name = frame.description(); !name.empty()) {
      write_crash_line("  #{} is in {}", depth, name);
    }
    ++depth;
  }
}

// The signal arrives again if the log's reader or a lock holds up the report.
std::optional<timer_t> limit_crash_report(int number) {
  sigevent event{};
  event.sigev_notify = SIGEV_SIGNAL;
  event.sigev_signo = number;
  const itimerspec delay{.it_interval = {}, .it_value = {kCrashReportSeconds, 0}};
  timer_t timer{};
  if (::timer_create(CLOCK_MONOTONIC, &event, &timer) != 0) {
    return std::nullopt;
  }
  ::timer_settime(timer, 0, &delay, nullptr);
  return timer;
}

void on_crash(int number, siginfo_t* info, void*) {
  if (pid_t first = 0; crashed_thread.compare_exchange_strong(first, ::gettid())) {
    crash_signal = number;
    const auto timer = limit_crash_report(number);
    std::array<std::stacktrace_entry, 2 * kMaxCrashFrames> room;
    std::pmr::monotonic_buffer_resource memory(room.data(), sizeof room);
    const auto stack = std::pmr::stacktrace::current(kHandlerFrames, kMaxCrashFrames, &memory);
    QueuedLog::drain();
    write_crash_report(number, stack);
    if (timer) {
      ::timer_delete(*timer);  // its signal would interrupt a sanitizer's report
    }
  } else {
    if (first != ::gettid() && info->si_code != SI_TIMER) {
      ::poll(nullptr, 0, kCrashReportSeconds * 1000);  // another thread is writing its report
    }
    std::signal(crash_signal, SIG_DFL);
    std::raise(crash_signal);
  }
  // A fault happens again after the return, and then meets the default action or a sanitizer's.
  ::sigaction(number, &earlier_crash_actions[static_cast<std::size_t>(number)], nullptr);
  // A breakpoint, a forbidden system call and a signal from a process do not happen again.
  if (number == SIGTRAP || number == SIGSYS || info->si_code <= 0) {
    std::raise(number);
  }
}

// The default handler prints what(), which can quote a client's data.
[[noreturn]] void abort_after_exception() {
  if (const auto* const type = abi::__cxa_current_exception_type()) {
    auto text = boost::core::demangle(type->name());
    try {
      throw;
    } catch (const std::system_error& error) {
      text += ": " + error.code().message();
    } catch (...) {  // only the type is safe to show
    }
    std::fprintf(stderr, "uncaught exception: %s\n", text.c_str());
  }
  std::abort();
}

}  // namespace

void report_crashes() {
  static std::array<char, 256 << 10> handler_stack;
  const stack_t stack{
      .ss_sp = handler_stack.data(), .ss_flags = 0, .ss_size = handler_stack.size()};
  ::sigaltstack(&stack, nullptr);
  struct sigaction action{};
  action.sa_sigaction = on_crash;
  action.sa_flags = SA_SIGINFO | SA_ONSTACK | SA_NODEFER;
  for (const int number : {SIGABRT, SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS}) {
    ::sigaction(number, &action, &earlier_crash_actions[static_cast<std::size_t>(number)]);
  }
  std::set_terminate(abort_after_exception);
}

}  // namespace kvorum::app
