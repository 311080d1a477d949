#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "commands/command_table.h"
#include "kv/base/kept_reply.h"
#include "node/base/session/immediate.h"
#include "node/base/session/test_sessions.h"

namespace kvorum::node::pipeline_test {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

// Controls a FakeRequest and outlives it.
struct Probe {
  ByteView name;
  bool ready = false;
  bool pipelined = false;
  bool streaming = false;
  bool setting = false;
  bool fails_to_start = false;
  std::optional<Duration> timeout = {};
  bool started = false;
  bool disconnected = false;
};

class FakeRequest final : public Request {
 public:
  FakeRequest(Sessions& sessions, Probe& probe) : sessions_(sessions), probe_(probe) {
    timeout = probe.timeout;
  }
  bool may_follow(Session&, const Request&) override { return probe_.pipelined; }
  Result<void> start(Session&, const Command&) override {
    probe_.started = true;
    return probe_.fails_to_start ? fail(ErrorCode::kGeneric, "refused") : Result<void>();
  }
  bool ready(Session&) override { return probe_.ready; }
  void reply(Session& session) override { sessions_.reply(session).status(probe_.name); }
  std::optional<Error> cancel(Session&) override {
    return probe_.streaming ? std::nullopt
                            : std::optional(Error{ErrorCode::kGeneric, Bytes(probe_.name)});
  }
  void on_disconnect(Session&) override { probe_.disconnected = true; }
  bool is_streaming() const override { return probe_.streaming; }

 private:
  Sessions& sessions_;
  Probe& probe_;
};

struct PipelineTest : SessionFixture {
  void enqueue(std::initializer_list<Probe*> probes) {
    for (auto* probe : probes) {
      session.settings += probe->setting ? 1 : 0;
      pipeline.enqueue(session,
                       {.request = std::make_unique<FakeRequest>(sessions, *probe),
                        .arrived = now().mono,
                        .setting = probe->setting},
                       {});
    }
  }
  void finish(Probe& probe) {
    probe.ready = true;
    runtime.wake(session.id);
    pipeline.advance_woken();
  }
  void wait(Duration time) {
    elapse(time);
    pipeline.cancel_overdue();
  }
  void push(ByteView text) {
    Bytes recorded;
    kv::ReplyRecorder(recorded).status(text);
    pipeline.push(session, {1, share(std::move(recorded))});
  }
  void defer_behind_setting(ByteView name) {
    pipeline.on_readmit([this](Session& owner, Pending&& pending) {
      sessions.reply(owner).status(pending.as<Deferred>()->args()[0]);
    });
    a.setting = true;
    enqueue({&a});
    session.queue.push_back({std::make_unique<Deferred>(Args(&name, 1)), now().mono});
  }

