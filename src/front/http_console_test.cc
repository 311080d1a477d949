// The console's files and endpoints, and which web pages may use them.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "front/http_front.h"
#include "front/test_client.h"
#include "health/status_reply.h"

namespace kvorum::front::console_test {
namespace {

using nlohmann::json;
using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::StartsWith;

status::Info cluster_info() {
  status::Section section{"Topology", {{"fault_injection", true}}, {}};
  section.records = {{status::kNodeRecord,
                      "1",
                      {{"id", 1},
                       {"reporting", true},
                       {"reads_per_sec", status::Decimal{2.5, 1}},
                       {"alarms", "none"}}},
                     {status::kSampleRecord, "0", {{"node", 2}, {"age_ms", 1500}}},
                     {status::kFaultRecord, "1_0", {{"node", 1}, {"rule", "delay 1 2 50ms"}}},
                     {status::kKeyspaceRecord, "2", {{"name", "007"}, {"partitions", 4}}},
                     {status::kStalenessRecord,
                      "0",
                      {{"keyspace", "main"},
                       {"replica", 2},
                       {"source", "leader"},
                       {"state", "current"},
                       {"staleness_usec", 50000},
                       {"samples", 2},
                       {"sum_usec", 150000},
                       {"recent", 2},
                       {"p50_usec", 60000},
                       {"p99_usec", 90000}}}};
  section.records.push_back(
      {status::kLevelRecord, "lease_read",
       status::fields_of(status::LevelStatistics{"lease", "read", 9, 4, 2'000'000, 3})});
  return {{section}};
}

class Console : public testing::Test {
 protected:
  Console() {
    options_.machines = {{NodeId(1), "127.0.0.1", 9001}, {NodeId(2), "127.0.0.1", 9002}};
  }

  Bytes ask(ByteView line, ByteView fields = "", ByteView body = "") {
    node_.send(fmt::format("{} HTTP/1.1\r\nHost: {}\r\n{}Content-Length: {}\r\n\r\n{}", line, host_,
                           fields, body.size(), body));
    return node_.take();
  }
  Bytes status_from(ByteView origin, ByteView line, ByteView body = "") {
    return ask(line, fmt::format("Origin: {}\r\n", origin), body).substr(9, 3);
  }
  json get(ByteView path) {
    const auto response = ask(fmt::format("GET {}", path));
    return json::parse(response.substr(response.find("\r\n\r\n")));
  }
  // Node 1 has `value_` and a tombstone; node 2 is down.
  void search(ReplyWriter& reply) const {
    reply.array(2);
    reply.array(3);
    reply.integer(1);
    for (const bool deleted : {false, true}) {
      reply.array(5);
      reply.bulk(deleted ? "" : value_);
      reply.bulk("n1:0:7");
      reply.integer(-1);
      reply.bulk(deleted ? "deleted" : "live");
      reply.array(1);
      reply.bulk("n1:0:8");
    }
    reply.array(2);
    reply.integer(2);
    reply.bulk("down");
  }
  void answer(const Request& request, ReplyWriter& reply) const {
    if (request[0] == "KV.SEARCH") {
      search(reply);
    } else if (request[0] == "KV.CONFLICTS") {
      reply.error({ErrorCode::kNoPerm, {}});
    } else if (request[0] == "INFO") {
      write_report(reply, {cluster_info()});
    } else if (request[0] == "KV.STATUS") {
      write_report(reply, {status::NodeStatus()});
    } else {
      reply.bulk("OK");
    }
  }

