#include "history/log_file.h"

#include <gmock/gmock.h>

#include <fstream>

#include "base/prng.h"
#include "model/clock_offset.h"
#include "model/command.h"
#include "store/conformance.h"

namespace kvorum::history::log_file_test {

constexpr PartitionId kPartition(3);

Entry entry_with(std::uint64_t index, Bytes payload, EntryType type = EntryType::kEmpty) {
  return {Term(2), Index(index), type, WallMs(1000), share(std::move(payload))};
}

PackedEntries packed(const std::vector<Entry>& entries, std::uint32_t version = kNewestVersion) {
  return pack_entries(kPartition, entries, version);
}

class LogFile : public ::testing::Test {
 protected:
  // Writes entries 1 and 2, a confirmation and a hole.
  void SetUp() override {
    auto writer = LogWriter::create(path_, {7, ClusterId(9), Formation(1), WallMs(1), 0, "why"});
    ASSERT_TRUE(writer);
    const auto end_frame = [&] {
      ASSERT_TRUE(writer->sync());
      ends_.push_back(writer->synced_bytes());
    };
    end_frame();
    writer->add(packed({entry_with(1, "one"), entry_with(2, "two")}));
    end_frame();
    writer->add(LogConfirmation{kPartition, Index(2), UINT64_MAX, 5, WallMs(1001)});
    end_frame();
    writer->add(LogHole{kPartition, "reason"});
    end_frame();
    bytes_ = store::testing::read_file(path_);
  }

  void replace(ByteView bytes) { std::ofstream(path_, std::ios::binary) << bytes; }

  // Returns the end of the last frame.
  Result<std::uint64_t> read_all() {
    return LogReader::open(path_).and_then([](LogReader reader) -> Result<std::uint64_t> {
      auto frame = reader.next();
      for (; frame && *frame; frame = reader.next()) {
        if (const auto* description = std::get_if<LogEntries>(&**frame)) {
          if (const auto entries = reader.read_entries(*description); !entries) {
            return std::unexpected(entries.error());
          }
        }
      }
      return frame.transform([&](const auto&) { return reader.offset(); });
    });
  }

  LogReader reader_at_end() {
    auto reader = LogReader::open(path_).value();
    while (reader.next().value()) {
    }
    return reader;
  }

  store::testing::TemporaryFolder folder_;
  std::filesystem::path path_ = folder_.path() + "/log";
  std::vector<std::uint64_t> ends_;
  Bytes bytes_;
};

TEST_F(LogFile, FramesReturnAsWrittenAndEntriesCanBeReadLater) {
  auto reader = LogReader::open(path_).value();
  EXPECT_EQ(reader.header().number, 7U);
  EXPECT_EQ(reader.header().hole, "why");
  const auto description = std::get<LogEntries>(reader.next().value().value());
  EXPECT_EQ(description.last.partition, kPartition);
  EXPECT_EQ(std::get<LogConfirmation>(reader.next().value().value()).digest, UINT64_MAX);
  EXPECT_EQ(std::get<LogHole>(reader.next().value().value()).reason, "reason");
  EXPECT_FALSE(reader.next().value());
  const auto entries = reader.read_entries(description).value();
  ASSERT_EQ(entries.size(), 2U);
  EXPECT_EQ(*entries[1].payload, "two");
}

TEST_F(LogFile, OnlyItsOwnerMayReadIt) {
  using std::filesystem::perms;
  EXPECT_EQ(std::filesystem::status(path_).permissions(), perms::owner_read | perms::owner_write);
}

TEST_F(LogFile, ATornTailIsNotDamage) {
  for (auto size = ends_.front(); size < bytes_.size(); ++size) {
    replace(bytes_.substr(0, size));
    EXPECT_EQ(read_all().value(), *std::prev(std::ranges::upper_bound(ends_, size))) << size;
  }
}

TEST_F(LogFile, ZerosAfterAPowerFailureAreATornTail) {
  for (const std::uint64_t kept : {0U, 3U, 11U}) {
    replace(bytes_.substr(0, ends_[1] + kept) + Bytes(40'000, '\0'));
    EXPECT_EQ(read_all().value(), ends_[1]);
  }
}

TEST_F(LogFile, EveryChangedByteIsNoticed) {
  for (std::size_t at = 0; at < bytes_.size(); ++at) {
    auto damaged = bytes_;
    damaged[at] ^= 0x10;
    replace(damaged);
    const auto read = read_all();
    ASSERT_FALSE(read) << at;
    EXPECT_THAT(read.error().detail, ::testing::HasSubstr(path_.string()));
  }
}

TEST_F(LogFile, AMissingFrameIsDamage) {
  replace(bytes_.substr(0, ends_[1]) + bytes_.substr(ends_[2]));
  EXPECT_EQ(read_all().error().code, ErrorCode::kCorrupt);
}

TEST_F(LogFile, AWriterResumesBeforeATornTail) {
  replace(bytes_.substr(0, ends_[1] - 1));
  auto writer = LogWriter::resume(reader_at_end()).value();
  writer.add(LogHole{kPartition, ""});
  ASSERT_TRUE(writer.sync());
  EXPECT_EQ(read_all().value(), std::filesystem::file_size(path_));
}

TEST_F(LogFile, NewerFormatsAndClusterVersionsAreRefused) {
  auto writer = LogWriter::resume(reader_at_end()).value();
  writer.add(packed({entry_with(3, "")}, kNewestVersion + 1));
  ASSERT_TRUE(writer.sync());
  EXPECT_EQ(read_all().error().code, ErrorCode::kFormat);
  ++bytes_[kLogSignature.size()];
  replace(bytes_);
  EXPECT_EQ(read_all().error().code, ErrorCode::kFormat);
}

TEST_F(LogFile, RandomAndRepetitiveValuesBothReturn) {
  Prng prng(1);
  Bytes random;
  while (random.size() < 200'000) {
    put_fixed(random, prng.next());
  }
  const Bytes repetitive(200'000, 'x');
  auto reader = reader_at_end();
  auto writer = LogWriter::resume(reader).value();
  writer.add(packed({entry_with(3, random)}));
  writer.add(packed({entry_with(4, repetitive)}));
  ASSERT_TRUE(writer.sync());
  EXPECT_LT(writer.synced_bytes(), 210'000U);
  EXPECT_EQ(read_all().value(), writer.synced_bytes());
}

TEST(PackedLogEntries, OnlyFlushesClockStepsAndSeriesAreNotable) {
  const auto with_command = [](const Command& command) {
    Bytes commands;
    encode(command, commands);
    Bytes run;
    encode(RunHead{ClientId(1), 1, 1, static_cast<std::uint32_t>(commands.size())}, run);
    return entry_with(1, run + commands, EntryType::kCommands);
  };
  const auto is_notable = [](const Entry& entry) { return packed({entry}).description.is_notable; };
  EXPECT_FALSE(is_notable(entry_with(1, "")));
  EXPECT_FALSE(is_notable(with_command({.op = Op::kSet, .args = {"k", "v"}})));
  EXPECT_TRUE(is_notable(with_command({.op = Op::kFlush, .args = {}})));
  EXPECT_TRUE(is_notable(entry_with(1, ClockStep{5}.encode())));
  EXPECT_TRUE(is_notable(entry_with(1, "part", EntryType::kPart)));
}

}  // namespace kvorum::history::log_file_test
