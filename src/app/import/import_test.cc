#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <iterator>
#include <sstream>

#include "app/import/partial_source.h"
#include "app/import/source_url.h"
#include "app/import/translation.h"

namespace kvorum::app::importer {
namespace {

std::string parsed_url(std::string_view url) {
  const auto server = parse_source_url(url);
  return server ? fmt::format("{}|{}|{}{}", server->login.user, server->login.password,
                              to_string(server->endpoint), server->tls ? "|tls" : "")
                : server.error().detail;
}

// At the time 1,000, with deadlines postponed by 7.
std::string translated(const std::string& line) {
  std::istringstream in(line);
  const std::vector<Bytes> words{std::istream_iterator<Bytes>(in), {}};
  std::string out;
  translate(std::vector<ByteView>(words.begin(), words.end()),
            {1000, [](std::int64_t deadline, bool) { return deadline + 7; },
             [&out](std::span<const ByteView> command) {
               out += fmt::format("{}{}", out.empty() ? "" : "; ", fmt::join(command, " "));
             }});
  return out;
}

TEST(PartialSource, ANodeHasTheSlotsOfItsPrimary) {
  const auto slots = [](const std::string& own) {
    return count_own_slots("a 10.0.0.1:1@2 master - 0 0 1 connected 0-99 200\n" + own + "\n");
  };
  EXPECT_EQ(slots("b 10.0.0.2:1@2 myself,slave a 0 0 1 connected"), 101U);
  EXPECT_EQ(slots("b 10.0.0.2:1@2 myself,master - 0 0 2 connected"), 0U);
  EXPECT_EQ(slots("b 10.0.0.2:1@2 myself,master - 0 0 2 connected 100-109 [5-<-a]"), 10U);
  EXPECT_EQ(slots("b 10.0.0.2:1@2 myself,master - 0 0 2 connected 100-109 [100->-a]"), 9U);
}

TEST(ImportUrl, HasOptionalCredentialsAndPort) {
  EXPECT_EQ(parsed_url("redis://host"), "||host:6379");
  EXPECT_EQ(parsed_url("REDISS://u:p%40:@x@host:1/"), "u|p@:@x|host:1|tls");
  EXPECT_EQ(parsed_url("redis://:secret@[::1]"), "|secret|::1:6379");
  EXPECT_EQ(parsed_url("redis://secret@[::1]:2"), "|secret|::1:2");
}

TEST(ImportUrl, ErrorsDoNotShowThePassword) {
  for (const auto* url : {"http://u:secret@host", "redis://u:secret@host/1", "redis://u:secret",
                          "redis://u:secret%@host", "redis://u:secret@", "redis://secret@h:0"}) {
    EXPECT_THAT(parsed_url(url), testing::StartsWith("SOURCE")) << url;
    EXPECT_THAT(parsed_url(url), testing::Not(testing::HasSubstr("secret"))) << url;
  }
}

TEST(ImportTranslation, EveryTtlBecomesAMappedDeadline) {
  EXPECT_EQ(translated("SET k EX ex 2 NX GET"), "SET k EX PXAT 3007");
  EXPECT_EQ(translated("SET k v PXAT 50"), "SET k v PXAT 57");
  EXPECT_EQ(translated("setex k 2 v"), "SET k v PXAT 3007");
  EXPECT_EQ(translated("PSETEX k 2 v"), "SET k v PXAT 1009");
  EXPECT_EQ(translated("MSETEX 2 a 1 b 2 EXAT 5"), "SET a 1 PXAT 5007; SET b 2 PXAT 5007");
  EXPECT_EQ(translated("EXPIRE k 2"), "PEXPIREAT k 3007");
  EXPECT_EQ(translated("pexpire k 2"), "PEXPIREAT k 1009");
  EXPECT_EQ(translated("EXPIREAT k 2"), "PEXPIREAT k 2007");
  EXPECT_EQ(translated("PEXPIREAT k 2 GT"), "PEXPIREAT k 9");
  EXPECT_EQ(translated("RESTORE k 2 x"), "RESTORE k 1009 x REPLACE ABSTTL");
  EXPECT_EQ(translated("RESTORE k 2 x absttl"), "RESTORE k 9 x REPLACE ABSTTL");
  EXPECT_EQ(translated("HEXPIRE h 2 GT FIELDS 1 f"), "HPEXPIREAT h 3007 GT FIELDS 1 f");
  EXPECT_EQ(translated("HSETEX h FIELDS 1 EX 1 FNX PXAT 5"), "HSETEX h PXAT 12 FIELDS 1 EX 1");
}

TEST(ImportTranslation, NewerCommandsBecomeOnesThatKvorumHas) {
  EXPECT_EQ(translated("SET k v IFEQ NX KEEPTTL"), "SET k v KEEPTTL");
  EXPECT_EQ(translated("HSETEX h XX KEEPTTL FIELDS 1 f v"), "HSETEX h KEEPTTL FIELDS 1 f v");
  EXPECT_EQ(translated("XDELEX s KEEPREF IDS 1 1-1"), "XDEL s 1-1");
  EXPECT_EQ(translated("XADD LIMIT KEEPREF MAXLEN = 5 LIMIT 9 1-1 LIMIT 3"),
            "XADD LIMIT MAXLEN = 5 1-1 LIMIT 3");
  EXPECT_EQ(translated("XTRIM s MINID = 5-0 LIMIT 9"), "XTRIM s MINID = 5-0");
}

TEST(ImportTranslation, WhatHasNoEquivalentStaysAsItIs) {
  for (const auto* line : {"HSETEX h PXAT x FIELDS 1 f v", "XDELEX s DELREF IDS 1 1-1", "SET k",
                           "MSETEX 9 a 1", "EXPIRE k 9223372036854775807", "RESTORE k 0 x",
                           "XADD s DELREF MAXLEN 1 1-1 f v", "HGETDEL h", "INCR n"}) {
    EXPECT_EQ(translated(line), line);
  }
}

}  // namespace
}  // namespace kvorum::app::importer
