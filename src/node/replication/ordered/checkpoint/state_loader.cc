#include "node/replication/ordered/checkpoint/state_loader.h"

#include <fmt/format.h>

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
constexpr Duration kPauseAfterLoading = 2ms;
constexpr Duration kPauseAfterFreeing = std::chrono::microseconds(500);
constexpr std::size_t kMaxWaitingEntryBytes = std::size_t{64} << 20;

}  // namespace

StateLoader::StateLoader(Runtime& runtime, const MemoryBudget& memory, AppliedState& state,
                         CopiedCheckpoint checkpoint, Timer::Callback on_timer)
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
}

void StateLoader::begin(std::shared_ptr<HandedState> handed, Output& out) {
  handed_ = std::move(handed);
  is_freeing_ = is_freeing_ && handed_ == nullptr;
  if (handed_ == nullptr || !handed_->is_coming) {
    open_cursor(out);
  }
}

void StateLoader::open_cursor(Output& out) const {
  out.disk.emplace_back(CursorJob{
      .id = id_, .partition = state_.id, .max_bytes = kLoadSliceBytes, .peer = runtime_.self()});
}

void StateLoader::take_handed(Output& out) {
  if (handed_->machine == nullptr) {
    return;
  }
  is_done_ = handed_->machine->state_digest() == checkpoint_.digests.state;
  if (is_done_) {
    machine_ = std::move(handed_->machine);
    return;
  }
  runtime_.log(LogLevel::kError,
               fmt::format("partition {}: its keys in memory do not match their digest; loading "
                           "them from the disk",
                           state_.id.value()),
               LogEvent::kWrongKeysInMemory);
  *handed_ = {};
  open_cursor(out);
}

void StateLoader::on_read(CursorDone done) {
  if (done.job.id == id_) {
    arrived_ = std::move(done);
  }
}

std::size_t StateLoader::max_waiting_bytes() const {
  return std::min(memory_.plan().replay_bytes, kMaxWaitingEntryBytes);
}

// Entries that the replica refuses could hold up the partition's writes.
void StateLoader::pause_for(Duration usual) {
  auto& pacer = runtime_.pacer();
  const auto now = runtime_.now().mono;
  if (pacer.is_busy() && state_.id != kMetaPartition && 2 * waiting_bytes_ < max_waiting_bytes()) {
    pause_.set(now + usual * pacer.own_slowdown(now));
  }
}

void StateLoader::advance(Output& out) {
  if (handed_ != nullptr && handed_->is_coming) {
    return take_handed(out);
  }
  if (pause_.is_set() && !pause_.is_due(runtime_.now().mono)) {
    return;
  }
  pause_.cancel();
  is_freeing_ = is_freeing_ && state_.machine->free_some();
  if (is_freeing_) {
    return pause_for(kPauseAfterFreeing);
  }
  CHECK(state_.id == kMetaPartition || state_.machine->table().size() == 0,
        "partition {} would have two key tables", state_.id.value());
  if (!records_.empty()) {
    pause_for(kPauseAfterLoading);
  }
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
