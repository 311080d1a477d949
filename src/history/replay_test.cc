#include "history/replay.h"

#include <gmock/gmock.h>

#include "base/prng.h"
#include "history/flushes.h"
#include "history/scratch_machine.h"
#include "history/test_recording.h"
#include "history/times.h"
#include "node/features/backup/restorer.h"

namespace kvorum::history::replay_test {
namespace {

using kv::Spec;
using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::StartsWith;
using testing::UnorderedElementsAre;

constexpr PartitionId kFirst{1};
constexpr PartitionId kSecond{2};

Spec set(const Bytes& key, const Bytes& value) { return {Op::kSet, {key, value}}; }
Spec transaction(const Spec& a, const Spec& b) {
  return {Op::kExec, {"", a.encoded() + b.encoded()}, 0, 2};
}

// A replayed backup, loaded into memory.
struct Past {
  void add(const node::BackupFrame& frame) {
    if (const auto* first = std::get_if<node::BackupHeader>(&frame)) {
      header = *first;
    } else if (const auto* partition = std::get_if<node::BackupPartition>(&frame)) {
      machines.try_emplace(partition->id, partition->id, kv::Options());
      digests[partition->id] = partition->state_digest;
    } else if (const auto* records = std::get_if<node::BackupRecords>(&frame)) {
      with_records.insert(records->partition);
      EXPECT_TRUE(node::each_record(records->records, [&](ByteView key, ByteView value) {
        return machines.at(records->partition).load_row(key, value);
      }));
    } else if (const auto* warning = std::get_if<node::BackupWarning>(&frame)) {
      warnings.emplace_back(warning->text);
    }
    has_ended = std::holds_alternative<node::BackupEnd>(frame);
  }
  Bytes get(PartitionId id, ByteView key) const { return machines.at(id).get(key).value_or("nil"); }

  node::BackupHeader header;
  std::map<PartitionId, kv::Machine> machines;
  std::map<PartitionId, std::uint64_t> digests;
  std::set<PartitionId> with_records;
  std::vector<std::string> warnings;
  bool has_ended = false;
  bool is_partial = false;
  std::string error;
};

class Replay : public testing::Test, public TestRecording {
 protected:
  Result<Timeline> open(const std::string& only_db = "") {
    sync();
    return Timeline::open(directory, only_db, [](std::uint64_t) { return Result<void>(); });
  }

  // The backup must also pass a restore.
  Past at(std::optional<WallMs> time, const std::string& only_db = "") {
    Past past;
    const auto scratch = store::open_mem();
    const auto restored = store::open_mem();
    node::Restorer restorer({NodeId(1)}, {{NodeId(1), restored.get()}});
    const ReplayOptions options{*scratch, budget,
                                [](std::uint64_t, std::uint64_t) { return Result<void>(); }};
    auto timeline = open(only_db);
    const auto replayed = timeline.and_then([&](Timeline& one) { return one.plan(time); })
                              .and_then([&](const ReplayPlan& plan) {
                                return replay(plan, options, [&](const node::BackupFrame& frame) {
                                  past.add(frame);
                                  return restorer.add(frame);
                                });
                              })
                              .and_then([&](ReplayOutcome outcome) {
                                past.is_partial = outcome.is_partial;
                                return restorer.finish();
                              });
    past.error = replayed ? "" : replayed.error().detail;
    EXPECT_EQ(past.has_ended, replayed.has_value()) << past.error;
    return past;
  }

  std::vector<std::string> events() {
    const auto overview = open().value().overview().value();
    std::vector<std::string> lines;
    for (const auto& [time, text] : overview.events) {
      lines.push_back(event(time, text));
    }
    return lines;
  }
  static std::string event(WallMs time, ByteView text) {
    return fmt::format("{} {}", time_text(time), text);
  }

  static void flip_byte(const std::filesystem::path& path, std::uint64_t offset) {
    std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
    const auto byte = file.seekg(static_cast<std::streamoff>(offset)).get();
    file.seekp(static_cast<std::streamoff>(offset)).put(static_cast<char>(~byte));
  }

  std::size_t budget = SIZE_MAX;
};

class RandomReplay : public Replay {
 protected:
  static constexpr std::uint64_t kKeys = 60;

  struct Change {
    WallMs time;
    PartitionId partition;
    Spec command;
  };

