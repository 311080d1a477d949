// Searches the states of test_model.h: all of them for a few writes, and random ones for many.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <array>
#include <deque>
#include <string>
#include <unordered_set>
#include <utility>
#include <vector>

#include "base/prng.h"
#include "base/test_size.h"
#include "dynamo/merge/test_commands.h"
#include "dynamo/merge/test_model.h"

namespace kvorum::dynamo::model_test {
namespace {

using test::Model;
using Scripts = std::array<std::vector<std::string>, Model::kReplicas>;

const std::vector<std::string> kCommands = {"incr 1", "set 10",     "del",       "sadd a",
                                            "srem a", "expire 200", "expire 50", "hincr f 1"};

bool run(Model& model, std::size_t at, const std::string& step) {
  if (step.starts_with("at ")) {
    return model.advance(at, WallMs(std::stoll(step.substr(3))));
  }
  return step == "crash"     ? model.crash(at, false)
         : step == "lose"    ? model.crash(at, true)
         : step == "collect" ? model.collect(at)
         : step == "drop"    ? model.drop(at)
                             : model.write(at, step);
}

void exchange_all(Model& model) {
  for (const auto& [at, from] : {std::pair(0, 1), {0, 2}, {1, 0}, {2, 0}}) {
    model.merge(at, from);
  }
}

// Runs the setup, with each step everywhere before the next. Then tries every interleaving of the
// replicas' scripts with all merges and deltas. Returns the number of states.
std::size_t explore(const Scripts& setup, const Scripts& scripts) {
  struct Node {
    Model model;
    std::array<std::uint8_t, Model::kReplicas> done = {};
  };
  std::deque<Node> open(1);
  for (std::size_t at = 0; at < Model::kReplicas; ++at) {
    for (const std::string& step : setup[at]) {
      EXPECT_TRUE(run(open.front().model, at, step)) << step;
      exchange_all(open.front().model);
    }
  }
  const std::size_t first_write = open.front().model.writes();
  std::unordered_set<std::uint64_t> visited;
  std::string failure;
  bool completes = false;
  const auto attempt = [&](const auto& step) {
    Node next = open.front();
    const bool moved = step(next);
    failure = failure.empty() ? next.model.failure() : failure;
    const std::uint64_t progress = next.done[0] * 256U + next.done[1] * 16U + next.done[2];
    if (moved && visited.insert(next.model.hash() + progress).second) {
      open.push_back(std::move(next));
    }
  };
  for (; !open.empty() && failure.empty(); open.pop_front()) {
    bool is_complete = true;
    for (std::size_t at = 0; at < Model::kReplicas; ++at) {
      if (open.front().done[at] < scripts[at].size()) {
        is_complete = false;
        attempt([&](Node& node) { return run(node.model, at, scripts[at][node.done[at]++]); });
      }
      for (std::size_t i = 1; i < Model::kReplicas; ++i) {
        attempt([&](Node& node) { return node.model.merge(at, (at + i) % Model::kReplicas); });
      }
      for (std::size_t i = first_write; i < open.front().model.writes(); ++i) {
        attempt([&](Node& node) { return node.model.deliver(at, i, false); });
      }
    }
    completes = completes || is_complete;
  }
  EXPECT_EQ(failure, "");
  EXPECT_TRUE(completes) << "no interleaving reaches the end of the scripts";
  return visited.size();
}

TEST(MergeModel, EveryPairOfCommands) {
  for (const char* before : {"incr 100", "sadd a expire 300"}) {
    for (const std::string& first : kCommands) {
      for (const std::string& second : kCommands) {
        explore({{{before}}}, {{{first}, {second}}});
        ASSERT_FALSE(HasFailure());
      }
    }
  }
}

TEST(MergeModel, CountersAndResets) {
  EXPECT_GT(explore({}, {{{"incr 1", "incr 10"}, {"del"}, {"set 100"}}}), 1000U);
  explore({{{"incr 1"}}}, {{{"incr 10", "lose", "incr 100"}, {"del"}}});
}

TEST(MergeModel, SetsTypesAndExpiry) {
  explore({{{"sadd a"}}}, {{{"sadd a"}, {"srem a"}, {"del"}}});
  explore({}, {{{"sadd a"}, {"incr 1"}, {"srem a"}}});
  explore({{{"incr 1"}}}, {{{"expire 50"}, {"expire 200"}, {"incr 10"}}});
}

TEST(MergeModel, WritesOnBothSidesOfADeadline) {
  explore({{{"incr 1"}, {"at 250"}}}, {{{"expire 200"}, {"incr 10", "incr 100"}, {"persist"}}});
  explore({{{"sadd a"}, {"at 250"}}}, {{{"expire 200", "collect"}, {"sadd b"}, {"sadd c"}}});
  explore({{{"sadd a expire 200"}}}, {{{"at 250", "del", "sadd b"}, {"sadd c"}}});
  explore({{{"incr 1 expire 200"}}}, {{{"del", "collect", "incr 10"}, {"at 250", "incr 100"}}});
}

TEST(MergeModel, ScoresAndSketchesFollowTheirRules) {
  explore({{{"zadd m 5"}}}, {{{"zgt m 9"}, {"zgt m 7"}, {"zlt m 1"}}});
  explore({{{"zadd m 5"}}}, {{{"zlt m 1"}, {"zlt m 3"}, {"zadd m 8"}}});
  explore({{{"zincr m 5"}}}, {{{"zgt m 9"}, {"zincr m 1"}, {"del"}}});
  explore({}, {{{"unite a"}, {"unite b"}, {"set c"}}});
}

TEST(MergeModel, ABlockIsOneWrite) {
  for (const char* block : {"incr 1; expire 200", "del; incr 1", "incr 1; del", "sadd a; incr 1",
                            "expire 50; incr 1", "set 5; incr 1", "srem a; sadd a"}) {
    for (const char* before : {"incr 100", "sadd a expire 300"}) {
      explore({{{}, {before}}}, {{{block}, {"incr 10; expire 250"}}});
      ASSERT_FALSE(HasFailure());
    }
  }
}

TEST(MergeModel, CollectingOffsetsIsInvisible) {
  explore({{{}, {"incr 1"}}}, {{{"del", "collect", "drop"}, {"incr 10"}, {"del"}}});
  explore({{{"sadd a", "sadd b", "expire 200"}}}, {{{"srem a", "collect"}, {"srem b", "sadd c"}}});
}

TEST(MergeModel, TheDeadlineOfACollectionThatAStringReplacedHidesNoNewMember) {
  explore({{{"sadd a expire 200", "set 1 expire 50"}}},
          {{{"collect", "sadd b"}, {"at 250", "sadd c"}}});
}

// Replica 2 overwrites the tombstone of a DEL before the deleted sketch arrives.
Model after_overwritten_tombstone(std::size_t adds_at) {
  Model model;
  model.write(0, "unite a");
  model.write(1, "del");
  model.merge(2, 1);
  model.write(2, "set 1");
  model.advance(adds_at, WallMs(150));
  model.write(adds_at, "unite b");
  model.deliver(0, 1, true);
  return model;
}

TEST(MergeModel, ASketchOnTopOfASetUnitesWithNoOlderOne) {
  Model model = after_overwritten_tombstone(2);
  exchange_all(model);
  EXPECT_EQ(model.failure(), "");
  EXPECT_EQ(test::show(model.record(0)), "b");
}

TEST(MergeModel, ADeletedSketchThatWasRemovedStaysRemoved) {
  for (const std::size_t adds_at : {1U, 2U}) {
    for (const char* removal : {"collect", "sadd x; sadd y", "incr 1; sadd x"}) {
      Model model = after_overwritten_tombstone(adds_at);
      model.deliver(1, 0, true);
      model.deliver(2, 0, true);
      ASSERT_TRUE(run(model, 0, removal));
      exchange_all(model);
      EXPECT_EQ(model.failure(), "");
    }
  }
}

TEST(MergeModel, FoldingIsInvisible) {
  const Scripts setup = {{{}, {"incr 1", "crash", "incr 10", "crash"}}};
  explore(setup, {{{"collect", "collect"}, {"del"}, {"incr 100"}}});
  explore(setup, {{{"collect", "crash", "collect"}, {}, {"set 1000"}}});
  explore({{{}, {"incr 1"}}}, {{{"collect"}, {"incr 10", "lose"}, {"del"}}});
}

void take_random_step(Model& model, Prng& prng, bool collects) {
  static const std::vector<std::string> commands = {
      "incr 1",     "incr 20",   "incr 300", "hincr f 1", "hincr g -1", "hset f 5",
      "hdel f",     "del",       "set 4000", "sadd a",    "sadd b",     "srem a",
      "expire 200", "expire 50", "persist",  "incr 7",    "hincr f 9",  "expire 300",
      "zgt m 5",    "zgt m 8",   "zlt m 2",  "unite a",   "unite b"};
  const auto at = prng.below(Model::kReplicas);
  const auto choice = prng.below(collects ? 100 : 70);
  if (choice < 2) {
    model.advance(at, WallMs(100 + static_cast<std::int64_t>(prng.below(8 * model.writes() + 1))));
  } else if (choice < 20) {
    auto command = commands[prng.below(commands.size())];
    command += prng.chance(1, 5) ? "; " + commands[prng.below(commands.size())] : "";
    model.write(at, command);
  } else if (choice < 35) {
    model.merge(at, prng.below(Model::kReplicas));
  } else if (choice < 66 && model.writes() > 0) {
    const auto back = prng.below(prng.chance(1, 4) ? model.writes() : 3) % model.writes();
    model.deliver(at, model.writes() - 1 - back, prng.chance(1, 5));
  } else if (choice < 70) {
    model.crash(at, prng.chance(1, 2));
  } else if (choice < 80) {
    exchange_all(model);
  } else if (choice < 95) {
    model.collect(prng.chance(2, 3) ? 0 : at);
  } else {
    model.drop(at);
  }
}

const std::uint64_t kSeeds = test_size(30, 300);

// Half of the histories begin with collections that have no lifetime.
std::size_t upgrade_of(std::uint64_t seed) { return seed % 2 == 0 ? 0 : seed % Model::kMaxWrites; }

TEST(MergeModel, LongHistoriesLeaveNoGarbage) {
  for (std::uint64_t seed = 1; seed <= kSeeds; ++seed) {
    Prng prng(seed);
    Model model(upgrade_of(seed));
    while (model.writes() < Model::kMaxWrites - 10) {
      take_random_step(model, prng, true);
    }
    exchange_all(model);
    model.write(1, "set 1");
    do {
      exchange_all(model);
    } while (model.collect(0));
    ASSERT_EQ(model.failure(), "") << "seed " << seed;
    ASSERT_FALSE(model.record(2).has_leftovers()) << "seed " << seed;
    ASSERT_LE(model.record(2).context().seen().size(), Model::kReplicas) << "seed " << seed;
  }
}

Row merged(Row into, const Row& from) {
  EXPECT_TRUE(merge_rows(into, from));
  return into;
}

TEST(MergeModel, MergingIsCommutativeAssociativeAndIdempotent) {
  for (std::uint64_t seed = 1; seed <= kSeeds; ++seed) {
    Prng prng(seed);
    Model model(upgrade_of(seed));
    std::vector<Row> rows(60);
    for (Row& row : rows) {
      take_random_step(model, prng, false);
      model.record(prng.below(Model::kReplicas)).to_row(row);
    }
    ASSERT_EQ(model.failure(), "") << "seed " << seed;
    for (int i = 0; i < 10; ++i) {
      const Row& a = rows[prng.below(rows.size())];
      const Row& b = rows[prng.below(rows.size())];
      const Row& c = rows[prng.below(rows.size())];
      ASSERT_TRUE(merged(a, a) == a) << "seed " << seed;
      ASSERT_TRUE(merged(a, b) == merged(b, a)) << "seed " << seed;
      ASSERT_TRUE(merged(merged(a, b), c) == merged(a, merged(b, c))) << "seed " << seed;
    }
  }
}

}  // namespace
}  // namespace kvorum::dynamo::model_test
