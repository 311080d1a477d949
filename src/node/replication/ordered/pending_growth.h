// The data that this node's unapplied writes will add to a partition's keys. The table does not
// have it yet, but the replies of the commands behind those writes can contain it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "kv/commands/transaction_size.h"
#include "kv/storage/table.h"
#include "model/command.h"
#include "node/base/outbox.h"

namespace kvorum::node {

using kv::may_return_data;
using kv::stores_other_keys;

class PendingGrowth {
 public:
  // It ignores the commands that add less than `min_bytes`.
  PendingGrowth(const Outbox& outbox, std::size_t min_bytes)
      : outbox_(outbox), min_bytes_(min_bytes) {}

  // Records a write that is about to enter the outbox. Returns an upper limit of what its reply
  // gains from earlier writes, and from its own earlier commands. `table` is null while locked.
  std::size_t add(const Command& write, const kv::Table* table) {
    const bool is_short_set =
        write.op == Op::kSet && !write.has(kReturnOld) && write.args[1].size() < min_bytes_;
    return is_short_set ? 0 : add_commands(write, table);
  }
  // What the recorded writes add to the command's keys.
  std::size_t bytes_for(const Command& command) const {
    return additions_.empty() ? 0 : sum_for(command);
  }

 private:
  struct Addition {
    std::uint64_t key_hash = 0;
    std::size_t bytes = 0;
    std::uint64_t seq = 0;  // no lower than its write's number in the outbox
  };

  std::size_t add_commands(const Command& write, const kv::Table* table);
  void add_arguments(const Command& one);
  void add_stored_keys(const Command& one, const kv::Table* table);
  void record(ByteView key, std::size_t bytes);
  std::size_t sum_for(const Command& command) const;
  std::size_t sum_for(ByteView key) const;

  const Outbox& outbox_;
  const std::size_t min_bytes_;
  std::vector<Addition> additions_;
};

}  // namespace kvorum::node
