// What a script has added to a full partition, which decides whether it is undone. Only the
// leader's evaluation asks, and it logs the outcome, so all replicas agree. Every guess from a
// script's shape is in this file.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <set>
#include <span>

#include "kv/base/job_shape.h"
#include "kv/storage/table.h"

namespace kvorum::kv {

class ScriptGrowth {
 public:
  // What a script may add while it runs, for example as temporary keys.
  static constexpr std::size_t kMaxKeyBytes = std::size_t{256} << 10;

  // Before the script's first write.
  ScriptGrowth(const Table& table, std::span<const ByteView> declared)
      : declared_(declared.begin(), declared.end()),
        declared_before_(count_declared(table)),
        keys_before_(table.size()),
        key_bytes_before_(table.key_bytes()),
        bytes_before_(table.logical_bytes()),
        last_bytes_(bytes_before_),
        last_digest_(table.digest()) {}

  // For a script without a shebang line, which Redis never refuses if it begins with a deletion.
  void before_first_write(const cmd::CommandSpec& write) {
    begins_by_taking_ = !write.has(cmd::kDenyOom) || write.behavior.growth == cmd::Growth::kMove;
  }
  void on_end_of_job() { ends_job_ = true; }
  void after_call(const Command& call, const Table& table) {
    const auto& spec = cmd::spec_of(call);
    const auto& behavior = spec.behavior;
    const bool has_changed = table.digest() != last_digest_;
    const bool has_removed =
        behavior.frees == cmd::Frees::kYes && table.logical_bytes() < last_bytes_;
    const bool has_moved = behavior.growth == cmd::Growth::kMove && has_changed;
    has_consumed_ = has_consumed_ || has_removed || has_moved;
    // Sidekiq looks up a due job in the only key of its script, and removes it.
    has_read_range_ = has_read_range_ || (spec.name.starts_with("zrange") && declared_.size() == 1);
    const bool takes_due_job = has_read_range_ && has_removed && spec.name == "zrem";
    takes_job_ = takes_job_ || (has_changed && is_pop(spec)) || takes_due_job;
    has_pushed_ = has_pushed_ || is_push(spec);
    has_appended_ = has_appended_ || spec.name == "xadd";
    if (const auto* row = call.op == Op::kSet ? table.find(call.args[0]) : nullptr) {
      has_lease_ = has_lease_ || table.deadline(*row).has_value();
    }
    last_bytes_ = table.logical_bytes();
    last_digest_ = table.digest();
  }

  // A new TTL takes key memory too, but is never refused.
  bool has_added_keys(const Table& table, std::size_t above_bytes = 0) const {
    return table.size() > keys_before_ && table.key_bytes() > key_bytes_before_ + above_bytes;
  }
  ScriptEffect effect(const Table& table, bool is_at_maxmemory) const {
    using enum Writer;
    const bool adds_keys = has_added_keys(table);
    // BullMQ appends an event when it enqueues a job, but also when it updates one.
    const bool enqueues = has_pushed_ || (has_appended_ && adds_keys);
    const auto writer = enqueues ? kProducer : adds_keys ? kOther : kBookkeeper;
    const bool consumes = begins_by_taking_ || is_consumer(table);
    return {ends_job_  ? kFinisher
            : consumes ? kConsumer
                       : writer,
            takes_job_, adds_keys, table.logical_bytes() > bytes_before_,
            is_at_maxmemory ? std::optional(table.logical_bytes()) : std::nullopt};
  }

 private:
  // Whether it behaves like a queue's worker: it takes a job, or it takes a lease on existing data
  // and creates only declared keys, as in a check for stalled jobs.
  bool is_consumer(const Table& table) const {
    return has_consumed_ ||
           (has_lease_ && declared_before_ > 0 &&
            table.size() - count_declared(table) <= keys_before_ - declared_before_);
  }
  std::size_t count_declared(const Table& table) const {
    return static_cast<std::size_t>(std::ranges::count_if(
        declared_, [&table](ByteView key) { return table.find(key) != nullptr; }));
  }

  std::set<ByteView> declared_;
  std::size_t declared_before_;
  std::size_t keys_before_;
  std::size_t key_bytes_before_;
  std::uint64_t bytes_before_;
  std::uint64_t last_bytes_;
  std::uint64_t last_digest_;
  bool begins_by_taking_ = false;
  bool ends_job_ = false;
  bool has_consumed_ = false;
  bool has_lease_ = false;
  bool has_read_range_ = false;
  bool takes_job_ = false;
  bool has_pushed_ = false;
  bool has_appended_ = false;
};

}  // namespace kvorum::kv