  void write_at_random() {
    const auto ids = ordered();
    const auto id = ids[random.below(ids.size())];
    const auto command = random_command();
    const auto other =
        random.chance(1, 2)
            ? kv::spec_from("rpush list " + Bytes(1500, 'e'))
            : Spec{Op::kSet, {fmt::format("ttl{}", random.below(9)), "v"}, kRelativeTtl, 40};
    const auto commands = random.chance(1, 3) ? std::vector{transaction(other, command)}
                                              : std::vector{other, command};
    changes.push_back({write(id, commands, random.chance(1, 8) ? 3 : 1), id, command});
  }

  Spec random_command() {
    const auto key = fmt::format("k{}", random.below(kKeys));
    const auto value = std::to_string(random.next()) + Bytes(random.below(900), 'v');
    const auto kind = random.below(100);
    return kind < 50   ? set(key, value)
           : kind < 90 ? Spec{Op::kAppend, {key, value}}
           : kind < 99 ? Spec{Op::kDel, {key}}
                       : Spec{Op::kFlush};
  }

  std::map<Bytes, Bytes> model(PartitionId id, WallMs time) const {
    std::map<Bytes, Bytes> strings;
    for (const auto& [written, partition, command] : changes) {
      if (partition != id || written >= time) {
        continue;
      }
      if (command.op == Op::kFlush) {
        strings.clear();
      } else if (command.op == Op::kDel) {
        strings.erase(command.args[0]);
      } else {
        auto& value = strings[command.args[0]];
        value = (command.op == Op::kAppend ? value : "") + command.args[1];
      }
    }
    return strings;
  }

  void expect_model_at(WallMs time) {
    SCOPED_TRACE(time_text(time));
    auto past = at(time);
    ASSERT_EQ(past.error, "");
    past.machines.erase(kMetaPartition);
    EXPECT_GE(past.machines.size(), 2U);
    for (const auto& [id, machine] : past.machines) {
      EXPECT_EQ(past.digests.at(id), std::prev(replicas.at(id).digests.lower_bound(time))->second);
      auto expected = model(id, time);
      for (std::uint64_t i = 0; i < kKeys; ++i) {
        const auto key = fmt::format("k{}", i);
        EXPECT_EQ(past.get(id, key), expected.try_emplace(key, "nil").first->second) << key;
      }
    }
  }

