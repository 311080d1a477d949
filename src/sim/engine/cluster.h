// A simulated cluster: servers, the network between them, their clients' connections, and the
// invariants that are looked at after every turn. What its clients ask, and what goes wrong, is for
// others: a run of `kvorum sim`, or the play of a scenario.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/prng.h"
#include "model/cluster/fault.h"
#include "sim/engine/events.h"
#include "sim/engine/failure.h"
#include "sim/engine/network.h"
#include "sim/engine/options.h"
#include "sim/engine/server.h"
#include "sim/engine/trace.h"
#include "sim/invariants/timestamps.h"
#include "sim/invariants/watch.h"

namespace kvorum::sim {

inline constexpr Duration kReconnect = 5ms;
inline constexpr Duration kBackOff = 50ms;  // after an error

// A connection's number seeds its delays. Each kind of client counts from its own first number, so
// that enabling one kind does not change the delays of the others.
inline constexpr std::uint64_t kFirstFeatureConn = std::uint64_t{1} << 28;
inline constexpr std::uint64_t kFirstPubSubConn = std::uint64_t{1} << 29;
inline constexpr std::uint64_t kFirstResultConn = std::uint64_t{3} << 28;
inline constexpr std::uint64_t kFirstQueueConn = std::uint64_t{1} << 30;
inline constexpr std::uint64_t kFirstClusterConn = std::uint64_t{1} << 31;
inline constexpr std::uint64_t kFirstLeaderlessConn = std::uint64_t{1} << 32;
inline constexpr std::uint64_t kFirstExportConn = std::uint64_t{1} << 56;
inline constexpr std::uint64_t kFirstAuditConn = std::uint64_t{1} << 57;
inline constexpr std::uint64_t kFirstFeedConn = std::uint64_t{3} << 56;
inline constexpr std::uint64_t kFirstScanConn = std::uint64_t{1} << 58;
inline constexpr std::uint64_t kFirstHistoryConn = std::uint64_t{5} << 56;
inline constexpr std::uint64_t kFirstShardConn = std::uint64_t{1} << 59;
inline constexpr std::uint64_t kFirstOperatorConn = std::uint64_t{1} << 60;

// The client's end of a connection. Nothing is called after the client has disconnected.
struct ConnHandler {
  std::function<void(ByteView)> on_received;
  std::function<void()> on_closed;
  std::function<void(ByteView)> on_sent = nullptr;  // when the bytes leave the node
};

// Who looks on.
class Audience {
 public:
  virtual ~Audience() = default;
  virtual void started(const Server&) {}
  virtual void turned(const Server&) {}
  // By itself, after a stop or for what it found.
  virtual void exited(NodeId, bool /*disk_damaged*/) {}
  // It will never run again.
  virtual void retired(const Server&) {}
};

class Cluster final : private Hosts, private ServerHost {
 public:
  Cluster(const Options& options, const Trace::Sink& sink, Audience& audience);

  // Of clients. Connections are numbered by them, each number once.
  bool connect(NodeId node, std::uint64_t conn, ConnHandler handler,
               node::Door door = node::Door::kLogin);  // false: refused
  void request(std::uint64_t conn, Bytes bytes);
  void disconnect(std::uint64_t conn);
  void close_all_connections();  // notifies both ends

  // Of nodes. Those that are up already stay so, and those that are down.
  void start(NodeId node);
  void kill(NodeId node);
  void destroy(NodeId node);  // for good
  bool is_destroyed(NodeId node) const { return has_node(destroyed_, node); }
  void stop(NodeId node);  // takes its time: over when it no longer runs
  void freeze(NodeId node, bool on);
  bool running(NodeId node) const override { return servers_.at(node)->running(); }
  void fault(const FaultCommand& command);  // a rule for links, or a clock rate

  void allow_divergence(PartitionId id) { watch_.allow_divergence(id); }
  void allow_deletion(NodeId node, PartitionId id) { watch_.allow_deletion(node, id); }

  // The next event. False: none is left, or something broke.
  bool step() { return failure_ == Failure::kNone && events_.step(); }
  Instant now() const { return events_.now(); }
  void at(Instant when, EventQueue::Run run) { events_.at(when, std::move(run)); }

