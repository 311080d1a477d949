#include "node/base/cluster/peer_reports.h"

#include <gmock/gmock.h>

#include "node/base/cluster/report_sender.h"
#include "node/base/cluster/test_metadata.h"

namespace kvorum::node::peer_reports_test {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;
using testing::Pointee;

struct PeerReportsTest : ClusterFixture {
  std::vector<int> recent() const {
    std::vector<int> all;
    reports.each([&](NodeId, const auto& entry) { all.push_back(entry.report); });
    return all;
  }
  std::vector<NodeId> receivers() {
    out.clear();
    cluster.queries.drain(out);
    std::vector<NodeId> nodes;
    for (const auto& query : out.queries) {
      nodes.push_back(query.to);
    }
    return nodes;
  }

  PeerReports<int> reports{runtime, cluster.membership, 1s};
};

TEST_F(PeerReportsTest, TheLatestReportOfEachNodeCountsUntilItExpires) {
  reports.put(NodeId(2), 20);
  reports.put(NodeId(3), 30);
  elapse(600ms);
  reports.put(NodeId(2), 21);
  EXPECT_THAT(recent(), ElementsAre(21, 30));
  elapse(600ms);
  EXPECT_THAT(recent(), ElementsAre(21));
  EXPECT_THAT(reports.find(NodeId(2)), Pointee(21));
  EXPECT_EQ(reports.find(NodeId(3)), nullptr);
  EXPECT_THAT(reports.latest(NodeId(3)), Pointee(30));
}

TEST_F(PeerReportsTest, OnlyMembersKeepAnExpiredReport) {
  reports.put(NodeId(2), 20);
  reports.put(NodeId(9), 90);
  elapse(2s);
  reports.put(NodeId(3), 30);
  EXPECT_THAT(reports.latest(NodeId(2)), Pointee(20));
  EXPECT_EQ(reports.latest(NodeId(9)), nullptr);
}

TEST_F(PeerReportsTest, AReportGoesToConnectedMembersAndIsDueAgainAfterTheInterval) {
  form();
  peer_up(hello(3));
  ReportSender<ReportRequest> sender(cluster, 1s);
  EXPECT_TRUE(sender.is_due());
  sender.send({});
  EXPECT_THAT(receivers(), ElementsAre(NodeId(3)));
  elapse(999ms);
  EXPECT_FALSE(sender.is_due());
  elapse(1ms);
  EXPECT_TRUE(sender.is_due());
  sender.start_interval();
  EXPECT_FALSE(sender.is_due());
  EXPECT_THAT(receivers(), IsEmpty());
  sender.expedite();
  EXPECT_TRUE(sender.is_due());
}

}  // namespace
}  // namespace kvorum::node::peer_reports_test
