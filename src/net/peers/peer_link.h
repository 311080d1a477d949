// The connection over which this node sends to one other node. Dials, greets, sends, and dials
// again when it breaks.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/prng.h"
#include "model/cluster/forward.h"
#include "net/log_limit.h"
#include "net/loop.h"
#include "net/peers/channel.h"
#include "net/peers/dialer.h"
#include "net/peers/link_faults.h"
#include "net/peers/moving.h"
#include "net/peers/peer_credentials.h"
#include "net/peers/peer_queue.h"
#include "net/peers/shared_payloads.h"
#include "net/server.h"
#include "node/node.h"
#include "wire/peer.h"

namespace kvorum::net {

// Shows the node a handshake. Returns why the two must not talk, as both see it; empty if they may.
std::string meet(const ServerOptions& ours, node::Node& node, const PeerHello& theirs, Loop& loop);

class PeerLink {
 public:
  PeerLink(Loop& loop, const ServerOptions& options, const Peer& peer, SharedPayloads& payloads);

  NodeId node() const { return peer_.node; }
  const Address& address() const { return peer_.address; }
  // They are tried in turn. A link that is up stays.
  void set_addresses(std::vector<Address> addresses);

  // `self` makes the hello to send.
  void start(node::Node& node, std::function<PeerHello()> self);
  // For connections from now on.
  void set_credentials(std::shared_ptr<const PeerCredentials> credentials) {
    credentials_ = std::move(credentials);
  }
  // The peer was heard of: if the link waits for its next attempt, that is now.
  void nudge();
  // The node objects to the peer from now on.
  void part();
  // Dials again at once if the link has no authentication.
  void end_plain_text();
  // The peer has left the cluster: the link is never dialled again.
  void retire();

  // Queue for the end of the turn. Dropped while the link is down or its queue is full: Raft sends
  // again.
  void send(PartitionId partition, const raft::Message& message);
  void send(const Forward& forward);
  // Takes long rows out of the message.
  void send(dynamo::Message& message);
  void send(const Query& query);
  void send(const Answer& answer);
  void flush();

  // The rules of KV.FAULT from now on, of all links. Those for what comes from the peer are for its
  // sessions (net/peers/peer_port.h).
  void set_faults(const std::vector<node::FaultRule>& rules);
  LinkFaults& faults() { return faults_; }
  bool cut() const { return faults_.cut(); }
  // See wire::SendQueue. A node that stops waits for it.
  bool is_delivering() const { return out_.waiting().is_delivering(Loop::now().mono); }
  bool is_up() const { return state_ == State::kUp; }

  // Whether the peer has answered a handshake, or has been dialled in every way without an answer.
  bool was_tried() const { return incarnation_ || has_failed_; }
  // The cluster version that the peer last reported, if it cannot run with this program.
  std::optional<std::uint32_t> outdated_version() const { return outdated_version_; }

  // Whose bytes may be believed: the incarnation that the peer at our end of the link named last.
  // Empty: none yet.
  std::optional<Incarnation> incarnation() const { return incarnation_; }

 private:
  enum class State : std::uint8_t { kWaiting, kDialling, kGreeting, kUp };
  static constexpr std::size_t kReadBytes = 1024;

  void dial();
  void prove();
  void greet();
  void read();
  void on_read(std::size_t count);
  void on_answers(ByteView answers);
  void limit_unsent();
  void on_hello(const PeerHello& hello);
  void try_next_method(const std::string& why);
  void fall(const std::string& why);
  void redial_later();
  // `encode` appends a frame; false: it is too long.
  template <class Encode>
  void queue(const char* what, wire::Route route, Encode encode);
  // The same, for a frame that owns this payload.
  template <class Encode>
  void queue_in_parts(wire::Route route, SharedBytes payload, Encode encode);
  bool may_queue();
  void queue_heartbeats();
  bool sends_in_parts(const Bytes& payload) const;
  void write();
  bool waits_for_throttle();
  void tell_moving();
  void report_state();

  Loop& loop_;
  const ServerOptions& options_;
  SharedPayloads& payloads_;
  Peer peer_;  // with the address in use
  std::vector<Address> addresses_;
  std::size_t next_address_ = 0;
  bool retired_ = false;
  std::shared_ptr<const PeerCredentials> credentials_;
  node::Node* node_ = nullptr;
  std::function<PeerHello()> self_;

  State state_ = State::kWaiting;
  std::uint64_t attempt_ = 0;  // handlers of an older one do nothing
  Channel channel_;
  Dialer dialer_;
  Timer timer_;  // until the next attempt, this one's timeout, or the throttle's pause ends
  wire::FrameParser parser_{wire::kMaxHelloBytes};
  PeerQueue out_;
  wire::HeartbeatBatch heartbeats_;  // of this turn, not yet in out_
  Moving moving_;
  std::uint64_t frame_number_ = 0;  // of out_, that moving_ is about
  LinkState reported_;              // to the node
  std::size_t unsent_limit_ = 0;    // of the socket
  LinkFaults faults_;
  std::size_t method_ = 0;              // of authentication, in this attempt
  bool has_outdated_password_ = false;  // that method
  std::string first_failure_;           // of the methods that were tried before it
  bool writing_ = false;                // waiting until the socket takes more
  bool overfull_ = false;               // told once per link that messages are dropped
  bool has_failed_ = false;
  std::optional<std::uint32_t> outdated_version_;
  std::optional<Incarnation> incarnation_;

  Duration backoff_;
  Prng prng_;
  LogLimit log_limit_;
  std::array<char, kReadBytes> buffer_;
};

}  // namespace kvorum::net
