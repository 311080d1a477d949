#include "node/features/backup/format.h"

#include <gmock/gmock.h>

namespace kvorum::node::format_test {
namespace {

using testing::HasSubstr;

std::vector<Bytes> sample_frames(std::uint32_t cluster_version = kNewestVersion) {
  BackupHeader header;
  header.cluster_version = cluster_version;
  header.keyspaces.version = 1;
  header.keyspaces.add(main_keyspace());
  BackupEncoder encoder;
  std::vector<Bytes> frames;
  for (const auto& frame : std::vector<BackupFrame>{header, BackupPartition{PartitionId(1), {}, 7},
                                                    BackupRecords{PartitionId(1), 1, "\1k\1v"},
                                                    BackupRecords{PartitionId(1), 1, "\1l\1w"},
                                                    BackupWarning{"text"}, BackupEnd{}}) {
    encoder.add(frame, frames.emplace_back());
  }
  return frames;
}

Bytes joined(const std::vector<Bytes>& frames) { return fmt::format("{}", fmt::join(frames, "")); }

// The types of the frames, or the error.
std::string read(ByteView file, std::size_t piece_bytes = 7) {
  BackupDecoder decoder;
  std::string types;
  for (std::size_t at = 0; at < file.size(); at += piece_bytes) {
    decoder.feed(file.substr(at, piece_bytes));
    for (auto frame = decoder.next(); !frame || *frame; frame = decoder.next()) {
      if (!frame) {
        return frame.error().detail;
      }
      types += std::to_string((*frame)->index());
    }
  }
  const auto finished = decoder.finish();
  return finished ? types : finished.error().detail;
}

TEST(BackupFormat, IsReadInPiecesOfAnySize) {
  const auto file = joined(sample_frames());
  for (const std::size_t bytes : {1, 2, 15, 16, 17, 1000}) {
    EXPECT_EQ(read(file, bytes), "012234");
  }
}

TEST(BackupFormat, EveryTruncationAndEveryFlippedBitIsFound) {
  const auto file = joined(sample_frames());
  for (std::size_t at = 0; at < file.size(); ++at) {
    EXPECT_THAT(read(file.substr(0, at)), HasSubstr("incomplete"));
    for (int bit = 0; bit < 8; ++bit) {
      auto damaged = file;
      damaged[at] = static_cast<char>(damaged[at] ^ 1 << bit);
      EXPECT_THAT(read(damaged), testing::ContainsRegex("damaged|not a kvorum|has format")) << at;
    }
  }
}

TEST(BackupFormat, FramesCannotBeOmittedSwappedOrAppended) {
  auto frames = sample_frames();
  EXPECT_THAT(read(joined(frames) + frames.back()), HasSubstr("follows the end"));
  std::swap(frames[2], frames[3]);
  EXPECT_THAT(read(joined(frames)), HasSubstr("damaged"));
  frames.erase(frames.begin() + 2);
  EXPECT_THAT(read(joined(frames)), HasSubstr("damaged"));
}

TEST(BackupFormat, ANewerClusterVersionIsRefused) {
  EXPECT_THAT(read(joined(sample_frames(kNewestVersion + 1))),
              HasSubstr("this program reads up to"));
}

}  // namespace
}  // namespace kvorum::node::format_test
