#include "node/replication/ordered/progress.h"

#include <algorithm>

#include "model/cluster/peer_command.h"
#include "node/base/version.h"

namespace kvorum::node {

void Progress::drain(const Worker& worker, const Evaluator& evaluator, const raft::Raft& raft,
                     Output& out) {
  const auto before = last_;
  const bool is_evaluating = evaluator.is_evaluating();
  if (evaluator.waits_for_memory()) {  // it gives up by itself
    last_ = runtime_.now().mono;
  }
  if (worker.is_long()) {
    last_ = std::max(last_, worker.progressed_at());
    evaluates_long_ = evaluates_long_ || is_evaluating;
  }
  if (evaluates_long_) {
    evaluated_ = raft.last_index();
    evaluates_long_ = is_evaluating;
  }
  if (commit_ < evaluated_ && commit_ < raft.commit()) {
    last_ = runtime_.now().mono;
  }
  commit_ = raft.commit();
  if (last_ > before && last_ >= next_report_ && raft.role() == raft::Role::kLeader) {
    report(out);
  }
}

void Progress::report(Output& out) {
  next_report_ = last_ + runtime_.options().progress_interval();
  for (const auto node : membership_.connected_nodes()) {
    out.queries.push_back(make_query(runtime_.self(), node, ProgressNotice{}, {id_}));
  }
}

std::optional<Instant> Progress::recent() const {
  return last_ > runtime_.now().mono - runtime_.options().request_timeout ? std::optional(last_)
                                                                          : std::nullopt;
}

}  // namespace kvorum::node
