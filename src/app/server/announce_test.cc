#include "app/server/announce.h"

#include <fmt/format.h>
#include <gmock/gmock.h>

namespace kvorum::app::announce_test {
namespace {

using testing::HasSubstr;

std::string announced(std::string_view text, std::uint16_t sentinel_port = 26379) {
  NodeConfig self;
  self.resp_port = 7001;
  self.http_port = 9001;
  self.sentinel_port = sentinel_port;
  const auto address =
      parse_announcement(text, self).transform([](const Announcement& all) { return all.address; });
  return address ? fmt::format("{} {} {}", address->client_text(), address->sentinel_port,
                               address->http_port)
                 : address.error().detail;
}

TEST(Announce, OtherPortsShiftWithTheClientPortUnlessGiven) {
  EXPECT_EQ(announced("kv.example"), "kv.example:7001 26379 9001");
  EXPECT_EQ(announced("::1"), "[::1]:7001 26379 9001");
  EXPECT_EQ(announced("[fd00::2]:7003"), "[fd00::2]:7003 26381 9003");
  EXPECT_EQ(announced("h:50000,http=0,sentinel=30001"), "h:50000 30001 0");
  EXPECT_EQ(announced("h:7002,sentinel=5", 0), "h:7002 0 9002");
}

TEST(Announce, TheClusterPortIsTheOneThatClientsReach) {
  NodeConfig self;
  self.resp_port = 7001;
  const auto port = [&self](std::string_view text) {
    return parse_announcement(text, self).value().redis_cluster_port;
  };
  EXPECT_EQ(port("h:65000,redis-cluster=5"), 0);
  self.redis_cluster_port = 12001;
  EXPECT_EQ(port(""), 12001);
  EXPECT_EQ(port("h:7003"), 12003);
  EXPECT_EQ(port("h:7003,redis-cluster=30001"), 30001);
  EXPECT_EQ(port("h,redis-cluster=0"), 0);
  EXPECT_FALSE(parse_announcement("h:65000", self));
}

TEST(Announce, RefusesWhatClientsCannotUse) {
  EXPECT_THAT(announced("h:50000"), HasSubstr("the sentinel port would shift to 69378"));
  EXPECT_THAT(announced("[::]:7001"), HasSubstr("clients cannot connect to ::"));
  EXPECT_THAT(announced("h:0"), HasSubstr("'0' is not a port"));
  EXPECT_THAT(announced("h,peer=1"), HasSubstr("'peer=1' is not sentinel=PORT"));
  EXPECT_THAT(announced("h,http"), HasSubstr("'http' is not sentinel=PORT"));
  for (const auto* text :
       {"tcp://h:1", "a:b:c", "[::1", "::1%a b", "[name]:1", "a b", "a\"<", ":7001"}) {
    EXPECT_THAT(announced(text), HasSubstr("is not host:port")) << text;
  }
}

}  // namespace
}  // namespace kvorum::app::announce_test