  // Of the newest term that somebody leads.
  std::optional<NodeId> leader(PartitionId partition) const;
  std::vector<NodeId> nodes_in_service() const;
  // The newest list that any node has applied.
  const MemberList& members() const { return table_.members; }
  const KeyspaceTable& table() const { return table_; }
  const std::vector<PartitionId>& partitions() const { return partitions_; }  // ordered ones
  PartitionRange main_partitions() const override { return main_partitions_; }
  // By that table. Null unless the partition's keyspace is placed.
  const Placement* placement(PartitionId id) const;
  PartitionId partition_of(ByteView keyspace, ByteView key) const;  // 0: no such keyspace
  bool votes(NodeId node, PartitionId id) const;
  // Why it is not at rest; empty: all nodes run, and those of a group have applied the same.
  std::string unrest() const;

  // The survivors of a lost majority are about to continue from what they have. Returns when the
  // first entry that they lack was committed, for each partition that has one.
  std::map<PartitionId, Instant> on_recovery(const KeyspaceTable& table);
  // The disks were filled from a backup with these keyspaces.
  void on_restored(const KeyspaceTable& table);

  // Something broke. The first one counts.
  void fail(Failure failure, const char* kind, const std::string& why);
  void fail_like(const Cluster& other, const std::string& prefix);  // if that has failed
  Failure failure() const { return failure_; }
  const std::string& kind() const { return kind_; }
  const std::string& why() const { return why_; }

  // For the parts of a run.
  const Options& options() const { return options_; }
  EventQueue& events() { return events_; }
  Trace& trace() { return trace_; }
  Network& network() { return network_; }
  std::map<NodeId, std::unique_ptr<Server>>& servers() { return servers_; }
  const Watch& watch() const { return watch_; }
  Timestamps& timestamps() { return timestamps_; }

 private:
  // Hosts
  bool may_talk(NodeId a, NodeId b) override {
    const bool accepts = servers_.at(b)->meet(*servers_.at(a));
    return servers_.at(a)->meet(*servers_.at(b)) && accepts;
  }
  Bytes hello(NodeId node) const override {
    Bytes frame;
    wire::encode_hello(servers_.at(node)->hello(), frame);
    return frame;
  }
  void connected(NodeId node, NodeId peer, Bytes hello) override {
    servers_.at(node)->connected(peer, std::move(hello));
  }
  void disconnected(NodeId node, NodeId peer) override { servers_.at(node)->disconnected(peer); }
  void link_state(NodeId node, NodeId peer, const LinkState& state) override {
    servers_.at(node)->link_state(peer, state);
  }
  void moving(NodeId node, NodeId peer, Instant since) override {
    servers_.at(node)->moving(peer, since);
  }
  bool is_late(NodeId node) override { return servers_.at(node)->is_late(); }
  void packet(NodeId from, NodeId to, Bytes frames) override {
    servers_.at(to)->packet(from, std::move(frames));
  }

  // ServerHost
  void on_turn(NodeId node, const node::Output& out) override;
  bool is_slow(NodeId from, NodeId to) const override { return network_.is_slow(from, to); }
  void send(NodeId from, NodeId to, Bytes frames, wire::Route route) override {
    network_.send(from, to, std::move(frames), route);
  }
  void reset(NodeId from, NodeId to) override { network_.reset(from, to); }
  void reply(ConnId conn, Bytes bytes) override;
  void hang_up(ConnId conn) override;
  void exited(NodeId node, bool disk_damaged) override;

  void learn_members(const Server& server);
  void learn_switches(const KeyspaceTable& before);
  void learn_partitions(const KeyspaceTable& table);
  std::string unrest(PartitionId id) const;

  struct Route {
    NodeId node;
    ConnHandler handler;
    Prng delays;
    Instant last_in{};  // a connection's bytes never overtake one another
    Instant last_out{};
  };

  const Options options_;
  Audience& audience_;
  EventQueue events_;
  Trace trace_;
  std::map<NodeId, std::unique_ptr<Server>> servers_;
  Network network_;
  Watch watch_;
  Timestamps timestamps_{[this](const char* invariant, const std::string& why) {
    fail(Failure::kSafety, invariant, why);
  }};
  std::vector<NodeId> destroyed_;
  std::map<std::uint64_t, Route> routes_;
  KeyspaceTable table_;
  Version table_written_;
  std::vector<PartitionId> partitions_;
  PartitionRange main_partitions_{PartitionId(1), 0};
  Failure failure_ = Failure::kNone;
  std::string kind_;
  std::string why_;
};

}  // namespace kvorum::sim
