#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <iterator>
#include <sstream>

#include "importer/replay/splitting.h"
#include "importer/replay/translation.h"
#include "importer/source/aof_reader.h"
#include "importer/source/source_cluster.h"
#include "importer/source/source_files.h"
#include "importer/target/long_string.h"
#include "psync/source_url.h"

namespace kvorum::app::importer {
namespace {

std::string parsed_url(std::string_view url, std::string_view password = {}) {
  const auto server = parse_source_url(url, password);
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

// Into at most 4 arguments of elements, with at most 8 bytes.
std::string split_line(const std::string& line) {
  std::istringstream in(line);
  const std::vector<Bytes> words{std::istream_iterator<Bytes>(in), {}};
  std::string out;
  split_command(std::vector<ByteView>(words.begin(), words.end()), {4, 8}, [&out](Arguments part) {
    out += fmt::format("{}{}", out.empty() ? "" : "; ", fmt::join(part, " "));
  });
  return out;
}

// The names of the commands and where the complete ones end, or the error.
std::string commands_of(ByteView file) {
  std::string names;
  const auto end = read_commands(file, 0, {}, [&names](Arguments command) {
    names += fmt::format("{} ", command[0]);
    return Result<void>();
  });
  return end ? names + std::to_string(*end) : end.error().detail;
}

TEST(ImportCluster, ShardsHaveTheirNodesAndSlots) {
  const auto layout = parse_cluster_nodes(
      "a ::1:1@2,host-a master,nofailover - 0 0 1 connected 0-99 200\n"
      "b :2@3 myself,master - 0 0 2 connected 100-109 [100->-a] [5-<-a]\n"
      "c 10.0.0.3:3@4,,shard-id=x slave a 0 0 1 connected\n"
      "d 10.0.0.4:4@5 master,fail - 0 0 1 disconnected 16383\n",
      {{"seed", 9}, {}, {}}, [](const std::string&) { return false; });
  std::string text;
  for (const auto& shard : layout) {
    text += fmt::format("{} {} {}+{}-{}{}; ", to_string(shard.primary),
                        fmt::join(shard.node_ids, ""), shard.slots.count(), shard.importing.count(),
                        shard.migrating.count(), shard.has_failed ? " failed" : "");
  }
  EXPECT_EQ(text, "[::1]:1 ac 101+0-0; seed:9 b 10+1-1; 10.0.0.4:4 d 1+0-0 failed; ");
  auto other = Layout(layout.rbegin(), layout.rend());
  EXPECT_TRUE(has_same_slots(layout, other));
  other[1].migrating.reset();
  EXPECT_FALSE(has_same_slots(layout, other));
}

TEST(ImportAof, EveryTruncationEndsAtACompleteCommandOrTransaction) {
  const Bytes first = "#TS:1\r\n*1\r\n$1\r\nA\r\n";
  const Bytes rest = "*1\r\n$5\r\nMULTI\r\n*2\r\n$1\r\nB\r\n$2\r\n\r\n\r\n*1\r\n$4\r\nEXEC\r\n";
  EXPECT_EQ(commands_of(first + rest), "A MULTI B EXEC 66");
  for (std::size_t size = 0; size < rest.size(); ++size) {
    for (const auto& zeros : {Bytes(), Bytes(100, '\0')}) {
      auto file = first;
      file.append(rest, 0, size).append(zeros);
      EXPECT_THAT(commands_of(file), testing::EndsWith(" 18"));
    }
  }
}

TEST(ImportAof, DamageIsNotTakenForATruncation) {
  for (const auto* bad : {"SET k v\r\n", "*1\r\n$2\r\nA\r\n*", "*x\r\n", "*1\n$1\nA\n",
                          "*1\r\n$99\r\nA\r\n*1\r\n$1\r\nB\r\n"}) {
    EXPECT_THAT(commands_of(Bytes("*1\r\n$1\r\nA\r\n") + bad),
                testing::HasSubstr("the command at byte 11 is malformed"));
  }
}

TEST(ImportAof, AManifestListsTheBaseFirstAndNoHistory) {
  EXPECT_THAT(parse_manifest("\xef\xbb\xbf# note\r\nfile old seq 1 type h\r\n\r\n"
                             "file \"a b\" seq 2 type i startoffset 7\r\ntype b file base seq 2")
                  .value(),
              testing::ElementsAre("base", "a b"));
  for (const auto* bad : {"", "file a seq 1", "file ../a type i", "file a type b\rfile b type i",
                          "file a type b\nfile b type b"}) {
    EXPECT_FALSE(parse_manifest(bad)) << bad;
  }
}

TEST(ImportLongString, PiecesSkipZerosAndReachTheEnd) {
  Bytes value(100'000, '\0');
  value.replace(5000, 3000, 3000, 'x');
  value[8010] = value[50'000] = 'y';
  std::string pieces;
  write_in_pieces("k", value, 2000, [&pieces](Arguments request) {
    pieces += fmt::format("{}+{} ", request[2], request[3].size());
  });
  EXPECT_EQ(pieces, "99999+1 5000+2000 7000+1011 50000+1 ");
}

TEST(ImportLongString, PiecesAreSmallerOnlyIfTheyOmitAPage) {
  Bytes value(10 * kSparsePageBytes, 'x');
  value.replace(1, kSparsePageBytes, kSparsePageBytes, '\0');
  EXPECT_FALSE(kv::is_smaller_in_pieces(value, kSparsePageBytes));
  value[0] = '\0';
  EXPECT_TRUE(kv::is_smaller_in_pieces(value, kSparsePageBytes));
  EXPECT_FALSE(kv::is_smaller_in_pieces(Bytes(kLongestDenseGap + 1, '\0'), kSparsePageBytes));
  EXPECT_TRUE(kv::is_smaller_in_pieces(Bytes(kLongestDenseGap + 2, '\0'), kSparsePageBytes));
}

TEST(ImportSplitting, EachPartHasTheOptionsAndWholeElements) {
  EXPECT_EQ(split_line("RPUSH l a b c d e"), "RPUSH l a b c d; RPUSH l e");
  EXPECT_EQ(split_line("ZADD z GT ch 1 a 2 b 3 c"), "ZADD z GT ch 1 a 2 b; ZADD z GT ch 3 c");
  EXPECT_EQ(split_line("MSETNX a 1 b 123456789 c 3"), "MSET a 1; MSET b 123456789; MSET c 3");
  EXPECT_EQ(split_line("HSETEX h PXAT 5 FIELDS 3 a 1 b 2 c 3"),
            "HSETEX h PXAT 5 FIELDS 2 a 1 b 2; HSETEX h PXAT 5 FIELDS 1 c 3");
  EXPECT_EQ(split_line("APPEND s 123456789"), "APPEND s 12345678; APPEND s 9");
  EXPECT_EQ(split_line("SETRANGE s 3 123456789"), "SETRANGE s 3 12345678; SETRANGE s 11 9");
  for (const auto* line : {"HSET h a 1 b 2 c", "HPERSIST h FIELDS 9 a b c d e", "HPERSIST h FIELDS",
                           "SUNIONSTORE d a b c d e", "SETRANGE s x 123456789"}) {
    EXPECT_EQ(split_line(line), line);
  }
}

TEST(ImportUrl, WithAPasswordFromTheEnvironmentASingleNameIsTheUser) {
  EXPECT_EQ(parsed_url("redis://u@host", "p"), "u|p|host:6379");
  EXPECT_EQ(parsed_url("redis://u:@host", "p"), "u|p|host:6379");
  EXPECT_EQ(parsed_url("redis://host", "p"), "|p|host:6379");
  EXPECT_EQ(parsed_url("redis://u:own@host", "p"), "u|own|host:6379");
}

TEST(ImportUrl, HasOptionalCredentialsAndPort) {
  EXPECT_EQ(parsed_url("redis://host"), "||host:6379");
  EXPECT_EQ(parsed_url("REDISS://u:p%40:@x@host:1/"), "u|p@:@x|host:1|tls");
  EXPECT_EQ(parsed_url("redis://:secret@[::1]"), "|secret|[::1]:6379");
  EXPECT_EQ(parsed_url("redis://secret@[::1]:2"), "|secret|[::1]:2");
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
  EXPECT_EQ(translated("XADD s IDMP ~ MAXLEN ACKED MAXLEN ~ 3 LIMIT 9 2-0 f v"),
            "XADD s IDMP ~ MAXLEN ACKED MAXLEN = 3 2-0 f v");
  EXPECT_EQ(translated("XADD s IDMPAUTO * 2-0 f *"), "XADD s IDMPAUTO * 2-0 f *");
  EXPECT_EQ(translated("XADD s IDMP p i MAXLEN ~ 3 * f v"), "");
  EXPECT_EQ(translated("RESTORE-ASKING k 0 x"), "RESTORE k 0 x REPLACE");
  EXPECT_EQ(translated("XTRIM s MINID = 5-0 LIMIT 9"), "XTRIM s MINID = 5-0");
}

TEST(ImportTranslation, WhatHasNoEquivalentStaysAsItIs) {
  for (const auto* line : {"HSETEX h PXAT x FIELDS 1 f v", "XDELEX s DELREF IDS 1 1-1", "SET k",
                           "MSETEX 9 a 1", "EXPIRE k 9223372036854775807", "RESTORE k 0",
                           "XADD s DELREF MAXLEN 1 1-1 f v", "HGETDEL h", "INCR n"}) {
    EXPECT_EQ(translated(line), line);
  }
}

}  // namespace
}  // namespace kvorum::app::importer
