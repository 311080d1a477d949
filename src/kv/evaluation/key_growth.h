// Decides whether a script that runs at the limit for keys has to be undone. Only the leader's
// evaluation does this, and it logs the outcome, so all replicas agree.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>

#include "kv/key_refusal.h"
#include "kv/storage/table.h"
#include "model/calls.h"

namespace kvorum::kv {

class KeyGrowth {
 public:
  // What a script may add while it runs, for example as temporary keys.
  static constexpr std::size_t kMaxBytes = std::size_t{256} << 10;

  KeyGrowth(KeyRefusal refusal, const Table& table)
      : refusal_(std::move(refusal)),
        keys_(table.size()),
        key_bytes_(table.key_bytes()),
        logical_bytes_(table.logical_bytes()),
        digest_(table.digest()) {}

  // Returns whether the script may continue.
  bool after_call(const Command& call, const Table& table) {
    const auto& behavior = cmd::spec_of(call).behavior;
    const bool has_removed =
        behavior.frees == cmd::Frees::kYes && table.logical_bytes() < logical_bytes_;
    const bool has_moved = behavior.growth == cmd::Growth::kMove && table.digest() != digest_;
    is_consumer_ = is_consumer_ || has_removed || has_moved;
    logical_bytes_ = table.logical_bytes();
    digest_ = table.digest();
    return !has_added(table, kMaxBytes);
  }
  bool may_commit(const Table& table) const {
    return !has_added(table, 0) || (is_consumer_ && refusal_.spares_consumers);
  }
  const Error& error() const { return refusal_.error; }

 private:
  // A new TTL takes key memory too, but is never refused.
  bool has_added(const Table& table, std::size_t bytes) const {
    return table.size() > keys_ && table.key_bytes() > key_bytes_ + bytes;
  }

  KeyRefusal refusal_;
  // Before the script.
  std::size_t keys_;
  std::size_t key_bytes_;
  // After its last call.
  std::uint64_t logical_bytes_;
  std::uint64_t digest_;
  bool is_consumer_ = false;
};

}  // namespace kvorum::kv
