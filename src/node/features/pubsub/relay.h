// Pub/sub between nodes. Each node announces its subscriber counts to all others, and sends each
// message to the nodes that have a subscriber for it.
//
// A peer whose link is down, or that acknowledges nothing, is *unreachable*: nobody waits for it,
// and nothing is kept for it. When it returns it gets all counts again, and learns whether it has
// missed a message.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <utility>

#include "model/cluster/query.h"
#include "node/base/cluster/membership.h"
#include "node/base/output.h"
#include "node/base/resources/memory_plan.h"
#include "node/base/runtime.h"
#include "node/features/pubsub/batch_stream.h"
#include "node/features/pubsub/relay_format.h"
#include "node/features/pubsub/subscriptions.h"

namespace kvorum::node {

class Relay {
 public:
  // A peer with more unacknowledged bytes gets no changes. It notices the gap, and invalidates its
  // clients' caches. Beyond backlog_limit() it is treated as unreachable.
  static constexpr std::size_t kMaxChangeBacklogBytes = BatchSender::kWindowBytes / 2;

  using Counts = TopicTable<std::uint64_t>;
  using Ticket = std::uint64_t;
  // Whether this node has delivered the messages in that partition's log up to that index.
  using HasDelivered = std::function<bool(PartitionId, Index)>;
  struct Sent {
    std::uint64_t subscribers = 0;
    bool queued = false;  // for at least one peer
  };

  Relay(Runtime& runtime, const Membership& membership, Subscriptions& local,
        HasDelivered has_delivered);

  // While it returns true, the subscribers are disconnected rather than awaited at a barrier.
  void set_stuck_check(std::function<bool()> are_logs_stuck) {
    are_logs_stuck_ = std::move(are_logs_stuck);
  }

  Sent publish(const Publication& message);
  // Peers deliver this message from their own logs. Later messages must not overtake it.
  void on_logged(const Publication& message, PartitionId partition, Index index);
  // Asks the peers to acknowledge once they have delivered those messages.
  void send_barriers();
  void set_tracking(TrackingDemand tracking);
  // For the records of RelayedLogs.
  void send_logged(const RelayRecord& record);
  void on_logged_record(std::function<void(const RelayRecord&)> callback) {
    on_logged_record_ = std::move(callback);
  }
  // For ChangeSource: sends the record to the peers that want changes and that `selects` accepts.
  void send_changes(const RelayRecord& record, const std::function<bool(NodeId)>& selects);
  // Whether a reachable peer wanted changes at the last drain(), or has asked for them since.
  bool has_change_receivers() const { return has_change_receivers_; }
  // Called when a peer asks for changes.
  void on_change_receiver(std::function<void()> callback) {
    on_change_receiver_ = std::move(callback);
  }
  void on_changes(std::function<void(const RelayRecord&)> callback) {
    on_changes_ = std::move(callback);
  }
  // Whether a peer may have a subscriber for it.
  bool is_wanted(const Publication& message) const;

  // The ticket is settled, and the connection woken, when the reachable peers have acknowledged
  // everything that is queued now, except progress reports and changes.
  Ticket wait(ConnId conn) { return wait(conn, ticket_); }
  // The same in two steps.
  Ticket ticket() const { return ticket_; }
  Ticket wait(ConnId conn, Ticket ticket);
  bool is_settled(Ticket ticket) const;
  bool is_congested() const;
  // Whether a reachable peer has subscribers or tracking clients.
  bool has_listeners() const;
  // Whether those peers have acknowledged everything.
  bool is_flushed() const;
  // Rises when this node gives up on a peer, or a peer on this node. The messages that arrived
  // shortly before may have been delayed for any length of time.
  std::uint64_t incidents() const { return incidents_; }

  bool has_subscribers() const;
  // Of the subscriptions that the peers have announced.
  std::size_t memory_bytes() const;
  // What the peers had not acknowledged at the last drain().
  std::size_t backlog_bytes() const { return backlog_bytes_; }
  // Calls visit(counts) for each reachable peer.
  template <class Visit>
  void each_reachable(Visit visit) const {
    for (const auto& [node, peer] : peers_) {
      if (peer.reachable) {
        visit(peer.counts);
      }
    }
  }
  // Calls visit(node) for each peer that has subscribers or tracking clients.
  template <class Visit>
  void each_listener(Visit visit) const {
    for (const auto& [node, peer] : peers_) {
      if (peer.listens()) {
        visit(node);
      }
    }
  }
  static std::uint64_t count(const Counts& counts, const Publication& message);

  void on_members();
  void on_link(NodeId node, bool up);
  void on_message(const Query& query, const RelayFrame& frame);
  void tick();
  // Delivers what has arrived, and wakes the connections whose tickets are settled.
  void process();
  void drain(Output& out);

 private:
  struct Peer {
    BatchSender sender;
    bool reachable = true;  // also at start, so that the first clients wait for the links
    std::uint64_t losses = 0;
    bool skipped = false;      // a message was not sent, since no subscriber there was known
    bool unannounced = false;  // a subscription was confirmed without this peer
    std::uint64_t late_announcement = 0;    // the batch that made up for that
    std::map<PartitionId, Index> barriers;  // not sent yet

    BatchReceiver receiver;
    std::uint64_t process = 0;
    std::uint64_t previous_process = 0;
    std::uint64_t seen_losses = 0;
    bool owes_ack = false;
    bool has_counts = false;  // until then it gets every message
    Counts counts;
    TrackingDemand tracking = TrackingDemand::kNone;

    bool listens() const { return tracking != TrackingDemand::kNone || !counts.empty(); }
    bool wants_changes() const { return reachable && tracking == TrackingDemand::kChanges; }
  };

  // Whether the peer may not know of a subscription that was confirmed without it.
  static bool awaits_announcement(const Peer& peer) {
    return peer.unannounced || peer.sender.first() <= peer.late_announcement;
  }
  BatchSender::Batch& append(Peer& peer, const RelayRecord& record);
  void announce(TopicKind kind, ByteView name, std::size_t subscribers, bool added);
  void send_ordered(Peer& peer, const RelayRecord& record);
  void send_barriers(Peer& peer);
  Sent send_message(const RelayRecord& record);
  void give_up(Peer& peer);
  void resume(Peer& peer);
  RelayRecord tracking_record() const;
  void on_tracking(Peer& peer, std::uint64_t demand);
  // Changes do not depend on the order of messages, so nothing holds them back.
  void consume_changes(ByteView records);
  // Returns the records that wait at a barrier, or for a late announcement.
  ByteView consume(Peer& peer, ByteView records);

  Runtime& runtime_;
  const Membership& membership_;
  Subscriptions& local_;
  HasDelivered has_delivered_;
  std::function<bool()> are_logs_stuck_ = [] { return false; };
  std::function<void(const RelayRecord&)> on_logged_record_;
  std::function<void()> on_change_receiver_;
  std::function<void(const RelayRecord&)> on_changes_;
  std::map<NodeId, Peer> peers_;
  TrackingDemand tracking_ = TrackingDemand::kNone;
  bool has_change_receivers_ = false;
  bool has_published_ = false;
  std::uint64_t incidents_ = 0;
  std::size_t backlog_bytes_ = 0;
  const std::size_t max_backlog_bytes_ = backlog_limit(runtime_.options().memory_budget);
  Ticket ticket_ = 1;                              // of this iteration
  std::deque<std::pair<Ticket, ConnId>> waiters_;  // by ticket
};

}  // namespace kvorum::node
