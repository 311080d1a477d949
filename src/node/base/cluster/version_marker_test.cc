#include "node/base/cluster/version_marker.h"

#include <gmock/gmock.h>

#include "kv/machine/test_log.h"
#include "node/base/version.h"

namespace kvorum::node::version_gate_test {
namespace {

std::optional<Bytes> reject_unsupported(ByteView runs) {
  bool needs_evaluation = false;
  return node::reject_unsupported(runs, needs_evaluation);
}

using ::testing::MatchesRegex;

const kv::Spec kIncrement{Op::kIncrBy, {"n"}, 0, 1};

Bytes make_run(const Bytes& body, std::uint32_t count, std::uint32_t version) {
  Bytes run;
  encode(RunHead{ClientId(9), 1, count, static_cast<std::uint32_t>(body.size()), version}, run);
  return run + body;
}

std::uint32_t needed_by_entry(const Bytes& runs) {
  const Entry entry{Term(1), Index(1), EntryType::kCommands, WallMs(), share(runs)};
  return version_needed({{store::AppendLog{PartitionId(1), {entry}}}});
}

std::string replies_after_rejection(const Bytes& runs) {
  kv::Machine machine(kv::kTestPartition, {});
  return kv::TestLog(machine).apply(reject_unsupported(runs).value());
}

TEST(VersionGate, RunsOfReleasedVersionsKeepTheirBytes) {
  EXPECT_EQ(make_run(kIncrement.encoded(), 1, 5).substr(16, 4), Bytes("\1\0\0\0", 4));
  EXPECT_EQ(needed_by_entry(make_run(kIncrement.encoded(), 1, 5)), 0U);
}

TEST(VersionGate, AnEntryNeedsTheVersionOfItsNewestRun) {
  const auto run = [](std::uint32_t version) { return make_run(kIncrement.encoded(), 1, version); };
  EXPECT_EQ(needed_by_entry(run(6)), 6U);
  EXPECT_EQ(needed_by_entry(run(6) + run(kPreviewVersion) + run(7)), kPreviewVersion);
}

TEST(VersionGate, ASnapshotNeedsTheVersionOfItsEntries) {
  for (const std::uint32_t version : {0U, 6U}) {
    kv::Machine machine(kv::kTestPartition, {});
    kv::TestLog(machine).apply(make_run(kIncrement.encoded(), 1, version));
    const auto disk = store::open_mem();
    kv::checkpoint(machine, *disk);
    store::Batch batch;
    kv::reload(*disk, {}).take_dirty({}, batch);
    EXPECT_EQ(version_needed(batch), version);
  }
}

TEST(VersionGate, TheMarkerIsSyncedAndRaisesTheFormat) {
  store::Batch batch;
  add_version_marker(kOldestVersion, batch);
  EXPECT_TRUE(batch.sync);
  EXPECT_TRUE(std::holds_alternative<store::RaiseFormat>(batch.operations.back()));
  const auto disk = store::open_mem();
  ASSERT_TRUE(disk->write({&batch}));
  EXPECT_EQ(read_version(*disk), kOldestVersion);
}

TEST(VersionGate, OnlyTheUnknownCommandOfARunIsRejected) {
  const auto good = kIncrement.encoded();
  EXPECT_FALSE(reject_unsupported(make_run(good + good, 2, kNewestVersion)));
  const auto unknown = kv::Spec{static_cast<Op>(63)}.encoded();
  for (const auto& bad : {unknown, kv::Spec{Op::kExec, {"", good + unknown}, 0, 2}.encoded()}) {
    EXPECT_THAT(replies_after_rejection(make_run((good + bad).append(good), 3, kNewestVersion)),
                MatchesRegex(":1 -REFUSED the leader cannot decode.* :2"));
  }
}

TEST(VersionGate, AMalformedOrNewerRunIsRejectedAsAWhole) {
  const auto good = kIncrement.encoded();
  for (const auto& run : {make_run(good, 2, 0), make_run(good + good + "x", 2, 0),
                          make_run(good + good, 2, kNewestVersion + 1)}) {
    EXPECT_THAT(replies_after_rejection(run), MatchesRegex("-REFUSED .* -REFUSED .*"));
  }
  EXPECT_EQ(reject_unsupported("no run"), "");
  EXPECT_EQ(reject_unsupported(make_run("", kMaxEntryCommands + 1, 0)), "");
}

}  // namespace
}  // namespace kvorum::node::version_gate_test
