// DUMP and RESTORE: both formats, the version gate and the limits.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "kv/machine/test_log.h"
#include "kv/rdb/export.h"
#include "rdb/file_reader.h"
#include "rdb/payload.h"
#include "rdb/writer.h"
#include "store/mem.h"

namespace kvorum::kv::dump_test {
namespace {

using ::testing::HasSubstr;
using std::string_literals::operator""s;

constexpr int kCurrent = kMayBeLarge | kVersion6;

Bytes sealed(Bytes payload) {
  rdb::seal_payload(payload);
  return payload;
}

class DumpTest : public ::testing::Test {
 protected:
  std::string run(Spec spec, int flags = kCurrent) {
    spec.flags = cmd::is_call(spec.op) ? flags : 0;
    auto command = spec.command();
    if (memory_limit_ != 0) {
      limit_memory(command, memory_limit_);
    }
    if (!is_write(command.op)) {
      machine_.read(command, {}, log_.reply);
      return log_.reply.take();
    }
    Bytes body;
    encode(command, body);
    Bytes head;
    encode(RunHead{kTestClient, log_.seq++, 1, static_cast<std::uint32_t>(body.size())}, head);
    return log_.apply(head + body);
  }
  std::string run(const std::string& line, int flags = kCurrent) {
    return run(spec_from(line), flags);
  }
  Bytes dump(const std::string& key, int flags = kCurrent) {
    const auto quoted = run("DUMP " + key, flags);
    return quoted.substr(1, quoted.size() - 2);
  }
  std::string restore(const Bytes& payload, int flags = kCurrent) {
    auto spec = spec_from("RESTORE copy 0 payload REPLACE");
    spec.args[2] = payload;
    return run(spec, flags);
  }

