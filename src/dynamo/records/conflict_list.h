// The recent writes that lost a conflict on this node, for KV.CONFLICTS. A value is listed whole or
// not at all, because an application may write it back.
#pragma once

#include <cstddef>
#include <deque>

#include "dynamo/core.h"

namespace kvorum::dynamo {

class ConflictList {
 public:
  explicit ConflictList(const Options& options)
      : max_entries_(options.ledger), max_bytes_(options.ledger_bytes) {}

  void add(Loss loss);
  const std::deque<Loss>& entries() const { return entries_; }  // oldest first
  std::size_t memory_bytes() const { return bytes_; }

 private:
  void erase(const std::deque<Loss>::iterator& entry);

  const std::size_t max_entries_;
  const std::size_t max_bytes_;
  std::deque<Loss> entries_;
  std::size_t bytes_ = 0;
};

}  // namespace kvorum::dynamo
