#include "kv/storage/undo.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>

namespace kvorum::kv::undo_test {
namespace {

void write_keys(Table& table, int from, int to, ByteView value) {
  for (int i = from; i < to; ++i) {
    const auto key = std::to_string(i);
    table.put(table.look(key), value, Version{1}, std::nullopt);
  }
}

// The sizes lie on both sides of the number of rows from which Undo builds an index.
TEST(UndoTest, NestedScopesKeepTheOldestStateOfEachKeyOnce) {
  for (const int outer_keys : {0, 1, 4, 5, 40}) {
    for (const int inner_keys : {1, 4, 5, 40}) {
      Table table(1024);
      write_keys(table, 0, 3, "old");
      const auto digest = table.digest();
      Undo outer(table);
      write_keys(table, 0, std::max(outer_keys, inner_keys), "flat");
      const auto bytes = outer.bytes();
      outer.roll_back();

      write_keys(table, 0, outer_keys, "outer");
      {
        const Undo inner(table);
        write_keys(table, 0, inner_keys, "inner");
        table.erase(table.look("0"));
      }
      write_keys(table, 0, inner_keys, "again");
      EXPECT_EQ(outer.bytes(), bytes) << outer_keys << " " << inner_keys;
      outer.roll_back();
      EXPECT_EQ(table.size(), 3U) << outer_keys << " " << inner_keys;
      EXPECT_EQ(table.digest(), digest) << outer_keys << " " << inner_keys;
    }
  }
}

TEST(UndoTest, ALongIndexFindsItsRowsAfterGrowing) {
  constexpr int kKeys = 70'000;
  Table table(1024);
  write_keys(table, 0, kKeys, "old");
  const auto digest = table.digest();
  Undo undo(table);
  write_keys(table, 0, kKeys, "new");
  const auto bytes = undo.bytes();
  write_keys(table, 0, kKeys, "again");
  EXPECT_EQ(undo.bytes(), bytes);
  undo.roll_back();
  EXPECT_EQ(table.digest(), digest);
}

}  // namespace
}  // namespace kvorum::kv::undo_test
