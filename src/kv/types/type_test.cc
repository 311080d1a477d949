// The registry of types, and type numbers that do not fit into a row's head.
#include <gtest/gtest.h>

#include "base/codec.h"
#include "kv/storage/stored_row.h"
#include "kv/storage/undo.h"
#include "kv/types/descriptor.h"

namespace kvorum::kv::type_test {
namespace {

constexpr std::size_t kChunkBytes = 1024;
// The table never asks for a descriptor, so these need no registration.
constexpr Type kWideTypes[] = {Type{8}, kMaxType};

Bytes one_element() {
  Packed value(Type::kSet);
  value.append(Bytes(200, 'x'));
  return value.bytes();
}

Bytes record_of(unsigned type) {
  Bytes record;
  put_fixed(record, std::uint64_t{1});
  put_fixed(record, static_cast<std::uint8_t>(2 * type));
  return record + one_element();
}

void expect_row(const Table& table, Type type, ByteView value) {
  const auto* row = table.find("k");
  ASSERT_NE(row, nullptr);
  EXPECT_EQ(row->type(), type);
  EXPECT_EQ(row->stored_type(), type);
  EXPECT_EQ(row->tag(), 0U);
  EXPECT_EQ(row->key(), "k");
  EXPECT_EQ(row->value(), value);
}

TEST(TypeTest, ReleasedTypesKeepTheirNumbersAndNames) {
  std::uint8_t number = 0;
  for (const ByteView name : {"string", "hash", "set", "list", "zset", "stream"}) {
    const auto type = type_from_number(number++);
    ASSERT_TRUE(type);
    EXPECT_EQ(descriptor_of(*type).name(), name);
    EXPECT_EQ(type_from_name(name), type);
  }
  EXPECT_EQ(type_from_name("ZSet"), Type::kZset);
  EXPECT_FALSE(type_from_name("none"));
}

TEST(TypeTest, EveryTypeHasItsOwnName) {
  for (const auto type : kAllTypes) {
    EXPECT_EQ(type_from_name(descriptor_of(type).name()), type);
  }
}

TEST(TypeTest, AnUnknownTypeOnDiskIsADecodeError) {
  for (const auto type : kAllTypes) {
    const auto record = record_of(static_cast<unsigned>(type));
    const auto row = decode_row(record);
    ASSERT_TRUE(row);
    EXPECT_EQ(row->type, type);
  }
  for (const auto type : {kWideTypeEscape, kMaxType}) {  // the last number to be taken
    EXPECT_FALSE(decode_row(record_of(static_cast<unsigned>(type))));
  }
  Table table(kChunkBytes);
  const auto elements = one_element().substr(Elements::kHeadBytes);
  for (const auto type : {kWideTypeEscape, kPagedString, kMaxType, Type{255}}) {
    EXPECT_FALSE(table.load_chunk(chunk_key(1, 1), static_cast<char>(type) + elements, false));
  }
  EXPECT_TRUE(table.is_loaded());
  EXPECT_TRUE(table.load_chunk(chunk_key(1, 1), static_cast<char>(Type::kSet) + elements, false));
}

TEST(TypeTest, AWideTypeSurvivesDeadlinesAndUndo) {
  const auto value = one_element();
  for (const auto type : kWideTypes) {
    Table table(kChunkBytes);
    table.put(table.look("k"), value, Version{1}, std::nullopt, type);
    expect_row(table, type, value);
    table.set_deadline(table.look("k"), WallMs(5), Version{2});
    expect_row(table, type, value);
    const auto digest = table.digest();

    Undo undo(table);
    table.put(table.look("k"), value, Version{3}, WallMs(5), Type::kString, 9);
    EXPECT_EQ(table.find("k")->type(), Type::kString);
    EXPECT_EQ(table.find("k")->tag(), 9U);
    table.erase(table.look("k"));
    undo.roll_back();
    expect_row(table, type, value);
    EXPECT_EQ(table.deadline(*table.find("k")), WallMs(5));
    EXPECT_EQ(table.digest(), digest);
  }
}

TEST(TypeTest, AWideTypeSurvivesEviction) {
  const auto value = one_element();
  for (const auto type : kWideTypes) {
    Table written(kChunkBytes);
    written.put(written.look("k"), value, Version{1}, std::nullopt, type);
    Table loaded(kChunkBytes);
    ASSERT_TRUE(loaded.load(KeyRef("k"), {Version{1}, std::nullopt, type, 0, value}, true));
    ASSERT_TRUE(loaded.find("k")->cold());
    EXPECT_EQ(loaded.find("k")->type(), type);
    EXPECT_EQ(loaded.digest(), written.digest());
    loaded.restore(loaded.look("k"), value);
    expect_row(loaded, type, value);
  }
}

TEST(TypeTest, TheDigestTellsWideTypesApart) {
  const auto digest_of = [](Type type) {
    Table table(kChunkBytes);
    table.put(table.look("k"), one_element(), Version{1}, std::nullopt, type);
    return table.digest();
  };
  EXPECT_NE(digest_of(kWideTypes[0]), digest_of(kWideTypes[1]));
}

}  // namespace
}  // namespace kvorum::kv::type_test
