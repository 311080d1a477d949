#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "front/http_front.h"
#include "front/test_client.h"
#include "health/health_text.h"
#include "health/status_reply.h"

namespace kvorum::front::health_test {
namespace {

using nlohmann::json;
using testing::HasSubstr;

class HttpHealth : public testing::Test {
 protected:
  void answer(const Request& request, ReplyWriter& reply) const {
    if (request[0] == forbidden_) {
      return reply.error({ErrorCode::kNoPerm, {}});
    }
    if (request[0] == "SLOWLOG") {
      reply.array(1);
      reply.array(4);
      for (const auto number : {7, 0, 0}) {
        reply.integer(number);
      }
      reply.array(1);
      return reply.bulk("secret");
    }
    status::Health health;
    health.state = "unavailable";
    health.cluster = "c";
    health.unavailable_partitions = 7;
    health.problems = {{"majority-lost", status::kCritical, "a, b", "", "", {NodeId(4)}}};
    health.catch_ups = {{NodeId(4), "log", "main", 1, 10, 100}};
    const status::RecentEvents recent{
        0, {}, {{0, NodeId(1), 7, 0, "get", "main"}, {0, NodeId(2), 7, 0, "get", "main"}}};
    auto events = to_section(recent);
    events.fields.emplace_back(status::kSlowLogAccessField, forbidden_ != "SLOWLOG");
    write_report(reply, {status::Info{{to_section(health), events}}});
  }

  Bytes get(ByteView path) {
    HttpOptions options;
    options.self = NodeId(1);
    TestClient node([&](Bytes& out) { return std::make_unique<HttpFront>(options, out); },
                    [this](const Request& request, ReplyWriter& reply) { answer(request, reply); });
    node.send(fmt::format("GET {} HTTP/1.1\r\nHost: localhost\r\n\r\n", path));
    const auto response = node.take();
    return response.substr(response.find("\r\n\r\n"));
  }

  Bytes forbidden_;
};

TEST_F(HttpHealth, TheRouteAndTheMetricsAgree) {
  const auto health = json::parse(get("/v1/health"));
  EXPECT_EQ(health["available"], false);
  EXPECT_EQ(health["problems"][0]["cause"], "a, b");
  EXPECT_EQ(health["problems"][0]["nodes"], json::array({4}));
  EXPECT_EQ(health["catch_ups"][0]["total_bytes"], 100);
  EXPECT_FALSE(health["catch_ups"][0].contains("remaining_seconds"));
  EXPECT_FALSE(health.contains("last_backup_ms"));
  const auto metrics = get("/metrics");
  EXPECT_THAT(metrics, HasSubstr(R"(kvorum_data_available{cluster_id="c"} 0)"));
  EXPECT_THAT(metrics, HasSubstr(R"(kvorum_unavailable_partitions{cluster_id="c"} 7)"));
  EXPECT_THAT(metrics, HasSubstr(R"(kvorum_problems{cluster_id="c",kind="majority-lost"} 1)"));
  EXPECT_THAT(metrics, HasSubstr(R"(kvorum_problems{cluster_id="c",kind="disk-full"} 0)"));
}

TEST_F(HttpHealth, ArgumentsNeedThePermissionForTheSlowLog) {
  const auto slow = json::parse(get("/v1/events"))["slow_requests"];
  EXPECT_EQ(slow[0]["arguments"], json::array({"secret"}));
  EXPECT_FALSE(slow[1].contains("arguments"));
  forbidden_ = "SLOWLOG";
  EXPECT_FALSE(json::parse(get("/v1/events"))["slow_requests"].at(0).contains("arguments"));
  forbidden_ = "INFO";
  EXPECT_THAT(get("/v1/events"), HasSubstr("NOPERM"));
  EXPECT_THAT(get("/v1/health"), HasSubstr("NOPERM"));
}

}  // namespace
}  // namespace kvorum::front::health_test
