// The order on a connection: commands start and are answered in the order sent, and each type of
// request decides what it may overlap. Also owns deadlines, cancellation and push messages.
#pragma once

#include <functional>
#include <utility>

#include "model/command.h"
#include "node/base/runtime.h"
#include "node/base/session/request.h"
#include "node/base/session/session.h"
#include "node/base/session/sessions.h"

namespace kvorum::node {

class RequestObserver {
 public:
  virtual ~RequestObserver() = default;
  virtual void on_finished(const Session& session, const Pending& pending) = 0;
};

class Pipeline {
 public:
  // A client with more push messages waiting behind a long reply is disconnected.
  static constexpr std::size_t kMaxHeldPushBytes = std::size_t{32} << 20;
  // Takes back each request that waited behind a setting.
  using Readmit = std::function<void(Session&, Pending&&)>;
  // Called after the reply of a request that has Request::reads.
  using OnReads = std::function<void(const Session&, const Request&)>;
  // Returns the replacement of a request for reroute(), or null if it stays.
  using OnRedirect = std::function<Result<RequestPtr>(const Session&, const Request&)>;

  Pipeline(Runtime& runtime, Sessions& sessions, RequestObserver& observer)
      : runtime_(runtime), sessions_(sessions), observer_(observer) {}
  void on_readmit(Readmit readmit) { readmit_ = std::move(readmit); }
  void on_reads(OnReads callback) { on_reads_ = std::move(callback); }
  void on_redirect(OnRedirect callback) { on_redirect_ = std::move(callback); }

  // Appends the request, starts it if it may start, and replies if nothing is ahead of it.
  void enqueue(Session& session, Pending&& pending, const Command& command);
  // Replies to the ready requests at the front, then starts those that may start.
  void advance(Session& session);
  void advance_woken();

  // Has the first request reply, ready or not, and removes it.
  void reply_first(Session& session);
  // Removes the first request, whose reply has been written.
  void pop(Session& session);
  static bool is_streaming(const Session& session);
  // A partly written reply cannot become an error, so this completes it. Returns whether there
  // was one.
  bool finish_streaming(Session& session);

  // Cancels the first request. Returns false if that has to finish by itself.
  bool cancel_first(Session& session);
  // Cancels the requests whose deadline has passed.
  void cancel_overdue();
  // Refuses the requests that have not started, and closes the connection after the rest.
  void close_with(Session& session, const Error& error);
  void on_keyspace_dropped(Session& session);
  // Leaves no request that refers to a parent of a finished split. A lane answers or returns all of
  // its calls, so call it for a connection's lanes first.
  using UsesParent = std::function<bool(const Request&)>;
  void on_split(Session& session, const UsesParent& uses_parent);
  // Routes what on_split() has left. Otherwise, each request is routed when it is first.
  void route_unrouted(Session& session);
  // Replaces a request of an ordered keyspace that has not started, or has Request::redirect.
  void reroute(Session& session, Pending& pending);

  // Sends a message that answers no request, between two replies.
  void push(Session& session, const PushMessage& message);
  // The same for a message of bulk strings, which is encoded once for all receivers.
  void broadcast(std::span<Session* const> receivers, Args elements);

 private:
  // `pending` is the first request that has not started.
  void start(Session& session, Pending& pending, const Command& command);
  void finish(const Session& session, const Pending& pending);
  void start_next(Session& session);
  void refuse_abandoned(Pending& pending);
  void redirect_first(Session& session);
  bool is_first_ready(Session& session);
  void replace_requests(Session& session, const UsesParent& uses_parent);
  void empty_lane(Session& lane);

  bool is_overdue(const Session& session) const;
  void readmit_deferred(Session& session);
  void write_push(const Session& session, const PushMessage& message);
  void release_pushes(Session& session);

  Runtime& runtime_;
  Sessions& sessions_;
  RequestObserver& observer_;
  Readmit readmit_;
  OnReads on_reads_;
  OnRedirect on_redirect_;
  std::vector<ConnId> direct_;  // reused by broadcast()
};

}  // namespace kvorum::node
