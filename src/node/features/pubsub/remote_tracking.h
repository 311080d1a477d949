// Client-side caching of forwarded reads. The leader of each placed partition sends its changed
// keys to this node (change_source.h). This is the partition's *change relay*.
//
// A reply waits until the relay has reached its log position, so earlier invalidations precede it.
// If the relay is ahead and has changed a key since, the key is invalidated right after the reply.
// So is every key of a partition without a relay. A gap or a silent relay invalidates everything.
#pragma once

#include <map>
#include <set>
#include <span>
#include <vector>

#include "node/base/cluster/metadata.h"
#include "node/base/runtime.h"
#include "node/features/pubsub/relay.h"
#include "node/features/pubsub/tracking.h"

namespace kvorum::node {

// When the keys of a partition last changed. Keys share slots, so it may report a later time.
class ChangeHistory {
 public:
  // Any key may have changed up to the end of that entry.
  explicit ChangeHistory(Index begin) : floor_(end_of_entry(begin)) {}

  void add(ByteView key, LogPosition logged_at);
  void add_flush(Index index) { floor_ = std::max(floor_, end_of_entry(index)); }
  LogPosition last_change(ByteView key) const;
  std::size_t memory_bytes() const { return slots_.size() * sizeof(LogPosition); }

 private:
  static constexpr std::size_t kSlots = 1024;

  LogPosition floor_;
  std::vector<LogPosition> slots_;  // empty until the first change
};

class RemoteTracking final : public ReplyGate, public KeyObserver {
 public:
  struct Deps {
    Runtime& runtime;
    ClientMemory& memory;
    const Partitions& partitions;
    const Metadata& metadata;
    const GroupDirectory& groups;
    Relay& relay;
    Tracking& tracking;
  };

  explicit RemoteTracking(const Deps& deps);

  // Starts or ends the relays, according to the clients. Returns whether this node wants them.
  bool update();
  // Whether the relays have begun, or are overdue. If not, the connection is woken later.
  bool await_relays(ConnId conn);
  // After the reply to a forwarded request with tracked reads.
  void on_read(const Session& session, const Request& request);
  void on_disconnect(ConnId conn) { positions_.erase(conn); }
  // The caller invalidates all keys.
  void forget_dropped();
  void tick();

  // ReplyGate
  bool admits(Session& session, std::span<const ReplyPosition> positions) override;

  // KeyObserver. A divided command forwards its local parts too, so their replies can be late.
  bool observes(PartitionId partition) const override { return local_.contains(partition); }
  void on_key_changed(PartitionId partition, ByteView key) override;
  void on_flush(PartitionId partition) override { local_.erase(partition); }
  void on_state_replaced(PartitionId partition) override { local_.erase(partition); }

 private:
  struct ChangeRelay {
    Index position;  // all changes up to here have been received
    ChangeHistory history;
    Instant confirmed_at;
    bool is_used = false;  // clients may have cached keys of it
  };
  using Relays = std::map<PartitionId, ChangeRelay>;

  // Null if this node does not serve the partition itself.
  const Partition* replica_of(PartitionId id) const;
  ChangeRelay* relay_of(PartitionId id);
  std::vector<PartitionId> missing_relays() const;
  void receive(const RelayRecord& record);
  Relays::iterator drop(Relays::iterator relay);
  void track(const Session& session, const ReplyPosition& position, ByteView key);
  void wake_waiters();

  Deps deps_;
  std::optional<Instant> wanted_since_;
  Instant checked_at_;  // for missing relays
  Relays relays_;
  std::map<PartitionId, ChangeHistory> local_;
  std::map<ConnId, std::vector<ReplyPosition>> positions_;  // of the reply that is being written
  std::set<ConnId> waiters_;
  Charge charge_;
};

}  // namespace kvorum::node
