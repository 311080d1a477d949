#include "node/features/blocking/wait_queue.h"

#include <gtest/gtest.h>

#include "node/features/blocking/leader_link.h"

namespace kvorum::node::wait_queue_test {

using Ids = std::vector<WaiterId>;

// A leader's queue and the links of two nodes, connected through the wire format.
struct WaitQueueTest : testing::Test {
  void wait(std::uint32_t node, WaiterId id, const std::vector<Bytes>& keys,
            std::size_t count = 1) {
    Demand demand{{}, count};
    for (const auto& key : keys) {
      demand.sources.push_back({key});
    }
    now += 1ms;
    link(node).add(id, demand, now, now);
  }
  void set_length(const Bytes& key, std::size_t length) {
    lengths[key] = length;
    queue.on_key_changed(key);
  }
  template <class Message>
  static Message transmit(const Message& message) {
    return decode_message<Message>(encode_message(message)).value();
  }
  // Returns the waiters that get a grant.
  Ids exchange(Duration after = {}) {
    now += after;
    for (auto& [node, one] : links) {
      for (const auto& update : one.take_updates(NodeId(1), term, now)) {
        queue.on_update(node, transmit(update), now);
      }
    }
    queue.expire([](NodeId) { return true; }, now);
    queue.grant([&](const WaitSource& source, std::size_t) { return lengths[source.key]; },
                {NodeId(1), NodeId(2)}, now);
    Ids granted;
    for (const auto& [node, sent] : queue.take_notices()) {
      const auto notice = transmit(sent);
      if (links.contains(node) && links.at(node).on_notice(notice, now)) {
        for (const auto& grant : notice.grants) {
          granted.push_back(grant.id);
          sources[grant.id] = grant.source;
        }
      }
    }
    std::sort(granted.begin(), granted.end());
    return granted;
  }
  LeaderLink& link(std::uint32_t node) { return links.at(NodeId(node)); }

  Instant now{1s};
  Term term{1};
  WaitQueue queue;
  std::map<NodeId, LeaderLink> links{{NodeId(1), LeaderLink(100)}, {NodeId(2), LeaderLink(200)}};
  std::map<Bytes, std::size_t> lengths;
  std::map<WaiterId, std::size_t> sources;
};

TEST_F(WaitQueueTest, ElementsGoToTheOldestWaitersAtOnce) {
  wait(2, 1, {"q"}, 2);
  wait(1, 2, {"q"});
  wait(2, 3, {"q"});
  EXPECT_EQ(exchange(), Ids{});
  set_length("q", 3);
  EXPECT_EQ(exchange(), (Ids{1, 2}));
  EXPECT_EQ(link(1).reserved({"q"}), 3U);
  link(1).remove(2);
  EXPECT_EQ(exchange(), Ids{3});
}

TEST_F(WaitQueueTest, AWaiterGetsItsFirstKeyThatHasAnUnreservedElement) {
  for (const WaiterId id : {1U, 2U, 3U}) {
    wait(1, id, {"urgent", "normal", "urgent"});
  }
  set_length("normal", 5);
  set_length("urgent", 2);
  exchange();
  EXPECT_EQ(sources, (std::map<WaiterId, std::size_t>{{1, 0}, {2, 0}, {3, 1}}));
}

TEST_F(WaitQueueTest, ANewLeaderLearnsTheOrder) {
  wait(2, 1, {"q"});
  wait(1, 2, {"q"});
  exchange();
  queue = {};
  term = Term(2);
  set_length("q", 1);
  EXPECT_EQ(exchange(), Ids{1});
}

TEST_F(WaitQueueTest, HeartbeatsRepairLostUpdatesAndGrants) {
  wait(2, 1, {"q"});
  link(2).take_updates(NodeId(1), term, now);
  set_length("q", 1);
  EXPECT_EQ(exchange(kWaitHeartbeat), Ids{});
  EXPECT_EQ(exchange(), Ids{1});
  EXPECT_EQ(exchange(kWaitHeartbeat), Ids{1});
}

TEST_F(WaitQueueTest, ASilentOrStuckNodeLosesItsReservation) {
  wait(2, 1, {"q"});
  wait(1, 2, {"q"});
  wait(1, 3, {"q"});
  set_length("q", 1);
  EXPECT_EQ(exchange(), Ids{1});
  links.erase(NodeId(2));
  EXPECT_EQ(exchange(kWaitLease), Ids{2});
  EXPECT_EQ(exchange(kWaitLease), (Ids{2, 3}));
}

TEST_F(WaitQueueTest, WaitersThatVanishLeaveNothing) {
  for (WaiterId id = 1; id <= 1000; ++id) {
    wait(2, id, {"q", std::to_string(id)});
  }
  set_length("q", 10);
  EXPECT_EQ(exchange().size(), 10U);
  for (const auto id : link(2).waiters()) {
    link(2).remove(id);
  }
  exchange();
  EXPECT_FALSE(queue.has_waiters());
  exchange(kWaitLease);
  EXPECT_TRUE(queue.empty() && link(1).is_idle() && link(2).is_idle());
}

TEST_F(WaitQueueTest, LongUpdatesAreSplit) {
  for (const WaiterId id : {1U, 2U, 3U}) {
    wait(1, id, {Bytes(kWaitMessageBytes / 2, 'k')});
  }
  EXPECT_EQ(link(1).take_updates(NodeId(1), term, now).size(), 2U);
}

TEST(WaitMessage, MalformedBytesAreRejected) {
  WaitUpdate update{1, 2, {3}, {{4, 5ms, {{{"key"}}, 6}}}};
  const auto bytes = encode_message(update);
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_FALSE(decode_message<WaitUpdate>(bytes.substr(0, size)));
  }
  update.added[0].demand.count = Demand::kMaxCount + 1;
  EXPECT_FALSE(decode_message<WaitUpdate>(encode_message(update)));
}

}  // namespace kvorum::node::wait_queue_test
