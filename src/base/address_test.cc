#include "base/address.h"

#include <gtest/gtest.h>

namespace kvorum::address_test {
namespace {

std::string split(ByteView text) {
  const auto [host, port] = split_host_port(text);
  return std::string(host) + '|' + std::string(port.value_or("none"));
}

TEST(Address, SplitsNamesAndBothFamilies) {
  EXPECT_EQ(split("kv.example"), "kv.example|none");
  EXPECT_EQ(split("10.0.0.1:7001"), "10.0.0.1|7001");
  EXPECT_EQ(split("host:"), "host|");
  EXPECT_EQ(split("::1"), "::1|none");
  EXPECT_EQ(split("fd00::1:7001"), "fd00::1:7001|none");
  EXPECT_EQ(split("[::1]"), "::1|none");
  EXPECT_EQ(split("[fe80::1%eth0]:7001"), "fe80::1%eth0|7001");
}

TEST(Address, KeepsMisplacedBrackets) {
  for (const std::string text : {"[::1", "[::1]7001", "[name]", "[name]:1", "[]"}) {
    EXPECT_EQ(split(text), text + "|none");
  }
}

TEST(Address, BracketsOnlyIpv6) {
  EXPECT_EQ(join_host_port("::1", 7001), "[::1]:7001");
  EXPECT_EQ(join_host_port("name", 1), "name:1");
  EXPECT_EQ(unbracketed("[::]"), "::");
  EXPECT_EQ(unbracketed("[::1]:7001"), "[::1]:7001");
}

TEST(Address, ANameThatBeginsWith127IsNotLoopback) {
  EXPECT_TRUE(is_loopback_host("127.0.0.2"));
  EXPECT_FALSE(is_loopback_host("127.example"));
}

}  // namespace
}  // namespace kvorum::address_test
