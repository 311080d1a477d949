// Walks over lists of rows and keys that ask memory for the table's own rows a few ahead.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>

#include "dynamo/records/key_list.h"
#include "dynamo/records/row_list.h"
#include "dynamo/records/table.h"

namespace kvorum::dynamo {

// False: a visit was.
template <class Visit>
bool each_row(const RowList& rows, const Table& table, const Visit& visit) {
  std::array<RowList::Item, Table::kFetch> some;
  std::array<std::uint64_t, Table::kFetch> hashes;
  for (auto at = rows.begin(); at != rows.end();) {
    std::size_t count = 0;
    for (; count < some.size() && at != rows.end(); ++at, ++count) {
      some[count] = *at;
      hashes[count] = Table::hash_of(at->key);
    }
    table.fetch({hashes.data(), count});
    for (std::size_t i = 0; i < count; ++i) {
      if (!visit(some[i])) {
        return false;
      }
    }
  }
  return true;
}

// All are visited.
template <class Visit>
void each_key(const KeyList& keys, const Table& table, const Visit& visit) {
  std::array<ByteView, Table::kFetch> some;
  std::array<std::uint64_t, Table::kFetch> hashes;
  for (auto at = keys.begin(); at != keys.end();) {
    std::size_t count = 0;
    for (; count < some.size() && at != keys.end(); ++at, ++count) {
      some[count] = *at;
      hashes[count] = Table::hash_of(some[count]);
    }
    table.fetch({hashes.data(), count});
    std::for_each(some.begin(), some.begin() + count, visit);
  }
}

}  // namespace kvorum::dynamo
