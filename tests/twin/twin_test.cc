#include <gmock/gmock.h>

#include <cstdlib>

#include "twin/catalog.h"
#include "twin/run.h"

namespace kvorum::twin {
namespace {

constexpr std::uint64_t kCommandsPerSeed = 2500;
constexpr std::uint64_t kDefaultCommands = 50'000;

std::uint64_t setting(const char* name, std::uint64_t otherwise) {
  const char* text = std::getenv(name);
  return text != nullptr ? std::stoull(text) : otherwise;
}

std::vector<ByteView> data_commands() {
  std::vector<ByteView> names;
  for (const auto& entry : catalog()) {
    if (entry.reaches_machine) {
      names.push_back(entry.name);
    }
  }
  return names;
}

TEST(Twins, EveryDataCommandHasAGenerator) {
  EXPECT_THAT(without_generator(data_commands()), ::testing::IsEmpty())
      << "add a template to tests/twin/grammar.cc";
  EXPECT_THAT(without_generator({"get", "unheard"}), ::testing::ElementsAre("unheard"));
}

TEST(Twins, AgreeWhateverTheirHistory) {
  const auto wanted = setting("KVORUM_TWIN_COMMANDS", kDefaultCommands);
  Events events;
  std::map<Bytes, std::uint64_t> counts;
  std::uint64_t total = 0;
  for (auto seed = setting("KVORUM_TWIN_SEED", 1); total < wanted; ++seed) {
    twin::Run run(seed, events);
    while (run.workload().total() < kCommandsPerSeed) {
      run.step();
    }
    run.finish();
    total += run.workload().total();
    for (const auto& [name, count] : run.workload().counts()) {
      counts[name] += count;
    }
  }
  fmt::print("{} commands, {} restarts, {} snapshots, {} cold records and {} cold chunks fetched\n",
             total, events.restarts, events.snapshots, events.fetched_records,
             events.fetched_chunks);
  if (wanted < kDefaultCommands) {
    return;  // too short to expect coverage
  }
  for (const auto name : data_commands()) {
    EXPECT_GT(counts[Bytes(name)], 0U) << name << " never got past the parser";
  }
  EXPECT_GT(events.restarts, total / 1000);
  EXPECT_GT(events.snapshots, total / 1000);
  EXPECT_GT(events.fetched_records, total / 50);
  EXPECT_GT(events.fetched_chunks, total / 5);
}

}  // namespace
}  // namespace kvorum::twin
