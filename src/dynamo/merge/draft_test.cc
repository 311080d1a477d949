#include "dynamo/merge/draft.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "base/prng.h"
#include "dynamo/merge/test_commands.h"

namespace kvorum::dynamo::draft_test {
namespace {

Edit random_edit(Prng& prng) {
  const std::vector<std::string> commands = {"incr 1",     "set 10",    "del",      "sadd a",
                                             "sadd b",     "srem a",    "hset f 5", "hdel f",
                                             "expire 200", "expire 50", "persist",  "hincr f 2"};
  return test::parse_edit(commands[prng.below(commands.size())]).value();
}

TEST(MergeDraft, ShowsWhatTheWriteWillShowAndLeavesNoTrace) {
  for (std::uint64_t seed = 1; seed <= 50; ++seed) {
    Prng prng(seed);
    std::vector<MergeRecord> records(2);
    std::vector<Loser> losers;
    for (std::uint32_t step = 1; step <= 40; ++step) {
      const auto at = static_cast<std::uint32_t>(prng.below(2));
      const WallMs now(100 + 4 * step);
      MergeRecord& record = records[at];
      const std::vector edits = {random_edit(prng), random_edit(prng), random_edit(prng)};
      const Bytes before = test::row_bytes(record);
      record.read_at(now);
      const std::string shown_before = test::show(record);
      std::string drafted;
      {
        MergeRecord::Draft draft(record, now);
        for (const Edit& edit : edits) {
          draft.apply(edit);
        }
        drafted = test::show(record);
      }
      ASSERT_EQ(test::row_bytes(record), before) << "seed " << seed << ", step " << step;
      ASSERT_EQ(test::show(record), shown_before) << "seed " << seed << ", step " << step;
      record.write(edits, {{{NodeId(at + 1), Incarnation(1)}, step}, HybridTime::at(now)}, now,
                   nullptr);
      ASSERT_EQ(test::show(record), drafted) << "seed " << seed << ", step " << step;
      if (prng.chance(1, 3)) {
        record.merge(records[1 - at], {}, losers);
      }
    }
  }
}

}  // namespace
}  // namespace kvorum::dynamo::draft_test
