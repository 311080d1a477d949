// Jepsen's workloads from their files to their verdicts, and against brute force.
#include "check/workload/workload.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <functional>
#include <set>

#include "base/prng.h"
#include "check/input/load.h"
#include "check/judge.h"

namespace kvorum::check::workload_test {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

// "ok: detail", "violation: sentence", "unknown: detail", or the error.
std::string checked(const char* name, const std::string& text, LoadOptions options = {}) {
  const auto model = parse_model(name).value();
  options.workload = workload_of(model.kind);
  const auto history = load_text(text, "h", options);
  if (!history) {
    return history.error().detail;
  }
  const auto verdict = judge_recording(*history, model, {});
  return fmt::format("{}: {}{}", to_string(verdict.answer), verdict.sentence, verdict.detail);
}

// An invocation and its completion.
std::string call(const char* f, const std::string& value, const char* type = "ok") {
  return fmt::format(
      "{{:process 0 :type :invoke :f :{0} :value {1}}}\n"
      "{{:process 0 :type :{2} :f :{0} :value {3}}}\n",
      f, std::string_view(f) == "read" ? "nil" : value, type, value);
}

TEST(Workloads, Bank) {
  const auto begin = call("read", "{0 10, 1 0}") + call("transfer", "{:from 0 :to 1 :amount 3}");
  EXPECT_EQ(checked("bank", begin + call("read", "[7 3]")),
            "ok: reads: 2, each with a total of 10");
  EXPECT_THAT(checked("bank", begin + call("read", "{0 7, 1 0}")),
              StartsWith("violation: 1 of 2 reads have a wrong total: the balances in T2 add up "
                         "to 7, but the most frequent total is 10"));
  EXPECT_THAT(checked("bank", begin + call("read", "{0 -1, 1 11}")), HasSubstr("negative"));
  EXPECT_THAT(checked("bank", begin + call("read", "{0 nil, 1 10}")), HasSubstr("no balance"));
  EXPECT_THAT(checked("bank", begin, {.initial = {{"0", "12"}}}),
              HasSubstr("but the initial balances add up to 12"));
  EXPECT_THAT(checked("bank", call("transfer", "{:from 0 :to 1 :amount 3}")),
              StartsWith("unknown"));
}

TEST(Workloads, CounterAndSetTakeIndependentKeys) {
  EXPECT_THAT(
      checked("counter", call("add", "[:a 2]") + call("add", "[:b 5]") + call("read", "[:a 2]")),
      StartsWith("ok"));
  EXPECT_THAT(checked("counter", call("add", "2") + call("add", "5", "info") + call("read", "1")),
              HasSubstr("but the increments allow only 2 to 7"));
  const auto adds = call("add", "[0 1]") + call("add", "[1 2]");
  EXPECT_THAT(checked("set", adds + call("read", "[0 #{1}]") + call("read", "[1 [2]]")),
              StartsWith("ok"));
  EXPECT_THAT(checked("set", adds + call("read", "#{[0 1] [1 2]}")), StartsWith("ok"));
  EXPECT_THAT(checked("set", adds + call("read", "[0 #{1}]")), StartsWith("unknown"));
}

TEST(Workloads, CounterChecksTheResultsOfIncrements) {
  const auto incr = [](int result, int start) {
    return fmt::format(R"({{"client":0,"op":"incr","key":"x","value":{},"ok":true,)"
                       R"("start_ns":{},"end_ns":{}}})",
                       result, start, start + 1) +
           '\n';
  };
  EXPECT_THAT(checked("counter", incr(1, 0) + incr(2, 5)), StartsWith("ok"));
  EXPECT_THAT(checked("counter", incr(1, 0) + incr(1, 5)), StartsWith("violation"));
}

TEST(Workloads, CounterNeedsARead) {
  const auto add = call("add", "1");
  EXPECT_EQ(checked("counter", add + call("read", "nil", "fail") + call("read", "nil", "info")),
            "unknown: nothing to check: no read of a counter succeeded");
  EXPECT_THAT(checked("counter", add + call("read", "1")), StartsWith("ok"));
}

TEST(Workloads, SetNeedsAReadAfterAnAdd) {
  EXPECT_THAT(checked("set", call("read", "[]") + call("add", "1")), StartsWith("unknown"));
}

TEST(Workloads, SetFullChecksEveryRead) {
  const auto stale = call("add", "1") + call("read", "[]") + call("read", "[1]");
  EXPECT_EQ(checked("set-full", stale), "ok: elements: 1, none lost, 1 stale in some read");
  const auto vanished = call("add", "1", "info") + call("read", "[1]") + call("read", "[]");
  EXPECT_THAT(checked("set", vanished), StartsWith("ok"));
  EXPECT_THAT(checked("set-full", vanished), StartsWith("violation: 1 of 1 elements are lost"));
  EXPECT_THAT(checked("set-full", call("add", "1") + call("read", "[1 1]")), HasSubstr("1 twice"));
}

TEST(Workloads, AnotherWorkloadIsRefusedWithItsLine) {
  const auto add = call("add", "1");
  EXPECT_EQ(checked("bank", add), "h:1: the bank workload has no operation :add");
  EXPECT_EQ(checked("mutex", call("read", "1")), "h:1: the mutex workload has no operation :read");
  EXPECT_EQ(checked("serializable", add),
            "h:1: unknown operation :add; try --model counter, set or set-full");
  EXPECT_EQ(checked("counter", add + call("read", "[1]")),
            "h:4: a read of a counter returns a whole number, not [1]");
  EXPECT_EQ(checked("set", add + call("read", "1")),
            "h:4: a read of a set returns a collection, not 1");
  EXPECT_EQ(checked("counter", call("add", "1.5")),
            "h:1: the amount must be a whole number, not 1.5");
  EXPECT_THAT(checked("bank", call("transfer", "3")), StartsWith("h:1: a transfer is"));
  EXPECT_THAT(checked("long-fork", call("txn", "[[:w 0 1]]") + call("txn", "[[:w 0 2]]")),
              testing::AllOf(StartsWith("h:3: "), HasSubstr("each key is written once")));
  EXPECT_THAT(
      checked("counter", R"({"client":0,"op":"put","key":"x","value":1,"ok":null,"start_ns":0})"),
      StartsWith("h:1: 'put x = 1' is not part of the counter workload"));
}

TEST(JepsenForms, WithEqualTimesTheOrderOfEventsDecides) {
  const auto event = [](int process, const char* type, const char* f, const char* value) {
    return fmt::format("{{:time 7 :process {} :type :{} :f :{} :value {}}}\n", process, type, f,
                       value);
  };
  const auto write = event(0, "invoke", "write", "4");
  const auto written = event(0, "ok", "write", "4");
  const auto read = event(1, "invoke", "read", "nil");
  const auto nothing = event(1, "ok", "read", "nil");
  EXPECT_THAT(checked("linearizable", write + written + read + nothing), StartsWith("violation"));
  EXPECT_THAT(checked("linearizable", write + read + written + nothing), StartsWith("ok"));
}

TEST(JepsenForms, ProcessesAndInvocationsMayBeLeftOut) {
  const std::string write = "{:type :ok :value [[:w :x 1]]}\n";
  const std::string read = "{:type :ok :value [[:r :x nil]]}\n";
  const std::string invoke = "{:type :invoke :value [[:w :x 1]]}\n";
  EXPECT_THAT(checked("serializable", write + read), StartsWith("ok"));
  EXPECT_THAT(checked("strict-serializable", write + read), StartsWith("violation"));
  EXPECT_THAT(checked("strict-serializable",
                      "{:process 0 " + write.substr(1) + "{:process 1 " + read.substr(1)),
              StartsWith("ok"));  // the read may have begun first
  EXPECT_EQ(checked("serializable", invoke + invoke),
            "h:2: operations overlap, so they need the field 'process'");
  EXPECT_EQ(checked("serializable", read + invoke),
            "h:1: process 0 completes an operation that it never invoked");
}

// --- Brute force ---------------------------------------------------------------------------------

struct Call {
  const char* f = "read";
  int number = 0;  // what the oracle needs of the value
  std::string value = "nil";
  std::string_view type = "ok";
  int start = 0;
  int end = 0;

