// The messages of applied log entries, until they are delivered to this node's subscribers.
#pragma once

#include <cstddef>
#include <utility>

#include "base/bytes.h"
#include "node/base/client_memory.h"
#include "node/features/pubsub/relay_format.h"

namespace kvorum::node {

class PendingRecords {
 public:
  PendingRecords(ClientMemory& memory, std::size_t max_bytes)
      : max_bytes_(max_bytes), charge_(memory.shared(), MemoryKind::kOutput) {}

  bool empty() const { return records_.empty(); }
  // If so, the caller drops further messages, and disconnects the subscribers.
  bool is_full() const { return records_.size() >= max_bytes_; }
  void add(const RelayRecord& record) {
    encode(record, records_);
    charge_.set(records_.size());
  }
  Bytes take() {
    charge_.set(0);
    return std::exchange(records_, {});
  }

 private:
  std::size_t max_bytes_;
  Bytes records_;
  Charge charge_;
};

}  // namespace kvorum::node
