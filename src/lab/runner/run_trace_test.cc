#include "lab/runner/run_trace.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "lab/analysis/expect.h"
#include "lab/report/diagram_data.h"
#include "lab/report/run_logs.h"
#include "lab/runner/node_lanes.h"
#include "lab/runner/sim_play.h"
#include "lab/runner/sim_port.h"
#include "trace/tracer.h"

namespace kvorum::lab::run_trace_test {
namespace {

using testing::AllOf;
using testing::Contains;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsSupersetOf;
using testing::Not;
using trace::Kind;

trace::Event event_of(Kind kind, std::int64_t at_ns, std::uint32_t node) {
  trace::Event event;
  event.kind = kind;
  event.at_ns = at_ns;
  event.node = NodeId(node);
  return event;
}

// From node 1 to node 2.
trace::Event message(Kind kind, std::int64_t at_ns, std::uint64_t fingerprint) {
  auto event = event_of(kind, at_ns, kind == Kind::kSend ? 1 : 2);
  event.peer = NodeId(kind == Kind::kSend ? 2 : 1);
  event.fingerprint = fingerprint;
  event.topic = trace::Topic::kReplication;
  return event;
}

trace::Event value(std::int64_t at_ns, const std::string& key, const std::string& text) {
  auto event = event_of(Kind::kValue, at_ns, 1);
  event.states = {{key, {{text, {}}}, {}, 0}};
  return event;
}

std::vector<Delivery> deliveries(const RunTrace& run) {
  std::vector<Delivery> out;
  for (const auto& entry : run.entries) {
    if (entry.event.kind == Kind::kSend) {
      out.push_back(entry.delivery);
    }
  }
  return out;
}

RunRecord simulated(const std::string& json, bool watch = true) {
  auto record = play_simulated(parse_scenario(json, "test").value(), {7, {}, watch}).value();
  judge(history_of(record), std::chrono::seconds(10), record);
  return record;
}

std::vector<std::string> sent(const RunRecord& record, Delivery delivery) {
  std::vector<std::string> names;
  for (const auto& entry : record.trace->entries) {
    if (entry.event.kind == Kind::kSend && entry.delivery == delivery) {
      names.push_back(entry.event.name);
    }
  }
  return names;
}

constexpr const char* kFailover = R"({"initial": {"x": 0}, "until_quiet": true, "clients": [
  {"requests": [{"type": "put", "key": "x", "value": 1}, {"type": "move", "node": 3},
                {"type": "get", "key": "x"}, {"type": "move", "node": 2},
                {"type": "get", "key": "x"}, {"type": "move", "node": 1},
                {"type": "get", "key": "x"},
                {"type": "fault", "do": "kill", "node": "leader"}, {"type": "sleep", "ms": 1500},
                {"type": "put", "key": "x", "value": 2}, {"type": "get", "key": "x"}]}]})";

TEST(RunTrace, ARetransmissionIsNotTakenForTheMessageThatWasLost) {
  const auto run = merge_trace(
      {message(Kind::kSend, 1, 7), message(Kind::kSend, 2, 8), message(Kind::kSend, 4, 7),
       message(Kind::kSend, 6, 9), message(Kind::kReceive, 3, 8), message(Kind::kReceive, 5, 7)},
      0);
  EXPECT_THAT(deliveries(run), ElementsAre(Delivery::kDropped, Delivery::kDelivered,
                                           Delivery::kDelivered, Delivery::kPending));
}

TEST(RunTrace, EqualMessagesThatWereHeldArriveInOrder) {
  const auto run = merge_trace({message(Kind::kSend, 1, 7), message(Kind::kSend, 2, 7),
                                message(Kind::kReceive, 3, 7), message(Kind::kReceive, 4, 7)},
                               0);
  EXPECT_EQ(run.entries.at(2).send, 0U);
  EXPECT_EQ(run.entries.at(3).send, 1U);
}

