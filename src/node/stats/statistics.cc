#include "node/stats/statistics.h"

#include "node/options.h"

namespace kvorum::node {

void Statistics::on_finished(const Session& session, const Pending& pending) {
  slow_log_.answered(pending.brief, pending.arrived, session.id);
  const auto& request = *pending.request;
  if (request.access != Request::Access::kNone) {
    (request.access == Request::Access::kWrite ? writes_ : reads_).answered(pending.arrived);
  }
  if (request.hit) {
    ++(*request.hit ? counters_.hits : counters_.misses);
  }
}

void Statistics::end_iteration(const Output& out) {
  counters_.messages_sent += out.messages.size() + out.forwards.size() + out.leaderless.size() +
                             out.queries.size() + out.answers.size();
  const auto now = runtime_.now();
  const auto end = runtime_.options().clock ? runtime_.options().clock() : now.mono;
  reads_.end_turn(end);
  writes_.end_turn(end);
  slow_log_.end_turn(end, now, [this](ConnId conn) {
    const auto* const session = sessions_.find(conn);
    return session == nullptr ? SlowLog::Client()
                              : SlowLog::Client{session->address, session->name};
  });
}

}  // namespace kvorum::node
