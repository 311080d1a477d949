#include "front/http_login.h"

#include <gmock/gmock.h>

#include "front/http_front.h"
#include "front/http_target.h"
#include "front/test_client.h"

namespace kvorum::front {
namespace {

using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

// A node where bob's password is pw, and so is that of `default`.
void answer_users(const Request& request, ReplyWriter& reply) {
  if (request[0] == "AUTH" && request.back() != "pw") {
    return reply.error({ErrorCode::kWrongPass, {}});
  }
  request.back() == "closed" ? reply.error({ErrorCode::kNoPerm, {}}) : reply.status("OK");
}

class HttpLogin : public testing::Test {
 protected:
  Bytes get(const Bytes& path, const Bytes& authorization = "") {
    const auto field = authorization.empty() ? "" : "Authorization: " + authorization + "\r\n";
    node_.send("GET " + path + " HTTP/1.1\r\nHost: localhost\r\n" + field + "\r\n");
    return node_.take();
  }

  const Request reset_{"RESET"};
  const Request status_{"KV.STATUS"};
  HttpOptions options_;
  TestClient node_{[this](Bytes& out) { return std::make_unique<HttpFront>(options_, out); },
                   answer_users};
};

TEST_F(HttpLogin, EachRequestIsItsOwnUsers) {
  const Bytes bob = "Basic Ym9iOnB3";
  get("/v1/status", bob);
  get("/v1/status", bob);
  get("/v1/status");
  EXPECT_THAT(get("/v1/status", "Bearer bob:no"),
              AllOf(StartsWith("HTTP/1.1 401 Unauthorized\r\n"),
                    HasSubstr("WWW-Authenticate: Basic realm=\"kvorum\""), HasSubstr("WRONGPASS"),
                    Not(HasSubstr("bob"))));
  get("/v1/status", "bearer pw");
  EXPECT_THAT(node_.asked(), ElementsAre(reset_, ElementsAre("AUTH", "bob", "pw"), status_, status_,
                                         reset_, status_, reset_, ElementsAre("AUTH", "bob", "no"),
                                         reset_, ElementsAre("AUTH", "default", "pw"), status_));
}

TEST_F(HttpLogin, TheNextUserGetsNeitherTheKeyspaceNorTheSessionOfTheLast) {
  get("/v1/kv/k?keyspace=fast&level=session", "Bearer ann:pw");
  const auto before = std::ssize(node_.asked());
  get("/v1/kv/k", "Bearer bob:pw");
  EXPECT_THAT(
      std::vector(node_.asked().begin() + before, node_.asked().end()),
      ElementsAre(reset_, ElementsAre("AUTH", "bob", "pw"), ElementsAre("KV.SESSION", "NEW"),
                  ElementsAre("KV.RECEIPT", "KV.GET", "k")));
}

TEST_F(HttpLogin, NothingRunsAfterAFailedLogin) {
  get("/v1/kv/k?keyspace=fast&level=session", "Bearer bob:no");
  EXPECT_THAT(node_.asked(), ElementsAre(reset_, ElementsAre("AUTH", "bob", "no")));
}

TEST(HttpPasswordChange, EveryRequestWithTheOldPasswordFails) {
  Bytes password = "old";
  const HttpOptions options;
  TestClient client([&](Bytes& out) { return std::make_unique<HttpFront>(options, out); },
                    [&](const Request& request, ReplyWriter& reply) {
                      request[0] == "AUTH" && request.back() != password
                          ? reply.error({ErrorCode::kWrongPass, {}})
                          : reply.nil();
                    });
  const auto status = [&](const Bytes& secret) {
    client.send("GET /v1/status HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer " + secret +
                "\r\n\r\n");
    return client.take().substr(9, 3);
  };
  EXPECT_NE(status("old"), "401");
  password = "new";
  client.front().on_session_outdated();
  EXPECT_EQ(status("old"), "401");
  EXPECT_EQ(status("old"), "401");
  EXPECT_NE(status("new"), "401");
}

TEST_F(HttpLogin, IsRefusedWhereItMakesNoSense) {
  for (const Bytes wrong : {"Basic", "Basic !!!!", "Basic Ym9i", "Digest x", "Bearer"}) {
    EXPECT_THAT(get("/v1/status", wrong), StartsWith("HTTP/1.1 401")) << wrong;
  }
  EXPECT_TRUE(node_.asked().empty());
}

TEST_F(HttpLogin, WhatAUserMayNotDoIsForbidden) {
  EXPECT_THAT(get("/v1/kv/closed"), StartsWith("HTTP/1.1 403 Forbidden\r\n"));
}

class HttpLongBody : public HttpLogin {
 protected:
  // Sends half of a PUT, applies the limit as a connection does, and sends the rest.
  Bytes put(const Bytes& field) {
    node_.send("PUT /v1/kv/k HTTP/1.1\r\nHost: localhost\r\nContent-Length: 200\r\n" + field +
               "\r\n");
    node_.send(half_);
    EXPECT_FALSE(node_.front().refuse_above(half_.size(), {ErrorCode::kNoAuth, {}}));
    EXPECT_TRUE(node_.front().refuse_above(half_.size() - 1, {ErrorCode::kNoAuth, {}}));
    node_.send("");
    asked_early_ = node_.asked().size();
    node_.send(half_.substr(1));
    if (!field.ends_with(":pw\r\n")) {
      EXPECT_FALSE(node_.front().refuse_above(0, {ErrorCode::kNoAuth, {}})) << "bytes are buffered";
    }
    node_.send("v");
    return node_.take();
  }