  HttpOptions options_;
  Bytes host_ = "127.0.0.1:9001";
  Bytes value_ = "v";
  TestClient node_{[this](Bytes& out) { return std::make_unique<HttpFront>(options_, out); },
                   [this](const Request& request, ReplyWriter& reply) { answer(request, reply); }};
};

TEST_F(Console, CannotBeFramedAndCallsOtherNodesOnlyWithFaults) {
  EXPECT_THAT(ask("GET /console"),
              AllOf(HasSubstr("frame-ancestors 'none'"), HasSubstr("X-Frame-Options: DENY"),
                    HasSubstr("connect-src 'self'\r\n")));
  options_.faults = true;
  EXPECT_THAT(ask("GET /console"),
              HasSubstr("connect-src 'self' 127.0.0.1:9001 127.0.0.1:9002\r\n"));
  EXPECT_THAT(ask("GET /console/../metrics"), StartsWith("HTTP/1.1 404"));
  EXPECT_THAT(ask("GET /console/"), HasSubstr("Location: ../console\r\n"));
  EXPECT_THAT(node_.asked(), IsEmpty());
}

TEST_F(Console, TheRootIsTheConsoleOnlyForBrowsers) {
  EXPECT_THAT(ask("GET /", "Accept: text/html,application/xhtml+xml,*/*;q=0.8\r\n"),
              AllOf(HasSubstr("console/main.js"), HasSubstr("frame-ancestors 'none'")));
  EXPECT_THAT(ask("GET /", "Accept: */*\r\n"), HasSubstr("node 2: 127.0.0.1:9002"));
}

TEST_F(Console, OnlyItsOwnPageMayInjectFaults) {
  options_.faults = true;
  options_.origins = {"*"};
  for (const auto* origin : {"http://other.example", "null", "http://127.0.0.1:9002",
                             "http://127.0.0.1:90011", "ftp://127.0.0.1:9001"}) {
    EXPECT_EQ(status_from(origin, "POST /v1/faults", "cut 1 2"), "403") << origin;
  }
  EXPECT_THAT(ask("GET /v1/faults"), StartsWith("HTTP/1.1 405"));
  EXPECT_THAT(ask("POST /v1/faults", "", " \n"), StartsWith("HTTP/1.1 400"));
  EXPECT_THAT(ask("POST /v1/faults", "", Bytes(1025, 'x')), StartsWith("HTTP/1.1 413"));
  EXPECT_THAT(node_.asked(), IsEmpty());
  EXPECT_EQ(status_from("http://127.0.0.1:9001", "POST /v1/faults", "cut  1 2\n"), "204");
  EXPECT_THAT(node_.asked(), ElementsAre(Request{"KV.FAULT", "cut", "1", "2"}));
}

TEST_F(Console, OnlyItsOwnPageMayChangePolicies) {
  options_.faults = true;
  options_.origins = {"*"};
  for (const auto* origin : {"http://other.example", "null", "http://127.0.0.1:9002"}) {
    for (const auto* line : {"PUT /v1/policies/keyspaces?keyspace=main&level=prefix",
                             "DELETE /v1/policies/prefixes?keyspace=main&prefix=a",
                             "PUT /v1/policies/users?user=a&level=prefix", "OPTIONS /v1/keys"}) {
      EXPECT_EQ(status_from(origin, line), "403") << origin << ' ' << line;
    }
  }
  EXPECT_THAT(node_.asked(), IsEmpty());
  EXPECT_EQ(status_from("http://127.0.0.1:9001", "PUT /v1/policies/keyspaces?keyspace=main&w=2"),
            "204");
}

TEST_F(Console, AnUnknownNameForThisAddressIsAnotherOrigin) {
  host_ = "rebound.example:9001";
  EXPECT_EQ(status_from("http://rebound.example:9001", "PUT /v1/kv/k", "v"), "421");
  options_.origins = {"*"};
  EXPECT_EQ(status_from("http://rebound.example:9001", "POST /v1/faults", "heal"), "403");
  options_.origins = {"http://rebound.example:9001"};
  EXPECT_EQ(status_from("http://rebound.example:9001", "POST /v1/faults", "heal"), "204");
}

TEST_F(Console, OtherNodesConsolesAreAllowedOnlyWithFaults) {
  for (const auto* line : {"OPTIONS /v1/kv/k", "OPTIONS /v1/cluster", "OPTIONS /v1/replicas/k"}) {
    options_.faults = false;
    EXPECT_EQ(status_from("http://127.0.0.1:9002", line), "403") << line;
    options_.faults = true;
    EXPECT_EQ(status_from("http://127.0.0.1:9002", line), "204") << line;
    EXPECT_EQ(status_from("http://localhost:9002", line), "204") << line;
    EXPECT_EQ(status_from("http://127.0.0.1:9003", line), "403") << line;
  }
}

TEST_F(Console, TheClusterAndTheMetricsComeFromInfo) {
  const auto cluster = get("/v1/cluster");
  EXPECT_EQ(cluster["nodes"],
            json::parse(R"([{"id":1,"reporting":1,"reads_per_sec":2.5,"alarms":"none"}])"));
  EXPECT_EQ(cluster["faults"], json::parse(R"([{"node":1,"rule":"delay 1 2 50ms"}])"));
  EXPECT_EQ(cluster["keyspaces"], json::parse(R"([{"name":"007","partitions":4}])"));
  EXPECT_EQ(cluster["staleness"][0]["staleness_usec"], 50000);
  EXPECT_EQ(get("/v1/history"), json::parse(R"({"samples":[{"node":2,"age_ms":1500}]})"));
  const Bytes labels = R"({keyspace="main",replica="2",source="leader")";
  EXPECT_THAT(
      ask("GET /metrics"),
      AllOf(HasSubstr("kvorum_staleness_seconds" + labels + "} 0.05"),
            HasSubstr("kvorum_write_visibility_seconds_count" + labels + "} 2"),
            HasSubstr("kvorum_write_visibility_seconds" + labels + ",quantile=\"0.5\"} 0.0")));
}

TEST_F(Console, TheMetricsHaveTheStatisticsOfEachLevel) {
  const Bytes labels = R"(_total{level="lease",kind="read"} )";
  EXPECT_THAT(ask("GET /metrics"), AllOf(HasSubstr("kvorum_level_requests" + labels + "9"),
                                         HasSubstr("kvorum_level_waits" + labels + "4"),
                                         HasSubstr("kvorum_level_wait_seconds" + labels + "2"),
                                         HasSubstr("kvorum_level_refusals" + labels + "3")));
}

TEST_F(Console, ReplicasShowTombstonesBinaryValuesAndTheStartOfLongOnes) {
  value_ = "\xff";
  EXPECT_EQ(get("/v1/replicas/k"), json::parse(R"({"conflicts":null,"replicas":[
      {"node":1,"versions":[
          {"version":"n1:0:7","type":"string","value_base64":"/w==","bytes":1,"truncated":false},
          {"version":"n1:0:7","deleted":true}],"vector":["n1:0:8"]},
      {"node":2,"error":"down"}]})"));
  value_ = Bytes(4095, 'x') + "\xc3\xa9";
  const auto shown = get("/v1/replicas/?key=..")["replicas"][0]["versions"][0];
  EXPECT_EQ(shown["value"], Bytes(4095, 'x'));
  EXPECT_EQ(shown["bytes"], 4097);
  EXPECT_EQ(shown["truncated"], true);
  for (const auto* path : {"", "k?key=j", "k?level=all", "%zz"}) {
    EXPECT_THAT(ask(fmt::format("GET /v1/replicas/{}", path)), StartsWith("HTTP/1.1 400")) << path;
  }
}

}  // namespace
}  // namespace kvorum::front::console_test
