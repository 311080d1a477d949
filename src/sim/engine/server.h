// A simulated machine: a node with its disk, its clock and its clients' connections. Its turns take
// time, so that what arrives meanwhile is one batch, as in net/.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <variant>
#include <vector>

#include "model/keyspaces/partitions.h"
#include "node/base/memory_archive.h"
#include "node/base/cluster/identity.h"
#include "node/node.h"
#include "sim/engine/clock.h"
#include "sim/engine/disk.h"
#include "sim/engine/events.h"
#include "sim/engine/options.h"
#include "sim/engine/trace.h"
#include "wire/heartbeats.h"
#include "wire/peer.h"
#include "wire/resp.h"
#include "wire/resp_writer.h"
#include "wire/route.h"

namespace kvorum::sim {

using node::ConnId;

// Null unless the partition's keyspace is placed.
const Keyspace* placed_keyspace(const KeyspaceTable& table, PartitionId id);

// Who a server tells what happens.
class ServerHost {
 public:
  virtual ~ServerHost() = default;
  // A turn's effects, before any of them leaves the node.
  virtual void on_turn(NodeId node, const node::Output& out) = 0;
  // By the newest keyspace table. Empty if `main` is leaderless.
  virtual PartitionRange main_partitions() const { return {PartitionId(1), 1}; }
  // Whether each frame needs a packet of its own, with its route.
  virtual bool is_slow(NodeId /*from*/, NodeId /*to*/) const { return false; }
  virtual void send(NodeId from, NodeId to, Bytes frames, wire::Route route) = 0;
  virtual void reset(NodeId from, NodeId to) = 0;  // garbage came in on that connection
  virtual void reply(ConnId conn, Bytes bytes) = 0;
  virtual void hang_up(ConnId conn) = 0;                    // the server closes, or died
  virtual void exited(NodeId node, bool disk_damaged) = 0;  // by itself: a fatal error, or a stop
};

class Server final : private node::Connections {
 public:
  Server(NodeId id, const Options& options, EventQueue& events, Trace& trace, ServerHost& host);
  ~Server() override;
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;

  // A spare machine is not, until it is admitted; nor is one that was removed from the cluster.
  bool in_service() const { return in_service_; }
  void admit(MemberList list);
  void retire() { in_service_ = false; }

  void start();
  // With `power` the machine's end, which its clients are not told of; else the process's.
  void crash(bool power);
  void stop();                        // hands over what it leads, then exits
  void wipe();                        // of a server that is down: an empty disk
  // Replaces the disk of a server that is down.
  void use_copy(std::unique_ptr<SimStore> copy);
  bool runs_on_copy() const { return runs_on_copy_; }  // until it takes a new incarnation
  const node::MemoryArchive& archive() const { return archive_; }
  store::Store& store_for_restore();  // of one that has never run
  // Of one that is down: it comes up with an empty disk, until its own one is there again.
  void unmount();
  void mount();
  // Of one that is down: an empty disk, and a configuration that names no other node, or all.
  void list_alone(bool alone);
  bool lists_alone() const { return lists_alone_; }
  // A start, a read or, after so many, a write finds it.
  void damage(Damage part, std::uint64_t writes) { store_->damage(part, writes); }
  void fail_next_write() { store_->fail_next_write(true); }
  void fill_disk(std::optional<std::uint64_t> room) { store_->fill(room); }
  void heal_disk() {
    store_->fail_next_write(false);
    store_->fill({});
  }
  void slow_disk(std::int64_t factor);
  void stall_disk(bool on);  // until its next start
  void freeze(bool on);      // SIGSTOP: no turns, while its clocks run on
  void slow(std::int64_t factor) { factor_ = factor; }
  // Group 0's entries reach it this much later than other messages.
  void delay_table(Duration delay) { table_delay_ = delay; }
  Clock& clock() { return clock_; }
  void set_clock_rate(std::uint32_t percent);                        // until its next start
  void observe(node::Observer& observer) { observer_ = &observer; }  // from the next start on

  const Options& options() const { return options_; }
  NodeId id() const { return id_; }
  bool running() const { return node_ != nullptr; }
  bool frozen() const { return frozen_; }
  bool stopping() const { return stopping_; }
  Instant stopping_since() const;
  // How often its end may have lost unsynced writes: by a power failure, or a failed write.
  std::uint64_t power_failures() const { return power_failures_; }
  bool wiped() const { return lost_ != nullptr; }
  Instant wiped_at() const { return wiped_at_; }  // the last time; the minimum if never
  Incarnation incarnation() const { return incarnation_; }
  const ShortScans& short_scans() const { return short_scans_; }
  bool damaged() const { return store_->damaged(); }
  // Over all its starts, counted as INFO counts them.
  std::uint64_t messages_sent() const { return messages_sent_; }
  std::uint64_t disk_syncs() const { return disk_syncs_; }
  std::size_t unwritten_log_bytes() const { return disk_->unwritten_log_bytes(); }
  const node::Node& node() const { return *node_; }
  const SimStore& store() const { return *store_; }
  // Before wipe() or unmount(); null: there was none.
  const SimStore* lost_store() const { return shelved_ ? shelved_.get() : lost_.get(); }
  // As this node has applied them.
  KeyspaceTable table() const;
  Placement placement(PartitionId id) const;
  PeerHello hello() const;
  // Its handshakes then offer only kOldestVersion.
  void run_last_release(bool is_on) { runs_last_release_ = is_on; }
  // Shows it the handshake of the peer. False: it objects.
  bool meet(const Server& peer);

