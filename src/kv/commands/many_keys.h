// Looks up the keys of MGET, MSET and similar commands in groups, whose cache misses overlap.
#pragma once

#include <boost/container/static_vector.hpp>

#include "kv/storage/table.h"
#include "model/command.h"

namespace kvorum::kv {

// Calls visit(spot, position) for every `step`-th argument. It may change the table, and yield.
template <class Visit>
void each_spot(const Table& table, const Command& command, std::size_t step, Visit visit) {
  const auto& args = command.args;
  for (std::size_t at = 0; at < args.size();) {
    boost::container::static_vector<KeyRef, Table::kPrefetchKeys> keys;
    for (auto i = at; i < args.size() && keys.size() < Table::kPrefetchKeys; i += step) {
      keys.emplace_back(args[i]);
    }
    if (keys.size() > 2) {
      table.prefetch({keys.data(), keys.size()});
    }
    for (const auto& key : keys) {
      visit(table.look(key), at);
      at += step;
    }
  }
}

}  // namespace kvorum::kv
