#include "wire/resp_scanner.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace kvorum::wire::scanner_test {
namespace {

Bytes array_of(std::vector<ByteView> args) {
  Bytes out;
  append_request(args, out);
  return out;
}

// Everything that the parser returns for these parts of a stream.
std::vector<std::string> parse(const std::vector<ByteView>& parts, const RequestLimits& limits,
                               bool scans) {
  RequestParser parser(limits);
  RequestScanner scanner;
  std::vector<std::string> found;
  for (const auto part : parts) {
    scans ? parser.feed(part, scanner.requests(scanner.scan(part))) : parser.feed(part);
    for (auto status = parser.next(); status != RequestParser::Status::kNeedMore;
         status = parser.next()) {
      found.push_back(status == RequestParser::Status::kRequest
                          ? fmt::format("{}", fmt::join(parser.args(), "|"))
                          : to_string(parser.error()));
      if (status == RequestParser::Status::kFatal) {
        return found;
      }
    }
    parser.keep();
  }
  return found;
}

TEST(RequestScanner, StopsBeforeARequestThatIsIncompleteInlineOrInvalid) {
  RequestScanner scanner;
  const auto two = array_of({"GET", "a"}) + array_of({"PING"});
  for (const auto* rest : {"", "*1\r\n$4\r\nPI", "PING\r\n", "*0\r\nPING\r\n", "*1\r\nx"}) {
    const auto bytes = two + rest;
    const auto scanned = scanner.requests(scanner.scan(bytes));
    ASSERT_EQ(scanned.requests.size(), 2U) << rest;
    EXPECT_EQ(scanned.requests[0].bytes + scanned.requests[1].bytes, two.size());
    EXPECT_EQ(scanned.args[scanned.requests[1].first_arg], "PING");
  }
}

// The values look like requests, so some parts begin with a request that is none.
TEST(RequestScanner, ChangesNoOutcomeWhereverTheStreamIsSplit) {
  const auto inner = array_of({"FLUSHALL"});
  const auto stream = array_of({"SET", "a", inner}) + array_of({"GET", "a"}) + "PING\r\n" +
                      array_of({"SET", "long", Bytes(70, 'x') + inner + inner}) + "*0\r\n" +
                      array_of({"GET", "b"}) + array_of({"DEL", "a", "b", "c", "d"}) + "*x\r\n";
  const ByteView all = stream;
  for (const auto& limits :
       {RequestLimits(), RequestLimits{.args = 4}, RequestLimits{.bulk_bytes = 100},
        RequestLimits{.drain_bytes = 100}, RequestLimits{.request_bytes = 150}}) {
    const auto expected = parse({all}, limits, false);
    for (std::size_t at = 0; at < all.size(); ++at) {
      ASSERT_EQ(parse({all.substr(0, at), all.substr(at)}, limits, true), expected) << at;
    }
  }
}

TEST(RequestScanner, SavesTheParserItsWork) {
  const auto bytes = array_of({"GET", "a"}) + array_of({"GET", "b"});
  // NOLINTNEXTLINE(performance-unnecessary-copy-initialization): its address tells them apart
  const auto copy = bytes;
  RequestScanner scanner;
  RequestParser parser;
  parser.feed(bytes, scanner.requests(scanner.scan(copy)));
  ASSERT_EQ(parser.next(), RequestParser::Status::kRequest);
  EXPECT_EQ(parser.args()[0].data(), &copy[copy.find("GET")]);
  parser.keep();  // the rest of the scan is dropped with the borrowed bytes
  ASSERT_EQ(parser.next(), RequestParser::Status::kRequest);
  EXPECT_EQ(parser.args()[1], "b");
  EXPECT_NE(parser.args()[0].data(), &copy[copy.rfind("GET")]);
}

}  // namespace
}  // namespace kvorum::wire::scanner_test
