#include "dynamo/send_queue.h"

#include "dynamo/partition.h"

namespace kvorum::dynamo {

RowsBatch& SendQueue::batch_with_room(NodeId to, NodeId hint_for, std::size_t bytes) {
  const auto at = std::ranges::find_if(rows_, [&](const RowsBatch& batch) {
    return batch.to == to && batch.hint_for == hint_for &&
           (batch.rows.empty() || batch.rows.bytes().size() + bytes <= kBatchBytes);
  });
  if (at != rows_.end()) {
    return *at;
  }
  partition_->ready.sending.add();
  RowsBatch& fresh = rows_.emplace_back(RowsBatch{to, hint_for, {}, {}});
  fresh.rows.reserve(kFirstBatchBytes);
  return fresh;
}

void SendQueue::add_row(Purpose purpose, NodeId to, ByteView key, ByteView row,
                        std::uint64_t request, NodeId hint_for) {
  RowsBatch& batch = batch_with_room(to, hint_for, key.size() + row.size());
  batch.rows.add(key, row);
  batch.purposes |= purpose;
  Outbox& outbox = partition_->self->outbox;
  if (request != 0) {
    batch.requests.push_back(request);
    batch.wants_sync = batch.wants_sync || partition_->config.fsync;
    outbox.leaves_now(to);
  } else {
    outbox.may_wait(to, key.size() + row.size());
  }
}

void SendQueue::request_sync() {
  for (RowsBatch& batch : rows_) {
    batch.wants_sync = true;
  }
}

std::optional<AskBatch> SendQueue::add_ask(NodeId to, const Asker& asker, ByteView key) {
  std::optional<AskBatch> full;
  auto batch = std::ranges::find(asks_, to, &AskBatch::to);
  if (batch == asks_.end()) {
    partition_->self->outbox.leaves_now(to);
    partition_->ready.sending.add();
    batch = asks_.insert(batch, {to, {}, {}});
  } else if (batch->askers.size() == kReadKeys) {
    full = std::exchange(*batch, {to, {}, {}});
  }
  batch->askers.push_back(asker);
  batch->keys.add(key);
  return full;
}

void SendQueue::add_print(NodeId to, ByteView key, KeyPrint print) {
  auto batch = std::ranges::find(prints_, to, &PrintBatch::to);
  if (batch == prints_.end()) {
    partition_->ready.sending.add();
    batch = prints_.insert(batch, {to, {}, {}});
    batch->prints.reserve(kFirstBatchPrints);
  }
  batch->keys.add(key);
  batch->prints.push_back(print);
  partition_->self->outbox.may_wait(to, key.size() + sizeof(KeyPrint));
}

}  // namespace kvorum::dynamo
