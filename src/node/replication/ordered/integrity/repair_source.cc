#include "node/replication/ordered/integrity/repair_source.h"

#include <algorithm>
#include <utility>

namespace kvorum::node {

void RepairSource::on_request(const IntegrityMessage& request, Instant now,
                              raft::TransferWindows* windows) {
  const auto found = transfers_.find(request.peer);
  if (found == transfers_.end() || found->second.id != request.transfer) {
    if (request.chunk != 0) {
      return;
    }
    transfers_.erase(request.peer);
  }
  auto& transfer = transfers_.try_emplace(request.peer, windows, request.peer).first->second;
  transfer.id = request.transfer;
  transfer.expires = now + kIdleTimeout;
  // The target has waited in vain.
  if (request.chunk == transfer.chunks.oldest() && !transfer.chunks.waits_for_link()) {
    transfer.chunks.rewind();
  }
  transfer.chunks.acknowledge_before(request.chunk);
}

bool RepairSource::needs_checkpoint() const {
  return std::ranges::any_of(transfers_, [](const auto& one) { return !one.second.index; });
}

void RepairSource::on_checkpoint(Index index) {
  for (auto& [peer, transfer] : transfers_) {
    if (!transfer.index) {
      transfer.index = index;
    }
  }
}

void RepairSource::on_read(raft::SnapshotChunk chunk) {
  const auto found = transfers_.find(chunk.to);
  if (found != transfers_.end() && chunk.meta && chunk.meta->index == found->second.index &&
      chunk.chunk == found->second.chunks.next_to_read()) {
    auto& transfer = found->second;
    transfer.is_reading = false;
    transfer.has_last = chunk.last;
    transfer.chunks.push(std::move(chunk));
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
    if (!transfer.digest) {
      transfer.digest = tally.verified_digest(transfer.index);
    }
    auto& chunks = transfer.chunks;
    for (std::size_t sent = 0;
         transfer.digest && sent < kTransferChunkBytes && chunks.may_send();) {
      const auto& chunk = chunks.take_unsent();
      sent += chunk.data.size();
      messages.push_back({.type = IntegrityMessage::Type::kChunk,
                          .peer = peer,
                          .index = transfer.index,
                          .digest = *transfer.digest,
                          .transfer = transfer.id,
                          .chunk = chunk.chunk,
                          .last = chunk.last,
                          .data = chunk.data});
    }
    if (transfer.index && !transfer.is_reading && !transfer.has_last && chunks.may_read()) {
      transfer.is_reading = true;
      reads.emplace_back(SnapshotJob{partition_, {peer, chunks.next_to_read()}, true});
    }
  }
  std::erase_if(transfers_, [now](const auto& one) { return now >= one.second.expires; });
}

}  // namespace kvorum::node
