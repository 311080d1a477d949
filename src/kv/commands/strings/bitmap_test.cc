// Bitmaps of up to 2^32 bits, and the operators of BITOP. cost_test.cc compares sparse strings with
// flat ones, also while they are cold.
#include <gmock/gmock.h>

#include "kv/machine/test_log.h"
#include "kv/rdb/export.h"
#include "kv/storage/string_value.h"
#include "kv/storage/undo.h"
#include "rdb/file_reader.h"
#include "rdb/writer.h"
#include "store/mem.h"

namespace kvorum::kv::bitmap_test {
namespace {

using ::testing::HasSubstr;

constexpr std::size_t kBitmapPage = 4096;
constexpr std::size_t kMemoryLimit = std::size_t{64} << 20;
constexpr const char* kOverLimit = "needs more than 67108864 bytes of memory";

class BitmapTest : public ::testing::Test {
 protected:
  // With the flags and the limit that a node gives it.
  std::string run(const Spec& spec) {
    auto command = spec.command();
    mark_version6(command);
    limit_memory(command, memory_limit_);
    if (is_version7_) {
      mark_version7(command);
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
  std::string run(const std::string& line) { return run(spec_from(line)); }
  Bytes read_bulk(const std::string& line) {
    const auto quoted = run(line);
    return quoted.substr(1, quoted.size() - 2);
  }
  std::size_t stored_pages() const { return machine_.table().logical_bytes() / kBitmapPage; }

  const Options options_{.command_memory_bytes = kMemoryLimit};
  Machine machine_{kTestPartition, options_};
  TestLog log_{machine_};
  std::unique_ptr<store::Store> store_ = store::open_mem();
  std::size_t memory_limit_ = kMemoryLimit;
  bool is_version7_ = true;
};

TEST_F(BitmapTest, TheLastBitCostsOnePage) {
  EXPECT_EQ(run("SETBIT b 4294967295 1"), ":0");
  EXPECT_EQ(stored_pages(), 1U);
  EXPECT_LT(machine_.dirty_bytes(), 2 * kBitmapPage);
  EXPECT_LT(std::stoul(run("MEMORY USAGE b").substr(1)), 2 * kBitmapPage);
  EXPECT_EQ(run("STRLEN b"), ":536870912");
  EXPECT_EQ(run("GETBIT b 4294967295"), ":1");
  EXPECT_EQ(run("GETBIT b 12345"), ":0");
  EXPECT_EQ(run("BITCOUNT b"), ":1");
  EXPECT_EQ(run("BITCOUNT b 1 -1"), ":1");
  EXPECT_EQ(run("BITCOUNT b 0 -2 BIT"), ":0");
  EXPECT_EQ(run("BITPOS b 1"), ":4294967295");
  EXPECT_EQ(run("BITPOS b 0 1000"), ":8000");
  EXPECT_EQ(run("BITFIELD b INCRBY u8 4294967288 2 SET u16 32760 257"), "[:3, :0]");
  EXPECT_EQ(stored_pages(), 3U);
  EXPECT_EQ(run({Op::kGetRange, {"b"}, 0, -2, -1}), Bytes("\"\0\3\"", 4));
  EXPECT_THAT(run("APPEND b x"), HasSubstr("exceeds maximum allowed size"));
  EXPECT_THAT(run("SETBIT b 4294967296 1"), HasSubstr("out of range"));
}

TEST_F(BitmapTest, PagesOfZerosAreDroppedAndTheLengthSurvivesARestart) {
  EXPECT_EQ(run({Op::kSetRange, {"b", "x"}, 0, 400'000'000}), ":400000001");
  EXPECT_EQ(run("APPEND b y"), ":400000002");
  EXPECT_EQ(run("COPY b c"), ":1");
  EXPECT_EQ(run("RENAME c d"), "+OK");
  checkpoint(machine_, *store_);
  run({Op::kSetRange, {"b", Bytes(2, '\0')}, 0, 400'000'000});
  EXPECT_EQ(stored_pages(), 1U);
  checkpoint(machine_, *store_);
  const auto digest = machine_.digest();
  machine_ = reload(*store_, options_);
  EXPECT_EQ(machine_.digest(), digest);
  EXPECT_EQ(run("STRLEN b"), ":400000002");
  EXPECT_EQ(run("BITCOUNT b"), ":0");
  EXPECT_EQ(run("BITCOUNT d"), ":9");
  EXPECT_EQ(run({Op::kGetRange, {"d"}, 0, -2, -1}), "\"xy\"");
}

TEST_F(BitmapTest, EntriesOfVersion6KeepTheirLimitAndOperators) {
  is_version7_ = false;
  EXPECT_THAT(run("SETBIT b 134217728 1"), HasSubstr("exceeds maximum allowed size"));
  EXPECT_THAT(run({Op::kSetRange, {"b", "x"}, 0, 16 << 20}), HasSubstr("exceeds maximum"));
  EXPECT_EQ(run("SETBIT b 8000000 1"), ":0");
  EXPECT_GT(stored_pages(), 200U);
  EXPECT_EQ(run("BITOP ONE d b b"), "-ERR syntax error");
  is_version7_ = true;
  EXPECT_EQ(run("SETBIT b 134217728 1"), ":0");
  EXPECT_EQ(stored_pages(), 2U);
  EXPECT_EQ(run("BITPOS b 1"), ":8000000");
}

TEST_F(BitmapTest, WhatNeedsTheWholeStringIsRefusedAboveTheMemoryLimit) {
  run("SETBIT b 4294967295 1");
  const auto digest = machine_.digest();
  for (const auto* line : {"GET b", "MGET b", "GETDEL b", "DUMP b", "BITOP NOT d b"}) {
    EXPECT_THAT(run(line), HasSubstr(kOverLimit)) << line;
  }
  EXPECT_THAT(run({Op::kGetRange, {"b"}, 0, 0, -1}), HasSubstr(kOverLimit));
  EXPECT_THAT(run({Op::kSet, {"b", "v"}, kReturnOld}), HasSubstr(kOverLimit));
  EXPECT_THAT(run({Op::kSet, {"b", "v", "0", Bytes(16, '0')}, kIfEqual | kByDigest}),
              HasSubstr(kOverLimit));
  EXPECT_THAT(run("PFCOUNT b"), HasSubstr("not a valid HyperLogLog"));
  EXPECT_THAT(run("LCS b b"), HasSubstr("too long"));
  EXPECT_THAT(run({Op::kIncrByFloat, {"b", "1"}}), HasSubstr("not a valid float"));
  EXPECT_EQ(machine_.digest(), digest);
}

TEST_F(BitmapTest, ACachedCountFollowsEveryChangeOfItsSketch) {
  run("PFADD other x y z");
  for (const auto* line :
       {"PFADD p a", "PFADD p b", "PFMERGE p other", "SETBIT p 0 1", "SETBIT p 0 0",
        "COPY other p REPLACE", "APPEND p x", "DEL p", "PFADD p c", "RENAME other p"}) {
    run(line);
    const auto uncached = run("PFCOUNT p p");
    EXPECT_EQ(run("PFCOUNT p"), uncached) << line;
    EXPECT_EQ(run("PFCOUNT p"), uncached) << line;
  }
  const auto spot = machine_.table().look("p");
  EXPECT_EQ(machine_.table().sketch_counts().find(spot.ref, *spot.row), 3);
}

TEST_F(BitmapTest, ADenseSketchGetsTheSameBytesFromSingleElementsAsFromMany) {
  const auto dense = "HYLL" + Bytes(12300, '\0');
  run({Op::kMSet, {"single", dense, "many", dense}});
  std::string all = "PFADD many";
  for (int i = 0; i < 20; ++i) {
    const auto element = " " + std::to_string(i);
    EXPECT_EQ(run("PFADD single" + element), ":1");
    EXPECT_EQ(run("PFADD single" + element), ":0");
    EXPECT_EQ(run("PFCOUNT single"), ":" + std::to_string(i + 1));
    all += element;
  }
  EXPECT_EQ(run(all), ":1");
  EXPECT_TRUE(run("GET single") == run("GET many"));
}

TEST_F(BitmapTest, SortStoresNoElementAboveTheValueSizeLimit) {
  run("SETBIT long 160000000 1");
  run("SETBIT short 800000 1");
  run("RPUSH l short long");
  EXPECT_EQ(run("SORT l BY nosort LIMIT 0 1 GET * STORE d"), ":1");
  EXPECT_THAT(run("SORT l BY nosort GET * STORE d"), HasSubstr("exceeds maximum allowed size"));
  EXPECT_EQ(run("LLEN d"), ":1");
}

TEST_F(BitmapTest, GetFollowsAChangeOfTheMemoryLimit) {
  run("SETBIT b 8000000 1");
  machine_.set_memory_limits({.command_memory_bytes = 500'000});
  EXPECT_THAT(run("GET b"), HasSubstr("needs more than 500000 bytes"));
  machine_.set_memory_limits(options_);
  EXPECT_EQ(read_bulk("GET b").size(), 1'000'001U);
}

TEST_F(BitmapTest, ABitmapAboveTheMemoryLimitCanBeWrittenAndCounted) {
  memory_limit_ = 10 * kBitmapPage;
  for (std::size_t page = 100; page > 0; --page) {
    ASSERT_EQ(run(fmt::format("SETBIT b {} 1", 8 * kBitmapPage * page)), ":0");
  }
  EXPECT_EQ(run("BITCOUNT b"), ":100");
  EXPECT_EQ(run("BITCOUNT b 0 20000"), ":4");
  EXPECT_THAT(run("BITCOUNT b 1 -1"), HasSubstr("needs more than 40960 bytes"));
  std::string fields;
  for (std::size_t page = 1; page <= 11; ++page) {
    fields += fmt::format(" GET u1 {}", 8 * kBitmapPage * page);
  }
  EXPECT_THAT(run("BITFIELD_RO b" + fields), HasSubstr("needs more than 40960 bytes"));
  EXPECT_THAT(run("BITFIELD b SET u1 0 1" + fields), HasSubstr("needs more than 40960 bytes"));
  EXPECT_EQ(run("BITFIELD b GET u1 0 GET u1 32768"), "[:0, :1]");
}

TEST_F(BitmapTest, OperatorsGiveTheSameBitsForFlatAndSparseSources) {
  const std::pair<const char*, int> results[] = {{"AND", 0x80},  {"OR", 0xfe},    {"XOR", 0x96},
                                                 {"DIFF", 0x10}, {"DIFF1", 0x0e}, {"ANDOR", 0xe0},
                                                 {"ONE", 0x16}};
  for (const std::int64_t offset : {0, 500'000'000}) {
    run("DEL x y z");
    run({Op::kSetRange, {"x", "\xf0"}, 0, offset});
    run({Op::kSetRange, {"y", "\xcc"}, 0, offset});
    run({Op::kSetRange, {"z", "\xaa\x01"}, 0, offset});
    for (const auto& [name, bits] : results) {
      EXPECT_EQ(run(fmt::format("BITOP {} d x y z", name)), fmt::format(":{}", offset + 2));
      EXPECT_EQ(run(fmt::format("BITFIELD_RO d GET u8 #{}", offset)), fmt::format("[:{}]", bits));
      EXPECT_LE(stored_pages(), 4U);
    }
  }
  EXPECT_EQ(run("BITOP AND d x absent"), ":500000001");
  EXPECT_EQ(run("BITCOUNT d"), ":0");
  EXPECT_EQ(run("BITOP diff d x"), "-ERR BITOP DIFF must be called with at least two source keys.");
  run("SETBIT short 800000 1");
  EXPECT_EQ(run("BITOP NOT d short"), ":100001");
  EXPECT_EQ(run("BITCOUNT d"), ":800007");
}

TEST_F(BitmapTest, DumpAndExportCompressOmittedPages) {
  for (const auto* bit : {"160000000", "5", "80000000"}) {
    run(fmt::format("SETBIT b {} 1", bit));
  }
  const auto value = read_bulk("GET b");
  ASSERT_EQ(value.size(), 20'000'001U);
  const auto payload = read_bulk("DUMP b");
  EXPECT_LT(payload.size(), value.size() / 50);
  auto restore = spec_from("RESTORE c 0 payload");
  restore.args[2] = payload;
  EXPECT_EQ(run(restore), "+OK");
  EXPECT_EQ(stored_pages(), 6U);

  checkpoint(machine_, *store_);
  Bytes file(rdb::kFileSignature);
  const auto rows = store_->rows(kTestPartition, machine_.generation());
  ASSERT_TRUE(export_keys(*rows, {.piece_bytes = SIZE_MAX, .memory_bytes = 1 << 20}, file));
  int equal = 0;
  const auto compare = [&](const rdb::Item& item) { equal += item.name == value ? 1 : 0; };
  const auto read_key = [&](const rdb::Key& key) {
    return rdb::read_value(key.value, {}, {.on_item = compare}).transform([](const auto&) {});
  };
  EXPECT_TRUE(rdb::read_file(file + '\xff' + Bytes(8, '\0'), {}, {.on_key = read_key}));
  EXPECT_EQ(equal, 2);
}

TEST(SparseStringTest, UndoRestoresThePagesAndTheLength) {
  Table table(Options().chunk_bytes);
  Command command;
  command.flags = kVersion6 | kVersion7;
  StringWriter writer(table, KeyRef("s"), command, Version{1});
  writer.write(1'000'000, "a");
  const auto digest = table.digest();
  Undo undo(table);
  writer.write(1'000'000, Bytes(1, '\0'));
  writer.write(9'000'000, "b");
  EXPECT_NE(table.digest(), digest);
  undo.roll_back();
  EXPECT_EQ(table.digest(), digest);
  EXPECT_TRUE(StringValue(table, table.find("s")).equals(Bytes(1'000'000, '\0') + "a"));
}

}  // namespace
}  // namespace kvorum::kv::bitmap_test
