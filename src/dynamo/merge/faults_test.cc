// Random faults under writes to one hash: lost, repeated, reordered and old messages, partitions,
// restarts, crashes and emptied disks.
//
// Each increment of the field "n" also adds a field of its own, which only a DEL removes. So "n"
// must equal the number of those fields in every record at all times.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/test_size.h"
#include "dynamo/merge/test_merging.h"

namespace kvorum::dynamo::faults_test {
namespace {

using test::kMergedKey;
using test::kPartition;
using Names = std::set<std::string>;

Names names_in(const MergeRecord& record) {
  Names names;
  record.each([&](ByteView name, const ElementValue&) { names.emplace(name); });
  names.erase("n");
  return names;
}

// Notes what each write removes. Every command adds or removes a name that no other command has.
class Witness : public test::TestInterpreter {
 public:
  kvorum::Result<void> write(const Call& call, std::vector<Edit>& edits, Bytes& reply) override {
    auto done = TestInterpreter::write(call, edits, reply);
    const auto [at, is_first] = removed.try_emplace(std::string(call.command));
    EXPECT_TRUE(is_first) << call.command << " ran twice";
    for (const std::string& name : names_in(call.record)) {
      if (edits.front().clears || name == edits.front().steps.back().name) {
        at->second.insert(name);
      }
    }
    return done;
  }

  std::map<std::string, Names> removed;  // by command
};

struct Totals {
  std::uint64_t acknowledged = 0;
  std::uint64_t held = 0;
  std::uint64_t fetched = 0;
};

class FaultyRun {
 public:
  explicit FaultyRun(std::uint64_t seed)
      : prng_(seed), setup_(make_setup(seed)), cluster_(setup_), wipes_(seed % 4 == 0) {
    cluster_.on_drain = [this](test::Node& node) { check_record(node); };
  }

  void go(Totals& totals) {
    for (int i = 0; i < 1000 && !testing::Test::HasFailure(); ++i) {
      step(1 + static_cast<unsigned>(prng_.below(setup_.nodes)));
    }
    cluster_.heal();
    for (unsigned id = 1; id <= setup_.nodes; ++id) {
      if (!cluster_.is_up(id)) {
        cluster_.start(id);
      }
    }
    for (int round = 0; round < 2; ++round) {
      cluster_.run_for(4s);
      ASSERT_TRUE(cluster_.converge()) << cluster_.digests();
      check_end(totals);
      for (const Message& message : std::exchange(old_, {})) {
        cluster_.deliver(message);
      }
    }
    totals.held += cluster_.total(&Stats::deltas_held);
    totals.fetched += cluster_.total(&Stats::fetches);
    cluster_.run(1, "del", 3);
    EXPECT_TRUE(cluster_.run_until([&] { return cluster_.total(&Stats::rows) == 0; }, 20s))
        << cluster_.digests();
  }

 private:
  struct Issued {
    unsigned node = 0;
    std::uint64_t ticket = 0;
    std::string command;
    std::string added;
  };

  test::ClusterSetup make_setup(std::uint64_t seed) {
    auto setup = test::merging(3 + static_cast<unsigned>(prng_.below(2)));
    setup.seed = seed;
    setup.fsync = prng_.chance(1, 2);
    setup.cold = prng_.chance(1, 3);
    setup.causal = prng_.chance(1, 4);
    setup.interval = 10ms;
    setup.options.interpreter = &witness_;
    setup.options.large_record_bytes = prng_.below(3) * prng_.below(300);
    setup.options.request_timeout = 100ms;
    setup.options.sync_interval = 20ms;
    setup.options.sync_idle_interval = 50ms;
    setup.options.hint_life = 200ms;
    return setup;
  }

  bool percent(std::uint64_t odds) { return prng_.chance(odds, 100); }

  void step(unsigned id) {
    test::Node& node = cluster_.node(id);
    if (!node.core) {
      return percent(20) ? cluster_.start(id) : void();
    }
    deliver();
    if (!node.queue.empty() && percent(70)) {
      cluster_.write_disk(id);
    }
    if (!node.missing.empty() && percent(70)) {
      cluster_.read_disk(id);
    }
    if (percent(25)) {
      write(id);
    }
    if (percent(10)) {
      cluster_.read(id, cluster_.read_of("size", 1 + static_cast<unsigned>(prng_.below(3))));
    }
    if (percent(5)) {
      cluster_.checkpoint(id);
    }
    cluster_.pass(Duration(prng_.below(3'000'000)));
    cluster_.tick(id);
    disturb(id);
  }

  void deliver() {
    auto& network = cluster_.network();
    if (!old_.empty() && percent(5)) {
      network.push_front(old_[prng_.below(old_.size())]);
    }
    for (auto left = prng_.below(8); left > 0 && !network.empty(); --left) {
      const auto at = percent(20) ? prng_.below(network.size()) : 0;
      if (percent(5) && network[at].type != MessageType::kWrite) {
        old_.push_back(network[at]);
      }
      if (percent(8)) {
        network.erase(network.begin() + static_cast<std::ptrdiff_t>(at));
      } else {
        cluster_.deliver_at(at);
      }
    }
  }

