// The part of Pipeline that takes requests off the partitions that a split has replaced.
#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "base/check.h"
#include "node/base/session/immediate.h"
#include "node/base/session/pipeline.h"

namespace kvorum::node {
namespace {

// Keeps what the origin has decided about a request, until the children have leaders.
class UnroutedRequest final : public DataRequest {
 public:
  explicit UnroutedRequest(DataRequest& old)
      : DataRequest(Kind::kUnrouted, old.access, old.terms()) {
    saved_command = std::move(old.saved_command);
    reads = std::move(old.reads);
    pending_write = std::move(old.pending_write);
    sent_by = old.sent_by;
  }

  bool needs_new_route() const override { return true; }
  void reply(Session& /*session*/) override { CHECK(false, "a request starts without a route"); }
};

bool is_unrouted(const Pending& pending) {
  return pending.request->kind == Request::Kind::kUnrouted;
}

}  // namespace

void Pipeline::on_split(Session& session, const UsesParent& uses_parent) {
  auto& queue = session.queue;
  while (session.started > 0 && uses_parent(*queue.front().request) &&
         queue.front().request->must_reply_before_split(session)) {
    reply_first(session);
  }
  replace_requests(session, uses_parent);
  const auto kept = static_cast<std::size_t>(
      std::find_if(queue.begin(), queue.nth(session.started), is_unrouted) - queue.begin());
  for (; session.started > kept; --session.started) {
    auto& pending = queue[session.started - 1];
    pending.started = false;
    pending.has_run = !is_unrouted(pending);
    session.owed -= std::exchange(pending.owed, 0);
  }
  session.started_in.reset();
  session.only_reads = false;
  session.up_to_write = 0;
  session.charges.first_request.set(0);
  session.lane != nullptr ? empty_lane(session) : runtime_.wake(session.id);
}

void Pipeline::replace_requests(Session& session, const UsesParent& uses_parent) {
  using enum Request::AfterSplit;
  std::vector<Request::AfterSplit> outcomes;
  for (auto& pending : session.queue) {
    auto& request = *pending.request;
    outcomes.push_back(uses_parent(request) ? request.on_split(session, pending.started) : kStays);
  }
  bool is_ahead_of_write = false;  // a repeated read could see that write
  for (auto i = outcomes.size(); i-- > 0;) {
    auto& pending = session.queue[i];
    if (outcomes[i] == kUnknown || (outcomes[i] == kNeedsRoute && is_ahead_of_write)) {
      const auto error = interrupted_by_split(outcomes[i] == kUnknown);
      pending.request = std::make_unique<Refusal>(sessions_, pending.failure(error));
      is_ahead_of_write = true;
    } else if (outcomes[i] == kNeedsRoute) {
      pending.continue_with(
          std::make_unique<UnroutedRequest>(static_cast<DataRequest&>(*pending.request)));
    }
  }
}

// A host that returns one call returns all later ones too.
void Pipeline::empty_lane(Session& lane) {
  bool returns = false;
  while (!lane.queue.empty()) {
    returns = is_unrouted(lane.queue.front()) || (returns && lane.hosted != nullptr);
    if (returns) {
      lane.lane->on_returned(std::move(lane.queue.front().request->saved_command));
      lane.queue.pop_front();
    } else {
      reply_first(lane);
    }
  }
}

void Pipeline::route_unrouted(Session& session) {
  for (auto& pending : session.queue) {
    if (is_unrouted(pending)) {
      reroute(session, pending);
    }
  }
}

}  // namespace kvorum::node