  bool is_read() const { return std::string_view(f) == "read"; }
  bool precedes(const Call& other) const { return type == "ok" && end < other.start; }
  bool may_precede(const Call& other) const { return type != "fail" && start < other.end; }
};
using Calls = std::vector<Call>;

std::string edn_text(const Calls& calls) {
  std::string text;
  for (const auto& one : calls) {
    for (const bool invoke : {true, false}) {
      text +=
          fmt::format("{{:process {} :type :{} :f :{} :value {} :time {}}}\n", &one - calls.data(),
                      invoke ? "invoke" : one.type, one.f, one.value, invoke ? one.start : one.end);
    }
  }
  return text;
}

// `fill` sets the operation and the value of each of five calls. The last one is always ok.
template <class Fill, class Allows>
void expect_agreement(const char* model, Fill fill, Allows allows) {
  constexpr int kCases = 1500;
  Prng prng(3);
  int violations = 0;
  for (int i = 0; i < kCases; ++i) {
    const auto below = [&prng](std::uint64_t n) { return static_cast<int>(prng.below(n)); };
    Calls calls(5);
    for (int at = 0; at < 5; ++at) {
      auto& one = calls[static_cast<std::size_t>(at)];
      fill(one, at, below);
      one.start = 4 * at;
      one.end = one.start + 1 + 2 * below(4);
      const bool sure = one.is_read() || at == 4;
      one.type = sure || below(3) != 0 ? "ok" : below(2) == 0 ? "info" : "fail";
    }
    const bool allowed = allows(calls);
    const bool only_adds =
        std::ranges::all_of(calls, [](const Call& one) { return one.f == std::string("add"); });
    const auto* expected = only_adds ? "unknown" : allowed ? "ok" : "violation";
    ASSERT_THAT(checked(model, edn_text(calls)), StartsWith(expected)) << edn_text(calls);
    violations += allowed ? 0 : 1;
  }
  EXPECT_GT(violations, kCases / 10);
  EXPECT_LT(violations, kCases * 9 / 10);
}

// The sums of every set of adds that the read can have seen.
std::set<int> visible_sums(const Calls& calls, const Call& read, bool stale = false) {
  std::set<int> sums = {0};
  for (const auto& add : calls) {
    if (add.is_read() || !add.may_precede(read)) {
      continue;
    }
    auto more = add.precedes(read) && !stale ? std::set<int>() : sums;
    for (const auto sum : sums) {
      more.insert(sum + add.number);
    }
    sums = more;
  }
  return sums;
}

TEST(WorkloadsRandom, CounterAgreesWithBruteForce) {
  const auto fill = [](Call& one, int, auto below) {
    one.f = below(3) == 0 ? "read" : "add";
    one.number = below(4) - 1;
    one.value = fmt::to_string(one.number);
  };
  expect_agreement("counter", fill, [](const Calls& calls) {
    return std::ranges::all_of(calls, [&calls](const Call& read) {
      const auto sums = visible_sums(calls, read);
      return !read.is_read() || (*sums.begin() <= read.number && read.number <= *sums.rbegin());
    });
  });
}

// The numbers are sets of bits.
void fill_set_call(Call& one, int at, const std::function<int(std::uint64_t)>& below) {
  one.f = at < 3 ? "add" : "read";
  one.number = at < 3 ? 1 << at : below(8) | below(8);
  std::string elements;
  for (int bit = 0; bit < 3; ++bit) {
    elements += (one.number >> bit & 1) != 0 ? fmt::format(" {}", bit) : "";
  }
  one.value = at < 3 ? elements : "#{" + elements + "}";
}

TEST(WorkloadsRandom, SetsAgreeWithBruteForce) {
  const auto last_is_complete = [](const Calls& calls) {
    return visible_sums(calls, calls[4]).contains(calls[4].number);
  };
  expect_agreement("set", fill_set_call, last_is_complete);
  expect_agreement("set-full", fill_set_call, [&](const Calls& calls) {
    return last_is_complete(calls) &&
           visible_sums(calls, calls[3], true).contains(calls[3].number) &&
           (!calls[3].precedes(calls[4]) || (calls[3].number & ~calls[4].number) == 0);
  });
}

TEST(WorkloadsRandom, BankAgreesWithBruteForce) {
  const auto fill = [](Call& one, int, auto below) {
    const int first = below(12) == 0 ? -1 : below(4);
    const int second = 3 - first + (below(8) == 0 ? 1 : 0);
    one.number = first * 10 + second;
    one.value = fmt::format("{{0 {} 1 {}}}", first, second);
  };
  // All reads are reachable by transfers from one state.
  expect_agreement("bank", fill, [](const Calls& calls) {
    return std::ranges::any_of(std::array{3, 4}, [&calls](int total) {
      std::set<int> states;
      for (int first = 0; first <= total; ++first) {
        states.insert(first * 10 + total - first);
      }
      return std::ranges::all_of(calls,
                                 [&](const Call& read) { return states.contains(read.number); });
    });
  });
}

TEST(WorkloadsRandom, LongForkAgreesWithBruteForce) {
  const auto fill = [](Call& one, int, auto below) {
    one.number = below(2) == 0 ? below(8) : (1 << below(4)) - 1;
    one.value = "[";
    for (int key = 0; key < 3; ++key) {
      one.value += fmt::format("[:r {} {}]", key, (one.number >> key & 1) != 0 ? "1" : "nil");
    }
    one.value += "]";
  };
  // Each read is a prefix of one order of the three writes.
  expect_agreement("long-fork", fill, [](const Calls& calls) {
    std::array order = {1, 2, 4};
    bool found = false;
    do {
      const std::set<int> prefixes = {0, order[0], order[0] + order[1], 7};
      found = std::ranges::all_of(calls,
                                  [&](const Call& read) { return prefixes.contains(read.number); });
    } while (!found && std::next_permutation(order.begin(), order.end()));
    return found;
  });
}

bool locks_in_some_order(const Calls& rest, bool held) {
  if (std::ranges::none_of(rest, [](const Call& one) { return one.type == "ok"; })) {
    return true;
  }
  for (std::size_t i = 0; i < rest.size(); ++i) {
    auto others = rest;
    others.erase(others.begin() + static_cast<std::ptrdiff_t>(i));
    if (rest[i].type != "fail" && (rest[i].number == 1) != held &&
        std::ranges::none_of(others, [&](const Call& one) { return one.precedes(rest[i]); }) &&
        locks_in_some_order(others, !held)) {
      return true;
    }
  }
  return false;
}

TEST(WorkloadsRandom, MutexAgreesWithBruteForce) {
  const auto fill = [](Call& one, int at, auto below) {
    one.number = (at + (below(5) == 0 ? 0 : 1)) % 2;
    one.f = one.number == 1 ? "acquire" : "release";
  };
  expect_agreement("mutex", fill,
                   [](const Calls& calls) { return locks_in_some_order(calls, false); });
}

}  // namespace
}  // namespace kvorum::check::workload_test