  Probe a{"a"}, b{"b"}, c{"c"};
};

TEST_F(PipelineTest, RepliesInRequestOrder) {
  b.pipelined = true;
  enqueue({&a, &b});
  EXPECT_TRUE(b.started);
  finish(b);
  EXPECT_THAT(replies(), IsEmpty());
  finish(a);
  EXPECT_THAT(replies(), ElementsAre("a", "b"));
  EXPECT_EQ(observer.finished, 2);
}

TEST_F(PipelineTest, StartsInRequestOrder) {
  c.pipelined = true;
  enqueue({&a, &b, &c});
  EXPECT_FALSE(b.started || c.started);
  finish(a);
  EXPECT_TRUE(b.started && c.started);
}

TEST_F(PipelineTest, StartErrorKeepsItsPosition) {
  b.pipelined = b.fails_to_start = c.ready = true;
  enqueue({&a, &b, &c});
  finish(a);
  EXPECT_THAT(replies(), ElementsAre("a", "-ERR refused", "c"));
}

TEST_F(PipelineTest, ACommandIsNotReadAfterItsRequestWasRefused) {
  enqueue({&a});
  session.sender = Session::Sender::kAbandoned;
  Pending pending{.request = std::make_unique<FakeRequest>(sessions, b), .arrived = now().mono};
  pending.row = find_command("get");
  Command command;
  command.op = Op::kGet;
  command.args = {"a key that only the request holds"};
  encode(command, pending.request->saved_command);
  command = decoded(pending.request->saved_command);
  pipeline.enqueue(session, std::move(pending), command);
  EXPECT_THAT(session.queue.back().request->saved_command, IsEmpty());
  finish(a);
  EXPECT_THAT(replies(), ElementsAre("a", testing::StartsWith("-TIMEOUT")));
}

TEST_F(PipelineTest, SlowReaderDelaysReplyWithoutTimeout) {
  connections.full.insert(session.id);
  a.ready = true;
  enqueue({&a});
  wait(2 * options.request_timeout);
  EXPECT_THAT(replies(), IsEmpty());
  connections.full.clear();
  pipeline.advance(session);
  EXPECT_THAT(replies(), ElementsAre("a"));
}

TEST_F(PipelineTest, DefaultTimeoutCountsFromArrival) {
  enqueue({&a, &b});
  wait(options.request_timeout - 1ms);
  EXPECT_THAT(replies(), IsEmpty());
  enqueue({&c});
  wait(1ms);
  EXPECT_THAT(replies(), ElementsAre("-ERR a", "-ERR b"));
}

TEST_F(PipelineTest, OwnTimeoutReplacesDefault) {
  a.timeout = 1s;
  b.timeout = 60s;
  enqueue({&a, &b});
  wait(1s);
  EXPECT_THAT(replies(), ElementsAre("-ERR a"));
  wait(59s);
  EXPECT_THAT(replies(), ElementsAre("-ERR a"));
  wait(1s);
  EXPECT_THAT(replies(), ElementsAre("-ERR a", "-ERR b"));
}

TEST_F(PipelineTest, NoTimeoutWaitsUntilCancelled) {
  a.timeout = Request::kNoTimeout;
  b.ready = true;
  enqueue({&a, &b});
  wait(std::chrono::hours(10'000));
  ASSERT_THAT(replies(), IsEmpty());
  EXPECT_TRUE(pipeline.cancel_first(session));
  EXPECT_THAT(replies(), ElementsAre("-ERR a", "b"));
}

TEST_F(PipelineTest, TimeBehindBlockingRequestIsNotCounted) {
  a.timeout = Request::kNoTimeout;
  enqueue({&a, &b});
  wait(60s);
  finish(a);
  wait(options.request_timeout - 1ms);
  EXPECT_THAT(replies(), ElementsAre("a"));
  wait(1ms);
  EXPECT_THAT(replies(), ElementsAre("a", "-ERR b"));
}

TEST_F(PipelineTest, RequestMayDeclineCancellation) {
  a.streaming = true;
  enqueue({&a});
  ASSERT_FALSE(pipeline.cancel_first(session));
  a.ready = true;
  EXPECT_TRUE(pipeline.cancel_first(session));
  EXPECT_THAT(replies(), ElementsAre("a"));
}

TEST_F(PipelineTest, DisconnectNotifiesOnlyStartedRequests) {
  b.pipelined = true;
  enqueue({&a, &b, &c});
  sessions.close(session);
  EXPECT_TRUE(a.disconnected && b.disconnected);
  EXPECT_FALSE(c.disconnected);
}

TEST_F(PipelineTest, CloseWaitsForStartedRequests) {
  enqueue({&a, &b});
  pipeline.close_with(session, {ErrorCode::kGeneric, "closing"});
  pipeline.advance_woken();
  EXPECT_THAT(connections.closed, IsEmpty());
  finish(a);
  EXPECT_THAT(replies(), ElementsAre("a", "-ERR closing"));
  EXPECT_THAT(connections.closed, ElementsAre(session.id));
}

TEST_F(PipelineTest, PushIsHeldOnlyDuringStreamingReply) {
  b.ready = true;
  enqueue({&a, &b});
  push("1");
  a.streaming = true;
  push("2");
  push("3");
  finish(a);
  EXPECT_THAT(replies(), ElementsAre("[1]", "a", "[2]", "[3]", "b"));
}

TEST_F(PipelineTest, TooManyHeldPushesCloseConnection) {
  a.streaming = true;
  enqueue({&a});
  const Bytes half(Pipeline::kMaxHeldPushBytes / 2, 'x');
  push(half);
  EXPECT_THAT(connections.closed, IsEmpty());
  push(half);
  EXPECT_THAT(connections.closed, ElementsAre(session.id));
  EXPECT_TRUE(session.pushes.messages.empty());
}

TEST_F(PipelineTest, ReadmitsDeferredRequestAfterSetting) {
  defer_behind_setting("later");
  finish(a);
  EXPECT_THAT(replies(), ElementsAre("a", "later"));
  EXPECT_EQ(session.settings, 0U);
}

TEST_F(PipelineTest, ReadmitsDeferredRequestAfterSettingTimesOut) {
  defer_behind_setting("later");
  wait(options.request_timeout);
  EXPECT_THAT(replies(), ElementsAre("-ERR a", "later"));
  EXPECT_EQ(session.settings, 0U);
}

}  // namespace
}  // namespace kvorum::node::pipeline_test
