// For tests: six nodes with a placed `main`. Node `origin` lacks partition 1, which has the key b.
#pragma once

#include "node/tests/placement_fixture.h"

namespace kvorum::node {

class ForwardingFixture : public PlacementFixture {
 protected:
  void SetUp() override {
    start(6);
    place();

    origin = outsider(1);
  }
  TestClient plain(std::uint32_t at) { return {*cluster, at, "0"}; }
  // Cuts `origin` off from the replicas of partition 1, and tells it so.
  void lose_replicas() {
    for (const auto at : holders(1)) {
      cluster->cut(origin, at);
      cluster->node(origin).node->peer_down(NodeId(at), cluster->now());
    }
  }
  void regain_replicas() {
    cluster->heal();
    for (const auto at : holders(1)) {
      cluster->node(origin).node->peer_up(cluster->hello(NodeId(at)), cluster->now());
    }
  }
  TextConnections& connections(std::uint32_t at) { return *cluster->node(at).connections; }
  std::size_t held_bytes(std::uint32_t at) {
    const auto& memory = connections(at).memory();
    return memory.used(MemoryKind::kInput) + memory.used(MemoryKind::kRequests) +
           memory.used(MemoryKind::kOutput);
  }
  void expect_nothing_held() {
    cluster->run_for(500ms);
    for (const auto at : nodes) {
      EXPECT_EQ(held_bytes(at), 0U) << at;
    }
  }
  // Waits until the client has so many replies, besides that of SELECT.
  std::string await(const TestClient& waiting, std::size_t replies = 1) {
    return cluster->run_until([&] { return waiting.count() > replies; }) ? waiting.last()
                                                                         : "no reply";
  }
  TestClient blocked_in(std::uint32_t at, const std::string& line) {
    auto waiting = plain(at);
    waiting.send(line);
    cluster->run_for(200ms);
    EXPECT_EQ(waiting.count(), 1U) << waiting.last();
    return waiting;
  }

  std::uint32_t origin = 0;
};

}  // namespace kvorum::node
