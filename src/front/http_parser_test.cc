#include "front/http_parser.h"

#include <gtest/gtest.h>

namespace kvorum::front {
namespace {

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

}  // namespace
}  // namespace kvorum::front