  void connected(NodeId peer, Bytes hello);
  void disconnected(NodeId peer);
  void link_state(NodeId peer, const LinkState& state);
  void moving(NodeId peer, Instant since);
  bool is_late();
  void packet(NodeId from, Bytes frames);
  void connect(ConnId conn, node::Door door = node::Door::kLogin);
  void request(ConnId conn, Bytes bytes);
  void disconnect(ConnId conn);
  // What the requests and replies of a connection with an account occupy.
  std::size_t transient_bytes(ConnId conn) const;
  // For its own clients, and for those whose commands other nodes forward to it.
  std::size_t client_bytes();

 private:
  struct PeerUp {
    NodeId peer;
    Bytes hello;
  };
  struct PeerDown {
    NodeId peer;
  };
  struct Packet {
    NodeId from;
    Bytes frames;
  };
  struct LateAppend {
    NodeId from;
    raft::Message message;
  };
  struct Connect {
    ConnId conn;
    node::Door door;
  };
  struct Room {
    ConnId conn;
  };
  struct Request {
    ConnId conn;
    Bytes bytes;
  };
  struct Disconnect {
    ConnId conn;
  };
  using Input = std::variant<PeerUp, PeerDown, Packet, LateAppend, Connect, Room, Request,
                             Disconnect, node::DiskDone>;

  // One for each purpose, so that more draws for one leave the others alone.
  struct Chances {
    Chances(std::uint64_t seed, NodeId id);
    Prng incarnations, boots, disks, fetches, ingests, crashes, turns;
  };

  struct Conn {
    Bytes out;
    wire::RespWriter writer{out};
    wire::RequestParser parser;
    bool closing = false;
    bool awaits_room = false;
    node::AccountPtr account;  // only on the Cluster port, or with forwarding
  };

  // node::Connections
  ReplyWriter& reply(ConnId conn) override;
  ReplyWriter* push(ConnId conn, std::size_t elements) override;
  void set_protocol(ConnId conn, int version) override;
  void close_after_replies(ConnId conn) override;
  void pause(bool on) override { hold_clients_ = on; }
  bool has_more_input(ConnId conn) override;
  bool has_room(ConnId conn) override;
  node::AccountPtr open_account(ConnId conn) override;

  Result<std::unique_ptr<node::Node>> open_node(const node::Options& options);
  void take(Input input);
  void schedule(Instant when);
  void turn();
  void defer_some(std::vector<Input>& inputs);
  void feed(Input& input, Now now);
  void feed_packet(NodeId from, ByteView frames, Now now);
  void feed_message(NodeId from, const wire::PeerMessage& sent, Now now);
  void feed_request(ConnId conn, ByteView bytes, Now now);
  void count_output();
  // A frame has been added to outgoing_.
  void on_frame(NodeId to, wire::Route route);
  void send_raft_messages();
  void send_messages();
  void reset_links();
  void flush();
  void close(ConnId conn);
  void exit(bool disk_damaged);

  NodeId id_;
  const Options& options_;
  EventQueue& events_;
  Trace& trace_;
  ServerHost& host_;
  Chances chances_;
  ShortScans short_scans_{options_, events_, id_};
  Clock clock_;
  std::unique_ptr<SimStore> store_;
  std::unique_ptr<SimStore> lost_;
  Instant wiped_at_ = Instant::min();
  std::unique_ptr<SimStore> shelved_;
  Incarnation shelved_incarnation_;
  bool is_copy_new_ = false;
  bool runs_on_copy_ = false;
  node::MemoryArchive archive_;
  bool lists_alone_ = false;
  bool in_service_;
  bool runs_last_release_;
  bool removed_ = false;
  MemberList joined_;  // what it was admitted with, and starts from with an empty disk
  std::unique_ptr<SimDisk> disk_;
  std::unique_ptr<SimDisk> fetcher_;  // on the same store
  std::unique_ptr<SimDisk> ingester_;
  std::unique_ptr<node::Node> node_;
  node::Observer* observer_ = nullptr;
  node::Output out_;
  std::uint64_t messages_sent_ = 0;
  std::uint64_t disk_syncs_ = 0;
  std::uint64_t power_failures_ = 0;
  std::vector<Input> inbox_;
  std::vector<Request> held_;  // of clients that are not read from
  std::map<ConnId, std::unique_ptr<Conn>> conns_;
  std::vector<ConnId> touched_;
  std::map<NodeId, Bytes> outgoing_;
  std::map<NodeId, wire::HeartbeatBatch> heartbeats_;
  Incarnation incarnation_;
  bool frozen_ = false;
  bool thawed_ = false;  // since its last turn, so much has piled up
  bool stopping_ = false;
  bool hold_clients_ = false;
  std::int64_t factor_ = 1;
  std::int64_t disk_factor_ = 1;
  Duration table_delay_{};
  Instant scheduled_ = Instant::max();  // the turn that will happen; others that ring are stale
  Instant busy_until_{};
  Instant wake_at_ = Instant::max();  // true time
  Instant stop_at_ = Instant::max();
  std::uint64_t epoch_ = 0;  // of the process
};

}  // namespace kvorum::sim
