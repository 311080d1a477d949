#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "front/http_front.h"
#include "front/test_client.h"
#include "health/decode.h"
#include "health/status_reply.h"

namespace kvorum::front::admin_test {
namespace {

using nlohmann::json;
using testing::AllOf;
using testing::HasSubstr;

void answer(const Request& request, ReplyWriter& reply) {
  const auto& name = request[0];
  if (name == "INFO") {
    const status::Fields fields{{"uptime_in_seconds", 7},
                                {"total_commands_processed", 12},
                                {"peer_bytes_sent", 345},
                                {"used_cpu_sys", status::Decimal{0.5, 6}},
                                {"used_memory_rss", 4096},
                                {"used_cpu_user", status::Decimal{1.25, 6}},
                                {"clock_ahead_ms", -250},
                                {"read_usec", status::Histogram{{{100, 1}, {250, 4}}, 5, 1500000}},
                                {"reads", "ready"}};
    const status::Record errors{status::kErrorRecord, "NOLEADER", {{"count", 3}}};
    status::Info info;
    info.sections.push_back({"Stats", fields, {errors}});
    return write_report(reply, {info});
  }
  if (name == "KV.STATUS") {
    return write_report(
        reply,
        {status::decode_status(
            "node:1 role:leader term:3 version:0.1.0 clock-ahead-ms:-600\npartition:0 leader:1 "
            "term:3 digest:12\n"
            "leaderless: rows:5 refilling:0\npeer:2 link:up\npeer:3 link:down\n"
            "note: node 3 has no vote\n")});
  }
  reply.status("OK");
}

Bytes ask(ByteView line) {
  const HttpOptions options;
  TestClient node([&](Bytes& out) { return std::make_unique<HttpFront>(options, out); }, answer);
  node.send(fmt::format("{} HTTP/1.1\r\nHost: localhost\r\n\r\n", line));
  return node.take();
}

Bytes body(const Bytes& response) { return response.substr(response.find("\r\n\r\n")); }

TEST(HttpAdmin, TheJsonTypeOfAFieldDoesNotDependOnItsValue) {
  const auto status = json::parse(body(ask("GET /v1/status")));
  EXPECT_EQ(status["node"]["term"], 3);
  EXPECT_EQ(status["node"]["version"], "0.1.0");
  EXPECT_EQ(status["node"]["clock-ahead-ms"], -600);
  EXPECT_EQ(status["partitions"][0]["digest"], "12");
  EXPECT_EQ(status["leaderless"]["rows"], 5);
  EXPECT_EQ(status["peers"][1]["link"], "down");
  EXPECT_EQ(status["notes"][0], "node 3 has no vote");
}

TEST(HttpAdmin, MetricsComeFromInfoAndTheStatus) {
  EXPECT_THAT(
      ask("GET /metrics"),
      AllOf(HasSubstr("Content-Type: text/plain; version=0.0.4"),
            HasSubstr("# TYPE kvorum_commands_total counter\nkvorum_commands_total 12\n"),
            HasSubstr("# TYPE kvorum_peer_bytes_total counter\nkvorum_peer_bytes_total 345\n"),
            HasSubstr("kvorum_peer_up{peer=\"3\"} 0\n"),
            HasSubstr("kvorum_partition_term{partition=\"0\"} 3\n"),
            HasSubstr("process_resident_memory_bytes 4096\n"),
            HasSubstr("process_cpu_seconds_total 1.75\n"),
            HasSubstr("kvorum_errors_total{code=\"NOLEADER\"} 3\n"), HasSubstr("_seconds -0.25\n"),
            HasSubstr("_duration_seconds_count{kind=\"read\"} 5\n"),
            HasSubstr("_duration_seconds_bucket{kind=\"read\",le=\"0.00025\"} 4\n")));
}

}  // namespace
}  // namespace kvorum::front::admin_test
