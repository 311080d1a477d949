#include "app/common/shell/known_nodes.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kvorum::app::known_nodes_test {
namespace {

using client::Endpoint;
using testing::ElementsAre;
using wire::Reply;

Reply text(const Bytes& value) { return {Reply::Type::kBulk, 0, value, {}}; }
Reply number(std::int64_t value) { return {Reply::Type::kInteger, value, {}, {}}; }
Reply list(const std::vector<Reply>& items) { return {Reply::Type::kArray, 0, {}, items}; }

Reply member(std::int64_t id, const Bytes& host, const Bytes& announced = "") {
  return list({text("id"), number(id), text("host"), text(host), text("port"), number(7001),
               text("announced"), text(announced)});
}

Reply listed_by(std::int64_t node, const std::vector<Reply>& members) {
  return list({text("node"), number(node), text("members"), list(members)});
}

TEST(KnownNodes, TheNextIdFollowsTheGivenAddressAndAnAnnouncedAddressComesFirst) {
  KnownNodes nodes({Endpoint{"proxy"}}, {});
  nodes.learn({"proxy"}, listed_by(2, {member(1, "a"), member(2, "b"), member(3, "c", "out:9")}));
  EXPECT_THAT(nodes.endpoints(), ElementsAre(Endpoint{"a"}, Endpoint{"b"}, Endpoint{"proxy"},
                                             Endpoint{"out", 9}, Endpoint{"c"}));
  EXPECT_EQ(nodes.name({"proxy"}), "node 2");
}

TEST(KnownNodes, ARemovedMemberIsForgottenUnlessItWasGiven) {
  KnownNodes nodes({Endpoint{"a"}}, {});
  nodes.learn({"a"}, listed_by(1, {member(1, "a"), member(2, "b"), member(3, "c")}));
  nodes.learn({"b"}, listed_by(2, {member(2, "b"), member(4, "d")}));
  nodes.learn({"b"}, {Reply::Type::kError, 0, "NOPERM", {}});
  EXPECT_THAT(nodes.endpoints(), ElementsAre(Endpoint{"a"}, Endpoint{"b"}, Endpoint{"d"}));
}

TEST(KnownNodes, TheLoopbackAddressesOfAnotherMachineAreIgnored) {
  KnownNodes nodes({Endpoint{"far"}}, {});
  nodes.learn({"far"}, listed_by(1, {member(1, "127.0.0.1"), member(2, "localhost")}));
  EXPECT_THAT(nodes.endpoints(), ElementsAre(Endpoint{"far"}));
}

TEST(KnownNodes, TheNumberOfAddressesIsLimited) {
  std::vector<Reply> members;
  while (members.size() <= KnownNodes::kMaxAddresses) {
    members.push_back(member(1, "host" + std::to_string(members.size())));
  }
  KnownNodes nodes({Endpoint{"a"}}, {});
  nodes.learn({"a"}, listed_by(1, members));
  EXPECT_EQ(nodes.endpoints().size(), KnownNodes::kMaxAddresses);
}

}  // namespace
}  // namespace kvorum::app::known_nodes_test
