// One replica's brain: client commands in, replies and peer messages out. It orders writes through
// raft/, serves reads from kv/, keeps each connection's order, and forwards to leaders. No socket,
// clock or thread: net/ moves its bytes, sim/ its simulated ones. One thread calls it.
//
// The idea in four sentences. Every node answers its own clients from its own applied state; a
// leader only orders. A write is encoded once into the node's outbox and goes as part of a numbered
// run to the leader, who makes one entry of a turn's runs. When the node applies an entry that
// holds its own run, it answers each write, and each read that waits around it, at exactly that
// point of the order. A read without such a write waits for a confirmed read index, or, at weaker
// levels, for nothing.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/time.h"
#include "dynamo/message.h"
#include "model/cluster/forward.h"
#include "model/cluster/link_state.h"
#include "model/cluster/query.h"
#include "model/levels/level.h"
#include "model/reply.h"
#include "node/base/disk.h"
#include "node/base/options.h"
#include "node/base/output.h"
#include "node/base/session/connections.h"
#include "raft/message.h"

namespace kvorum::dynamo {
class Core;
}
namespace kvorum::kv {
class Machine;
}
namespace kvorum::raft {
class Raft;
}
namespace kvorum::store {
class Store;
}

namespace kvorum::node {

class Node {
 public:
  // Reads the store (identity is checked by the caller, node/base/cluster/identity.h) and rebuilds
  // every partition.
  static Result<std::unique_ptr<Node>> open(const Options& options, const store::Store& store,
                                            Connections& connections, Now now);
  virtual ~Node() = default;

  // Clients. `args` and their bytes are borrowed during the call. disconnect() may still reply.
  virtual void connect(ConnId conn, ByteView address, Door door, Now now) = 0;
  virtual void disconnect(ConnId conn) = 0;
  // The client sends nothing beyond what has arrived, and may be gone. Requests may still follow.
  virtual void hang_up(ConnId) {}
  // Whether its only request is in the middle of a long reply.
  virtual bool is_streaming(ConnId) const { return false; }
  // Whether the connection is in a blocking command. Then the end of its input is a disconnect.
  virtual bool is_blocking(ConnId) const { return false; }
  virtual bool is_authenticated(ConnId) const { return true; }
  // Whether its address may have another connection.
  virtual bool may_connect(ByteView address) const = 0;
  virtual void request(ConnId conn, std::span<const ByteView> args, Now now) = 0;
  virtual void room(ConnId conn, Now now) = 0;  // has_room() said no, and would say yes now
  // A request that the parser refused: its error takes its place in the connection's order.
  virtual void reject(ConnId conn, const Error& error, bool close, Now now) = 0;

  // Peers. A link is the outgoing one; what arrives on incoming ones comes through step().
  virtual Incarnation replica() const = 0;  // who makes this node's dots
  // For the handshake: adds what the node knows; and why it must not talk with who greets so, as
  // the log says it. Empty: it may.
  virtual void greet(PeerHello& hello) const = 0;
  virtual std::string objection(const PeerHello& peer) const = 0;
  // Every handshake, before objection(): it may bring a newer member list, or a new address.
  virtual void meet(const PeerHello&) {}
  // Instead, if the cluster id or max_value_bytes rules out a link.
  virtual void meet_stranger(const PeerHello&) {}
  // The hashes of the passwords whose keys authenticate new links, unless TLS or a secret is
  // required. An empty one allows plain text.
  virtual std::vector<Bytes> peer_passwords() const { return {Bytes()}; }
  // Those that a member may still have after it has lost its disk. It must learn that its cluster
  // exists, so it gets the handshake, but no link.
  virtual std::vector<Bytes> outdated_passwords() const { return {}; }
  // `failure` is empty if the connection was opened.
  virtual void probed(ConnId, const std::string& /*failure*/, Now) {}
  virtual void peer_up(const PeerHello& peer, Now now) = 0;
  virtual void peer_down(NodeId peer, Now now) = 0;
  // Bytes of a long message from it, or to it, move, and have since `since`. Short ones wait behind
  // them, so it may be alive and yet say nothing.
  virtual void moving(NodeId peer, Instant since, Now now) = 0;
  virtual void step(NodeId from, PartitionId partition, const raft::Message& message, Now now) = 0;
  virtual void step(const Forward& forward, Now now) = 0;
  virtual void step(dynamo::Message message, Now now) = 0;
  virtual void step(const Query& query, Now now) = 0;
  virtual void step(Answer answer, Now now) = 0;

  // KV.FAULT between nodes: another one's command, in force after the next drain(); and the answer
  // to one of our calls.
  virtual Result<void> fault(ByteView command, Now now) = 0;
  virtual void fault_answered(const FaultAnswer& answer, Now now) = 0;

  virtual void step(DiskDone done, Now now) = 0;
  virtual void tick(Now now) = 0;  // at or after Output::wake_at
  virtual void drain(Output& out, Now now) = 0;
  // Whether drain() will set Output::fatal, so that no reply may be sent any more.
  virtual bool has_failed() const { return false; }

  // SIGTERM: hands every leadership over. Done when idle() or the caller's patience ends.
  virtual void begin_shutdown(Now now) = 0;
  // How long the node may go on serving after that, while its clients move to other nodes.
  virtual Duration shutdown_delay() const { return {}; }
  virtual bool idle() const = 0;  // leads nothing (or alone) and owes no reply

  // For who watches from outside, like the simulator's invariants; null: that partition is not
  // here.
  virtual const raft::Raft* group(PartitionId partition) const = 0;
  virtual const kv::Machine* machine(PartitionId partition) const = 0;
  virtual const dynamo::Core* leaderless() const = 0;
  virtual bool uses_work_memory() const { return false; }  // a read or script holds or awaits it
  // How often a write with a large reply has waited for another one (WorkMemory::held_back).
  virtual std::uint64_t held_back_writes() const { return 0; }
  virtual bool writes(PartitionId partition) const = 0;  // some of its writes are on their way
  // Of the leader whose report of a placed partition it goes by; 0: none.
  virtual Term reported_term(PartitionId) const { return {}; }
  // Aborts if a partition has work and is not on a ready list.
  virtual void check_schedule() const {}

  virtual void add_peer_bytes(std::size_t sent) = 0;  // to other nodes, as frames, for INFO
  virtual void set_link_state(NodeId peer, const LinkState& state) = 0;
  // For a peer that is sending much: whether this node's clients wait for its event loop.
  virtual bool is_late(Now now) = 0;
};

}  // namespace kvorum::node
