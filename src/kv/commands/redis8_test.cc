// What Redis 8 and Valkey 9 added to strings, hashes and sorted sets. Streams have their own tests.
#include <gtest/gtest.h>

#include "kv/machine/test_log.h"

namespace kvorum::kv::redis8_test {

class Redis8 : public ::testing::Test {
 protected:
  using Steps = std::vector<std::pair<std::string, std::string>>;

  std::string run(const std::string& line, int version = kVersion6 | kVersion7) {
    auto spec = spec_from(line);
    spec.flags |= cmd::is_call(spec.op) ? version : 0;
    return log_.run(spec);
  }
  void expect(const Steps& steps) {
    for (const auto& [line, reply] : steps) {
      EXPECT_EQ(run(line), reply) << line;
    }
  }
  std::string ttl_ms(const std::string& key) { return log_.run({Op::kTtl, {key}, 0, 1}); }

  Machine machine_{kTestPartition, Options()};
  TestLog log_{machine_};
};

TEST_F(Redis8, ConditionalDeletesCompareValuesAndDigests) {
  expect({{"SET k 1", "+OK"},
          {"DIGEST k", R"("65cd25028f98f158")"},
          {"DELEX k IFNE 1", ":0"},
          {"DELEX k IFDNE 65CD25028F98F158", ":0"},
          {"DELEX k IFDEQ 65", "-ERR must be exactly 16 hexadecimal characters"},
          {"DELIFEQ k 2", ":0"},
          {"DELEX k IFDEQ 65cd25028f98f158", ":1"},
          {"DELEX k IFNE 1", ":0"},
          {"DIGEST k", "nil"},
          {"SET k 2", "+OK"},
          {"DELIFEQ k 2", ":1"},
          {"SADD k a", ":1"},
          {"DELEX k IFEQ a", "-ERR Key should be of string type if conditions are specified"},
          {"DELEX k", ":1"}});
}

TEST_F(Redis8, NegatedConditionsOfSetHoldForAnAbsentKey) {
  const auto set = [this](int flags, const Bytes& expected) {
    return log_.run({Op::kSet, {"k", "1", "0", expected}, kIfEqual | flags});
  };
  EXPECT_EQ(set(kByDigest, "65cd25028f98f158"), "nil");
  EXPECT_EQ(set(kNegated, "1"), "+OK");
  EXPECT_EQ(set(kNegated, "1"), "nil");
  EXPECT_EQ(set(kByDigest | kNegated, "65cd25028f98f158"), "nil");
  EXPECT_EQ(set(kByDigest, "65cd25028f98f158"), "+OK");
}

TEST_F(Redis8, UnsortedPlacesStartAtTheCenterFromVersion7On) {
  run("GEOADD g 1 1 own -1 1 west 1 -1 south");
  EXPECT_EQ(run("GEORADIUS g 1 1 300 km"), R"(["own", "south", "west"])");
  EXPECT_EQ(run("GEORADIUS g 1 1 300 km", kVersion6), R"(["west", "south", "own"])");
}

TEST_F(Redis8, UnchangedBitsKeepTheirVersionFromVersion7On) {
  run("SETBIT b 0 1");
  for (const auto* line : {"SETBIT b 0 1", "BITFIELD b INCRBY u4 0 0"}) {
    const auto before = machine_.version_of("b").packed;
    run(line);
    EXPECT_EQ(machine_.version_of("b").packed, before) << line;
    run(line, kVersion6);
    EXPECT_GT(machine_.version_of("b").packed, before) << line;
  }
}

TEST_F(Redis8, MsetexSetsAllKeysOrNone) {
  expect({{"MSETEX 2 a 1 b 2 NX EX 5", ":1"},
          {"MSETEX 2 c 3 a 4 NX", ":0"},
          {"MSETEX 2 a 4 c 3 XX", ":0"},
          {"MSETEX 2 a 4 c", "-ERR wrong number of key-value pairs"},
          {"MSETEX 1 a 4 EX 0", "-ERR invalid expire time in 'msetex' command"},
          {"MSETEX 1 a 5 KEEPTTL", ":1"},
          {"MSETEX 1 b 6", ":1"},
          {"MGET a b c", R"(["5", "6", nil])"}});
  EXPECT_EQ(ttl_ms("a"), ":5000");
  EXPECT_EQ(ttl_ms("b"), ":-1");
}

TEST_F(Redis8, IncrexStaysWithinItsBounds) {
  expect({{"INCREX n BYINT 5 UBOUND 4", "[:0, :0]"},
          {"EXISTS n", ":0"},
          {"INCREX n PX 70 ENX", "[:1, :1]"},
          {"INCREX n BYINT 5 UBOUND 4 SATURATE PX 900 ENX", "[:4, :3]"},
          {"INCREX n BYINT 9223372036854775807", "[:4, :0]"},
          {"INCREX n BYFLOAT -9 LBOUND 0.5 SATURATE", R"(["0.5", "-3.5"])"},
          {"INCREX n", "-ERR value is not an integer or out of range"}});
  EXPECT_EQ(ttl_ms("n"), ":70");
}

TEST_F(Redis8, OlderCommandsHaveNewOptionsFromVersion7On) {
  run("ZADD z 5 a");
  run("SET k ab");
  run("GEOADD g 1 1 inside 3 3 outside");
  run("XADD s 1 f v");
  run("XGROUP CREATE s g $");
  const Steps steps = {{"ZUNION 2 z z AGGREGATE COUNT WITHSCORES", R"(["a", "2"])"},
                       {"BITCOUNT k 1", ":3"},
                       {"ZSCAN z 0 NOSCORES", R"(["0", ["a"]])"},
                       {"GEOSEARCH g BYPOLYGON 3 0 0 4 0 0 4", R"(["inside"])"},
                       {"HSETEX h XX FIELDS 1 f v", ":0"},
                       {"HSETEX h NX FIELDS 1 f v", ":1"},
                       {"HSETEX h NX FIELDS 1 g v", ":0"},
                       {"XREAD STREAMS s +", R"([["s", [["1-0", ["f", "v"]]]]])"},
                       {"XREADGROUP GROUP g c CLAIM 0 STREAMS s >", "nil"},
                       {"XTRIM s MAXLEN 0 ACKED", ":1"}};
  for (const auto& [line, reply] : steps) {
    EXPECT_TRUE(run(line, kVersion6).starts_with("-ERR")) << line;
    EXPECT_EQ(run(line), reply) << line;
  }
}

}  // namespace kvorum::kv::redis8_test
