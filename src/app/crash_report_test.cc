#include "app/crash_report.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <pthread.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <csignal>
#include <stdexcept>
#include <string>
#include <system_error>
#include <thread>

#include "app/common/version.h"
#include "base/check.h"
#include "base/fiber.h"
#include "base/sanitized.h"

namespace kvorum::app::crash_report_test {

using testing::AllOf;
using testing::ContainsRegex;
using testing::HasSubstr;
using testing::KilledBySignal;
using testing::Not;

[[gnu::noinline]] void write_to_protected_page() {
  *static_cast<volatile char*>(::mmap(nullptr, 1, PROT_NONE, MAP_PRIVATE | MAP_ANON, -1, 0)) = 1;
}

[[gnu::noinline]] unsigned recurse(unsigned depth) {
  const volatile unsigned next = depth + 1;
  return next == 0 ? 0 : recurse(next) + next;
}

[[gnu::noinline]] void throw_error() { throw std::runtime_error("secret"); }

// The kernel reports a breakpoint in this way, and execution would continue behind it.
[[gnu::noinline]] void hit_breakpoint() {
  siginfo_t info{};
  info.si_signo = SIGTRAP;
  info.si_code = TRAP_BRKPT;
  ::syscall(SYS_rt_tgsigqueueinfo, ::getpid(), ::gettid(), SIGTRAP, &info);
}

auto report_of(const std::string& signal, const std::string& thread, const std::string& function) {
  return AllOf(ContainsRegex(fmt::format("kvorum {} crashed with {} in thread [0-9]+ \\({}\\)\n",
                                         kVersion, signal, thread)),
               ContainsRegex("#[0-9]+ kvorum 0x[0-9a-f]+\n"),
               ContainsRegex("#[0-9]+ is in [^\n]*" + function), Not(HasSubstr("secret")));
}

class CrashReportDeathTest : public testing::Test {
 protected:
  void SetUp() override { GTEST_FLAG_SET(death_test_style, "threadsafe"); }

  // A sanitizer reports the fault next, and exits.
  static bool is_segfault(int status) { return kSanitized || KilledBySignal(SIGSEGV)(status); }

  // In a thread, because GoogleTest catches the exceptions of its own.
  static void crash_in_thread(void (*crash)()) {
    report_crashes();
    std::thread([crash] {
      ::pthread_setname_np(::pthread_self(), "worker");
      crash();
    }).join();
  }
};

TEST_F(CrashReportDeathTest, AFaultNamesItsThreadAndFunction) {
  EXPECT_EXIT(crash_in_thread(write_to_protected_page), is_segfault,
              report_of("SIGSEGV", "worker", "write_to_protected_page"));
}

TEST_F(CrashReportDeathTest, AnOverflowOfAFibersStackIsReported) {
  EXPECT_EXIT((report_crashes(), Fiber().start([] { recurse(0); })), is_segfault,
              report_of("SIGSEGV", "main", "recurse"));
}

TEST_F(CrashReportDeathTest, ASignalFromAProcessStillEndsIt) {
  EXPECT_EXIT((report_crashes(), std::raise(SIGABRT)), KilledBySignal(SIGABRT),
              report_of("SIGABRT", "main", "TestBody"));
}

TEST_F(CrashReportDeathTest, ExecutionDoesNotContinueBehindABreakpoint) {
  EXPECT_EXIT((report_crashes(), hit_breakpoint()), KilledBySignal(SIGTRAP),
              report_of("SIGTRAP", "main", "hit_breakpoint"));
}

TEST_F(CrashReportDeathTest, AFailedCheckShowsOnlyTheLengthsOfStrings) {
  const std::string value = "secret";
  EXPECT_EXIT(
      (report_crashes(), CHECK_EQ(value, std::string_view("key"))), KilledBySignal(SIGABRT),
      AllOf(HasSubstr("6 bytes against 3 bytes"), report_of("SIGABRT", "main", "TestBody")));
}

TEST_F(CrashReportDeathTest, AnExceptionShowsItsTypeAndOriginButNotItsText) {
  EXPECT_EXIT(crash_in_thread(throw_error), KilledBySignal(SIGABRT),
              AllOf(HasSubstr("uncaught exception: std::runtime_error\n"),
                    report_of("SIGABRT", "worker", "throw_error")));
  EXPECT_EXIT(
      crash_in_thread([] { throw std::system_error(EMFILE, std::system_category(), "secret"); }),
      KilledBySignal(SIGABRT),
      AllOf(HasSubstr("std::system_error: Too many open files\n"), Not(HasSubstr("secret"))));
}

}  // namespace kvorum::app::crash_report_test
