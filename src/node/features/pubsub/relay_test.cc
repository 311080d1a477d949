#include "node/features/pubsub/relay.h"

#include <gmock/gmock.h>

#include "node/replication/query/test_query.h"

namespace kvorum::node::relay_test {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

struct RelayTest : QueryFixture {
  void acknowledge(Relay& relay, std::uint64_t batch) {
    for (const auto peer : {NodeId(2), NodeId(3)}) {
      const RelayFrame frame{
          .process = peer.value(), .acked_process = runtime.client_id().value(), .acked = batch};
      relay.on_message(make_query(peer, options.self, frame), frame);
    }
  }
  std::vector<ConnId> woken_by(Relay& relay) {
    runtime.take_woken();
    relay.process();
    return runtime.take_woken();
  }

  SlotMap slots{runtime, cluster.membership, cluster.metadata, partitions, ordered.groups};
  Subscriptions subscriptions{runtime, sessions, pipeline, cluster.metadata, slots};
};

TEST_F(RelayTest, WakesAgainIfATicketGetsMoreRecordsAfterItWasSettled) {
  Relay relay(runtime, cluster.membership, subscriptions, [](PartitionId, Index) { return true; });
  relay.drain(out);
  const auto ticket = relay.wait(session.id);
  EXPECT_THAT(woken_by(relay), IsEmpty());
  acknowledge(relay, 1);
  EXPECT_THAT(woken_by(relay), ElementsAre(session.id));

  relay.set_tracking(TrackingDemand::kCommits);  // before the connection has had its turn
  ASSERT_FALSE(relay.is_settled(ticket));
  relay.drain(out);
  acknowledge(relay, 2);
  EXPECT_THAT(woken_by(relay), ElementsAre(session.id));
  EXPECT_THAT(woken_by(relay), IsEmpty());
}

}  // namespace
}  // namespace kvorum::node::relay_test