TEST(RunTrace, ARestartShowsTheKeysThatTheNodeLostAndNoOthers) {
  RunRecord record;
  record.origin = Duration(100);
  add_trace({value(80, "x", "0"), value(90, "x", "1"), value(110, "y", "2"),
             event_of(Kind::kReset, 120, 1), value(120, "x", "1")},
            record);
  std::vector<std::tuple<std::int64_t, std::string, std::string>> held;
  for (const auto& one : record.holdings) {
    held.emplace_back(one.from_ns, one.key, one.value.value_or("-"));
  }
  EXPECT_THAT(held, ElementsAre(std::tuple(0, "x", "1"), std::tuple(10, "y", "2"),
                                std::tuple(20, "y", "-")));
}

TEST(RunTrace, TracingDoesNotChangeASimulatedRun) {
  for (const std::string level : {"linearizable", "quorum"}) {
    const auto json = R"({"level": ")" + level + R"(", "until_quiet": true,
      "workload": {"clients": 3, "operations": 30, "keys": "a-c", "think_ms": [0, 20]},
      "faults": [{"do": "drop 1 2 20%"}, {"at_ms": 100, "do": "kill", "node": 3},
                 {"at_ms": 200, "do": "restart", "node": 3}]})";
    const auto traced = simulated(json);
    const auto plain = simulated(json, false);
    EXPECT_THAT(deliveries(*traced.trace), Contains(Delivery::kDropped));
    EXPECT_FALSE(plain.trace);
    EXPECT_EQ(run_log(traced), run_log(plain));
    EXPECT_EQ(traced.took_ns, plain.took_ns);
    EXPECT_EQ(traced.cost.messages, plain.cost.messages);
  }
}

TEST(RunTrace, AFailoverShowsVotesAndLostMessagesAndTwoLeaders) {
  const auto record = simulated(kFailover);
  EXPECT_THAT(sent(record, Delivery::kDelivered),
              IsSupersetOf({"AppendEntries", "Ack", "PreVote", "RequestVote", "Vote granted",
                            "Confirm leadership", "Heartbeat"}));
  EXPECT_THAT(sent(record, Delivery::kLinkDown), Contains("RequestVote"));
  ASSERT_EQ(record.leadings.size(), 2U);
  const auto [first, second] = std::ranges::minmax(record.leadings, {}, &Leading::term);
  EXPECT_EQ(first.to_ns, record.faults.at(0).from_ns);
  EXPECT_GT(second.from_ns, first.to_ns);
}

TEST(RunTrace, EachKindOfRepairHasItsName) {
  const auto record = simulated(R"({"level": "one", "until_quiet": true, "clients": [{"requests": [
    {"type": "fault", "do": "cut 1 3"}, {"type": "sleep", "ms": 10},
    {"type": "put", "key": "hinted", "value": 1}, {"type": "fault", "do": "heal"},
    {"type": "sleep", "ms": 500}, {"type": "fault", "do": "cut 1 3 oneway"},
    {"type": "put", "key": "read", "value": 1}, {"type": "put", "key": "unread", "value": 1},
    {"type": "sleep", "ms": 10}, {"type": "fault", "do": "heal"},
    {"type": "get", "key": "read", "level": "all"}]}]})");
  EXPECT_THAT(sent(record, Delivery::kDelivered),
              IsSupersetOf({"Replicate", "Hinted handoff", "Read repair", "Merkle trees differ"}));
  EXPECT_THAT(sent(record, Delivery::kDropped), Contains("Replicate"));
}

TEST(RunTrace, ConflictsAreExpectedByKey) {
  const auto record = simulated(R"({"level": "eventual", "clients": [{"requests": [
    {"type": "fault", "do": "hold 1 *"}, {"type": "put", "key": "k", "value": "b"},
    {"type": "move", "node": 2}, {"type": "put", "key": "k", "value": "a"},
    {"type": "put", "key": "own", "value": 1}, {"type": "put", "key": "own", "value": 2}]}],
    "expect": {"conflicts": {"k": false, "own": true}}})");
  EXPECT_THAT(record.expected.at(1).why, HasSubstr("found one"));
  EXPECT_EQ(record.expected.at(2).why, "no node found one");
  EXPECT_FALSE(record.expected.at(1).met || record.expected.at(2).met);
  EXPECT_EQ(parse_scenario(R"({"clients": [{"requests": []}], "expect": {"conflicts": {"k": 1}}})",
                           "test")
                .error()
                .detail,
            "expect.conflicts.k: must be true or false");
}

