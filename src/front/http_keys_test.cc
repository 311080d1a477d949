// GET /v1/keys, and how a listing reads its values.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "base/checksum.h"
#include "front/http_front.h"
#include "front/test_client.h"
#include "model/keyspaces/partitions.h"

namespace kvorum::front::keys_test {
namespace {

using nlohmann::json;

class KeyList : public testing::Test {
 protected:
  json get(ByteView query) {
    node_.send(fmt::format("GET /v1/keys{} HTTP/1.1\r\nHost: localhost\r\n\r\n", query));
    const auto response = node_.take();
    return json::parse(response.substr(response.find("\r\n\r\n")));
  }
  static void reply_names(const std::vector<Bytes>& names, ReplyWriter& reply) {
    reply.array(names.size());
    for (const auto& name : names) {
      reply.bulk(name);
    }
  }
  // The cursor is an index into `keys_`. The user may not read the key "secret".
  void answer(const Request& request, ReplyWriter& reply) const {
    const auto& name = request[0];
    if (name == "SCAN") {
      const auto begin = std::stol(request[1]);
      const auto end = std::min<std::int64_t>(begin + std::stol(request[5]), std::ssize(keys_));
      reply.array(2);
      reply.bulk(end == std::ssize(keys_) ? "0" : std::to_string(end));
      reply_names({keys_.begin() + begin, keys_.begin() + end}, reply);
    } else if (name == "KV.READABLE") {
      std::vector<Bytes> readable(request.begin() + 1, request.end());
      std::erase(readable, "secret");
      reply_names(readable, reply);
    } else if (request[1] == "failing") {
      reply.error({ErrorCode::kNoQuorum, {}});
    } else if (name == "TYPE") {
      reply.status(request[1] == "gone" ? "none" : request[1] == "\xff" ? "hash" : "string");
    } else if (name == "PTTL") {
      reply.integer(request[1] == "\xff" ? 900 : -1);
    } else {
      reply.integer(name == "HLEN" ? 2 : 5);
    }
  }

