#include "node/ordered/repair_source.h"

#include <algorithm>
#include <utility>

namespace kvorum::node {

void RepairSource::on_request(const IntegrityMessage& request, Instant now) {
  const auto found = transfers_.find(request.peer);
  if (found == transfers_.end() || found->second.id != request.transfer) {
    if (request.chunk != 0) {
      return;
    }
    transfers_[request.peer] = Transfer();
  }
  auto& transfer = transfers_[request.peer];
  transfer.id = request.transfer;
  transfer.expires = now + kIdleTimeout;
  if (transfer.chunk && request.chunk == transfer.wanted + 1) {
    transfer.wanted = request.chunk;
    transfer.chunk.reset();
    transfer.must_read = true;
  }
  transfer.must_send |= request.chunk == transfer.wanted;
}

bool RepairSource::needs_checkpoint() const {
  return std::ranges::any_of(transfers_, [](const auto& one) { return !one.second.index; });
}

void RepairSource::on_checkpoint(Index index) {
  for (auto& [peer, transfer] : transfers_) {
    if (!transfer.index) {
      transfer.index = index;
      transfer.must_read = true;
    }
  }
}

void RepairSource::on_read(raft::SnapshotChunk chunk) {
  const auto found = transfers_.find(chunk.to);
  if (found != transfers_.end() && chunk.meta && chunk.meta->index == found->second.index &&
      chunk.chunk == found->second.wanted) {
    found->second.chunk = std::move(chunk);
  }
}

void RepairSource::cancel_all() {
  for (auto& [peer, transfer] : transfers_) {
    transfer.expires = Instant::min();
  }
}

void RepairSource::drain(const DigestTally& tally, std::vector<DiskJob>& reads,
                         std::vector<IntegrityMessage>& messages, Instant now) {
  for (auto& [peer, transfer] : transfers_) {
    if (now >= transfer.expires) {
      reads.emplace_back(SnapshotJob{partition_, {peer, SnapshotJob::kClose}, true});
      continue;
    }
    if (std::exchange(transfer.must_read, false)) {
      reads.emplace_back(SnapshotJob{partition_, {peer, transfer.wanted}, true});
    }
    if (!transfer.digest) {
      transfer.digest = tally.verified_digest(transfer.index);
    }
    if (transfer.digest && transfer.chunk && std::exchange(transfer.must_send, false)) {
      messages.push_back({.type = IntegrityMessage::Type::kChunk,
                          .peer = peer,
                          .index = transfer.index,
                          .digest = *transfer.digest,
                          .transfer = transfer.id,
                          .chunk = transfer.wanted,
                          .last = transfer.chunk->last,
                          .data = transfer.chunk->data});
    }
  }
  std::erase_if(transfers_, [now](const auto& one) { return now >= one.second.expires; });
}

}  // namespace kvorum::node
