// Reads the replicas of a leaderless partition in pages, by key hash, and merges them.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "model/cluster/query.h"
#include "node/base/cluster/queries.h"
#include "node/base/pacer.h"
#include "node/features/backup/messages.h"
#include "node/replication/leaderless/fencing.h"
#include "node/replication/leaderless/leaderless.h"

namespace kvorum::node {

// A page ends at the first hash after so many bytes.
inline constexpr std::size_t kReplicaPageBytes = std::size_t{256} << 10;

// Where a page begins, and where it ends at the latest.
struct PageRequest {
  static constexpr PeerOp kOp = PeerOp::kBackup;
  PartitionId partition;  // the query names it
  std::uint64_t first_hash = 0;
  std::uint64_t last_hash = UINT64_MAX;
  bool is_ahead = false;  // other pages are on their way, so a large one is refused with kBusy

  static void each_field(auto& self, auto& field) {
    auto type = BackupMessage::Type::kReadPage;
    field.command_header(type, self.first_hash);
    field.arguments([&] {
      if (field.has_tail(self.last_hash != UINT64_MAX || self.is_ahead)) {
        field.fixed(self.last_hash);
        field(self.is_ahead);
      }
    });
    field.require(type == BackupMessage::Type::kReadPage);
  }
};

struct ReplicaPage {
  std::optional<std::uint64_t> next_hash;  // where the next page begins; nothing after the last
  bool refilling = false;                  // the replica may lack records
  Bytes records;                           // as in BackupRecords
  dynamo::Context implied = {};            // Core::implied_context()

  Bytes encode() const;
  static std::optional<ReplicaPage> decode(ByteView bytes);
};

struct MergedPage {
  std::optional<std::uint64_t> next_hash;
  std::uint64_t keys = 0;
  Bytes records;
};

// Covers the hashes that all pages cover. Leaves out what is deleted or has expired by `now`.
Result<MergedPage> merge_pages(std::span<const ReplicaPage> pages, Conflict conflict, WallMs now);

// This node's replicas.
class PageReader {
 public:
  PageReader(Leaderless& leaderless, const Fencing& fencing, Queries& queries, const Pacer& pacer,
             NodeId self)
      : leaderless_(leaderless), fencing_(fencing), queries_(queries), pacer_(pacer), self_(self) {}

  // Returns nothing while values are being fetched; `conn` is then woken. `again`: it has waited
  // before, and returns the records up to the first cold one, so that eviction cannot starve it.
  Result<std::optional<ReplicaPage>> read(const PageRequest& request, ConnId conn, bool again);

  // The same for another node.
  void serve(const Query& query, bool again = false);
  void on_fetched();

 private:
  Leaderless& leaderless_;
  const Fencing& fencing_;
  Queries& queries_;
  const Pacer& pacer_;
  NodeId self_;
  std::vector<Query> held_;  // until values arrive
};

}  // namespace kvorum::node
