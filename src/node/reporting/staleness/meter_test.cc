#include "node/reporting/staleness/meter.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "health/text.h"
#include "node/base/cluster/test_metadata.h"

namespace kvorum::node::meter_test {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Not;

constexpr PartitionId kMain(1);

struct FakePositions final : WritePositions {
  Incarnation replica() const override { return Incarnation(1); }
  std::optional<WriteMark> newest(PartitionId id) const override {
    return written.contains(id) ? std::optional(WriteMark{id, written.at(id)}) : std::nullopt;
  }
  bool is_visible(const WriteMark& mark, ReplicaId) const override {
    return mark.position <= visible;
  }
  bool is_unready(PartitionId) const override { return false; }

  std::map<PartitionId, std::uint64_t> written;
  std::uint64_t visible = 0;
};

// The meter of node 1. The test plays node 2, whose clock started a week earlier.
struct StalenessMeterTest : ClusterFixture {
  void start() {
    form();
    peer_up(hello(2));
    meter.drain();
    elapse(1s);
  }
  Duration peer_time(Instant at) const { return at - runtime.started() + std::chrono::hours(168); }
  // Delivers a probe that has travelled for `inbound`. It echoes one that took `outbound`.
  void receive(std::vector<WriteMark> marks, std::optional<NodeReport> report = {}) {
    const auto sent = now().mono - inbound;
    const StalenessProbe::Echo echo{runtime.client_id(), sent - outbound - runtime.started(),
                                    peer_time(sent)};
    const StalenessProbe probe{peer_run, Incarnation(2),   peer_time(sent),
                               echo,     std::move(marks), std::move(report)};
    meter.on_message(make_query(NodeId(2), NodeId(1), probe), probe);
  }
  void run_for(Duration time) {
    elapse(time);
    meter.drain();
  }
  std::string line(const std::string& series = "keyspace=main,replica=1") const {
    const auto text = status::to_text(meter.records());
    const auto start = text.find(series);
    return start == std::string::npos ? "" : text.substr(start, text.find('\r', start) - start);
  }
  std::vector<StalenessProbe> sent() {
    out.clear();
    cluster.queries.drain(out);
    std::vector<StalenessProbe> probes;
    for (const auto& query : out.queries) {
      probes.push_back(decode_message<StalenessProbe>(query.command).value());
    }
    return probes;
  }

