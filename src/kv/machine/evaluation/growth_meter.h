// Measures what a command adds to a full partition, which decides whether it is undone. Only the
// leader's evaluation does that, and it logs the outcome, so all replicas agree.
#pragma once

#include <cstddef>
#include <optional>

#include "kv/base/job_shape.h"
#include "kv/base/kept_reply.h"
#include "kv/storage/table.h"

namespace kvorum::kv {

class GrowthMeter {
 public:
  // What a script may add while it runs, for example as temporary keys.
  static constexpr std::size_t kMaxKeyBytes = std::size_t{256} << 10;

  // `outermost` is the command, or the KV.ONCE around it.
  GrowthMeter(const Table& table, const Command& command, const Command& outermost,
              LimitState limits)
      : effect_{.shape = {},
                .writer = writer_of(outermost),
                .limits = limits,
                .ignores_maxmemory = limits.refuses_like_redis && !limits_growth(outermost),
                .bytes_before = table.logical_bytes()},
        keys_before_(table.size()),
        key_bytes_before_(table.key_bytes()),
        is_transaction_(is_transaction(command.op)) {}

  // Then a script is refused where Redis refuses it, and not by its effect.
  bool refuses_like_redis() const { return effect_.limits.refuses_like_redis; }
  void ignore_maxmemory() { effect_.ignores_maxmemory = true; }
  void set_in_script(bool is_in_script) {
    is_in_script_ = is_in_script;
    effect_.shape.has_script = true;
  }
  // After a call that has changed the table.
  void on_change(const Command& call, const Table& table) {
    const auto& spec = cmd::spec_of(call);
    const auto* const set =
        spec.queue_use == cmd::QueueUse::kSchedule ? table.find(call.args[0]) : nullptr;
    effect_.shape.add(spec, set != nullptr ? table.logical_bytes(*set) : 0,
                      is_transaction_ && !is_in_script_);
    if (spec.queue_use == cmd::QueueUse::kTake) {
      element_ = call.args.back();
    }
  }

  // A new TTL takes key memory too, but is never refused.
  bool has_added_keys(const Table& table, std::size_t above_bytes = 0) const {
    return table.size() > keys_before_ && table.key_bytes() > key_bytes_before_ + above_bytes;
  }
  const WriteEffect& finish(const Table& table, ByteView reply) {
    const auto& shape = effect_.shape;
    effect_.returns_element = element_ && !shape.adds_other && !shape.appends &&
                              reply.starts_with('$') && recorded_bulk(reply) == *element_;
    effect_.adds_keys = has_added_keys(table);
    effect_.bytes = table.logical_bytes();
    return effect_;
  }

 private:
  WriteEffect effect_;
  std::size_t keys_before_;
  std::size_t key_bytes_before_;
  std::optional<Bytes> element_;  // the last one that a call has named and removed
  bool is_transaction_;
  bool is_in_script_ = false;
};

}  // namespace kvorum::kv