  Machine machine_{kTestPartition, {.max_value_bytes = 10'000}};
  TestLog log_{machine_};
  std::size_t memory_limit_ = 0;
};

TEST_F(DumpTest, EntriesOfVersion5KnowOnlyTheLegacyFormat) {
  run("RPUSH l a b");
  const auto legacy = dump("l", kMayBeLarge);
  EXPECT_EQ(legacy.substr(0, legacy.size() - 8), "\3\2\0\0\0\0\1a\1bkv1"s);
  EXPECT_EQ(dump("l"), sealed("\1\2\1a\1b"));
  EXPECT_EQ(restore(dump("l"), kMayBeLarge), "-ERR DUMP payload version or checksum are wrong");
  for (const int flags : {int{kMayBeLarge}, kCurrent}) {
    EXPECT_EQ(restore(legacy, flags), "+OK");
    EXPECT_EQ(run("LPOP copy 2"), R"(["a", "b"])");
  }
}

TEST_F(DumpTest, LaterRdbVersionsNeedTheFlagOfVersion22) {
  const auto of_version_18 = [](const Bytes& value) {
    auto payload = value + "\x12\0"s;
    rdb::Checksum checksum;
    checksum.add(payload);
    put_fixed(payload, checksum.value());
    return payload;
  };
  const auto payload = of_version_18("\0\1v"s);
  EXPECT_EQ(restore(payload), "-ERR DUMP payload version or checksum are wrong");
  EXPECT_EQ(restore(payload, kCurrent | kRestoresAllVersions), "+OK");
  EXPECT_EQ(restore(of_version_18("\x63\1v"), kCurrent | kRestoresAllVersions),
            "-ERR the payload has RDB version 18, and its record type 99 is unknown");
  EXPECT_EQ(run("GET copy"), "\"v\"");
}

TEST_F(DumpTest, AnInvalidValueChangesNothing) {
  run("SADD copy old");
  const auto score = "\0\0\0\0\0\0\0\0"s;
  const auto same_member = fmt::format("\5\2\1m{0}\1m{0}", score);
  for (const auto& value : {"\2\2\1a\1a"s, "\4\2\1f\1v\1f\1w"s, same_member, "\1\0"s, "\1\2\1a"s,
                            "\1\1\1a\1b"s, "\x63\0"s}) {
    EXPECT_EQ(restore(sealed(value)), "-ERR Bad data format");
  }
  EXPECT_EQ(restore(sealed("\x1c\0\0"s)), "-ERR kvorum does not support the array type");
  Bytes long_element("\1\1");
  rdb::put_string(long_element, Bytes(10'001, 'x'));
  EXPECT_THAT(restore(sealed(long_element)), HasSubstr("string exceeds maximum allowed size"));
  EXPECT_EQ(run("SMEMBERS copy"), R"(["old"])");
}

TEST_F(DumpTest, DumpReturnsOnlyWhatRestoreTakesUnderTheSameMemoryLimit) {
  memory_limit_ = 64 << 10;
  int members = 0;
  for (; run("DUMP z").front() != '-'; ++members) {
    ASSERT_TRUE(members == 0 || restore(dump("z")) == "+OK") << members;
    run(fmt::format("ZADD z {0} {0:020}", members));
  }
  EXPECT_GT(members, 300);
  EXPECT_THAT(run("DUMP z"), HasSubstr("needs more than 65536 bytes"));
}

TEST_F(DumpTest, PayloadsAndExportsHaveSystemTimes) {
  const ClockOffset offset{500'000};
  log_.apply(ClockStep{offset.ms}.encode(), EntryType::kEmpty);
  ASSERT_EQ(run("HSETEX h PX 7000 FIELDS 1 f v"), ":1");
  ASSERT_EQ(run("XADD s * f v"), "\"1500000-0\"");
  run("XGROUP CREATE s g 0");
  run("XREADGROUP GROUP g c STREAMS s >");
  log_.apply(Spec{Op::kExpire, {"h"}, kRelativeTtl, 9000});
  const auto hash = dump("h");
  const auto stream = dump("s");

  const auto store = store::open_mem();
  checkpoint(machine_, *store);
  EXPECT_EQ(reload(*store, {}).clock_offset().ms, offset.ms);
  Bytes file;
  ASSERT_TRUE(export_keys(*store->rows(kTestPartition, machine_.generation()),
                          {SIZE_MAX, SIZE_MAX, offset}, file));
  for (const std::int64_t deadline : {1'507'000, 1'509'000}) {
    Bytes encoded;
    put_fixed(encoded, deadline);
    EXPECT_THAT(file, HasSubstr(encoded));
  }

  log_.apply(ClockStep{502'000}.encode(), EntryType::kEmpty);
  EXPECT_EQ(run("HPTTL h FIELDS 1 f"), "[:7000]");
  ASSERT_EQ(
      run(Spec{
          Op::kCall, {"h", "1509000", hash, "REPLACE", "ABSTTL"}, 0, spec_from("RESTORE").number}),
      "+OK");
  EXPECT_EQ(run("HPTTL h FIELDS 1 f"), "[:5000]");
  EXPECT_EQ(log_.read({Op::kTtl, {"h"}, 0, 1}), ":7000");
  ASSERT_EQ(run(Spec{Op::kCall, {"s", "0", stream, "REPLACE"}, 0, spec_from("RESTORE").number}),
            "+OK");
  EXPECT_THAT(run("XPENDING s g - + 1"), HasSubstr(":2000"));
  EXPECT_THAT(run("XINFO STREAM s FULL"), HasSubstr("\"seen-time\", :1500000"));
}

TEST_F(DumpTest, AnExportHasTheSameValuesAsDumpAndRefusesACollectionAboveItsLimit) {
  for (int i = 0; i < 1000; ++i) {
    run(fmt::format("RPUSH large {:020}", i));
    run(fmt::format("XADD stream {} f v", i + 1));
  }
  run("HSET small f v");
  const auto store = store::open_mem();
  checkpoint(machine_, *store);
  const auto rows = [&] { return store->rows(kTestPartition, machine_.generation()); };

  Bytes file(rdb::kFileSignature);
  for (const auto cursor = rows(); cursor->valid();) {
    Bytes piece;
    ASSERT_TRUE(export_keys(*cursor, {.piece_bytes = 1, .memory_bytes = 1 << 20}, piece));
    file += piece;
  }
  int keys = 0;
  const auto compare = [&](const rdb::Key& key) {
    ++keys;
    EXPECT_EQ(sealed(static_cast<char>(key.value.encoding) + Bytes(key.value.bytes)),
              dump(Bytes(key.name)));
    return Result<void>();
  };
  EXPECT_TRUE(rdb::read_file(file + '\xff' + Bytes(8, '\0'), {}, {.on_key = compare}));
  EXPECT_EQ(keys, 3);

  const auto refused =
      export_keys(*rows(), {.piece_bytes = SIZE_MAX, .memory_bytes = 40'000}, file);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().detail, "key large is larger than half of command_memory_bytes");
}

}  // namespace
}  // namespace kvorum::kv::dump_test
