#include "node/replication/ordered/integrity/repair_target.h"

#include <cstddef>
#include <utility>

namespace kvorum::node {

RepairTarget::RepairTarget(Setup setup) : setup_(std::move(setup)), backlog_base_(setup_.applied) {}

void RepairTarget::hold(Entry committed) {
  backlog_bytes_ += committed.byte_size();
  state_.backlog.push_back(std::move(committed));
  trim_backlog();
}

// Until a transfer begins any entry may be dropped, because the source takes a new checkpoint.
void RepairTarget::trim_backlog() {
  auto& backlog = state_.backlog;
  while (!backlog.empty() && (copy_ ? backlog_base_ < copy_->record().applied : is_full())) {
    backlog_base_ = backlog.front().index;
    backlog_bytes_ -= backlog.front().byte_size();
    backlog.pop_front();
  }
}

void RepairTarget::restart(NodeId source) {
  auto& sources = setup_.sources;
  std::erase(sources, source);
  const auto next = static_cast<std::ptrdiff_t>(attempts_ % (sources.size() + 1));
  sources.insert(sources.begin() + next, source);
  complete_ = false;
  source_ = NodeId();
  copy_.reset();
  give_up_at_ = Instant::min();
}

std::optional<IntegrityMessage> RepairTarget::next_request(Instant now) {
  if (complete_ || setup_.sources.empty()) {
    return std::nullopt;
  }
  if (now >= give_up_at_) {
    source_ = setup_.sources[attempts_++ % setup_.sources.size()];
    next_chunk_ = 0;
    copy_.reset();
    trim_backlog();
    give_up_at_ = now + kSourceTimeout;
  } else if (!source_ || now < request_at_) {
    return std::nullopt;
  }
  request_at_ = now + kResendInterval;
  return IntegrityMessage{.type = IntegrityMessage::Type::kRequestChunk,
                          .peer = source_,
                          .transfer = setup_.first_transfer + attempts_,
                          .chunk = next_chunk_};
}

Result<void> RepairTarget::on_chunk(const IntegrityMessage& message, store::Batch& batch,
                                    Instant now) {
  if (complete_ || message.peer != source_ || message.chunk != next_chunk_ ||
      message.transfer != setup_.first_transfer + attempts_) {
    return {};
  }
  auto loaded = load(message, batch);
  if (loaded) {
    ++next_chunk_;
    complete_ = message.last;
    request_at_ = now;
    give_up_at_ = now + kSourceTimeout;
  } else {
    source_ = NodeId();
    copy_.reset();
  }
  trim_backlog();
  return loaded;
}

void RepairTarget::on_transfer(NodeId node, Instant now) {
  if (node == source_) {
    give_up_at_ = now + kSourceTimeout;
  }
}

Result<void> RepairTarget::load(const IntegrityMessage& message, store::Batch& batch) {
  if (message.chunk == 0) {
    copy_.emplace();
  }
  if (auto added = copy_->add(message.data); !added) {
    return added;
  }
  if (copy_->record().applied != message.index) {
    return fail(ErrorCode::kCorrupt, "its partition record is malformed");
  }
  if (message.index < backlog_base_) {
    return fail(ErrorCode::kStale, "it is too old");
  }
  if (message.last) {
    auto copied = copy_->finish(message.digest);
    if (!copied) {
      return std::unexpected(copied.error());
    }
    state_.checkpoint = std::move(*copied);
    state_.checkpoint.record.generation = setup_.generation;
  }
  CheckpointCopy::write(message.data, message.chunk == 0, setup_.partition, setup_.generation,
                        batch);
  return {};
}

}  // namespace kvorum::node
