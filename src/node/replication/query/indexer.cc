#include "node/replication/query/indexer.h"

#include <algorithm>
#include <functional>
#include <utility>
#include <vector>

#include "kv/commands/execute.h"
#include "kv/storage/table.h"
#include "model/keyspaces/partitions.h"
#include "node/replication/leaderless/leaderless_reply.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {
namespace {

constexpr Duration kIndexSweepInterval = 1s;
constexpr Duration kLockedIndexPause = 1ms;

}  // namespace

dynamo::Table* Indexer::leaderless_table(PartitionId id) const {
  const auto* const keyspace = metadata_.keyspace_of(id);
  return keyspace != nullptr && keyspace->leaderless() ? leaderless_.mutable_table(id) : nullptr;
}

void Indexer::update(PartitionId id, const std::function<void(KeyIndex&)>& change) {
  if (auto* const partition = partitions_.find(id)) {
    if (const auto& rows = partition->machine().table().rows(); rows.has_index()) {
      const auto before = rows.index().memory_bytes();
      change(rows.index());
      if (rows.index().memory_bytes() != before) {
        partition->wake();
      }
      rows.release_empty_index();
    }
  } else if (auto* const table = leaderless_table(id); table != nullptr && table->has_index()) {
    change(table->index());
    table->count_index();
  }
}

std::optional<KeyPage> Indexer::page_of(PartitionId id, const RangeRead& read) {
  if (const auto* const partition = partitions_.find(id)) {
    return kv::indexed_page(partition->machine().table(), read.range, read.count);
  }
  if (leaderless_table(id) == nullptr) {
    return KeyPage();  // the caller notices that the partition has left
  }
  return leaderless_page(id, read.range, read.count);
}

std::optional<KeyPage> Indexer::leaderless_page(PartitionId id, const KeyRange& range,
                                                std::size_t count) {
  const auto* const table = leaderless_table(id);
  if (table == nullptr) {
    return std::nullopt;
  }
  const auto now = clock_.now().wall;
  return table->index().page(range, count,
                             [&](ByteView key) { return has_live_key(*table, key, now); });
}

bool Indexer::read(RangeRead& read, ConnId conn) {
  // A leaderless partition looks up every key of its page, to omit the deleted ones.
  if (read.read_shares(std::bind_front(&Indexer::leaderless_page, this))) {
    return true;
  }
  std::erase_if(read.unread, [&](PartitionId id) {
    if (auto* const partition = partitions_.find(id);
        partition != nullptr && !partition->worker().await_unlocked(conn)) {
      return false;
    }
    if (auto page = page_of(id, read)) {
      read.add(std::move(*page));
      return true;
    }
    update(id, [&read](KeyIndex& index) { index.request(read.range); });
    indexed_.insert(id);
    building_.insert(id);
    waiting_.insert(conn);
    next_slice_.set(runtime_.now().mono);
    return false;
  });
  return read.unread.empty();
}

bool Indexer::build_slice(PartitionId id, KeyIndex& index, std::size_t& examined) const {
  const auto* const partition = partitions_.find(id);
  const auto slice = runtime_.options().index_slice_keys;
  return index.build([&](std::uint64_t& position, const KeyIndex::Visit& add) {
    const auto keys =
        partition != nullptr ? partition->machine().size() : leaderless_table(id)->rows();
    examined += std::clamp<std::size_t>(keys, 1, slice);
    return partition != nullptr ? partition->machine().table().rows().each_key(position, slice, add)
                                : leaderless_table(id)->each_key(position, slice, add);
  });
}

void Indexer::build() {
  std::size_t examined = 0;
  bool has_news = false;
  for (auto id = building_.begin();
       id != building_.end() && examined < runtime_.options().index_slice_keys;) {
    const auto* const partition = partitions_.find(*id);
    bool is_building = partition != nullptr && partition->is_locked();
    if (!is_building) {
      progressed_at_ = runtime_.now().mono;
      update(*id, [&](KeyIndex& index) {
        has_news = build_slice(*id, index, examined) || has_news;
        is_building = index.is_building();
      });
    }
    has_news = has_news || !is_building;  // a flush or a snapshot may have dropped the index
    id = is_building ? std::next(id) : building_.erase(id);
  }
  if (has_news) {
    for (const auto conn : std::exchange(waiting_, {})) {
      runtime_.wake(conn);
    }
  }
  if (!building_.empty()) {
    next_slice_.set(runtime_.now().mono + (examined == 0 ? kLockedIndexPause : Duration()));
  }
}

void Indexer::tick() {
  const auto now = runtime_.now().mono;
  const auto idle = runtime_.options().index_idle_timeout;
  if (now < next_sweep_) {
    return;
  }
  next_sweep_ = now + std::min(idle, kIndexSweepInterval);
  indexed_.clear();
  for (const auto& keyspace : metadata_.keyspaces().keyspaces) {
    for (const auto id : partitions_of(keyspace)) {
      update(id, [&](KeyIndex& index) {
        index.expire(now, idle);
        indexed_.insert(id);
        if (index.is_building()) {
          building_.insert(id);
          next_slice_.set(now);
        }
      });
    }
  }
}

std::size_t Indexer::index_bytes() const {
  std::size_t bytes = 0;
  for (const auto id : indexed_) {
    if (const auto* const partition = partitions_.find(id)) {
      const auto& rows = partition->machine().table().rows();
      bytes += rows.has_index() ? rows.index().memory_bytes() : 0;
    } else if (const auto* const table = leaderless_table(id)) {
      bytes += table->has_index() ? table->index().memory_bytes() : 0;
    }
  }
  return bytes;
}

bool Indexer::evict(std::size_t /*keys*/) {
  const auto limit = std::max(memory_.key_limit(), runtime_.options().memory_budget);
  if (indexed_.empty() || memory_.key_and_index_bytes() < limit) {
    return false;
  }
  for (const auto id : indexed_) {
    update(id, &KeyIndex::shrink);
  }
  return false;
}

}  // namespace kvorum::node
