#include "node/replication/ordered/log_writer.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/mutant.h"
#include "node/base/disk.h"

namespace kvorum::node {

void LogWriter::collect(raft::Output& effects, Output& out, store::Batch& batch, Now now) {
  for (auto& message : persisted_sends_) {
    group_.send(out, std::move(message), now);
  }
  persisted_sends_.clear();
  for (auto& message : effects.send_now) {
    group_.send(out, std::move(message), now);
  }
  Flight flight;
  flight.raft_ticket = effects.ticket;
  if (KVORUM_MUTANT(kAckBeforePersist)) {
    for (auto& message : effects.send_after_persist) {
      group_.send(out, std::move(message), now);
    }
    effects.send_after_persist.clear();
  }
  flight.messages = std::move(effects.send_after_persist);
  effects.send_after_persist = {};
  if (state_.first_record && (effects.hard_state || !effects.append.empty())) {
    batch.operations.push_back(
        store::PutPartition{state_.id, *std::exchange(state_.first_record, {})});
  }
  if (effects.truncate_from) {
    batch.operations.push_back(store::TruncateLog{state_.id, *effects.truncate_from});
  }
  if (!effects.append.empty()) {
    batch.operations.push_back(store::AppendLog{state_.id, std::move(effects.append)});
    effects.append = {};
  }
  for (auto& write : effects.snapshot_writes) {
    snapshots_.on_chunk(write, batch);
    if (write.last) {
      integrity_.on_snapshot_written(batch);
    }
  }
  if (effects.hard_state && !KVORUM_MUTANT(kLoseHardState)) {
    batch.operations.push_back(store::PutHardState{state_.id, *effects.hard_state});
  }
  batch.sync = batch.sync || (effects.must_sync && !KVORUM_MUTANT(kForgetSync));
  for (auto& request : effects.loads) {
    out.transfers.emplace_back(LoadJob{state_.id, request});
  }
  for (auto& request : effects.snapshot_reads) {
    out.transfers.emplace_back(SnapshotJob{state_.id, request});
  }
  auto& retention = checkpointer_.retention();
  if (!effects.loads.empty() || !effects.snapshot_reads.empty()) {
    retention.on_transfer();
  }
  retention.trim_log_cache(group_.raft());
  flight.compacted = retention.compact(checkpointer_.durable_applied(), batch);
  if (flight.raft_ticket != 0 || flight.compacted) {
    flights_.push_back(std::move(flight));
    needs_ticket_ = true;
  }
}

void LogWriter::add_checkpoint(CheckpointWriter::Added added) {
  if (added != CheckpointWriter::Added::kNothing) {
    flights_.emplace_back().checkpoint = added;
    needs_ticket_ = true;
  }
}

void LogWriter::add_repair() {
  flights_.emplace_back().repair = true;
  needs_ticket_ = true;
}

void LogWriter::ticketed(std::uint64_t ticket) {
  needs_ticket_ = false;
  for (auto flight = flights_.rbegin(); flight != flights_.rend() && flight->ticket == 0;
       ++flight) {
    flight->ticket = ticket;
  }
}

bool LogWriter::persisted(std::uint64_t ticket, Now now) {
  const auto waiting = flights_.size();
  while (!flights_.empty() && flights_.front().ticket != 0 && flights_.front().ticket <= ticket) {
    auto flight = std::move(flights_.front());
    flights_.pop_front();
    if (flight.raft_ticket != 0) {
      group_.raft().step(raft::Persisted{flight.raft_ticket}, group_.log_now(now));
    }
    // What was said in a term that has been left is late: a newer leader may have changed since
    // what the disk holds. As if the network had lost it.
    std::copy_if(
        std::make_move_iterator(flight.messages.begin()),
        std::make_move_iterator(flight.messages.end()), std::back_inserter(persisted_sends_),
        [this](const raft::Message& message) { return message.term >= group_.raft().term(); });
    if (flight.checkpoint == CheckpointWriter::Added::kSync) {
      checkpointer_.writer()->on_synced();
    } else if (flight.checkpoint == CheckpointWriter::Added::kCheckpoint) {
      integrity_.on_checkpoint_written(checkpointer_.on_written());
    } else if (flight.checkpoint == CheckpointWriter::Added::kRewritten) {
      checkpointer_.rewrite().on_written();
    }
    if (flight.repair) {
      integrity_.on_repair_written();
    }
    if (flight.compacted) {
      group_.raft().step(*flight.compacted);
    }
  }
  return flights_.size() < waiting;
}

}  // namespace kvorum::node
