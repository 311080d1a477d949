// The maximum size of a value: max_value_bytes, unless CONFIG SET proto-max-bulk-len has raised it.
// Replicas learn of a change at different times, so each command carries the raised limit.
#pragma once

#include <cstddef>

#include "node/base/cluster/settings.h"
#include "node/base/options.h"

namespace kvorum::node {

class ValueLimit {
 public:
  ValueLimit(const Options& options, Settings& settings);
  ValueLimit(const ValueLimit&) = delete;

  std::size_t bytes() const { return bytes_; }
  bool is_raised() const { return bytes_ > options_.kv.max_value_bytes; }

 private:
  const Options& options_;
  std::size_t bytes_;
};

}  // namespace kvorum::node