  const Bytes half_ = Bytes(100, 'v');
  std::size_t asked_early_ = 0;
};

TEST_F(HttpLongBody, IsDroppedWithoutCredentialsAndTheConnectionGoesOn) {
  EXPECT_THAT(put(""), AllOf(StartsWith("HTTP/1.1 401"), HasSubstr("NOAUTH")));
  get("/v1/status", "Bearer pw");
  EXPECT_THAT(node_.asked(), ElementsAre(reset_, ElementsAre("AUTH", "default", "pw"), status_));
}

TEST_F(HttpLongBody, IsDroppedAfterOneFailedLogin) {
  EXPECT_THAT(put("Authorization: Bearer bob:no\r\n"),
              AllOf(StartsWith("HTTP/1.1 401"), HasSubstr("WRONGPASS")));
  EXPECT_THAT(node_.asked(), ElementsAre(ElementsAre("AUTH", "bob", "no")));
}

TEST_F(HttpLongBody, IsKeptAfterALoginThatPrecedesItsEnd) {
  put("Authorization: Bearer bob:pw\r\n");
  EXPECT_EQ(asked_early_, 1u);
  const Request login{"AUTH", "bob", "pw"};
  EXPECT_THAT(node_.asked(), ElementsAre(login, reset_, login, testing::Contains(half_ + half_)));
}

TEST(HttpHeaderLimit, CountsWhatHasArrivedEarlier) {
  HttpParser parser({.header_bytes = 2000, .body_bytes = 0});
  Bytes unused = "GET / HTTP/1.1\r\nX: " + Bytes(1500, 'x') + "\r\nHost: localhost\r\n";
  auto status = HttpParser::Status::kNeedMore;
  for (int i = 0; i < 10 && status == HttpParser::Status::kNeedMore; ++i) {
    std::size_t used = 0;
    status = parser.next(unused, used);
    unused = unused.substr(used) + "If-Match: " + Bytes(100, '1') + "\r\n";
  }
  EXPECT_EQ(status, HttpParser::Status::kRefused);
  EXPECT_EQ(parser.refusal().status, 431U);
}

TEST(Base64, ComesBack) {
  for (const ByteView text : {"", "f", "fo", "foo", "foobar", "\xff\x80"}) {
    EXPECT_EQ(from_base64(base64(text)), text);
  }
  for (const ByteView wrong : {"Zg=", "Zg", "Z===", "Zm9v=", "Zm 9", "Zg==Zg=="}) {
    EXPECT_EQ(from_base64(wrong), std::nullopt) << wrong;
  }
}

}  // namespace
}  // namespace kvorum::front
