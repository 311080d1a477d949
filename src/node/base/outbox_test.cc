#include "node/base/outbox.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <vector>

#include "model/entry.h"

namespace kvorum::node::outbox_test {
namespace {

using testing::ElementsAre;

// The sizes of the values that the run sets.
std::vector<std::size_t> value_sizes(const Outbox::Run& run) {
  Reader reader(*run.bytes);
  const auto head = decode_run_head(reader).value();
  EXPECT_EQ(head.first_seq, run.first_seq);
  EXPECT_EQ(head.count, run.owners.size());
  EXPECT_EQ(head.bytes, reader.rest().size());
  std::vector<std::size_t> sizes;
  for (Command command; !reader.rest().empty() && decode(reader, command);) {
    sizes.push_back(command.args.at(1).size());
  }
  EXPECT_TRUE(reader.done());
  return sizes;
}

TEST(OutboxSeal, CommandsBehindALongValueGoIntoTheNextRun) {
  constexpr std::size_t kLongBytes = kMaxEntryBytes / 2;
  Outbox outbox(ClientId(7));
  std::uint64_t owner = 0;
  for (const auto size : std::vector<std::size_t>{1, kLongBytes, 3, 4, 5}) {
    const Bytes value(size, 'v');
    outbox.push({.op = Op::kSet, .args = {"key", value}}, ConnId(++owner));
  }
  EXPECT_TRUE(outbox.abandon(ConnId(4)));
  ASSERT_EQ(outbox.seal(kFirstNamedVersion), 2U);
  EXPECT_THAT(value_sizes(outbox.runs()[0]), ElementsAre(1U, kLongBytes));
  EXPECT_THAT(value_sizes(outbox.runs()[1]), ElementsAre(3U, 5U));
  EXPECT_EQ(outbox.owner(4), ConnId(5));
  EXPECT_EQ(outbox.open_bytes(), 0U);
}

TEST(OutboxSeal, ASetNeedsEvaluationOnlyIfItsGrowthIsChecked) {
  for (const bool is_checked : {false, true}) {
    Outbox outbox(ClientId(7));
    Command set{.op = Op::kSet, .args = {"key", "v"}};
    if (is_checked) {
      set.flags |= kChecksGrowth;
    }
    outbox.push(set, ConnId(1));
    ASSERT_EQ(outbox.seal(kFirstNamedVersion), 1U);
    EXPECT_EQ(outbox.runs()[0].needs_evaluation, is_checked);
  }
}

TEST(OutboxSeal, AnAdoptedBufferBecomesTheRun) {
  constexpr std::size_t kLongBytes = kMaxEntryBytes / 2;
  const Bytes value(kLongBytes, 'v');
  for (const bool is_first : {true, false}) {
    Outbox outbox(ClientId(7));
    if (!is_first) {
      outbox.push({.op = Op::kSet, .args = {"key", "v"}}, ConnId(1));
    }
    Bytes encoded;
    encoded.reserve(3 * kLongBytes);
    encode(Command{.op = Op::kSet, .args = {"key", value}}, encoded);
    const void* const buffer = encoded.data();
    outbox.adopt(std::move(encoded), ConnId(2));
    outbox.push({.op = Op::kSet, .args = {"key", "vvv"}}, ConnId(3));
    ASSERT_EQ(outbox.seal(kFirstNamedVersion), 2U);
    const auto& run = outbox.runs()[0];
    EXPECT_EQ(static_cast<const void*>(run.bytes->data()), buffer);
    EXPECT_EQ(run.owners.size(), is_first ? 1U : 2U);
    EXPECT_EQ(value_sizes(run).back(), kLongBytes);
    EXPECT_THAT(value_sizes(outbox.runs()[1]), ElementsAre(3U));
  }
}

TEST(OutboxSeal, ManyLongValuesFillSeveralRunsInOrder) {
  constexpr std::size_t kValueBytes = 200'000;
  Outbox outbox(ClientId(7));
  std::vector<std::size_t> expected;
  for (std::size_t i = 1; i <= 20; ++i) {
    const Bytes value(expected.emplace_back(kValueBytes + i), 'v');
    outbox.push({.op = Op::kSet, .args = {"key", value}}, ConnId(i));
  }
  EXPECT_EQ(outbox.bytes() / kValueBytes, 20U);
  EXPECT_TRUE(outbox.abandon(ConnId(7)));
  std::erase(expected, kValueBytes + 7);
  EXPECT_GE(outbox.seal(kFirstNamedVersion), 3U);
  EXPECT_EQ(outbox.bytes() / kValueBytes, 19U);
  std::vector<std::size_t> sizes;
  for (const auto& run : outbox.runs()) {
    std::ranges::copy(value_sizes(run), std::back_inserter(sizes));
  }
  EXPECT_EQ(sizes, expected);
  EXPECT_EQ(outbox.owner(19), ConnId(20));

  outbox.push({.op = Op::kSet, .args = {"key", "v"}}, ConnId(1));
  ASSERT_EQ(outbox.seal(kFirstNamedVersion), 1U);
  EXPECT_LT(outbox.runs().back().bytes->capacity(), 200U);
}

}  // namespace
}  // namespace kvorum::node::outbox_test
