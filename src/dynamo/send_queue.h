// The records, read requests and fingerprints of one partition that wait to be sent. They are
// collected in batches, and each batch becomes one message to one node.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "dynamo/core.h"
#include "dynamo/records/key_list.h"
#include "dynamo/records/row_list.h"

namespace kvorum::dynamo {

struct Partition;

struct RowsBatch {
  NodeId to;
  NodeId hint_for;
  RowList rows;
  std::vector<std::uint64_t> requests;  // that wait for its acknowledgement
  std::uint8_t purposes = 0;
  bool wants_sync = false;
};
struct Asker {              // a read that asks another node for a key
  std::uint64_t id = 0;     // 0: the read has ended. For a light read, the caller's ticket
  std::uint64_t print = 0;  // of this node's record
  bool light = false;
  bool session = false;         // the read also needs the other node's cover
  Share share = Share::kCount;  // of a light read
};
struct AskBatch {
  NodeId to;
  std::vector<Asker> askers;
  KeyList keys;  // one for each asker
};
struct PrintBatch {
  NodeId to;
  std::vector<KeyPrint> prints;
  KeyList keys;  // one for each fingerprint
};

// Invariants:
//  - While the queue is not empty, the partition is on Schedule::sending.
//  - A batch has at most kReadKeys reads, or about kBatchBytes of records unless it has only one.
class SendQueue {
 public:
  explicit SendQueue(Partition& partition) : partition_(&partition) {}

  bool empty() const { return rows_.empty() && asks_.empty() && prints_.empty(); }

  // `request` waits for the acknowledgement, unless it is 0.
  void add_row(Purpose purpose, NodeId to, ByteView key, ByteView row, std::uint64_t request,
               NodeId hint_for = NodeId());
  // Has the receivers of the queued records sync them before they acknowledge them.
  void request_sync();
  // Returns the previous batch if it was full. The caller must send it.
  [[nodiscard]] std::optional<AskBatch> add_ask(NodeId to, const Asker& asker, ByteView key);
  void add_print(NodeId to, ByteView key, KeyPrint print);

  // These pass batches to `send`, which must queue nothing, and remove them. `is_due` selects the
  // receivers.
  template <class Test, class Send>
  void take_rows(const Test& is_due, const Send& send) {
    const auto due = std::partition(rows_.begin(), rows_.end(),
                                    [&](const RowsBatch& batch) { return !is_due(batch.to); });
    std::for_each(due, rows_.end(), send);
    rows_.erase(due, rows_.end());
  }
  template <class Test, class Send>
  void take_prints(const Test& is_due, const Send& send) {
    for (PrintBatch& batch : prints_) {
      if (is_due(batch.to)) {
        send(batch);
      }
    }
    std::erase_if(prints_, [&](const PrintBatch& batch) { return is_due(batch.to); });
  }
  template <class Send>
  void take_asks(const Send& send) {
    std::ranges::for_each(asks_, send);
    asks_.clear();
  }

 private:
  RowsBatch& batch_with_room(NodeId to, NodeId hint_for, std::size_t bytes);

  Partition* partition_;
  std::vector<RowsBatch> rows_;
  std::vector<AskBatch> asks_;      // at most one for each receiver
  std::vector<PrintBatch> prints_;  // at most one for each receiver
};

}  // namespace kvorum::dynamo