  HttpOptions options_;
  std::vector<Bytes> keys_;
  TestClient node_{[this](Bytes& out) { return std::make_unique<HttpFront>(options_, out); },
                   [this](const Request& request, ReplyWriter& reply) { answer(request, reply); }};
};

TEST_F(KeyList, DescribesOnlyReadableKeys) {
  keys_ = {"secret", "gone", "failing", "\xff", "a"};
  EXPECT_EQ(get("?match=%FF*"), json::parse(R"({"cursor":null,"keys":[{"key":"failing"},
      {"key_base64":"/w==","type":"hash","ttl_ms":900,"size":2},
      {"key":"a","type":"string","ttl_ms":-1,"size":5}]})"));
  EXPECT_EQ(node_.asked().front(), (Request{"SCAN", "0", "MATCH", "\xff*", "COUNT", "50"}));
  EXPECT_THAT(node_.asked(), testing::Not(testing::Contains(Request{"TYPE", "secret"})));
}

TEST_F(KeyList, ADenseMatchEndsThePageEarly) {
  keys_.assign(1000, "a");
  const auto page = get("");
  EXPECT_EQ(page["keys"].size(), 50U);
  EXPECT_EQ(page["cursor"], "50");
}

TEST_F(KeyList, ASparseMatchTakesSeveralRequests) {
  keys_.assign(100'000, "secret");
  keys_.back() = "a";
  const auto first = get("");
  EXPECT_TRUE(first["keys"].empty());
  const auto second = get("?cursor=" + first["cursor"].get<std::string>());
  EXPECT_EQ(second["keys"].size(), 1U);
  EXPECT_TRUE(second["cursor"].is_null());
}

// Four partitions, each with one key that is named after its first slot.
class PartitionedKeyList : public testing::Test {
 protected:
  std::vector<Bytes> names(ByteView query) {
    node_.send(fmt::format("GET /v1/keys{} HTTP/1.1\r\nHost: localhost\r\n\r\n", query));
    const auto response = node_.take();
    const auto page = json::parse(response.substr(response.find("\r\n\r\n")));
    EXPECT_TRUE(page.at("cursor").is_null());
    std::vector<Bytes> out;
    for (const auto& key : page.at("keys")) {
      out.push_back(key.at("key").get<Bytes>());
    }
    return out;
  }
  static void answer(const Request& request, ReplyWriter& reply) {
    if (request[0] == "SCAN") {
      const std::uint64_t slot = std::stoull(request[1]) >> kCursorSlotShift;
      reply.array(2);
      reply.bulk(std::to_string(((slot + 4096) % kSlotCount) << kCursorSlotShift));
      reply.array(1);
      reply.bulk(std::to_string(slot));
    } else if (request[0] == "KV.READABLE") {
      reply.array(1);
      reply.bulk(request[1]);
    } else {
      reply.error({ErrorCode::kNoPerm, {}});
    }
  }

  HttpOptions options_;
  TestClient node_{[this](Bytes& out) { return std::make_unique<HttpFront>(options_, out); },
                   [](const Request& request, ReplyWriter& reply) { answer(request, reply); }};
};

TEST_F(PartitionedKeyList, SkipsThePartitionsThatTheRequestNames) {
  using testing::ElementsAre;
  EXPECT_THAT(names(""), ElementsAre("0", "4096", "8192", "12288"));
  EXPECT_THAT(names("?skip=0-4095"), ElementsAre("4096", "8192", "12288"));
  EXPECT_THAT(names("?skip=4096-8191,8192-12287"), ElementsAre("0", "12288"));
  EXPECT_THAT(names("?skip=0-4095,12288-16383"), ElementsAre("4096", "8192"));
  EXPECT_THAT(names("?skip=0-16383"), ElementsAre());
}

TEST_F(KeyList, RejectsBadParameters) {
  for (const auto* skip : {"x", "5", "5-4", "0-16384", "5-9,0-4", "0-5,5-9"}) {
    EXPECT_EQ(get(fmt::format("?skip={}", skip))["code"], "ERR") << skip;
  }
  EXPECT_EQ(get("?cursor=x")["code"], "ERR");
  EXPECT_EQ(get("?prefix=a")["code"], "ERR");
  EXPECT_TRUE(node_.asked().empty());
}

TEST(HttpListing, AnyByteAtAnyPlaceOfAValueIsEncoded) {
  for (int byte = 0; byte < 256; ++byte) {
    for (std::size_t place = 0; place < 11; ++place) {
      Bytes value(11, 'v');
      value[place] = static_cast<char>(byte);
      EXPECT_EQ(json_field("f", value), byte < 128 ? "\"f\":" + json_text(value)
                                                   : "\"f_base64\":" + json_text(base64(value)));
    }
  }
}

TEST(HttpListing, OneMgetReadsAPageOfStringsUnlessAKeyHasChanged) {
  const HttpOptions options;
  for (const bool has_changed : {false, true}) {
    TestClient client([&](Bytes& out) { return std::make_unique<HttpFront>(options, out); },
                      [&](const Request& request, ReplyWriter& reply) {
                        if (request[0] == "KV.GET") {
                          return reply.bulk(request[1] == "a" ? "1" : "2");
                        }
                        reply.array(2);
                        if (request[0] == "MGET") {
                          reply.bulk("1");
                          return has_changed ? reply.nil() : reply.bulk("2");
                        }
                        reply.array(2);
                        reply.nil();
                        reply.array(2);
                        reply.bulk("a");
                        reply.bulk("b");
                        Receipt receipt;
                        receipt.suits_mget = true;
                        reply.receipt(receipt, {});
                      });
    client.send("GET /v1/kv HTTP/1.1\r\nHost: localhost\r\n\r\n");
    EXPECT_THAT(client.take(),
                testing::HasSubstr(R"([{"key":"a","value":"1"},{"key":"b","value":"2"}])"));
    ASSERT_EQ(client.asked().size(), has_changed ? 4U : 2U);
    EXPECT_EQ(client.asked()[1], (Request{"MGET", "a", "b"}));
  }
}

TEST(HttpListing, TheValuesOfAPageAreOneBatchOfReads) {
  const HttpOptions options;
  Bytes out;
  HttpFront front(options, out);
  front.feed("GET /v1/kv HTTP/1.1\r\nHost: localhost\r\n\r\n");
  ASSERT_EQ(front.next(), Front::Status::kRequest);
  EXPECT_FALSE(front.continues_read());
  auto& reply = front.writer();
  reply.array(2);
  reply.array(2);
  reply.nil();
  reply.array(3);
  for (const auto* key : {"a", "b", "c"}) {
    reply.bulk(key);
  }
  reply.receipt({}, {});
  for (const bool continues : {true, true, false}) {
    ASSERT_EQ(front.next(), Front::Status::kRequest);
    EXPECT_EQ(front.continues_read(), continues);
  }
}

}  // namespace
}  // namespace kvorum::front::keys_test