  FakePositions positions;
  Partitions partitions;
  GroupDirectory groups{runtime, cluster.membership, cluster.metadata, cluster.health, partitions};
  StalenessMeter meter{runtime, cluster, groups, positions};
  Duration inbound = 50ms;
  Duration outbound = 50ms;
  ClientId peer_run{22};
};

TEST_F(StalenessMeterTest, ReportsTheLinkDelayWithoutWritesOrSynchronizedClocks) {
  start();
  receive({{kMain, 0}});
  meter.drain();
  EXPECT_THAT(line(), AllOf(HasSubstr("source=leader,state=current,staleness_usec=50000,samples=0"),
                            Not(HasSubstr("p50"))));
  EXPECT_EQ(meter.round_trip(NodeId(2)), 100ms);
}

TEST_F(StalenessMeterTest, ARestartedReplicaAwaitsTheWritesOfEachSourceOnce) {
  start();
  const auto first = keyspace("fast").first_partition;
  const auto awaits = [this](PartitionId id, std::uint32_t source) {
    return meter.awaited().contains({id, NodeId(source)});
  };
  receive({{first, 5}});
  EXPECT_TRUE(awaits(first.next(), 2));
  receive({{first, 5}}, NodeReport());
  EXPECT_TRUE(awaits(first, 2));
  EXPECT_FALSE(awaits(first.next(), 2)) << "node 2 does not have that partition";
  positions.visible = 5;
  receive({{first, 9}});
  EXPECT_FALSE(awaits(first, 2));
  EXPECT_TRUE(awaits(first, 3));
}

TEST_F(StalenessMeterTest, ANodeThatStartedEmptyAwaitsNothing) {
  meter.drain();
  start();
  meter.drain();
  ASSERT_THAT(line(), Not(IsEmpty()));
  EXPECT_THAT(meter.awaited(), IsEmpty());
}

TEST_F(StalenessMeterTest, ASampleLastsUntilTheWriteIsVisible) {
  start();
  receive({{.partition = kMain, .position = 5, .is_sample = true}});
  run_for(30ms);
  EXPECT_THAT(line(), HasSubstr("samples=0"));
  positions.visible = 5;
  run_for(0ms);
  run_for(kProbeInterval);
  EXPECT_THAT(line(),
              HasSubstr("samples=1,sum_usec=80000,recent=1,last_usec=80000,p50_usec=80000"));
  run_for(VisibilityWindow::kLength);
  EXPECT_THAT(line(), AllOf(HasSubstr("samples=1"), Not(HasSubstr("p50"))));
}

TEST_F(StalenessMeterTest, ADelayAddedToOneDirectionIsNotHalved) {
  start();
  inbound = outbound = 1ms;
  receive({{kMain, 0}});
  run_for(kProbeInterval);
  inbound = 51ms;
  receive({{kMain, 0}});
  run_for(kProbeInterval);
  EXPECT_THAT(line(), HasSubstr("staleness_usec=51000,"));
}

TEST_F(StalenessMeterTest, StalenessGrowsWhileTheSourceIsSilent) {
  start();
  receive({{kMain, 0}});
  run_for(10s);
  EXPECT_THAT(line(), HasSubstr("state=silent,staleness_usec=10050000,"));
  elapse(100ms);
  EXPECT_THAT(line(), HasSubstr("state=silent,staleness_usec=10150000,"));
  EXPECT_EQ(meter.round_trip(NodeId(2)), std::nullopt);
}

TEST_F(StalenessMeterTest, AReplicaStaysStaleAfterAPartitionUntilItHasCaughtUp) {
  start();
  receive({{kMain, 0}});
  run_for(10s);
  receive({{kMain, 9}});
  run_for(kProbeInterval);
  EXPECT_THAT(line(), HasSubstr("state=behind,staleness_usec=10300000,"));
  positions.visible = 9;
  receive({{kMain, 9}});
  run_for(kProbeInterval);
  EXPECT_THAT(line(), HasSubstr("state=current,staleness_usec=50000,"));
}

TEST_F(StalenessMeterTest, OnlyALimitedNumberOfMarksWait) {
  start();
  for (std::uint64_t position = 1; position <= 100; ++position) {
    receive({{.partition = kMain, .position = position, .is_sample = true}});
  }
  positions.visible = 100;
  run_for(kProbeInterval);
  EXPECT_THAT(line(), HasSubstr(fmt::format("samples={},", LagTracker::kMaxWaitingMarks)));
}

TEST_F(StalenessMeterTest, AWriteThatARestartedSourceHasLostIsNotAwaited) {
  start();
  receive({{kMain, 9}});
  run_for(5s);
  peer_run = ClientId(23);
  receive({{kMain, 0}});
  run_for(kProbeInterval);
  EXPECT_THAT(line(), HasSubstr("state=current,staleness_usec=50000,"));
}

TEST_F(StalenessMeterTest, AKeyspaceIsAsStaleAsItsWorstPartitionForEachSource) {
  start();
  const auto& fast = keyspace("fast");
  std::vector<WriteMark> marks;
  for (std::uint32_t i = 0; i < fast.partitions; ++i) {
    marks.push_back({PartitionId(fast.first_partition.value() + i), 0});
  }
  receive(marks);
  marks.back().position = 1;
  receive(marks);
  run_for(kProbeInterval);
  EXPECT_THAT(line("keyspace=fast,replica=1,source=2"), HasSubstr("staleness_usec=300000,"));
  EXPECT_THAT(line("keyspace=fast,replica=1,source=3"), HasSubstr("state=unknown"));
}

TEST_F(StalenessMeterTest, TheReportOfAnotherReplicaAges) {
  start();
  const std::string series = "keyspace=main,replica=2";
  EXPECT_THAT(line(series), HasSubstr("state=unknown,staleness_usec=1000000,"));
  receive({}, NodeReport{{{KeyspaceId(), NodeId(), {}, 7ms, {1, 7ms, 1, 7ms, 7ms, 7ms}}}, "text"});
  EXPECT_THAT(line(series),
              AllOf(HasSubstr("state=current,staleness_usec=7000,"), HasSubstr("p50")));
  EXPECT_EQ(meter.report_of(NodeId(2))->summary, "text");
  run_for(5s);
  EXPECT_THAT(line(series),
              AllOf(HasSubstr("state=unreported,staleness_usec=5057000,"), Not(HasSubstr("p50"))));
}

TEST_F(StalenessMeterTest, SamplesOnlyFreshWritesAndAtALimitedRate) {
  positions.written[kMain] = 3;
  start();
  sent();
  meter.observe(kMain);
  EXPECT_THAT(sent(), IsEmpty());
  for (int write = 0; write < 100; ++write) {
    ++positions.written[kMain];
    meter.observe(kMain);
  }
  const auto probes = sent();
  ASSERT_EQ(probes.size(), 1U) << "node 3 is down";
  EXPECT_EQ(probes[0].marks, (std::vector<WriteMark>{{kMain, 4, 0, true}}));
  elapse(StalenessMeter::kSampleInterval);
  meter.observe(kMain);
  EXPECT_THAT(sent(), IsEmpty()) << "the last write is old by now";
  ++positions.written[kMain];
  meter.observe(kMain);
  EXPECT_EQ(sent().size(), 1U);
}

TEST(StalenessProbe, SurvivesEncodingAndRejectsTruncatedBytes) {
  const StalenessProbe probe{ClientId(1),
                             Incarnation(2),
                             3s,
                             {ClientId(4), 5s, 6s},
                             {{kMain, 7, 8, true}},
                             NodeReport{{{KeyspaceId(9),
                                          NodeId(2),
                                          StalenessReading::State::kBehind,
                                          10s,
                                          {11, 12s, 13, 14s, 15s, 16s}}},
                                        "summary"}};
  const auto bytes = encode_message(probe);
  EXPECT_EQ(decode_message<StalenessProbe>(bytes), probe);
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    const auto part = decode_message<StalenessProbe>(ByteView(bytes).substr(0, size));
    EXPECT_TRUE(!part || (!part->report && part->marks == probe.marks)) << size;
  }
}

TEST(VisibilityWindow, KeepsOnlyTheNewestSamples) {
  VisibilityWindow window;
  for (int sample = 1; sample <= 1000; ++sample) {
    window.add(sample * 1ms, Instant(1s));
  }
  EXPECT_EQ(window.summarize(Instant(2s)),
            (Visibility{1000, 500'500ms, VisibilityWindow::kMaxSamples, 1000ms, 872ms, 998ms}));
}

}  // namespace
}  // namespace kvorum::node::meter_test
