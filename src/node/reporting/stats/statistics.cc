#include "node/reporting/stats/statistics.h"

#include <utility>

#include "node/base/options.h"

namespace kvorum::node {

void Statistics::on_finished(const Session& session, const Pending& pending) {
  slow_log_.answered(pending.brief, pending.arrived, session.id, session.keyspace);
  const auto& request = *pending.request;
  if (request.access != Request::Access::kNone) {
    (request.access == Request::Access::kWrite ? writes_ : reads_).answered(pending.arrived);
  }
  const auto errors = sessions_.connections().error_replies();
  const bool failed = std::exchange(error_replies_, errors) < errors;
  if (pending.trace != nullptr) [[unlikely]] {
    const auto last = sessions_.connections().figures().errors.last;
    pending.trace->on_replied(session, pending, failed ? std::optional(last) : std::nullopt);
  }
  if (pending.row != nullptr && pending.rejected) {
    commands_.on_rejected(*pending.row);
  } else if (pending.row != nullptr) {
    const bool may_have_blocked = request.is_blocking();
    commands_.on_answered(*pending.row, may_have_blocked ? runtime_.now().mono : pending.arrived,
                          failed);
  }
  if (const auto level = request.level_class) {
    levels_.on_request(*level);
    // A request that is answered on arrival never enters the queue.
    if (!session.queue.empty() && !request.is_blocking()) {
      levels_.on_wait(*level, runtime_.now().mono - pending.arrived);
    }
    if (failed) {
      levels_.on_error(*level, sessions_.connections().figures().errors.last);
    }
  }
  if (request.hit) {
    counters_.lookups.count(*request.hit);
  }
}

void Statistics::reset(std::uint64_t expired, std::uint64_t lazily_freed) {
  counters_ = {.expired_before = expired, .lazily_freed_before = lazily_freed};
  reads_ = writes_ = syncs_ = {};
  commands_ = {};
  levels_ = {};
  slow_log_.reset_histograms();
  sessions_.connections().reset_figures();
  error_replies_ = sampled_commands_ = 0;
}

void Statistics::end_iteration(const Output& out) {
  counters_.messages_sent += out.messages.size() + out.forwards.size() + out.leaderless.size() +
                             out.queries.size() + out.answers.size();
  const auto now = runtime_.now();
  const auto end = runtime_.options().clock ? runtime_.options().clock() : now.mono;
  if (const auto elapsed = now.mono - sampled_at_; elapsed >= 1s) {
    const auto commands = counters_.commands - std::exchange(sampled_commands_, counters_.commands);
    commands_per_second_ = commands * 1000 / static_cast<std::uint64_t>(elapsed / 1ms);
    sampled_at_ = now.mono;
  }
  commands_.end_iteration(end);
  reads_.end_turn(end);
  writes_.end_turn(end);
  slow_log_.end_turn(end, now, [this](ConnId conn) {
    constexpr std::size_t kMaxLoggedNameBytes = 1024;  // each entry has a copy
    const auto* const session = sessions_.find(conn);
    return session == nullptr
               ? SlowLog::Client()
               : SlowLog::Client{session->address, session->name.substr(0, kMaxLoggedNameBytes)};
  });
}

}  // namespace kvorum::node
