// The stages of a Listing that differ for KV.RANGE: its one step covers all partitions, and merges
// the replicas' keys by name.
#include <algorithm>
#include <utility>

#include "base/checksum.h"
#include "commands/arguments.h"
#include "model/range_command.h"
#include "node/replication/query/listing.h"

namespace kvorum::node {

void Listing::ask_for_pages(const Session& session) {
  const auto command = decoded(scan_);
  std::map<NodeId, std::vector<PartitionId>> parts;
  for (const auto& [partition, nodes] : range_->quorums) {
    for (const auto node : nodes) {
      parts[node].push_back(partition);
    }
  }
  const auto self = scans_.runtime.self();
  range_->own_partitions = parts[self];
  range_->own.emplace(command, parts[self]);
  range_->cursor.reset();
  replicas_.clear();
  for (auto& [node, partitions] : parts) {
    if (!partitions.empty()) {
      replicas_.push_back(node);
    }
    if (node != self) {
      scans_.queries.ask(session.id, Query{self, node, 0, scans_.keyspaces.of(session)->id,
                                           std::move(partitions), scan_});
    }
  }
}

void Listing::add_page(const Keyspace& keyspace, KeyPage page, Reader prints) {
  for (const auto& key : page.keys) {
    add_key(keyspace, 0, key, prints);
  }
  if (page.cursor && (!range_->cursor || *page.cursor < *range_->cursor)) {
    range_->cursor = std::move(page.cursor);
  }
}

std::size_t Listing::quorum_of(const Keyspace& keyspace, ByteView key) const {
  if (range_ == nullptr) {
    return replicas_.size();
  }
  const auto found = range_->quorums.find(keyspace.partition_of(slot_of(key)));
  return found != range_->quorums.end() ? found->second.size() : SIZE_MAX;
}

void Listing::limit_page(const Keyspace& keyspace) {
  auto& cursor = range_->cursor;
  std::size_t count = 0;
  std::size_t bytes = 0;
  std::size_t disputed = 0;
  auto key = keys_.begin();
  for (; key != keys_.end() && (!cursor || key->first.second <= *cursor); ++key) {
    disputed += key->second.count < quorum_of(keyspace, key->first.second) ? 1 : 0;
    if (++count > range_->own->count || bytes >= KeyPage::kMaxBytes || disputed > kVerifiedKeys) {
      cursor = std::prev(key)->first.second;
      break;
    }
    bytes += key->first.second.size();
  }
  keys_.erase(key, keys_.end());
}

}  // namespace kvorum::node
