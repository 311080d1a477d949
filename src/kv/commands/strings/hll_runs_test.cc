#include "kv/commands/strings/hll_runs.h"

#include <gtest/gtest.h>

#include <vector>

#include "base/prng.h"

namespace kvorum::kv::hll::hll_runs_test {
namespace {

using std::string_literals::operator""s;

TEST(SparseRuns, HaveTheEncodingOfRedis) {
  const std::vector<Register> used{{64, 1}, {65, 1}, {66, 1}, {67, 1}, {68, 1}, {134, 32}};
  EXPECT_EQ(pack_runs(used, kRegisters), "\x3f\x83\x80\x40\x40\xfc\x7f\x78"s);
}

// A narrow range of registers and of ranks produces long stretches of equal ranks.
TEST(SparseRuns, RaisingOneRegisterEqualsPackingAll) {
  Prng prng(1);
  for (const std::size_t width : {12U, 70U, 400U, 16384U}) {
    for (const std::size_t first : {std::size_t{0}, (kRegisters - width) / 2, kRegisters - width}) {
      std::vector<Register> used;
      auto runs = pack_runs(used, kRegisters);
      for (int step = 0; step < 1000; ++step) {
        const auto rank = 1 + prng.below(prng.chance(1, 50) ? 31 : 1 + step / 300);
        const Register raised{first + prng.below(width), static_cast<std::uint8_t>(rank)};
        ASSERT_EQ(raise_in_runs(runs, raised), raise_used(used, raised));
        ASSERT_EQ(runs, pack_runs(used, kRegisters)) << width << " " << step;
      }
    }
  }
}

TEST(SparseRuns, OnlyValidCanonicalRunsAreChangedInPlace) {
  Prng prng(2);
  int accepted = 0;
  for (int round = 0; round < 20'000; ++round) {
    Bytes runs;
    for (auto left = prng.below(14); left > 0; --left) {
      const std::vector<Bytes> zeros{"\x00"s, "\x3f"s, "\x40\x3f"s, "\x40\x40"s, "\x40\x80"s};
      runs += prng.chance(1, 3) ? zeros[prng.below(zeros.size())] : "";
      runs += prng.chance(9, 10) ? Bytes(1, static_cast<char>(0x80 + prng.below(24))) : "";
    }
    std::vector<Register> used;
    const auto rest = kRegisters - read_runs(runs, used).value_or(0);
    runs += pack_runs({}, prng.chance(1, 10) ? rest - 1 : rest);
    runs.resize(runs.size() - (prng.chance(1, 10) ? 1 : 0));
    const auto before = runs;
    const Register raised{prng.below(100), 7};
    const bool is_canonical = runs == pack_runs(used, kRegisters);
    ASSERT_EQ(raise_in_runs(runs, raised).has_value(), is_canonical) << round;
    raise_used(used, raised);
    ASSERT_EQ(runs, is_canonical ? pack_runs(used, kRegisters) : before) << round;
    accepted += is_canonical ? 1 : 0;
  }
  EXPECT_GT(accepted, 1000);
  auto empty = pack_runs({}, kRegisters);
  EXPECT_FALSE(raise_in_runs(empty, {0, kMaxSparseRank + 1}).has_value());
}

}  // namespace
}  // namespace kvorum::kv::hll::hll_runs_test
