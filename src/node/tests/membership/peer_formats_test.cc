// The released bytes of every peer message. They were recorded from the hand-written encoders that
// model/cluster/peer_codec.h replaced. Never change them: nodes of different releases exchange
// these bytes.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>
#include <set>

#include "base/parse.h"
#include "node/base/cluster/metadata_change.h"
#include "node/base/cluster/peer_request.h"
#include "node/base/resources/key_pressure.h"
#include "node/control/members/messages.h"
#include "node/control/members/stop_command.h"
#include "node/control/planning/stop_check.h"
#include "node/control/split/report.h"
#include "node/control/transitions/message.h"
#include "node/dispatch/command_monitor.h"
#include "node/dispatch/replica_waits.h"
#include "node/features/admission/worker_list.h"
#include "node/features/admission/write_permits.h"
#include "node/features/advisor/observations.h"
#include "node/features/backup/capture.h"
#include "node/features/backup/messages.h"
#include "node/features/backup/replica_pages.h"
#include "node/features/backup/source.h"
#include "node/features/backup/stream_sender.h"
#include "node/features/blocking/messages.h"
#include "node/features/eviction/access_tracker.h"
#include "node/features/eviction/coldness.h"
#include "node/features/history/log_server.h"
#include "node/features/pubsub/relay_format.h"
#include "node/replication/ordered/integrity/integrity_message.h"
#include "node/replication/ordered/long_replies.h"
#include "node/replication/ordered/placement_report.h"
#include "node/replication/scripts/running.h"
#include "node/reporting/sentinel/monitor.h"
#include "node/reporting/staleness/probe.h"
#include "node/tests/test_cluster.h"
#include "node/tests/test_query_input.h"

namespace kvorum::node::peer_formats_test {
namespace {

std::string to_hex(ByteView bytes) {
  std::string hex;
  for (const char byte : bytes) {
    hex += fmt::format("{:02x}", static_cast<unsigned char>(byte));
  }
  return hex;
}

Bytes from_hex(ByteView hex) {
  Bytes bytes;
  for (; !hex.empty(); hex.remove_prefix(2)) {
    bytes += static_cast<char>(parse_number<std::uint32_t>(hex.substr(0, 2), 16).value());
  }
  return bytes;
}

struct Golden {
  template <class Message>
  Golden(const Message& message, ByteView released_hex)
      : hex(released_hex), encoded(encode_message(message)) {
    if constexpr (requires { Message::kOp; }) {
      op = Message::kOp;
    }
    reencode = [](ByteView bytes) {
      const auto decoded = decode_message<Message>(bytes);
      return decoded ? encode_message(*decoded) : Bytes();
    };
  }

