#include "kv/storage/chunk_index.h"

#include <gmock/gmock.h>

#include <string>
#include <utility>
#include <vector>

#include "base/checksum.h"
#include "base/prng.h"
#include "kv/storage/chunks.h"

namespace kvorum::kv::chunk_index_test {
namespace {

Bytes field(ByteView name, std::size_t value_bytes) {
  Bytes packed;
  put_element(packed, Type::kHash, {name, Bytes(value_bytes, 'v')});
  return packed;
}

// There are more names than tags, and the sizes lie on both sides of the largest that is stored.
TEST(ChunkIndexTest, FindsEveryElementAfterEachChange) {
  Prng prng(1);
  std::vector<std::pair<Bytes, std::size_t>> fields{{"", 0}};
  ChunkIndex index(Type::kHash, field("", 0));
  for (int step = 0; step < 600; ++step) {
    const auto position = prng.below(fields.size());
    const auto at = fields.begin() + static_cast<std::ptrdiff_t>(position);
    const auto name = "f" + std::to_string(step);
    const auto value_bytes =
        prng.chance(1, 20) ? (prng.chance(1, 2) ? 117 : 245) + prng.below(8) : prng.below(40);
    if (fields.size() == 1 || prng.chance(3, 4)) {
      fields.insert(at, {name, value_bytes});
      index.update(Type::kHash, position, false, field(name, value_bytes));
    } else if (prng.chance(1, 2)) {
      *at = {name, value_bytes};
      index.update(Type::kHash, position, true, field(name, value_bytes));
    } else {
      fields.erase(at);
      index.update(Type::kHash, position, true, {});
    }
    Bytes elements;
    for (const auto& [each, bytes] : fields) {
      elements += field(each, bytes);
    }
    ASSERT_EQ(index.skip(Type::kHash, elements, 0, {0, fields.size()}), elements.size());
    ASSERT_FALSE(index.find(Type::kHash, elements, "absent", order_of("absent")));
    const auto first = prng.below(fields.size());
    const Span some{first,
                    first + prng.below(std::min<std::size_t>(fields.size() - first, 20) + 1)};
    const auto offset = skip_elements(Type::kHash, elements, 0, first);
    ASSERT_EQ(index.skip(Type::kHash, elements, offset, some),
              skip_elements(Type::kHash, elements, offset, some.size()));
    for (std::size_t i = 0; i < fields.size(); ++i) {
      const auto& [each, bytes] = fields[i];
      const auto found = index.find(Type::kHash, elements, each, order_of(each));
      ASSERT_TRUE(found) << step << " " << each;
      ASSERT_EQ(found->begin, i);
      ASSERT_EQ(found->value.size(), bytes);
    }
  }
  EXPECT_GT(fields.size(), 256U);
}

TEST(ChunkIndexTest, GuessesTheBytesOfElementsBeforeTheFirstLongOne) {
  const auto elements = field("a", 3) + field("b", 5) + field("c", 200) + field("d", 1);
  const ChunkIndex index(Type::kHash, elements);
  const auto guess = index.guess(order_of("b")).value_or(Span());
  EXPECT_EQ(elements.substr(guess.first, guess.size()), field("b", 5));
  for (const auto* name : {"c", "d", "absent"}) {
    EXPECT_FALSE(index.guess(order_of(name))) << name;
  }
  EXPECT_FALSE(ChunkIndex().guess(0));
}

TEST(ChunkIndexTest, CountsAsMemoryAndLeavesTheDigestAsDefined) {
  const ChunkRoom room{.most = 64};
  Prng prng(2);
  Chunks chunks(room, Type::kHash, 1, 1);
  std::vector<Bytes> fields;
  for (int step = 0; step < 3000; ++step) {
    const auto position = prng.below(fields.size() + 1);
    const auto at = fields.begin() + static_cast<std::ptrdiff_t>(position);
    if (position < fields.size() && prng.chance(1, 4)) {
      chunks.erase(position, 1);
      fields.erase(at);
    } else {
      chunks.insert(position, *fields.insert(at, field(std::to_string(step), prng.below(9))));
    }
  }
  std::uint64_t digest = 0;
  for (auto each = fields.rbegin(); each != fields.rend(); ++each) {
    digest = digest * 0x9e3779b97f4a7c15 + checksum(*each);
  }
  EXPECT_EQ(chunks.sums().digest, digest);
  EXPECT_EQ(chunks.sums().hot, chunks.sums().bytes + 2 * fields.size());
}

}  // namespace
}  // namespace kvorum::kv::chunk_index_test