  void disturb(unsigned id) {
    const auto choice = prng_.below(1000);
    if (choice < 5) {
      cluster_.isolate(id, percent(60));
    } else if (choice < 25) {
      cluster_.heal();
    } else if (choice < 35) {
      cluster_.run_for(Duration(prng_.below(2'000'000'000)));
    } else if (choice < 38) {
      cluster_.stop(id);
    } else if (choice < 42) {
      cluster_.crash(id, prng_.below(3));
      if (wipes_ && percent(50)) {
        cluster_.wipe(id);
      }
      loses_writes_ = loses_writes_ || wipes_ || !setup_.fsync;
      shown_.erase(id);
      gone_.erase(id);
    }
  }

  void write(unsigned id) {
    const auto number = issued_.size();
    const auto choice = prng_.below(100);
    const std::string added = choice < 50   ? fmt::format("t{}", number)
                              : choice < 75 ? fmt::format("m{}", number)
                                            : "";
    const std::string command =
        choice < 50   ? "hincr n 1 hset " + added + " v"
        : choice < 75 ? "hincr " + added + " 1"
        : choice < 97 ? fmt::format("hdel x{} hdel m{}", number, number - prng_.below(9))
                      : fmt::format("del hdel x{}", number);
    WriteRequest request = cluster_.write_of(command, 1 + static_cast<unsigned>(prng_.below(2)));
    request.r = percent(20) ? 2 : 0;
    request.sloppy = percent(20);
    if (setup_.causal && percent(50)) {
      request.since = session_;
    }
    issued_.push_back({id, cluster_.write(id, request), command, added});
  }

  void check_record(test::Node& node) {
    for (const Result& result : node.last.results) {
      session_ = result.ended == Ended::kDone ? result.row.context : Context();
    }
    const unsigned id = node.id.value();
    const Table* table = node.core->table(kPartition);
    if (table == nullptr || table->is_cold(kMergedKey) ||
        std::exchange(prints_[id], table->print(kMergedKey)) == table->print(kMergedKey)) {
      return;
    }
    const MergeRecord record = cluster_.record(id);
    Names names = names_in(record);
    const auto count = record.find("n");
    EXPECT_EQ(count ? count->sum->to_integer() : 0,
              std::distance(names.lower_bound("t"), names.end()))
        << "on node " << id << ": " << test::show(record);
    for (const std::string& name : shown_[id]) {
      if (!names.contains(name)) {
        gone_[id].insert(name);
      }
    }
    for (const std::string& name : names) {
      EXPECT_FALSE(gone_[id].contains(name)) << name << " has returned on node " << id;
    }
    shown_[id] = std::move(names);
  }

  void check_end(Totals& totals) {
    EXPECT_EQ(cluster_.query(1), cluster_.query(2));
    EXPECT_EQ(cluster_.query(1), cluster_.query(3));
    const Names& present = shown_[1];
    Names removed;
    for (const auto& [command, names] : witness_.removed) {
      removed.insert(names.begin(), names.end());
    }
    for (const Issued& write : issued_) {
      const Result* result = cluster_.result(write.node, write.ticket);
      if (loses_writes_ || result == nullptr || result->ended != Ended::kDone ||
          result->stand_ins) {
        continue;
      }
      ++totals.acknowledged;
      EXPECT_TRUE(write.added.empty() || present.contains(write.added) ||
                  removed.contains(write.added))
          << write.added << " is lost";
      for (const std::string& name : witness_.removed.at(write.command)) {
        EXPECT_FALSE(present.contains(name)) << name << " has survived " << write.command;
      }
    }
  }

  Prng prng_;
  Witness witness_;
  test::ClusterSetup setup_;
  test::MergingCluster cluster_;
  const bool wipes_;
  bool loses_writes_ = false;
  std::vector<Message> old_;
  std::vector<Issued> issued_;
  Context session_;
  std::map<unsigned, std::uint64_t> prints_;  // by node
  std::map<unsigned, Names> shown_;
  std::map<unsigned, Names> gone_;  // since its last crash
};

// KVORUM_SEED=n runs only that seed, and KVORUM_SEEDS=n that many.
TEST(MergeFaults, CountsExactlyAndRevivesNothing) {
  const char* only = std::getenv("KVORUM_SEED");
  const char* many = std::getenv("KVORUM_SEEDS");
  const std::uint64_t first = only != nullptr ? std::stoull(only) : 1;
  const std::uint64_t count = many != nullptr ? std::stoull(many) : test_size(8, 40);
  Totals totals;
  for (std::uint64_t seed = first; seed < first + (only != nullptr ? 1 : count); ++seed) {
    SCOPED_TRACE(fmt::format("KVORUM_SEED={}", seed));
    FaultyRun(seed).go(totals);
    ASSERT_FALSE(HasFailure());
  }
  if (only == nullptr) {
    EXPECT_GT(totals.acknowledged, 20 * count);
    EXPECT_GT(totals.held, count / 2);
    EXPECT_GT(totals.fetched, 0U);
  }
}

}  // namespace
}  // namespace kvorum::dynamo::faults_test
