// Searches the histories of test_timeline.h for violations of the promises about expiry: all short
// ones on two replicas, and random long ones on three.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <string>
#include <utility>

#include "base/prng.h"
#include "base/test_size.h"
#include "dynamo/merge/test_timeline.h"

namespace kvorum::dynamo::lifetimes_model_test {
namespace {

using test::Steps;
using test::Timeline;
using Shown = std::optional<Timeline::Shown>;
// Whether the healed key may show this at that step.
using Promise = std::function<bool(const Timeline& timeline, const Shown& shown, int step)>;

const Timeline::Options kLargeSkew{.skew_ms = {2'100, -1'900, 0}};
const std::uint64_t kRandomHistories = test_size(300, 30'000);

// One server that runs the effects in time order. They must not include increments.
Shown single_server(const Timeline& timeline, int step, bool only_lengthens) {
  Timeline::Shown key{0, 0};
  for (const Timeline::Effect& effect : timeline.effects()) {
    if (effect.command != "expire") {
      key = effect.wanted.value_or(Timeline::Shown{0, 0});
    } else if (effect.step < key.end) {
      key.end = std::max(only_lengthens ? key.end : 0, effect.wanted->end);
    }
  }
  return step < key.end ? Shown(key) : std::nullopt;
}

bool is_like_single_server(const Timeline& timeline, const Shown& shown, int step) {
  return shown == single_server(timeline, step, false);
}

bool revives_nothing(const Timeline& timeline, const Shown& shown, int step) {
  const Shown most = single_server(timeline, step, true);
  return !shown || (most && shown->value == most->value && shown->end <= most->end);
}

// The increments whose window is open. That of `count` gets its end from the next effect.
std::int64_t open_increments(const Timeline& timeline, int step) {
  const auto& effects = timeline.effects();
  std::int64_t count = 0;
  for (std::size_t i = 0; i < effects.size(); ++i) {
    const bool has_next = i + 1 < effects.size() && effects[i + 1].step == effects[i].step;
    count += effects[i].command == "incr" && step < effects[has_next ? i + 1 : i].wanted->end;
  }
  return count;
}

bool counts_open_windows(const Timeline& timeline, const Shown& shown, int step) {
  return (shown ? shown->value : 0) == open_increments(timeline, step);
}

bool counts_no_ended_window(const Timeline& timeline, const Shown& shown, int step) {
  return !shown ||
         (shown->value <= open_increments(timeline, step) && shown->end != Timeline::kForever);
}

// Unless a write has left the key without a TTL on its own replica.
bool keeps_a_ttl(const Timeline& timeline, const Shown& shown, int) {
  const auto is_persistent = [](const Timeline::Effect& effect) {
    return effect.wanted && effect.wanted->end == Timeline::kForever;
  };
  return !shown || shown->end != Timeline::kForever ||
         (std::ranges::any_of(timeline.effects(), is_persistent) &&
          timeline.effects().back().command != "expire");
}

bool acts_locally_like_redis(const Timeline& timeline, const Shown&, int) {
  return std::ranges::all_of(timeline.effects(), [](const Timeline::Effect& effect) {
    return effect.shown == effect.wanted;
  });
}

// Empty if the promise holds, and garbage collection has made no difference.
std::string violation_in(const Steps& steps, const Timeline::Options& options,
                         const Promise& promise) {
  const Timeline timeline(options, steps);
  const auto uncollected =
      std::ranges::count(steps, "gc") > 0
          ? std::optional<Timeline>(std::in_place, options, timeline.uncollected_steps())
          : std::nullopt;
  std::string why = timeline.failure();
  for (int later = 0; later <= 4 && why.empty(); later += 2) {
    const Shown shown = timeline.healed(later);
    if (!promise(timeline, shown, timeline.now() + later)) {
      why = fmt::format("{} at step {}", test::to_text(shown), timeline.now() + later);
    } else if (uncollected && uncollected->healed(later) != shown) {
      why = fmt::format("{} after garbage collection, and {} without", test::to_text(shown),
                        test::to_text(uncollected->healed(later)));
    }
  }
  return why.empty() ? why : fmt::format("{}: {}", fmt::join(steps, ", "), why);
}

Steps steps_at(const std::string& replicas, const std::string& commands) {
  Steps steps = {"-", "gc"};
  for (const char replica : replicas) {
    for (const std::string& command : test::steps_of(commands)) {
      steps.push_back(fmt::format("{} {}", replica, command));
    }
  }
  return steps;
}

// Returns the first history that breaks the promise, or nothing.
std::string search(const std::string& commands, const Promise& promise,
                   const Timeline::Options& options = {}) {
  const Steps of_two = steps_at("ab", commands);
  std::string found;
  const std::function<void(Steps)> extend = [&](Steps steps) {
    if (std::ssize(steps) == test_size(2, 4)) {
      found = violation_in(steps, options, promise);
      return;
    }
    steps.emplace_back();
    for (auto step = of_two.begin(); step != of_two.end() && found.empty(); ++step) {
      steps.back() = *step;
      extend(steps);
    }
  };
  extend({});
  Steps of_three = steps_at("abc", commands);
  of_three.insert(of_three.end(), {"a > b", "a > c", "b > a", "b > c", "c > a", "c > b", "gc",
                                   "b crash", "c crash"});
  for (std::uint64_t seed = 1; seed <= kRandomHistories && found.empty(); ++seed) {
    Prng prng(seed);
    Steps steps(5 + prng.below(16));
    std::ranges::generate(steps, [&] { return of_three[prng.below(of_three.size())]; });
    found = violation_in(steps, options, promise);
  }
  return found;
}

TEST(LifetimesModel, SetAndDelActAsOnASingleServer) {
  EXPECT_EQ(search("set, setex 2, setex 7, setnx 4, del", is_like_single_server), "");
}

TEST(LifetimesModel, SessionsWithOneTtlActAsOnASingleServer) {
  EXPECT_EQ(search("setex 4, expire 4, expire 4, del", is_like_single_server), "");
}

TEST(LifetimesModel, NoValueOutlivesASingleServerWhoseExpireOnlyLengthens) {
  EXPECT_EQ(search("set, setex 2, setex 7, expire 2, expire 7, persist, del", revives_nothing), "");
}

TEST(LifetimesModel, LimitersCountExactlyTheOpenWindows) {
  EXPECT_EQ(search("hit 3, hit 6, count 4", counts_open_windows), "");
}

TEST(LifetimesModel, NoEndedWindowCountsDespiteResets) {
  EXPECT_EQ(search("hit 3, count 6, del", counts_no_ended_window), "");
}

TEST(LifetimesModel, NoKeyLosesItsTtl) {
  EXPECT_EQ(search("incr, hit 3, count 5, expire 2, setex 6, keepttl, del", keeps_a_ttl), "");
}

constexpr const char* kStringCommands =
    "set, setex 3, setnx 5, keepttl, del, expire 2, expire 6, persist, incr, hit 4";

TEST(LifetimesModel, EachWriteActsLocallyLikeRedis) {
  EXPECT_EQ(search(kStringCommands, acts_locally_like_redis), "");
}

TEST(LifetimesModel, EachWriteActsLocallyLikeRedisWhateverTheClocksSay) {
  EXPECT_EQ(search(kStringCommands, acts_locally_like_redis, kLargeSkew), "");
}

// Like any write, a collection passes on a fast clock's timestamp.
TEST(LifetimesModel, ACollectionCanReorderWritesWithinTheClockSkew) {
  const auto healed = [](const char* step) {
    const Steps steps = {"c del", step, "a > c", "c set", "-", "b del"};
    return test::to_text(Timeline(kLargeSkew, steps).healed());
  };
  EXPECT_EQ(healed("sync"), "-");
  EXPECT_EQ(healed("gc"), "400");
  EXPECT_EQ(healed("tick"), "400");
}

TEST(LifetimesModel, StringsMixWithSketchesAndCollections) {
  EXPECT_EQ(search("setex 3, incr, pfadd, sadd, del, expire 2, expire 6", acts_locally_like_redis),
            "");
}

TEST(LifetimesModel, AnExpiredMemberCountsNeitherBeforeNorAfterAWrite) {
  const std::string merged = "a sadd, a expire 2, -, c sadd, c > a";
  for (const auto& [write, wanted] :
       {std::pair("-", "1"), {"a expire 2", "1 until 8"}, {"a sadd", "2"}}) {
    const Steps steps = test::steps_of(merged + ", " + write);
    EXPECT_EQ(violation_in(steps, {}, acts_locally_like_redis), "");
    EXPECT_EQ(test::to_text(Timeline({}, steps).healed()), wanted) << write;
  }
}

TEST(LifetimesModel, EntriesOfEarlierReleasesMixWithLifetimes) {
  for (const auto* stored : {&test::kCounterWithTtl, &test::kConcurrentValues,
                             &test::kCounterAfterExpiry, &test::kMixedWrites}) {
    EXPECT_EQ(search("setex 3, keepttl, del, expire 2, expire 6, incr, hit 4",
                     acts_locally_like_redis, {stored}),
              "");
  }
}

TEST(LifetimesModel, EachIncrementOfAnEarlierReleaseCountsOnceThroughFolding) {
  const auto counts_all = [](const Timeline& timeline, const Shown& shown, int) {
    return shown && shown->value == 4 + std::ssize(timeline.effects());
  };
  EXPECT_EQ(search("incr, incr", counts_all, {&test::kCounterOfThree}), "");
}

}  // namespace
}  // namespace kvorum::dynamo::lifetimes_model_test