  ByteView hex;
  Bytes encoded;
  std::optional<PeerOp> op;               // none: it is a part of another message, or an answer
  Bytes (*reencode)(ByteView) = nullptr;  // returns nothing if the decoder rejects the bytes
};

// `tails` selects the last of the optional parts.
PlacementReport placement_report(int tails) {
  PlacementReport report;
  report.placement = 3;
  report.key_room = 300;
  const raft::Config config{{NodeId(1), NodeId(2)}, {}, {}, {}};
  auto& group = report.led[PartitionId(3)];
  group = {NodeId(2), Term(4), Index(5), config, 6, 7, 8, 9, -1, 11, "\1f"};
  report.arriving = {{PartitionId(12), 13}};
  report.unready = {PartitionId(14)};
  if (tails == 1) {
    report.other_placements = {{PartitionId(3), 15}};
  } else if (tails == 2) {
    report.evicted = {{PartitionId(3), 16}};
  } else if (tails == 3) {
    group.ttls = GroupReport::Ttls{Expiring(17, 18), 19};
  } else if (tails == 4) {
    group.feed_limit = 20;
  }
  return report;
}

StalenessProbe probe(int tails) {
  StalenessProbe result{
      ClientId(1), Incarnation(2), 3s, {ClientId(4), 5ms, 6ms}, {{PartitionId(1), 7, 8, true}}};
  if (tails >= 1) {
    const Visibility visibility{9, Duration(10), 11, Duration(12), Duration(13), Duration(14)};
    result.report = NodeReport{
        {{KeyspaceId(1), NodeId(2), StalenessReading::State::kBehind, 1ms, visibility}}, "a:b"};
  }
  if (tails >= 2) {
    result.report->health =
        HealthReport{{{NodeId(1), 1ms}, {NodeId(3), std::nullopt}}, {PartitionId(1)}, tails == 3};
  }
  return result;
}

// No two counts are equal.
Observations observations() {
  Observations result;
  result.requests = 100;
  result.duration_ms = 101;
  result.gaps = {true, false, WallMs(102), WallMs(103)};
  result.row(PartitionId(1), "a:1") = {1,
                                       2,
                                       3,
                                       4,
                                       5,
                                       6,
                                       7,
                                       8,
                                       9,
                                       10,
                                       11,
                                       12,
                                       13,
                                       14,
                                       15,
                                       16,
                                       17,
                                       18,
                                       19,
                                       {20, 21, 22},
                                       {{23, 24, 25}, 26, 27},
                                       {{{{28, 29, 30}, 31, 32}, WallMs(33)}},
                                       WallMs(34),
                                       35,
                                       {36, 37, 38, 39, 40, 41},
                                       {42, 43, 44, 45, 46, 47},
                                       parse_level("quorum").value(),
                                       true,
                                       WallMs(48)};
  return result;
}

std::vector<Golden> requests() {
  using enum ReplicaWaitMessage::Type;
  return {
      {TellMessage{WallMs(1700000000123), "hello"}, "4f00f6a1abfef96200010568656c6c6f"},
      {LeadMessage{}, "5000000000"},
      {HearRequest{300}, "5100d8040000"},
      {HearRequest{7, "users"}, "51000e0001057573657273"},
      {ProgressNotice{}, "7800000000"},
      {ReportRequest{}, "7b00000000"},
      {ScriptCallsRequest{}, "7d00000000"},
      {ScriptCallNotice{"get", "1.5 [0 lua]"}, "7d00000002036765740b312e35205b30206c75615d"},
      {ObservationsRequest{true}, "7500020400"},
      {KeysReadReport{PartitionId(2), {0x0102030405060708, UINT64_MAX}},
       "6e00040001100807060504030201ffffffffffffffff"},
      {PermitMessage{PermitMessage::Type::kRequest, 77, 5000000}, "82009a0180ade20400"},
      {PermitMessage{PermitMessage::Type::kGrant, 77}, "82009a010000"},
      {PermitMessage{PermitMessage::Type::kRelease, 77}, "82009a010100"},
      {ReplicaWaitMessage{
           kQuestion, UINT64_MAX - 1, {{{PartitionId(2), {NodeId(3), Incarnation(4)}}, 5}}},
       "700003000118020000000300000004000000000000000500000000000000"},
      {ReplicaWaitMessage{kDiskQuestion, 9, {{{PartitionId(1)}, 5}}},
       "700012040118010000000000000000000000000000000500000000000000"},
      {ReplicaWaitMessage{kAnswer, 9, {}, {1, 0}}, "7000120201020100"},
  };
}

std::vector<Golden> partition_messages() {
  return {
      {IntegrityMessage{
           IntegrityMessage::Type::kChunk, {}, Index(300), 0xabcdef, false, 5, 6, true, "data"},
       "59000000020f03ac02efcdab0000000000000506010464617461"},
      {IntegrityMessage{IntegrityMessage::Type::kReport, {}, Index(3), 4, true},
       "59000000020e010304000000000000000100000000"},
      {LongReplies::Message{{Index(300), Term(2), 3}, "reply"}, "5a0000000204ac020203057265706c79"},
      {WaitUpdate{
           1, 2, {3, 400}, {{4, 5ms, {{{"list"}, {"s", WaitSource::Kind::kStreamGroup, "g"}}, 6}}}},
       "66000000011a0102020390030104c096b1020602046c69737400000173030167"},
      {WaitNotice{7, true, {{4, 1}}, {{{"z", WaitSource::Kind::kSortedSet}, 3}}},
       "67000000010b070101040101017a010003"},
      {TransitionMessage{
           TransitionStep::kReconcile, false, PartitionId(2), 0x1234, 5, {NodeId(1), NodeId(12)}},
       "7401000234120000000000000504312c3132"},
      {RelayFrame{300, 2, 3, 4, 5, 6, "records"}, "5fac0202030405067265636f726473"},
      {ChangedRange{Index(1), Index(300), true, Index(2), {{"k", LogPosition{70000}, true}}},
       "01ac020102016bf0a20401"},
  };
}

std::vector<Golden> backup_messages() {
  const LogCursor cursor{Index(3), Term(4), WallMs(5)};
  const LogPiece piece{LogPiece::Status::kOk, "e", cursor,
                       LogConfirmation{Index(3), WallMs(6), 7, 8}};
  return {
      {LogQuery{300, {{{PartitionId(2), cursor}, {PartitionId(6), std::nullopt}}}},
       "88ac020202010304050600"},
      {piece, "0001650304050103060708"},
      {LogAnswer{{{PartitionId(2), ByteView("piece")}}}, "0102057069656365"},
      {BackupMessage{BackupMessage::Type::kStream, {}, UINT64_MAX - 5, "body"},
       "6c00100b0104626f6479"},
      {PageRequest{{}, 0x8000000000000001}, "6c0002fdffffffffffffffff010100"},
      {PageRequest{{}, 1, 0x0203, true}, "6c0002020109030200000000000001"},
      {RecordsPiece{true, 300, "records"}, "01ac027265636f726473"},
      {StreamCredit{3, 70000, 4096, false, true}, "03f0a20480200001"},
      {StreamPiece{3, std::nullopt, "data"}, "030000000064617461"},
      {StreamPiece{3, ErrorCode::kTooLong, "why"}, "0309000000776879"},
      {CapturedPartition{{Generation(1), Index(2), Term(3), WallMs(4), ""}, 0x0506, 7},
       "2201010000000000000002000000000000000300000000000000040000000000000000060500000000000007"},
  };
}

WorkerReport worker_report() {
  WorkerReport report;
  report.idle[{KeyspaceId(1), 300}] = Duration(5);
  report.queues.insert(KeyspaceId(2));
  report.marks[PartitionId(3)] = 4;
  return report;
}

SplitReport split_report() {
  SplitReport report;
  auto& plan = report.plans[2];
  plan.counts = {Duration(3), {{{NodeId(1), 4}}, "a"}, {}};
  plan.keys = 5;
  plan.has_feed = true;
  plan.copies.push_back({PartitionId(6), PartitionId(7), CopyState::kFailed, "b"});
  plan.finished_writes = {PartitionId(7), 8};
  return report;
}

std::vector<Golden> periodic_reports() {
  return {
      {Heartbeat{300, 2, 3, 26379, NodeHealth::kUnavailable, true, false},
       "6b0000000109ac0202030b67020100"},
      {RunningScriptNotice{5000, true}, "7c00904e0200"},
      {ColdnessReport{PartitionId(2), "allkeys-lru", {PartitionId(2), PartitionId(300)}, {-5, 7}},
       "7f000400030b616c6c6b6579732d6c72750302ac0210fbffffffffffffff0700000000000000"},
      {KeyPressure{
           1000, 1100, 30, {KeyspaceId(), KeyspaceId(4)}, true, NodeId(2), {KeyspaceId(5)}, 6},
       "7ee807cc081e0102060200040105"},
      {worker_report(), "850101ac02050102010304"},
      {split_report(), "860102030101040161000005010106070401620708"},
      {MembersMessage{MembersMessage::Type::kPrepare, Formation(UINT64_MAX - 1), "1,2"},
       "6d0004030103312c32"},
      {MemberReport{true, {NodeId(2), NodeId(3)}, {{PartitionId(4), {5, 6}}}}, "0103322c33040506"},
      {placement_report(0),
       "790301ac02ffffffffffffffffff01010302040506070809ffffffffffffffffff010b050201020000020166010"
       "c0d010e"},
      {placement_report(1),
       "790301ac02ffffffffffffffffff01010302040506070809ffffffffffffffffff010b050201020000020166010"
       "c0d010e01030f"},
      {placement_report(2),
       "790301ac02ffffffffffffffffff01010302040506070809ffffffffffffffffff010b050201020000020166010"
       "c0d010e00010310"},
      {placement_report(3),
       "790301ac02ffffffffffffffffff01010302040506070809ffffffffffffffffff010b050201020000020166010"
       "c0d010e00000103111213"},
      {placement_report(4),
       "790301ac02ffffffffffffffffff01010302040506070809ffffffffffffffffff010b050201020000020166010"
       "c0d010e000000010314"},
      {probe(0),
       "6f0100000000000000020000000000000080bcc1960b0400000000000000c096b102809bee02010100000007080"
       "1"},
      {probe(1),
       "6f0100000000000000020000000000000080bcc1960b0400000000000000c096b102809bee02010100000007080"
       "101010000000200000001c0843d090b0a0c0d0e03613a62"},
      {probe(2),
       "6f0100000000000000020000000000000080bcc1960b0400000000000000c096b102809bee02010100000007080"
       "101010000000200000001c0843d090b0a0c0d0e03613a62020100000001c0843d03000000000101000000"},
      {probe(3),
       "6f0100000000000000020000000000000080bcc1960b0400000000000000c096b102809bee02010100000007080"
       "101010000000200000001c0843d090b0a0c0d0e03613a62020100000001c0843d0300000000010100000001"},
  };
}

std::vector<Golden> all_messages() {
  std::vector<Golden> all;
  for (const auto& some :
       {requests(), partition_messages(), backup_messages(), periodic_reports()}) {
    all.insert(all.end(), some.begin(), some.end());
  }
  return all;
}

TEST(PeerFormats, MessagesKeepTheirReleasedBytes) {
  for (const auto& golden : all_messages()) {
    EXPECT_EQ(to_hex(golden.encoded), golden.hex);
    EXPECT_EQ(to_hex(golden.reencode(from_hex(golden.hex))), golden.hex);
  }
}

TEST(PeerFormats, ObservationsKeepTheirReleasedBytes) {
  constexpr ByteView kHex =
      "64650366670102613a010203040508090a0b0e0f1023242a252b262c272d282e110671756f72756d013000292f0"
      "c0d060712131415161718191a1b22011c1d1e1f2021";
  EXPECT_EQ(to_hex(observations().encode()), kHex);
  EXPECT_EQ(to_hex(Observations::decode(from_hex(kHex)).value().encode()), kHex);
}

TEST(PeerFormats, ANodeConditionKeepsItsReleasedBytes) {
  constexpr ByteView kHex =
      "0709726566696c6c696e670101320301040864697665726765640103312c320500000000";
  NodeCondition condition{7, status::Condition::kRefilling, true, {NodeId(2)}, {}};
  condition.replicas[PartitionId(3)] = {
      NodeId(1), Term(4), status::Condition::kDiverged, {{NodeId(1), NodeId(2)}}};
  condition.replicas[PartitionId(5)] = {};
  EXPECT_EQ(to_hex(encode_condition(condition)), kHex);
  EXPECT_EQ(decode_condition(from_hex(kHex)), condition);
}

TEST(PeerFormats, LaneFramesKeepTheirReleasedBytes) {
  TestCluster cluster(2);
  cluster.wait_leader();
  std::vector<std::string> sent;
  cluster.intercept = [&sent](const Query& query) {
    const bool is_frame = Reader(query.command).fixed<PeerOp>() == PeerOp::kLanes;
    if (is_frame) {
      sent.push_back(to_hex(query.command));
    }
    return is_frame;
  };
  const auto answer_to = [&](ByteView hex) {
    sent.clear();
    cluster.node(1).node->step(Query{NodeId(2), NodeId(1), 0, {}, {}, from_hex(hex)},
                               cluster.now());
    return cluster.run_until([&] { return !sent.empty(); }) ? sent.front() : "none";
  };
  EXPECT_EQ(answer_to("7a010900000000000000050000"), "7a02090000000000000005")
      << "an unknown link is reset";
  EXPECT_EQ(answer_to("7a00090000000000000005000001070000000000"), "7a010900000000000000050014")
      << "a new lane is acknowledged";
}

TEST(PeerFormats, ValuesThatAReceiverCannotHandleAreRejected) {
  EXPECT_FALSE(decode_message<TellMessage>(encode_message(TellMessage{WallMs(INT64_MIN), "x"})));
  EXPECT_FALSE(decode_message<ScriptCallNotice>(encode_message(ScriptCallNotice{"get", "a\r\n"})));
  EXPECT_FALSE(decode_message<PermitMessage>(from_hex("82009a010300"))) << "a size of -2";
  EXPECT_FALSE(decode_message<BackupMessage>(from_hex("6c001a000100"))) << "an unknown type";
}

Bytes read_file(const std::filesystem::path& path) {
  std::ifstream file(path, std::ios::binary);
  return {std::istreambuf_iterator<char>(file), {}};
}

// An enum cannot be iterated over, so this reads its declaration.
std::set<PeerOp> declared_opcodes() {
  const auto source = read_file("src/model/cluster/peer_command.h");
  const auto begin = source.find("enum class PeerOp");
  const auto end = source.find("};", begin);
  std::set<PeerOp> opcodes;
  for (auto at = source.find("\n  k", begin); at < end; at = source.find("\n  k", at + 1)) {
    opcodes.insert(static_cast<PeerOp>(std::stoi(source.substr(source.find('=', at) + 1))));
  }
  return opcodes;
}

// A seed counts only if the decoder of its opcode accepts it.
TEST(PeerFormats, EveryOpcodeHasReleasedBytesAndAFuzzSeed) {
  const auto messages = all_messages();
  std::set<PeerOp> covered;
  for (const auto& seed : std::filesystem::directory_iterator("tests/corpus/query_fuzz")) {
    for (const auto& fuzzed : parse_fuzzed_queries(read_file(seed.path()))) {
      const auto& command = fuzzed.query.command;
      const auto op = Reader(command).fixed<PeerOp>();
      const auto accepts = [&](const Golden& golden) {
        return golden.op == op && !golden.reencode(command).empty();
      };
      if (op == PeerOp::kLanes || std::ranges::any_of(messages, accepts)) {
        covered.insert(op);
      }
    }
  }
  EXPECT_EQ(covered, declared_opcodes());
}

}  // namespace
}  // namespace kvorum::node::peer_formats_test
