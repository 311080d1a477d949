// How much memory a transaction may need. Replicas cannot undo a transaction, so they compare this
// size with the limit before its first command (kCheckedOnce).
//
// The functions of this file are part of the log format: they use only integers and logical sizes.
#pragma once

#include <cstddef>
#include <functional>

#include "kv/storage/table.h"
#include "model/command.h"

namespace kvorum::kv {

// Above every memory limit.
inline constexpr std::size_t kUnboundedSize = std::size_t{1} << 43;

// Whether the reply of this command, which may be a part of a write, can contain stored data.
bool may_return_data(const Command& one);
// Whether it stores the data of other keys, as RENAME and SUNIONSTORE do.
bool stores_other_keys(const Command& one);
bool walks_all_keys(const Command& one);
// Whether it uses only a few elements of a collection, as HGET and ZREM do.
bool is_point_access(const Command& one);
// False if it needs no memory beyond its arguments and the value that it changes.
bool may_need_memory(const Command& one);

// What one node knows that a command may use besides the logical sizes of its keys.
using ExtraBytes = std::function<std::size_t(const Command&)>;

// Assumes that most commands use all data of their keys. It stops counting above the transaction's
// limit. Without a table, it assumes that every value has Table::kShortValueBytes.
std::size_t transaction_size(const Command& transaction, const Table* table,
                             const ExtraBytes& extra = {});

}  // namespace kvorum::kv
