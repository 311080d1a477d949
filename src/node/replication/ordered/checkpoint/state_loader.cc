#include "node/replication/ordered/checkpoint/state_loader.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/codec.h"
#include "base/mutant.h"
#include "kv/storage/table.h"
#include "model/cluster/meta.h"

namespace kvorum::node {
namespace {

constexpr std::size_t kLoadSliceBytes = std::size_t{64} << 10;
constexpr std::size_t kFreeSliceBytes = std::size_t{16} << 10;  // take as long to load
constexpr std::size_t kMaxWaitingEntryBytes = std::size_t{64} << 20;

}  // namespace

StateLoader::StateLoader(Runtime& runtime, const MemoryBudget& memory, AppliedState& state,
                         CopiedCheckpoint checkpoint, Timer::Callback on_timer, Output& out)
    : runtime_(runtime),
      memory_(memory),
      state_(state),
      checkpoint_(std::move(checkpoint)),
      id_(runtime.iteration()),
      pause_(runtime.timers(), std::move(on_timer)),
      machine_(std::make_unique<kv::Machine>(state.id, runtime.options().kv)),
      old_key_bytes_(state.machine->key_bytes()),
      is_freeing_(state.id != kMetaPartition) {
  if (is_freeing_ && !KVORUM_MUTANT(kTwoKeyTables)) {
    state_.machine->drop_keys();
  }
  out.disk.emplace_back(CursorJob{
      .id = id_, .partition = state.id, .max_bytes = kLoadSliceBytes, .peer = runtime.self()});
}

void StateLoader::on_read(CursorDone done) {
  if (done.job.id == id_) {
    arrived_ = std::move(done);
  }
}

bool StateLoader::accepts_entries() const {
  return waiting_bytes_ < std::min(memory_.plan().replay_bytes, kMaxWaitingEntryBytes);
}

void StateLoader::advance(Output& out) {
  auto& pacer = runtime_.pacer();
  const auto now = runtime_.now().mono;
  const auto ready_at = state_.id == kMetaPartition ? now : pacer.ready_at(Pacer::kLoad);
  pause_.set(now < ready_at ? ready_at : Instant::max());
  if (pause_.is_set()) {
    return;
  }
  if (is_freeing_ || !records_.empty()) {
    pacer.on_chunk(Pacer::kLoad, is_freeing_ ? kFreeSliceBytes : records_.size(), now);
  }
  is_freeing_ = is_freeing_ && state_.machine->free_some();
  if (is_freeing_) {
    return;
  }
  CHECK(state_.id == kMetaPartition || state_.machine->table().size() == 0,
        "partition {} would have two key tables", state_.id.value());
  bool is_intact = load_records();
  if (arrived_) {
    read_on(*std::exchange(arrived_, std::nullopt), out);
  }
  if (is_intact && has_all_records_ && records_.empty()) {
    is_intact = is_done_ = machine_->load_record(checkpoint_.record) &&
                           machine_->state_digest() == checkpoint_.digests.state;
  }
  if (!is_intact) {
    runtime_.stop("disk: " + to_string(digest_mismatch(state_.id)));
  }
}

void StateLoader::read_on(CursorDone done, Output& out) {
  records_ = std::move(done.records);
  auto& job = done.job;
  has_all_records_ = job.cursor == nullptr;
  if (!has_all_records_) {
    if (job.check == nullptr) {
      job.check = std::make_shared<ScanCheck>(state_.id, checkpoint_.digests);
    }
    out.fetches.emplace_back(std::move(job));
  }
}

bool StateLoader::load_records() {
  const auto records = std::exchange(records_, {});
  const bool cold = memory_.available_to(state_.id) == 0;
  for (Reader reader(records); !reader.rest().empty();) {
    const auto key = reader.bytes();
    const auto value = reader.bytes();
    loaded_bytes_ += key.size() + value.size();
    if (!reader.ok() || !machine_->load_row(key, value, cold)) {
      return false;
    }
  }
  return true;
}

}  // namespace kvorum::node
