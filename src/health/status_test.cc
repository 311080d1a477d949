// The texts in these tests have the form that release 0.3.0 sends.
#include <gtest/gtest.h>

#include "health/decode.h"
#include "health/text.h"

namespace kvorum::status::status_test {
namespace {

constexpr ByteView kStatusText =
    "node:2 role:learner term:3 leader:1 commit:9 applied:8 keys:7 partitions:1 version:0.3.0 "
    "cluster-version:6 reason:disk-lost disk:full memory:above-budget clock-ahead-ms:-600\n"
    "partition:1 leader:3 term:4 commit:9 applied:8 last:10 keys:7 digest:0000000000000012 "
    "integrity:damaged alarm:1 verified:5 scans:2 repairs:1 damaged-copy:6\n"
    "leaderless: rows:1 tombstones:2 tombstones-dropped:3 conflicts:4 hints:5 hints-dropped:6 "
    "read-repairs:7 sync-rounds:8 sync-rows:9 sync-bytes:10 old-news:11 refilling:12 in-doubt:yes\n"
    "peer:1 link:up\n"
    "peer:3 link:down fenced:yes state:probe match:4 lag:6 learner:yes counted:no lost-data:yes\n"
    "member:4 state:joining\n"
    "rebalancing:fast phase:copying done:1 total:8 waiting-for:1,3\n"
    "note: node 3 is down: start it\n";

TEST(StatusText, KeepsEveryFieldOfKvStatus) {
  const auto decoded = decode_status(kStatusText);
  EXPECT_EQ(decoded.node.term, 3u);
  EXPECT_EQ(decoded.node.cluster_version, 6u);
  EXPECT_EQ(decoded.node.clock_ahead_ms, -600);
  EXPECT_EQ(decoded.partitions.at(0).term, 4u);
  EXPECT_EQ(decoded.leaderless.refilling, 12u);
  EXPECT_TRUE(decoded.peers.at(0).is_up());
  EXPECT_FALSE(decoded.peers.at(1).is_up());
  EXPECT_EQ(to_text(decoded), kStatusText);
}

TEST(StatusText, SkipsWhatIsUnknownOrMalformed) {
  const auto decoded = decode_status("node:1 later:5 term:x role leader:2\nlater:1 leader:3\n\n:");
  EXPECT_EQ(decoded.node.term, 0u);
  EXPECT_EQ(decoded.node.leader, 2u);
  EXPECT_TRUE(decoded.partitions.empty());
  EXPECT_EQ(decode_status("").node.role, "");
}

TEST(StatusText, ANodeIsReadyOnlyIfNoFieldHasAReason) {
  EXPECT_TRUE(decode_readiness("reads:ready writes:ready").is_ready());
  EXPECT_FALSE(decode_readiness("").is_ready());
  for (const auto* text : {"reads:ready writes:disk-full", "reads:joining writes:ready",
                           "reads:ready writes:ready redundancy:no-vote"}) {
    EXPECT_FALSE(decode_readiness(text).is_ready()) << text;
    EXPECT_EQ(to_text(decode_readiness(text)), text);
  }
}

TEST(StatusText, KeepsAPeersSummary) {
  constexpr ByteView kSummary =
      ",reads=ready,writes=no-leader,leads=2,lag=1,alarms=disk-full+refilling,reads_per_sec=2.0,"
      "read_p50_usec=100,read_p99_usec=250,writes_per_sec=0\r\n"
      "link1_2:from=1,to=2,up=1,rtt_usec=80\r\nlink1_3:from=1,to=3,up=0\r\n"
      "fault1_0:node=1,rule=cut 1 3\r\nfault1_1:node=1,rule=delay 1 2 50ms for 1.5s\r\n";
  const auto summary = decode_summary(kSummary);
  EXPECT_EQ(summary.read_rate.per_sec.value, 2);
  EXPECT_EQ(summary.links.at(0).rtt_usec, 80);
  EXPECT_EQ(to_text(summary), kSummary);
}

TEST(StatusText, InfoSeparatesSectionsWithAnEmptyLine) {
  Info info;
  info.sections.push_back({"CPU", {{"used_cpu_sys", Decimal{0.25, 6}}, {"ahead", -1}}, {}});
  info.sections.push_back({"Modules", {}, {}});
  info.sections.push_back({"Keyspace", {{"on", true}}, {}});
  info.sections.back().records.push_back({"db", "0", {{"keys", 2}, {"expires", 0}}});
  EXPECT_EQ(to_text(info),
            "# CPU\r\nused_cpu_sys:0.250000\r\nahead:-1\r\n\r\n# Modules\r\n\r\n"
            "# Keyspace\r\non:1\r\ndb0:keys=2,expires=0\r\n");
}

TEST(StatusText, ReadsTheInfoOfRedis) {
  const auto info = decode_info(
      "# Server\r\nredis_version:7.0.15\r\nos:Linux 6.1 x86_64\r\n\r\n# Replication\r\n"
      "slave0:ip=::1,offset=3\r\nmaster_repl_offset:42\r\nsecond_repl_offset:-1\r\n"
      "used_cpu_sys:0.250000\r\nused_cpu_sys_children:9.0\r\nused_cpu_user:nan\r\n");
  EXPECT_EQ(info.redis_version, "7.0.15");
  EXPECT_EQ(info.master_repl_offset, 42u);
  EXPECT_EQ(info.used_cpu_sys.value().value, 0.25);
  EXPECT_FALSE(info.used_cpu_user);
  EXPECT_FALSE(info.disk_syncs);
}

}  // namespace
}  // namespace kvorum::status::status_test
