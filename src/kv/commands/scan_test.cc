// The reads that walk many rows, and the order they walk in.
#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <set>

#include "base/checksum.h"
#include "base/prng.h"
#include "kv/base/glob.h"
#include "kv/machine/test_log.h"

namespace kvorum::kv::scan_test {
namespace {

Spec set(Bytes key, Bytes value = "v") { return {Op::kSet, {std::move(key), std::move(value)}}; }
Spec del(Bytes key) { return {Op::kDel, {std::move(key)}}; }

// Takes SCAN's answer apart.
class ScanReply final : public ReplyWriter {
 public:
  void status(ByteView) override { ADD_FAILURE(); }
  void integer(std::int64_t) override { ADD_FAILURE(); }
  void bulk(ByteView bytes) override {
    if (first_) {
      cursor = std::stoull(Bytes(bytes));
      first_ = false;
    } else {
      keys.emplace_back(bytes);
    }
  }
  void nil() override { ADD_FAILURE(); }
  void put_error(const Error&) override { ADD_FAILURE(); }
  void array(std::size_t) override {}
  void map(std::size_t) override { ADD_FAILURE(); }

  std::uint64_t cursor = 0;
  std::vector<Bytes> keys;

 private:
  bool first_ = true;
};

ScanReply scan(const Machine& machine, std::uint64_t cursor, std::int64_t count,
               std::vector<Bytes> pattern = {}) {
  ScanReply reply;
  machine.read(
      Spec{Op::kScan, std::move(pattern), 0, static_cast<std::int64_t>(cursor), count}.command(),
      {}, reply);
  return reply;
}

std::vector<Bytes> scan_all(const Machine& machine, std::int64_t count,
                            const std::vector<Bytes>& pattern = {}) {
  std::vector<Bytes> keys;
  std::uint64_t cursor = 0;
  do {
    auto reply = scan(machine, cursor, count, pattern);
    keys.insert(keys.end(), reply.keys.begin(), reply.keys.end());
    cursor = reply.cursor;
  } while (cursor != 0);
  return keys;
}

std::uint64_t order_of(const Bytes& key) {
  return std::uint64_t{slot_of(key).value()} << 48 | checksum(key) >> 16;
}

// Half of them in one slot, so that one slot's table grows too.
Bytes key_of(std::uint64_t n) { return (n % 2 == 0 ? "{tag}" : "key") + std::to_string(n); }

class ScanTest : public ::testing::Test {
 protected:
  Machine machine_{kTestPartition, Options{}};
  TestLog log_{machine_};
};

TEST_F(ScanTest, AnEmptyTableIsDoneAtOnce) {
  const auto reply = scan(machine_, 0, 10);
  EXPECT_EQ(reply.cursor, 0U);
  EXPECT_TRUE(reply.keys.empty());
}

TEST_F(ScanTest, EveryKeyOnceInOrderWhateverTheCount) {
  std::set<Bytes> expected;
  for (std::uint64_t i = 0; i < 3'000; ++i) {
    log_.apply(set(key_of(i)));
    expected.insert(key_of(i));
  }
  for (const std::int64_t count : {-1, 1, 7, 10, 100'000}) {
    const auto keys = scan_all(machine_, count);
    EXPECT_EQ(keys.size(), expected.size());
    EXPECT_EQ(std::set<Bytes>(keys.begin(), keys.end()), expected);
    if (count <= 1) {
      // Answers are in order; within one, rows of a bucket are not.
      for (std::size_t i = 0; i + 16 < keys.size(); i += 16) {
        EXPECT_LT(order_of(keys[i]), order_of(keys[i + 16]));
      }
    }
  }
}

TEST_F(ScanTest, AnAnswerIsAboutAsLongAsAskedFor) {
  for (std::uint64_t i = 0; i < 3'000; ++i) {
    log_.apply(set(key_of(i)));
  }
  for (std::uint64_t cursor = 0;;) {
    const auto reply = scan(machine_, cursor, 10);
    EXPECT_LE(reply.keys.size(), 20U);
    cursor = reply.cursor;
    if (cursor == 0) {
      break;
    }
    EXPECT_GE(reply.keys.size(), 10U);
    for (const auto& key : reply.keys) {
      EXPECT_LT(order_of(key), cursor);
    }
  }
}

TEST_F(ScanTest, CursorsFromAnywhereAreSafe) {
  log_.apply(set("a"));
  Prng prng(1);
  for (int i = 0; i < 1000; ++i) {
    scan(machine_, prng.next(), 10);
  }
  EXPECT_EQ(scan(machine_, ~std::uint64_t{0}, 10).cursor, 0U);
  EXPECT_TRUE(scan(machine_, std::uint64_t{1} << 62, 10).keys.empty());
}

TEST_F(ScanTest, MatchFiltersTheAnswerNotTheWalk) {
  for (std::uint64_t i = 0; i < 500; ++i) {
    log_.apply(set(key_of(i)));
  }
  EXPECT_EQ(scan_all(machine_, 10, {"key*"}).size(), 250U);
  EXPECT_EQ(scan_all(machine_, 10, {"key1"}), std::vector<Bytes>{"key1"});
  EXPECT_EQ(scan_all(machine_, 10, {"*"}).size(), 500U);
  EXPECT_TRUE(scan_all(machine_, 10, {"none"}).empty());
}

TEST_F(ScanTest, MatchFillsItsCountFromSoManyRows) {
  for (std::uint64_t i = 0; i < 3 * kScanRows; ++i) {
    log_.apply(set(key_of(i)));
  }
  const auto filled = scan(machine_, 0, 10, {"*77"}).keys.size();  // one key in 100
  EXPECT_GE(filled, 10U);
  EXPECT_LE(filled, 12U);
  int steps = 1;
  for (auto page = scan(machine_, 0, 10, {"*x"}); page.cursor != 0; ++steps) {
    page = scan(machine_, page.cursor, 10, {"*x"});
  }
  EXPECT_GE(steps, 3);
  EXPECT_LE(steps, 4);
}

// Between calls rows come and go, tables grow and shrink, batches are taken, and the walk goes on
// in another machine that was loaded from disk. What is there from first to last call must be
// returned.
TEST_F(ScanTest, WhatIsThereThroughoutIsReturned) {
  auto store = store::open_mem();
  Prng prng(3);
  for (int round = 0; round < 30; ++round) {
    Machine machine(kTestPartition, {});
    TestLog log(machine);
    std::set<Bytes> stable;
    for (std::uint64_t i = 0; i < 400; ++i) {
      log.apply(set(key_of(i)));
      stable.insert(key_of(i));
    }
    std::set<Bytes> seen;
    std::uint64_t cursor = 0;
    do {
      const auto reply = scan(machine, cursor, 1 + static_cast<std::int64_t>(prng.below(40)));
      seen.insert(reply.keys.begin(), reply.keys.end());
      cursor = reply.cursor;
      for (auto n = prng.below(100); n > 0; --n) {
        const auto key = key_of(prng.below(3'000));
        if (prng.chance(1, 2)) {
          log.apply(set(key));
        } else {
          log.apply(del(key));
          stable.erase(key);
        }
      }
      if (prng.chance(1, 3)) {
        checkpoint(machine, *store);
        machine = reload(*store, {});
      }
    } while (cursor != 0);
    for (const auto& key : stable) {
      EXPECT_TRUE(seen.contains(key)) << key;
    }
    store = store::open_mem();
  }
}

TEST_F(ScanTest, SlotsWithOnlyDeletedKeysAreSkippedUntilOneReturns) {
  for (int i = 0; i < 300; ++i) {
    log_.apply(set(std::to_string(i)));
    log_.apply(del(std::to_string(i)));
  }
  EXPECT_EQ(scan(machine_, 0, 1).cursor, 0U);
  for (int i = 0; i < 300; ++i) {
    const auto key = std::to_string(i);
    log_.apply(set(key));
    EXPECT_EQ(scan(machine_, 0, 10).keys, std::vector<Bytes>{key});
    EXPECT_EQ(log_.read({Op::kRandomKey}), '"' + key + '"');
    log_.apply(del(key));
  }
}

TEST_F(ScanTest, KeysTakesAPattern) {
  for (const auto* key : {"one", "two", "three", "four"}) {
    log_.apply(set(key));
  }
  log_.apply(del("four"));
  EXPECT_EQ(log_.read({Op::kKeys, {"o*"}}), "[\"one\"]");
  EXPECT_EQ(log_.read({Op::kKeys, {"t[^h]?"}}), "[\"two\"]");
  EXPECT_EQ(log_.read({Op::kKeys, {"f*"}}), "[]");
  EXPECT_EQ(log_.read({Op::kDbSize}), ":3");
}

TEST_F(ScanTest, DumpShowsWholeRows) {
  log_.apply(set("b", "2"));
  log_.apply({Op::kSet, {"a", "1"}, kRelativeTtl, 5});
  EXPECT_EQ(log_.read({Op::kDump, {}, 0, 0, 10}),
            "[\"0\", [[\"b\", \"2\", :65536, :-1], [\"a\", \"1\", :131072, :1000005]]]");
  EXPECT_EQ(log_.read({Op::kSearch, {"a"}}), "[[\"1\", :131072, :1000005]]");
  EXPECT_EQ(log_.read({Op::kSearch, {"x"}}), "[]");
}

TEST_F(ScanTest, OneReadLooksAtSomeRowsOnly) {
  for (int i = 0; i < 3 * kScanRows; ++i) {
    log_.apply(set(key_of(static_cast<std::uint64_t>(i))));
  }
  EXPECT_LT(scan(machine_, 0, INT64_MAX).keys.size(), kScanRows + 100);
  for (int i = 0; i < 9; ++i) {
    log_.apply(set("long" + std::to_string(i), Bytes(1 << 20, 'x')));
  }
  TextReply reply;
  machine_.read(Spec{Op::kDump, {}, 0, 0, kScanRows}.command(), {}, reply);
  EXPECT_LT(reply.take().size(), std::size_t{3} << 20);
}

TEST_F(ScanTest, LargePagesHaveTheKeysBetweenTheirCursors) {
  constexpr std::uint64_t kKeys = 3000;
  std::set<Bytes> live;
  for (std::uint64_t i = 0; i < kKeys; ++i) {
    log_.apply(set(*live.insert(key_of(i)).first));
  }
  for (std::uint64_t i = 0; i < kKeys; i += 7) {
    log_.apply(del(key_of(i)));
    live.erase(key_of(i));
  }
  for (const std::int64_t count : {70, 500, 4096}) {
    for (const auto& first : {key_of(2), key_of(3), key_of(4)}) {
      const auto from = order_of(first) + 1;  // inside a bucket
      const auto page = scan(machine_, from, count);
      std::multiset<Bytes> expected;
      std::ranges::copy_if(live, std::inserter(expected, expected.end()), [&](const Bytes& key) {
        return order_of(key) >= from && (page.cursor == 0 || order_of(key) < page.cursor);
      });
      EXPECT_EQ(std::multiset<Bytes>(page.keys.begin(), page.keys.end()), expected);
      EXPECT_LT(page.keys.size(), count + 10);
    }
  }
  EXPECT_EQ(scan_all(machine_, kScanRows, {"{tag}*"}).size(),
            std::ranges::count_if(live, [](const Bytes& key) { return key[0] == '{'; }));
}

TEST_F(ScanTest, APageOfLongKeysEndsAtItsSizeLimit) {
  for (std::uint64_t i = 0; i < 1000; ++i) {
    log_.apply(set(key_of(i) + Bytes(16 << 10, 'x')));
  }
  EXPECT_LT(scan(machine_, 0, kScanRows).keys.size(), 75U);
  EXPECT_EQ(scan_all(machine_, kScanRows).size(), 1000U);
}

TEST_F(ScanTest, DigestIsSixteenHexDigits) {
  EXPECT_EQ(log_.read({Op::kDigest}), "\"0000000000000000\"");
  log_.apply(set("a"));
  EXPECT_EQ(log_.read({Op::kDigest}).size(), 18U);
  log_.apply(del("a"));
  EXPECT_EQ(log_.read({Op::kDigest}), "\"0000000000000000\"");
}

TEST_F(ScanTest, RandomKeyReachesEveryLiveKeyAndNoOther) {
  EXPECT_EQ(log_.read({Op::kRandomKey}), "nil");
  for (std::uint64_t i = 0; i < 60; ++i) {
    log_.apply(set(key_of(i)));
  }
  for (std::uint64_t i = 40; i < 60; ++i) {
    log_.apply(del(key_of(i)));
  }
  Prng prng(9);
  std::map<std::string, int> drawn;
  for (int i = 0; i < 8'000; ++i) {
    ++drawn[log_.read({Op::kRandomKey, {}, 0, static_cast<std::int64_t>(prng.next())})];
  }
  EXPECT_EQ(drawn.size(), 40U);
  for (const auto& [key, times] : drawn) {
    EXPECT_GT(times, 40) << key;  // 200 on average; a bucket's rows share its chance
    EXPECT_FALSE(key.ends_with("55\""));
  }
}

TEST(GlobTest, MatchesAsRedisDoes) {
  struct Row {
    const char* pattern;
    const char* text;
    bool match;
  };
  const Row rows[] = {
      {"", "", true},
      {"", "a", false},
      {"*", "", true},
      {"*", "abc", true},
      {"**", "abc", true},
      {"a*c", "abc", true},
      {"a*c", "abcd", false},
      {"a*b*c", "aXbYbZc", true},
      {"*ab", "aab", true},
      {"*a*b*", "xbxa", false},
      {"h?llo", "hello", true},
      {"h?llo", "hllo", false},
      {"?", "", false},
      {"h[ae]llo", "hallo", true},
      {"h[ae]llo", "hillo", false},
      {"h[^e]llo", "hallo", true},
      {"h[^e]llo", "hello", false},
      {"h[a-b]llo", "hbllo", true},
      {"h[b-a]llo", "hallo", true},
      {"h[a-b]llo", "hcllo", false},
      {"[a-", "-", true},
      {"[abc", "c", true},
      {"[abc", "d", false},
      {"[]", "]", false},
      {"[^]", "]", true},
      {"[\\]]", "]", true},
      {"[a\\-z]", "b", false},
      {"\\*", "*", true},
      {"\\*", "a", false},
      {"a\\", "a\\", true},
      {"\\[a", "[a", true},
      {"A", "a", false},
      {"[\xc0-\xff]", "\xe1", true},
  };
  for (const auto& row : rows) {
    EXPECT_EQ(Glob(row.pattern).matches(row.text), row.match) << row.pattern << " " << row.text;
    EXPECT_EQ(glob_matches(row.pattern, row.text), row.match) << row.pattern << " " << row.text;
  }
}

// The text's characters, each looked at for 64 places of the pattern at once, and once more.
TEST(GlobTest, StepsGrowWithTheTextAlone) {
  Bytes stars;
  for (int i = 0; i < 1'000; ++i) {
    stars += "*a";
  }
  Bytes long_class = "*[";
  for (int i = 0; i < 60'000; ++i) {
    long_class += 'z';
  }
  const Bytes text(50'000, 'a');
  for (const auto& pattern : {stars + "b*", "*" + Bytes(60, 'a') + "b*", long_class + "]",
                              long_class + "]*", Bytes("*a?[a]*[^a]*"), Bytes("[a-z]*b")}) {
    std::size_t steps = 0;
    EXPECT_FALSE(Glob(pattern).matches(text, &steps));
    EXPECT_LE(steps, 2 * text.size()) << pattern.substr(0, 20);
  }
  EXPECT_TRUE(Glob("*" + Bytes(200, 'a') + "?*").matches(text));
  EXPECT_TRUE(glob_matches("a*a?[a]", text));
  EXPECT_FALSE(glob_matches("*ab*", text));
  EXPECT_FALSE(Glob(Bytes(1'000'000, '?')).matches(text));
}

TEST(GlobTest, MatchesAsOneThatTriesEverything) {
  const std::function<bool(ByteView, ByteView)> slow = [&slow](ByteView pattern, ByteView text) {
    if (pattern.empty()) {
      return text.empty();
    }
    if (pattern[0] == '*') {
      return slow(pattern.substr(1), text) || (!text.empty() && slow(pattern, text.substr(1)));
    }
    return !text.empty() && (pattern[0] == '?' || pattern[0] == text[0]) &&
           slow(pattern.substr(1), text.substr(1));
  };
  Prng prng(1);
  std::size_t matched = 0;
  for (int i = 0; i < 20'000; ++i) {
    const auto draw = [&prng](ByteView letters, std::size_t most) {
      Bytes out;
      for (auto left = prng.below(most + 1); left > 0; --left) {
        out += letters[prng.below(letters.size())];
      }
      return out;
    };
    const auto pattern = draw("ab?**", 8);
    const auto text = draw("ab", 10);
    const bool matches = slow(pattern, text);
    matched += matches ? 1 : 0;
    ASSERT_EQ(Glob(pattern).matches(text), matches) << pattern << " " << text;
    ASSERT_EQ(glob_matches(pattern, text), matches) << pattern << " " << text;
  }
  EXPECT_GT(matched, 1'000u);
}

}  // namespace
}  // namespace kvorum::kv::scan_test
