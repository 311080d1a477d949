#include "node/ordered/repair_target.h"

#include <cstddef>
#include <utility>

#include "raft/raft.h"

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
  while (!backlog.empty() && (state_.machine ? backlog_base_ < state_.record.applied : is_full())) {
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
  state_.machine.reset();
  give_up_at_ = Instant::min();
}

std::optional<IntegrityMessage> RepairTarget::next_request(Instant now) {
  if (complete_ || setup_.sources.empty()) {
    return std::nullopt;
  }
  if (now >= give_up_at_) {
    source_ = setup_.sources[attempts_++ % setup_.sources.size()];
    next_chunk_ = 0;
    state_.machine.reset();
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

Result<void> RepairTarget::on_chunk(const IntegrityMessage& message, bool cold, store::Batch& batch,
                                    Instant now) {
  if (complete_ || message.peer != source_ || message.chunk != next_chunk_ ||
      message.transfer != setup_.first_transfer + attempts_) {
    return {};
  }
  auto loaded = load(message, cold, batch);
  if (loaded) {
    ++next_chunk_;
    complete_ = message.last;
    request_at_ = now;
    give_up_at_ = now + kSourceTimeout;
  } else {
    source_ = NodeId();
    state_.machine.reset();
  }
  trim_backlog();
  return loaded;
}

Result<void> RepairTarget::load(const IntegrityMessage& message, bool cold, store::Batch& batch) {
  Reader reader(message.data);
  auto record = kv::Machine::decode(reader.bytes());
  raft::Config config;
  if (!record || record->applied != message.index || !raft::decode(record->config, config)) {
    return fail(ErrorCode::kCorrupt, "its partition record is malformed");
  }
  if (record->applied < backlog_base_) {
    return fail(ErrorCode::kStale, "it is too old");
  }
  state_.record = std::move(*record);
  state_.record.generation = setup_.generation;
  if (message.chunk == 0) {
    state_.machine = std::make_unique<kv::Machine>(setup_.partition, setup_.kv);
    batch.operations.emplace_back(store::DropGeneration{setup_.partition, setup_.generation});
  }
  auto& machine = *state_.machine;
  store::RowChanges changes;
  while (!reader.rest().empty()) {
    const auto key = reader.bytes();
    const auto value = reader.bytes();
    if (!reader.ok() || !machine.load_row(key, value, cold)) {
      return fail(ErrorCode::kCorrupt, "a record is malformed");
    }
    changes.put(key, value);
  }
  if (message.last &&
      (!machine.load_record(state_.record) || machine.state_digest() != message.digest)) {
    return fail(ErrorCode::kCorrupt, "its data does not match the verified digest");
  }
  batch.operations.emplace_back(
      store::ChangeRows{setup_.partition, setup_.generation, std::move(changes)});
  return {};
}

}  // namespace kvorum::node
