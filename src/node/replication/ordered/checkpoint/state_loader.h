// Loads the checkpoint that a snapshot or a repair has stored, in slices. A busy node pauses
// between them.
//
// It first frees the keys of the old state, so a node never holds two key tables of a partition.
// The caller keeps that state locked meanwhile. Group 0 is small and never locked, so it keeps its
// keys.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>

#include "kv/machine/machine.h"
#include "node/base/disk.h"
#include "node/base/resources/memory_budget.h"
#include "node/base/runtime.h"
#include "node/replication/ordered/applied_state.h"
#include "node/replication/ordered/checkpoint/checkpoint_copy.h"

namespace kvorum::node {

// The first state of a split's child. Whoever sets `machine` wakes the partition.
struct HandedState {
  bool is_coming = false;  // or else it is only on the disk
  std::unique_ptr<kv::Machine> machine;
};

class StateLoader {
 public:
  // The checkpoint must be on disk.
  StateLoader(Runtime& runtime, const MemoryBudget& memory, AppliedState& state,
              CopiedCheckpoint checkpoint, Timer::Callback on_timer);
  // If a state is handed over, it reads the disk only if that has a wrong digest.
  void begin(std::shared_ptr<HandedState> handed, Output& out);

  void on_read(CursorDone done);
  // Does one slice. Stops the node if the disk returns other records than it was given.
  void advance(Output& out);
  // Whether the next slice needs neither a pause nor an answer from the disk.
  bool has_work() const {
    return !pause_.is_set() && (is_freeing_ || arrived_ || !records_.empty());
  }
  bool is_inherited() const { return handed_ != nullptr; }
  bool is_done() const { return is_done_; }
  std::unique_ptr<kv::Machine> take() { return std::move(machine_); }

  // Committed entries wait in memory until the load has ended.
  void on_committed(const Entry& entry) { waiting_bytes_ += entry.byte_size(); }
  bool accepts_entries() const { return waiting_bytes_ < max_waiting_bytes(); }
  const kv::Machine& machine() const { return *machine_; }
  std::size_t memory_bytes() const { return machine_->memory_bytes() + waiting_bytes_; }
  // The freed keys keep their share of the limit.
  std::size_t key_bytes() const { return std::max(old_key_bytes_, machine_->key_bytes()); }
  std::uint64_t loaded_bytes() const { return loaded_bytes_; }
  std::uint64_t total_bytes() const { return checkpoint_.bytes; }

 private:
  void open_cursor(Output& out) const;
  void take_handed(Output& out);
  void read_on(CursorDone done, Output& out);
  bool load_records();
  std::size_t max_waiting_bytes() const;
  void pause_for(Duration usual);

  Runtime& runtime_;
  const MemoryBudget& memory_;
  AppliedState& state_;
  CopiedCheckpoint checkpoint_;
  std::uint64_t id_;  // of its jobs
  Timer pause_;
  std::unique_ptr<kv::Machine> machine_;
  std::shared_ptr<HandedState> handed_;
  std::size_t old_key_bytes_;
  std::uint64_t loaded_bytes_ = 0;
  std::optional<CursorDone> arrived_;
  Bytes records_;  // they are loaded while the disk reads the next ones
  std::size_t waiting_bytes_ = 0;
  bool is_freeing_ = false;
  bool has_all_records_ = false;
  bool is_done_ = false;
};

}  // namespace kvorum::node