  Prng random{1};
  std::vector<Change> changes;
};

TEST_F(RandomReplay, EveryListedPeriodMatchesAModel) {
  auto other = create("db1");
  take_base();
  for (int round = 1; round <= 40; ++round) {
    for (int i = 0; i < 20; ++i) {
      write_at_random();
    }
    if (round % 13 == 0) {
      lose_entries(kSecond);
    }
    confirm();
    if (round % 11 == 0) {
      drop(other);
      other = create("db1");
    } else if (round % 7 == 0) {
      begin_log();  // its base has failed
    } else if (round == 30) {
      step_clock(2000);
    }
    if (round % 13 == 0 || round % 12 == 0) {
      take_base();
    }
  }
  const auto periods = open().value().overview().value().periods;
  ASSERT_EQ(periods.size(), 7U);  // three holes, and three dropped keyspaces
  for (const auto& period : periods) {
    EXPECT_NE(at(period.from + -1).error, "");
    EXPECT_NE(at(period.to + 1).error, "");
    expect_model_at(period.from);
    expect_model_at(period.to);
    for (int i = 0; i < 6; ++i) {
      budget = i % 2 == 0 ? 8'000 : SIZE_MAX;
      const auto ms = random.below(static_cast<std::uint64_t>(period.to - period.from) + 1);
      expect_model_at(period.from + static_cast<std::int64_t>(ms));
    }
  }
}

TEST_F(Replay, AWriteAtTheTimeItselfIsExcluded) {
  take_base();
  const auto time = write(kFirst, {set("k", "v")}, 4);
  const auto end = confirm();
  EXPECT_EQ(at(time).get(kFirst, "k"), "nil");
  EXPECT_EQ(at(time + 1).get(kFirst, "k"), "v");
  EXPECT_EQ(at(std::nullopt).header.time, end);
  EXPECT_NE(at(time).header.id, at(time + 1).header.id);
}

TEST_F(Replay, AnUnusableTimeNamesTheNearestUsableOnes) {
  const auto first = take_base();
  const auto last_good = confirm();
  const auto lost = write(kSecond, {set("k", "v")});
  lose_entries(kSecond);
  confirm();
  const auto resumed = take_base();
  const auto end = confirm();
  EXPECT_EQ(at(first + -1).error,
            fmt::format("{} is before the first usable base. The nearest usable time is {}",
                        time_text(first + -1), time_text(first)));
  EXPECT_EQ(at(lost).error,
            fmt::format("{} is in a hole: partition 2: no replica has the next entry. The nearest "
                        "usable times are {} and {}",
                        time_text(lost), time_text(last_good), time_text(resumed)));
  EXPECT_EQ(at(end + 1).error,
            fmt::format("{} is after the last confirmation. The nearest usable time is {}",
                        time_text(end + 1), time_text(end)));
}

TEST_F(Replay, DamageEndsTheHistoryWithAnError) {
  take_base();
  const auto last_good = confirm();
  sync();
  const auto good_bytes = log->synced_bytes();
  write(kFirst, {set("k", "v")});
  confirm();
  sync();
  for (auto offset = good_bytes; offset < log->synced_bytes(); offset += 7) {
    flip_byte(log_path(directory, 1), offset);
    EXPECT_THAT(at(std::nullopt).error,
                AllOf(HasSubstr("is damaged"), HasSubstr(time_text(last_good))));
    EXPECT_EQ(at(last_good).error, "");
    flip_byte(log_path(directory, 1), offset);
  }
}

TEST_F(Replay, AMissingOrTruncatedLogIsAHole) {
  take_base();
  const auto last_good = confirm();
  begin_log();
  const auto time = confirm();
  begin_log();
  confirm();
  const auto path = log_path(directory, 2);
  std::filesystem::resize_file(path, std::filesystem::file_size(path) - 1);
  EXPECT_THAT(at(time).error, AllOf(HasSubstr("instead of"), HasSubstr(time_text(last_good))));
  std::filesystem::remove(path);
  EXPECT_THAT(at(std::nullopt).error,
              AllOf(HasSubstr(path.string() + " is missing"), HasSubstr(time_text(last_good))));
}

TEST_F(Replay, AnOlderBaseStandsInForADamagedOne) {
  take_base();
  write(kFirst, {set("k", "v")});
  confirm();
  take_base();
  const auto end = confirm();
  flip_byte(base_path(directory, 2), std::filesystem::file_size(base_path(directory, 2)) - 30);
  EXPECT_EQ(at(end).get(kFirst, "k"), "v");
  std::filesystem::remove(base_path(directory, 1));
  EXPECT_THAT(at(end).error,
              AllOf(HasSubstr("no usable base"), HasSubstr(base_path(directory, 2).string())));
}

TEST_F(Replay, FilesThatAreDeletedMeanwhileStayReadable) {
  take_base();
  const auto end = confirm();
  auto timeline = open().value();
  std::filesystem::remove_all(directory);
  EXPECT_EQ(timeline.plan(std::nullopt).value().time, end);
}

TEST_F(Replay, AFlushDoesNotHideAWrongDigest) {
  take_base();
  const auto last_good = confirm();
  const auto time = write(kFirst, {set("k", "v")});
  auto& payload = replicas.at(kFirst).unfetched.back().payload;
  payload = share(kv::run_of(kv::kTestClient, 1, {set("k", "w")}));
  write(kFirst, {set("later", "v")});
  confirm();
  write(kFirst, {Spec{Op::kFlush}});
  for (const auto after : {time + 1, confirm()}) {
    EXPECT_THAT(at(after).error, HasSubstr("Its last good time is " + time_text(last_good)));
  }
  EXPECT_EQ(at(last_good).error, "");
}

TEST_F(Replay, AnUnknownCommandIsRefused) {
  take_base();
  write(kFirst, {set("k", "v")});
  replicas.at(kFirst).unfetched.back().payload =
      share(kv::run_of(kv::kTestClient, 1, {Spec{static_cast<Op>(63)}}));
  EXPECT_THAT(at(confirm()).error, HasSubstr("needs a newer release"));
}

TEST_F(Replay, OnlyNewAndLeaderlessKeyspacesGetWarnings) {
  const auto dropped = create("dropped");
  const auto carts = create("carts", {"leaderless"});
  create("fast", {"leaderless"});
  table.keyspaces.back().use.state = KeyspaceUse::State::kUnused;
  take_base();
  confirm();
  drop(dropped);
  create("young");
  const auto past = at(confirm());
  EXPECT_THAT(past.warnings, ElementsAre(StartsWith("keyspace 'carts' is leaderless"),
                                         StartsWith("keyspace 'young' is missing")));
  EXPECT_TRUE(past.is_partial);
  EXPECT_EQ(past.header.keyspaces.find("dropped"), nullptr);
  EXPECT_TRUE(past.with_records.contains(carts.first_partition));
  EXPECT_THAT(at(now, "main").warnings, IsEmpty());
  EXPECT_THAT(at(now, "carts").warnings, ElementsAre(StartsWith("keyspace 'carts'")));
}

TEST_F(Replay, AnEmptyLeaderlessKeyspaceMakesItPartialOnlyIfTheBaseIsIncomplete) {
  create("carts", {"leaderless"});
  take_base();
  const auto of_complete = at(confirm());
  EXPECT_THAT(of_complete.warnings, ElementsAre(StartsWith("keyspace 'carts' is leaderless")));
  EXPECT_FALSE(of_complete.is_partial);

  base_warning = "keyspace 'carts' may lack writes";
  take_base();
  const auto of_incomplete = at(confirm());
  EXPECT_THAT(of_incomplete.warnings, ElementsAre(base_warning, HasSubstr("is leaderless")));
  EXPECT_TRUE(of_incomplete.is_partial);
  EXPECT_THAT(at(now, "main").warnings, IsEmpty());
}

TEST_F(Replay, AnImportIsUnfinishedOnlyIfItWasAtThatTime) {
  const auto id = create("db1").id;
  set_importing(id, true);
  take_base();
  const auto during = confirm();
  set_importing(id, false);
  const auto finished = at(confirm());
  const auto unfinished = at(during);
  ASSERT_EQ(finished.error + unfinished.error, "");
  EXPECT_FALSE(finished.header.keyspaces.keyspaces.back().importing);
  EXPECT_TRUE(unfinished.header.keyspaces.keyspaces.back().importing);
}

TEST_F(Replay, TheTimeJustBeforeADropNamesTheLastUsableOne) {
  const auto other = create("db1");
  take_base();
  write(other.first_partition, {set("k", "v")});
  const auto last = confirm();
  drop(other);
  confirm();
  EXPECT_THAT(at(last + 1).error,
              HasSubstr("'db1' was dropped. The nearest usable times are " + time_text(last)));
  EXPECT_EQ(at(last).get(other.first_partition, "k"), "v");
}

TEST_F(Replay, ASplitIsAHoleUntilTheNextBaseAndNoDrop) {
  const auto other = create("db1");
  take_base();
  write(kFirst, {set("k", "parent")});
  const auto last = confirm();
  const auto unfetched = write(kFirst, {set("k", "unfetched")});
  const auto child = split(KeyspaceId(0), 4).first_partition;
  write(child, {set("k", "child")});
  write(other.first_partition, {set("k", "other")});
  const auto switched = confirm();
  EXPECT_EQ(at(std::nullopt).header.time, last);
  const auto resumed = take_base();
  write(child, {set("k", "later")});
  const auto end = confirm();
  for (const auto time : {unfetched, switched}) {
    // The base's marker in db1 follows those in main.
    for (const auto& [only_db, next] : {std::pair("", resumed), std::pair("main", resumed + -1)}) {
      EXPECT_EQ(at(next, only_db).get(child, "k"), "child");
      EXPECT_EQ(at(time, only_db).error,
                fmt::format("{} is in a hole: keyspace 'main' was split. The nearest usable times "
                            "are {} and {}",
                            time_text(time), time_text(last), time_text(next)));
    }
  }
  EXPECT_EQ(at(last).get(kFirst, "k"), "parent");
  EXPECT_THAT(at(last).warnings, IsEmpty());
  EXPECT_EQ(at(switched, "db1").get(other.first_partition, "k"), "other");
  EXPECT_EQ(at(resumed).get(child, "k"), "child");
  EXPECT_EQ(at(end).get(child, "k"), "later");
  EXPECT_THAT(events(), testing::Each(HasSubstr(" base ")));
}

TEST_F(Replay, AKeyspaceThatIsDroppedAfterItsSplitIsOmittedOnlyFromTheDropOn) {
  const auto id = create("db1").id;
  take_base();
  confirm();
  const auto other = split(id, 2);
  const auto switched = confirm();
  drop(other);
  const auto end = confirm();
  EXPECT_THAT(at(switched).error, HasSubstr("'db1' was split"));
  EXPECT_EQ(at(end).header.keyspaces.keyspaces.size(), 1U);
}

TEST_F(Replay, AHistoryCanEndWithAnInterruptedSeries) {
  take_base();
  const auto written = write(kFirst, {set("k", "v")});
  abandon_series(kFirst);
  const auto end = confirm();
  for (const auto time : {written + 1, end}) {
    const auto past = at(time);
    ASSERT_EQ(past.error, "");
    EXPECT_EQ(past.get(kFirst, "k"), "v");
  }
}

TEST_F(Replay, OneKeyspaceIgnoresTheHolesOfOthers) {
  const auto other = create("db1");
  write(kFirst, {set("k", "v")});
  take_base();
  confirm();
  lose_entries(kSecond);
  write(other.first_partition, {set("k", "w")});
  const auto last = confirm();
  drop(other);
  take_base();
  confirm();
  const auto past = at(std::nullopt, "1");
  ASSERT_EQ(past.error, "");
  EXPECT_EQ(past.header.time, last);
  EXPECT_EQ(past.get(other.first_partition, "k"), "w");
  EXPECT_EQ(past.get(kFirst, "k"), "nil");
  EXPECT_THAT(at(now, "db1").error, HasSubstr("keyspace 'db1' was dropped"));
  EXPECT_THAT(at(now, "db2").error, HasSubstr("they have db1, main"));
}

TEST_F(Replay, AFlushIsListedOnceWithItsEarliestTime) {
  const auto other = create("db1");
  const Spec flush{Op::kFlush};
  const auto start = take_base();
  write(kSecond, {set("k", "v")});
  step_clock(5000);
  const auto of_main = write(kSecond, {transaction(set("a", "b"), flush)}, 3);
  write(kFirst, {flush});
  now = now + 60'000;
  const auto of_all = write(other.first_partition, {flush});
  write(kFirst, {flush});
  write(kSecond, {flush});
  const auto last = confirm();
  drop(other);
  confirm();
  EXPECT_THAT(events(),
              UnorderedElementsAre(
                  event(start, "base 1"), event(of_main, "flush of keyspace 'main'"),
                  event(of_all, "flush of all databases"),
                  event(last, "keyspace 'db1' was dropped; this is its last usable time")));
  EXPECT_EQ(at(of_main).get(kSecond, "k"), "v");
}

TEST(Flushes, AreFoundInTheEffectsOfScripts) {
  for (const auto& effect : {Spec{Op::kFlush}, set("k", "v")}) {
    const auto commands = effect.encoded();
    const Spec script{Op::kEffects, {"", commands, "", ""}};
    const Entry entry{Term(1), Index(1), EntryType::kCommands, WallMs(),
                      share(kv::run_of(kv::kTestClient, 1, {set("a", "b"), script}))};
    EXPECT_EQ(may_flush(entry), effect.op == Op::kFlush);
  }
}

TEST_F(Replay, DataOfThriceTheBudgetStaysInTheScratchStore) {
  constexpr std::size_t kBudget = std::size_t{5} << 20;
  constexpr std::size_t kValueBytes = 8000;
  constexpr std::size_t kCount = 3 * kBudget / kValueBytes;
  store::RocksOptions options;
  options.path = (directory / "scratch").string();
  options.create = true;
  const auto store = store::open_rocks(options).value();
  auto& live = replicas.at(kFirst);
  node::BackupPartition empty{kFirst, {}, live.machine.state_digest()};
  empty.record.generation = live.machine.generation();
  ScratchMachine scratch(empty, {}, *store, kBudget);
  ASSERT_TRUE(scratch.finish_loading());
  for (std::size_t i = 0; i < kCount + kCount / 2; ++i) {
    write(kFirst, {{Op::kAppend, {std::to_string(i % kCount), Bytes(kValueBytes, 'v')}}});
    ASSERT_TRUE(scratch.apply(std::exchange(live.unfetched, {}).back()));
    ASSERT_LE(scratch.machine().memory_bytes(), kBudget);
  }
  Past past;
  ASSERT_TRUE(scratch.write_backup([&](const node::BackupFrame& frame) {
    past.add(frame);
    return Result<void>();
  }));
  EXPECT_EQ(past.machines.at(kFirst).digest(), live.machine.digest());
  EXPECT_EQ(past.get(kFirst, "0"), Bytes(2 * kValueBytes, 'v'));
}

}  // namespace
}  // namespace kvorum::history::replay_test
