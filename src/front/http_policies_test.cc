// The endpoints below /v1/policies/.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "front/http_front.h"
#include "front/test_client.h"

namespace kvorum::front::policies_test {
namespace {

using nlohmann::json;
using testing::ElementsAre;

class PolicyEndpoints : public testing::Test {
 protected:
  // Returns the status code, and keeps the body in `body_`.
  int ask(ByteView method, ByteView path) {
    node_.send(
        fmt::format("{} /v1/policies/{} HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\n\r\n",
                    method, path));
    const auto response = node_.take();
    body_ = json::parse(response.substr(response.find("\r\n\r\n")), nullptr, false);
    return std::stoi(response.substr(9, 3));
  }
  static void reply_strings(std::initializer_list<ByteView> strings, ReplyWriter& reply) {
    reply.array(strings.size());
    for (const auto string : strings) {
      reply.bulk(string);
    }
  }
  static void answer(const Request& request, ReplyWriter& reply) {
    const auto command = request[0] + ' ' + request[1];
    if (request.back() == "dropped") {
      reply.error({ErrorCode::kNoKeyspace, {}});
    } else if (request.back() == "w=3") {
      reply.error({ErrorCode::kUnknown, {}});
    } else if (command == "KV.KEYSPACE LIST") {
      reply_strings({"dropped", "fast"}, reply);
    } else if (command == "KV.KEYSPACE DESCRIBE") {
      reply.map(2);
      reply.bulk("name");
      reply.bulk(request[2]);
      reply.bulk("w");
      reply.integer(2);
    } else if (command == "KV.POLICY LIST") {
      reply.array(1);
      reply_strings({"main", "\xff", "prefix"}, reply);
    } else if (command == "KV.POLICY DEL") {
      reply.integer(request[3] == "\xff" ? 1 : 0);
    } else if (command == "ACL LIST") {
      reply_strings({"user level=a on #1f ~level=b +@all", "user c on level=bounded:1s ~*"}, reply);
    } else if (command == "ACL GETUSER" && request[2] == "nobody") {
      reply.nil();
    } else {
      reply.status("OK");
    }
  }

  HttpOptions options_;
  json body_;
  TestClient node_{[this](Bytes& out) { return std::make_unique<HttpFront>(options_, out); },
                   answer};
};

TEST_F(PolicyEndpoints, ListKeyspacesPrefixesAndUsers) {
  ASSERT_EQ(ask("GET", "keyspaces"), 200);
  EXPECT_EQ(body_, json::parse(R"({"keyspaces":[{"name":"fast","w":2}]})"));
  ASSERT_EQ(ask("GET", "prefixes"), 200);
  EXPECT_EQ(body_["prefixes"],
            json::parse(R"([{"keyspace":"main","prefix_base64":"/w==","level":"prefix"}])"));
  ASSERT_EQ(ask("GET", "users"), 200);
  EXPECT_EQ(body_["users"],
            json::parse(R"([{"name":"level=a"},{"name":"c","level":"bounded:1s"}])"));
}

TEST_F(PolicyEndpoints, ChangesRunTheCommands) {
  EXPECT_EQ(ask("PUT", "keyspaces?level=w%3D2,r%3D2&keyspace=fast&durability=fsync"), 204);
  EXPECT_EQ(ask("PUT", "prefixes?level=prefix&prefix=a%20b&keyspace=main"), 204);
  EXPECT_EQ(ask("DELETE", "prefixes?keyspace=main&prefix=%FF"), 204);
  EXPECT_THAT(node_.asked(), ElementsAre(Request{"KV.KEYSPACE", "ALTER", "fast", "level=w=2,r=2",
                                                 "durability=fsync"},
                                         Request{"KV.POLICY", "SET", "main", "a b", "prefix"},
                                         Request{"KV.POLICY", "DEL", "main", "\xff"}));
  EXPECT_EQ(ask("DELETE", "prefixes?keyspace=main&prefix=other"), 404);
  EXPECT_EQ(ask("PUT", "keyspaces?keyspace=fast&w=3"), 504);
  EXPECT_EQ(body_["definite"], false);
}

TEST_F(PolicyEndpoints, SettingALevelCreatesNoUser) {
  EXPECT_EQ(ask("PUT", "users?user=nobody&level=prefix"), 404);
  EXPECT_EQ(ask("PUT", "users?user=c&level=prefix"), 204);
  EXPECT_THAT(node_.asked(),
              ElementsAre(Request{"ACL", "GETUSER", "nobody"}, Request{"ACL", "GETUSER", "c"},
                          Request{"ACL", "SETUSER", "c", "level=prefix"}));
}

TEST_F(PolicyEndpoints, RejectMissingAndUnknownParameters) {
  for (const auto* path : {"keyspaces?level=prefix", "keyspaces?keyspace=fast&n=2",
                           "prefixes?keyspace=main&prefix=a", "users?user=c"}) {
    EXPECT_EQ(ask("PUT", path), 400) << path;
  }
  EXPECT_EQ(ask("DELETE", "users?user=c"), 405);
  EXPECT_TRUE(node_.asked().empty());
}

}  // namespace
}  // namespace kvorum::front::policies_test
