// SCAN, KV.RANGE, KEYS or DBSIZE at the consistency level of a leaderless keyspace. The first two
// are one step, and the others repeat a SCAN to the end:
//
// 1. It reads one key in each of the next partitions at that level. The replicas that answer form a
//    quorum by all the rules of a read: for slow nodes, refilling replicas, moves and sessions.
// 2. It sends the SCAN to those replicas, and merges their keys up to the lowest of their cursors.
// 3. It reads each key that only some of them have, which may be new, deleted or replaced. Where
//    removals add up, it also reads those whose records differ.
//
// If a replica refuses the SCAN or falls silent, the step starts again, once.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "node/replication/leaderless/operation.h"
#include "node/replication/query/scatter_read.h"

namespace kvorum::node {

inline bool is_listing(Op op) {
  return op == Op::kScan || op == Op::kKeys || op == Op::kDbSize || op == Op::kRange;
}

// A key of the slot that is unlikely to exist.
Bytes probe_key(Slot slot);

class Listing final : public DataRequest {
 public:
  Listing(const ScatterRead::Deps& scans, const LeaderlessOperation::Deps& reads,
          const Terms& terms);

  Result<void> start(Session& session, const Command& command) override;
  bool ready(Session& session) override;
  void reply(Session& session) override;
  std::optional<Error> cancel(Session& session) override;
  std::size_t held_bytes() const override { return key_bytes_ + (walk_ ? walk_->bytes() : 0); }
  bool is_streaming() const override { return walk_ != nullptr && walk_->has_begun_reply(); }
  void on_disconnect(Session& session) override;
  std::optional<Error> on_keyspace_dropped(Session& session, bool started) override;

 private:
  enum class Stage : std::uint8_t { kFindQuorum, kScan, kVerify, kPaused, kDone };
  struct Holders {  // of a key, as far as they agree with the first one
    std::size_t count = 0;
    std::uint64_t print = 0;
  };
  using Keys = std::map<std::pair<std::uint64_t, Bytes>, Holders>;

  static constexpr std::size_t kVerifiedKeys = 128;  // in one step

  // What only KV.RANGE needs. Its keys all have the cursor 0.
  struct Range {
    std::map<PartitionId, std::vector<NodeId>> quorums;
    std::vector<PartitionId> own_partitions;
    std::optional<RangeRead> own;
    std::optional<Bytes> cursor;
  };

  bool is_reading() const { return stage_ == Stage::kFindQuorum || stage_ == Stage::kVerify; }
  bool may_advance(const Session& session);
  Result<void> advance(Session& session);
  void read(Session& session, const Command& exists);
  std::vector<PartitionId> probed_partitions(const Keyspace& keyspace) const;
  void find_quorum(Session& session);
  Result<void> take_quorum(const Session& session, const CoreRequests::Progress& probes);
  Result<void> begin_scan(Session& session);
  void check_replicas();
  Result<void> merge_scans(Session& session);
  Result<void> add_scan(const Keyspace& keyspace, NodeId node, ByteView answer);
  // Takes the key's fingerprint from `prints` (LocalReader::append_prints()).
  void add_key(const Keyspace& keyspace, std::uint64_t cursor, ByteView key, Reader& prints);
  void limit_keys();
  Result<void> remove_deleted(const Session& session, const CoreRequests::Progress& reads);
  Result<void> end_step();
  void reply_step(ReplyWriter& reply) const;
  // listing_range.cc
  void ask_for_pages(const Session& session);
  void add_page(const Keyspace& keyspace, KeyPage page, Reader prints);
  // Ends the page at the lowest cursor, or before it exceeds a limit.
  void limit_page(const Keyspace& keyspace);
  // How many replicas were asked for the key.
  std::size_t quorum_of(const Keyspace& keyspace, ByteView key) const;

  const ScatterRead::Deps& scans_;
  const LeaderlessOperation::Deps& reads_;
  ConnId conn_;
  std::unique_ptr<Walk> walk_;  // collects the steps of KEYS and DBSIZE
  std::uint64_t walk_end_ = 0;  // their last cursor
  std::size_t steps_ = 0;
  std::unique_ptr<Range> range_;
  Bytes scan_;  // this step's command, encoded
  Timer check_{scans_.runtime.timers(), [this] { check_replicas(); }};
  Stage stage_ = Stage::kFindQuorum;
  std::uint64_t read_id_ = 0;  // in CoreRequests
  std::vector<NodeId> replicas_;
  bool refilling_ = false;
  bool has_retried_ = false;
  bool is_overdue_ = false;
  std::uint64_t end_ = 0;         // the cursor of the next step
  std::uint64_t quorum_end_ = 0;  // `replicas_` are a quorum before this cursor
  Keys keys_;                     // by cursor and name
  std::size_t key_bytes_ = 0;
  std::optional<Error> failure_;
};

}  // namespace kvorum::node
