// Client-side caching: sends invalidations to this node's clients when it applies changes.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "node/base/cluster/metadata.h"
#include "node/base/session/pipeline.h"
#include "node/base/session/sessions.h"
#include "node/features/pubsub/lag_monitor.h"
#include "node/features/pubsub/tracking_table.h"
#include "node/replication/ordered/group_directory.h"
#include "node/replication/ordered/key_events.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

class Tracking final : public KeyObserver {
 public:
  // Everything is invalidated if a partition cannot confirm its leader for this long.
  static constexpr Duration kMaxLag = 1500ms;
  // Changed keys between two calls of flush(). Beyond it everything is invalidated.
  static constexpr std::size_t kMaxPendingBytes = std::size_t{16} << 20;

  Tracking(Sessions& sessions, Pipeline& pipeline, Partitions& partitions, const Metadata& metadata)
      : sessions_(sessions), pipeline_(pipeline), partitions_(partitions), metadata_(metadata) {}

  // What enable() charges for them.
  static std::size_t prefix_bytes(const std::vector<ByteView>& prefixes);
  // The mode is in `session.pubsub.tracking`. Prefixes are added to those that it has.
  void enable(const Session& session, const std::vector<ByteView>& prefixes);
  // The client has been told that tracking is on, and may fill its cache.
  void confirm(ConnId conn);
  void disable(Session& session);
  std::vector<ByteView> prefixes_of(const Session& session) const;

  // Call it when the reply has been written, so that no invalidation overtakes it. `outdated`: the
  // partition has changed since the reply was computed.
  void on_read(const Session& session, std::optional<PartitionId> partition, Args keys,
               bool outdated);
  // In a partition that another node has applied. `write` is the command's position, if known.
  void on_remote_change(PartitionId partition, ByteView key, LogPosition write);
  // Before a forwarded reply to a NOLOOP client. Drops the invalidations of its own write, and
  // sends the withheld ones that no later reply can claim.
  void release_withheld(Session& session, PartitionId partition, Index index,
                        std::optional<LogPosition> own);
  void invalidate_all();
  // The same only for the BCAST clients, which may fill their caches through other connections.
  void invalidate_broadcast();
  // Every 100 ms.
  void tick(LagMonitor& monitor, Instant now);
  // Invalidates everything for the clients whose database rules have changed, because they get
  // no invalidations from a database while they may not use it.
  void on_users_changed();
  void flush();
  bool has_pending() const {
    return pending_bytes_ > 0 || invalidate_all_ || !outdated_clients_.empty();
  }

  std::int64_t& max_keys() { return max_keys_; }  // 0: only their memory is limited
  std::size_t clients() const { return clients_.size(); }
  // Those whose commands can be forwarded, which the Cluster port never does.
  std::size_t forwarding_clients() const { return forwarding_clients_; }
  std::size_t prefixes() const { return prefixes_.size(); }
  const TrackingTable& table() const { return table_; }

  // KeyObserver
  bool observes(PartitionId partition) const override;
  void on_key_changed(PartitionId partition, ByteView key) override;
  void on_flush(PartitionId) override { invalidate_all(); }
  void on_state_replaced(PartitionId partition) override;

 private:
  struct Writer {
    PartitionId partition = {};
    ConnId conn = {};            // of this node
    LogPosition logged_at = {};  // of a command that another node has applied

    friend auto operator<=>(const Writer&, const Writer&) = default;
  };
  // The invalidations of a write that may turn out to be the NOLOOP client's own.
  struct Withheld {
    std::vector<Bytes> keys;
    Charge charge;
    bool is_old = false;  // it is sent at the next tick
  };
  using WithheldWrites = std::map<std::pair<PartitionId, LogPosition>, Withheld>;
  struct Client {
    std::set<Bytes> prefixes;
    // Changed by its running transaction or script, which may have read them before.
    std::set<Bytes, std::less<>> written;
    Charge charge;
    std::size_t rules_hash = 0;  // 0 for a user without database rules
    bool is_confirmed = false;
    WithheldWrites withheld;
  };
  struct Prefix {
    std::set<ConnId> clients;
    std::set<std::pair<Bytes, Writer>> changed;
  };
  struct Invalidation {
    Bytes key;
    TrackingTable::Readers readers;
    Writer writer;
  };

  bool may_see(const Session& session, PartitionId partition, ByteView key) const;
  void on_change(ByteView key, const Writer& writer);
  void invalidate(ByteView key, TrackingTable::Readers readers, const Writer& writer);
  // Whether NOLOOP suppresses the invalidation, or postpones it until the writer is known.
  bool withholds(const Session& session, ByteView key, const Writer& writer);
  WithheldWrites::iterator send_withheld(Session& session, WithheldWrites::iterator write);
  void check_lag(LagMonitor& monitor, Instant now);
  // Invalidates the oldest keys until the table is within its limits.
  void trim();
  void count_pending(ByteView key);
  void flush_prefix(const Prefix& prefix);
  // No keys stands for all keys.
  void send(Session& session, Args keys);

  Sessions& sessions_;
  Pipeline& pipeline_;
  Partitions& partitions_;
  const Metadata& metadata_;
  std::map<ConnId, Client> clients_;
  std::size_t forwarding_clients_ = 0;
  TrackingTable table_;
  std::int64_t max_keys_ = 1'000'000;
  Charge table_charge_{sessions_.memory().shared(), MemoryKind::kTracking};
  std::map<Bytes, Prefix> prefixes_;
  std::set<PartitionId> monitored_;  // clients may have cached keys of these
  std::vector<Invalidation> pending_;
  std::size_t pending_bytes_ = 0;
  bool invalidate_all_ = false;
  std::set<ConnId> outdated_clients_;  // everything is invalidated for these
};

}  // namespace kvorum::node