struct MemorySink final : trace::Sink {
  std::int64_t now_ns() override { return 0; }
  std::size_t size() override { return bytes.size(); }
  void append(ByteView more) override { bytes += more; }

  std::vector<Kind> kinds() const {
    std::vector<trace::Event> events;
    trace::decode_events(bytes, events);
    std::vector<Kind> out;
    std::ranges::transform(events, std::back_inserter(out), &trace::Event::kind);
    return out;
  }

  Bytes bytes;
};

TEST(Tracer, StopsAtItsLimitsAndStartsAgainInAnEmptiedSink) {
  constexpr std::size_t kLimit = 4096;
  MemorySink sink;
  trace::Tracer tracer(NodeId(1), main_keyspace(), sink, kLimit);
  sim::Options options;
  options.nodes = 3;
  SimPort port(options);
  auto& cluster = port.cluster();
  cluster.servers().at(NodeId(1))->observe(tracer);
  for (const auto& [id, server] : cluster.servers()) {
    cluster.start(id);
  }
  while (!cluster.unrest().empty() && cluster.step()) {
  }
  sink.bytes.clear();
  client::Client client(port.client_options(60s));
  const auto put = [&](int number) {
    const auto value = std::string(100, 'v') + std::to_string(number);
    const ByteView args[] = {"SET", "x", value};
    EXPECT_TRUE(client.call(args, client::Repeat::kNever));
  };
  for (int i = 0; i < 100; ++i) {
    put(i);
  }
  auto kinds = sink.kinds();
  EXPECT_LT(sink.bytes.size(), 3 * kLimit);
  EXPECT_EQ(kinds.back(), Kind::kStateEnd);
  kinds.erase(kinds.begin(), std::ranges::find(kinds, Kind::kMessagesEnd));
  EXPECT_THAT(kinds, AllOf(Contains(Kind::kValue), Not(Contains(Kind::kSend))));

  sink.bytes.clear();
  put(100);
  EXPECT_THAT(sink.kinds(), IsSupersetOf({Kind::kReset, Kind::kRole, Kind::kValue, Kind::kSend}));
}

TEST(DiagramData, ALongRunLosesItsBackgroundFirst) {
  const auto record = simulated(kFailover);
  std::string whole;
  append_diagram(record, kMaxDiagramRows, whole);
  EXPECT_THAT(whole, AllOf(HasSubstr(R"("omitted":"")"), HasSubstr(R"("name":"Heartbeat")")));
  std::string reduced;
  append_diagram(record, record.trace->entries.size() - 1, reduced);
  EXPECT_THAT(reduced, AllOf(HasSubstr("Background messages are left out"),
                             Not(HasSubstr("Heartbeat")), HasSubstr("get x: 2")));
}

TEST(DiagramData, ALongerRunKeepsTheEventsAroundTheContradiction) {
  std::vector<trace::Event> events;
  for (std::int64_t at_ns = 0; at_ns < 100; ++at_ns) {
    events.push_back(message(Kind::kSend, at_ns, 1));
  }
  events.push_back(event_of(Kind::kMessagesEnd, 90, 2));
  RunRecord record;
  add_trace(events, record);
  record.history.emplace_back().start_ns = 60;
  record.verdict.core = {0};
  std::string json;
  append_diagram(record, 10, json);
  EXPECT_THAT(json, AllOf(HasSubstr("so messages end at"), HasSubstr("holds 10 of 91 events"),
                          Not(HasSubstr(R"("at":54,)")), HasSubstr(R"("at":55,)"),
                          HasSubstr(R"("at":64,)"), Not(HasSubstr(R"("at":65,)"))));
}

}  // namespace
}  // namespace kvorum::lab::run_trace_test
