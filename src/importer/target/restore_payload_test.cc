#include "importer/target/restore_payload.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gtest/gtest.h>

#include <span>
#include <string>

#include "rdb/payload.h"
#include "rdb/stream_writer.h"
#include "rdb/writer.h"

namespace kvorum::app::importer::restore_payload_test {
namespace {

using rdb::Encoding;

const rdb::ReadOptions kAsInFile{.accepts_obsolete = true};
constexpr std::uint64_t kMiB = std::uint64_t{1} << 20;

rdb::Key key_of(const rdb::EncodedValue& value) {
  rdb::Key key;
  key.value = value;
  key.info = rdb::read_value(value, kAsInFile).value();
  return key;
}

// The elements that RESTORE reads from the payload.
std::string restored(const rdb::EncodedValue& value) {
  const auto payload = restore_payload(key_of(value), kMiB, kAsInFile).value().value_or("");
  const auto opened =
      rdb::open_payload(payload, rdb::ZeroChecksum::kRefuse, rdb::Versions::kOfOldRestore);
  if (!opened) {
    return "no payload";
  }
  std::string text;
  const auto on_item = [&text](const rdb::Item& item) {
    text += fmt::format("{}={},{},{};", item.name, item.value, item.score, item.deadline_ms);
  };
  const auto on_entry = [&text](rdb::EntryId id, std::span<const ByteView> fields) {
    text += fmt::format("{}-{} {};", id.ms, id.seq, fmt::join(fields, " "));
  };
  const auto info = rdb::read_value(*opened, {}, {on_item, on_entry}).value();
  for (const auto& group : info.stream.groups) {
    text += group.name;
  }
  return text + info.unsupported;
}

bool fits(const rdb::Key& key, std::uint64_t command_memory_bytes) {
  return restore_payload(key, command_memory_bytes, kAsInFile).value().has_value();
}

TEST(RestorePayload, KeepsTheElementsOfEachType) {
  EXPECT_EQ(restored({Encoding::kString, 10, "\2ab"}), "ab=,0,0;");
  EXPECT_EQ(restored({Encoding::kList, 10, "\2\1b\1a"}), "b=,0,0;a=,0,0;");
  EXPECT_EQ(restored({Encoding::kSet, 10, "\1\1m"}), "m=,0,0;");
  EXPECT_EQ(restored({Encoding::kZsetWithTextScores, 6, "\1\1m\0031.5"}), "m=,1.5,0;");
  EXPECT_EQ(restored({Encoding::kHash, 10, "\1\1f\1v"}), "f=v,0,0;");

  Bytes stream;
  rdb::StreamWriter writer(stream, Encoding::kStreamWithCounters);
  const ByteView fields[] = {"f", "v"};
  writer.add({3, 4}, fields);
  writer.finish({.last_id = {3, 4}, .entries_added = 1, .groups = {{"workers", {3, 4}}}});
  EXPECT_EQ(restored({Encoding::kStreamWithCounters, 10, stream}), "3-4 f v;workers");
}

TEST(RestorePayload, ConvertsWhatRestoreDoesNotRead) {
  const auto preview = Bytes("\2\7\1f\1v") + '\0' + "\1g\1w";
  EXPECT_EQ(restored({Encoding::kValkeyHashWithTtls, 12, preview}), "f=v,0,7;g=w,0,0;");
  const rdb::HashTemplates templates{{5, {"id"}}};
  EXPECT_EQ(restored({Encoding::kHashOfTemplate, 15, "\5\1x", &templates}), "id=x,0,0;");
  const auto member_ttls = Bytes(8, '\0') + "\1\1\1m";
  EXPECT_EQ(restored({Encoding::kSetWithTtls, 16, member_ttls}), "m=,0,0;");
}

TEST(RestorePayload, AValueMayTakeAThirdOfTheMemoryOfACommand) {
  Bytes string;
  rdb::put_string(string, Bytes(kMiB, 'x'));
  auto key = key_of({Encoding::kString, 10, string});
  EXPECT_TRUE(fits(key, 3 * kMiB + 1024));
  EXPECT_FALSE(fits(key, 3 * kMiB));
  key.info.bytes = kMaxRestoreBytes;
  EXPECT_FALSE(fits(key, UINT64_MAX));
}

TEST(RestorePayload, ManyShortElementsAreTooLarge) {
  constexpr std::size_t kElements = 20'000;
  Bytes list;
  rdb::put_length(list, kElements);
  list.append(kElements, '\0');
  const auto key = key_of({Encoding::kList, 10, list});
  EXPECT_FALSE(fits(key, kMiB));
  EXPECT_TRUE(fits(key, 2 * kMiB));
}

}  // namespace
}  // namespace kvorum::app::importer::restore_payload_test
