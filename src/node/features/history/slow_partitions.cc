#include "node/features/history/slow_partitions.h"

#include "node/features/history/log_server.h"

namespace kvorum::node {

SlowPartitions::Hint SlowPartitions::take(PartitionId id) {
  const auto found = hints_.extract(id);
  return found ? found.mapped() : Hint();
}

void SlowPartitions::on_asked(std::uint64_t query, ConnId conn, Instant started) {
  const auto oldest = runtime_.now().mono - runtime_.options().request_timeout;
  while (!askers_.empty() && askers_.begin()->second.started < oldest) {
    askers_.erase(askers_.begin());
  }
  askers_.emplace(query, Asker{conn, started});
}

void SlowPartitions::on_answer(const Answer& answer) {
  const auto asker = askers_.extract(answer.id);
  if (!asker) {
    return;
  }
  runtime_.wake(asker.mapped().conn);
  const auto took = runtime_.now().mono - asker.mapped().started;
  if (answer.refused || 2 * took < kReplyDelay) {
    return;
  }
  for (const auto& [id, piece] :
       decode_message<LogAnswer>(answer.reply).value_or(LogAnswer()).pieces) {
    if (LogAnswer::status_of(piece) == LogPiece::Status::kOk) {
      hints_[id].took = took;
    }
  }
}

}  // namespace kvorum::node
