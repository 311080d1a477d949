// One client connection: its settings, what it has seen, and its queue of requests.
#pragma once

#include <boost/container/deque.hpp>
#include <boost/container/flat_map.hpp>
#include <optional>
#include <string>
#include <vector>

#include "access/rules.h"
#include "dynamo/records/version.h"
#include "dynamo/requests/token.h"
#include "model/cluster/meta.h"
#include "model/levels/level.h"
#include "node/base/options.h"
#include "node/base/session/connections.h"
#include "node/base/session/job_history.h"
#include "node/base/session/lane_outlet.h"
#include "node/base/session/open_keys.h"
#include "node/base/session/pubsub_state.h"
#include "node/base/session/request.h"
#include "node/base/session/transaction.h"
#include "node/base/session/write_history.h"

namespace kvorum::node {

struct Usage;

// A message that answers no request. It is encoded once for all of its receivers.
struct PushMessage {
  std::size_t elements = 0;
  SharedBytes recorded;  // by kv::ReplyRecorder
};

struct Session {
  // Maintained by auth/.
  struct Login {
    const access::User* user = nullptr;  // null until it has logged in
    bool may_do_all = false;
    Bytes rights;                 // the user's permissions, encoded for the first script
    Usage* usage = nullptr;       // of the user
    Usage* host_usage = nullptr;  // of the address, if that has limits
    bool limited = false;         // each command counts against a quota
    bool crowded = false;         // not logged in because `default` has too many connections
    bool has_proved = false;      // has sent the user's password
    Bytes unverified_password;    // hash; accepted before the node knew the cluster's users
  };
  // Maintained by leaderless/.
  struct LeaderlessState {
    dynamo::Context context;         // belongs to the last receipt
    std::uint64_t context_key = 0;   // the hash of its key, if it has only one
    std::vector<NodeId> waited_for;  // other nodes that the last `session` read asked
    dynamo::Token token;             // what the session has seen
    OpenKeys open;
  };
  // What CLIENT sets and reports, besides the name.
  struct Client {
    std::string library_name;
    std::string library_version;
    const CommandSpec* last_command = nullptr;
    Instant last_active;
    bool replies_off = false;
    bool no_touch = false;
    bool import_source = false;  // it may use keyspaces that are being imported
    bool monitors = false;
    bool follows_redirects = false;  // CLIENT CAPA
    bool reads_replicas = false;     // READONLY, on the Cluster port
  };
  // Push messages that wait for the end of a long reply.
  struct HeldPushes {
    std::vector<PushMessage> messages;
    Charge charge;
  };
  struct Charges {
    Charge fixed;
    Charge names;
    Charge first_request;  // its Request::held_bytes()
    Charge lane_replies;   // that its lanes hold for it
  };
  // After a MOVING notification (connection_state.h).
  enum class Move : std::uint8_t { kNone, kNotified, kRefusing };
  // A client that has hung up cannot react to a timeout, so its later commands do not run.
  enum class Sender : std::uint8_t { kConnected, kHungUp, kTimedOut, kAbandoned };
  static constexpr std::size_t kQueueBlockSize = 16;
  using Queue = boost::container::deque<
      Pending, PoolAllocator<Pending>,
      boost::container::deque_options_t<boost::container::block_size<kQueueBlockSize>>>;

  explicit Session(BlockPool& pool) : queue(PoolAllocator<Pending>(pool)) {}

  // Sets its position.
  void see(PartitionId partition, Index index) {
    if (partition != seen_partition) [[unlikely]] {
      leave_partition();
    }
    seen_partition = partition;
    seen_index = index;
  }
  // Any of them may have been used last, so the next sequential read needs a ReadIndex round.
  void see_several_partitions() { see(kMetaPartition, Index(1)); }
  // Only a `prefix` read of the partition may be older than this.
  Index lower_bound(PartitionId partition) const {
    if (partition == seen_partition) [[likely]] {
      return seen_index;
    }
    const auto found = other_bounds.find(partition);
    return found != other_bounds.end() ? found->second : Index();
  }
  // Its position stays in the same partition.
  void raise_bound(PartitionId partition, Index index);
  void leave_partition();
  // Keeps a blocking command's wait out of timeouts, the slow log and the latency statistics.
  void discount_wait(Instant now) {
    for (auto& pending : queue) {
      pending.arrived = now;
    }
  }
  // Its first request is about to end with a timeout.
  void note_timeout() { sender = sender == Sender::kHungUp ? Sender::kTimedOut : sender; }

  ConnId id;
  AccountPtr account;
  Charges charges;
  std::string address;
  Door door = Door::kLogin;
  Instant since;
  std::string name;
  Client client;
  Login login;
  int protocol = 2;
  PubSubState pubsub;
  KeyspaceId keyspace;
  std::optional<Level> read_level;  // not set: the policies decide
  std::optional<Level> write_level;

  // No later sequential read may be older than this.
  PartitionId seen_partition;
  Index seen_index;
  boost::container::flat_map<PartitionId, Index> other_bounds;  // see lower_bound()
  Receipt receipt;  // of the last request that was no KV.* query
  WriteHistory writes;
  LeaderlessState leaderless;
  Transaction transaction;
  JobHistory jobs;

  Queue queue;
  std::size_t started = 0;                // requests at the front of the queue
  std::optional<PartitionId> started_in;  // their ordered partition, if they share one
  // A read of this partition saw a write that came after the reads behind it had started.
  std::optional<PartitionId> saw_newer_in;
  std::size_t up_to_write = 0;  // none of the started requests behind these is an ordered write
  bool only_reads = false;      // all started requests are ordered reads
  std::size_t settings = 0;     // queued requests with Pending::setting
  // Size of the replies to started writes and to the reads ahead of them. These are written when
  // the write is applied, whether or not the client reads.
  std::size_t owed = 0;
  // Timeouts count from here at the earliest: waiting for the client to read, behind a request
  // with its own timeout, or behind one that finished in time is not held against a request.
  Instant stalled = Instant::min();
  Instant timed_out_at = Instant::min();  // its last request that did
  bool ends = false;                      // the connection closes once the queue is empty
  bool has_filters = false;  // it has one of the next two, or a request has had a Pending::filter
  bool has_popped = false;   // its last blocking command was forwarded, and returned an element
  Move move = Move::kNone;
  Sender sender = Sender::kConnected;
  std::unique_ptr<PortFilter> port_filter;
  LaneOutlet* lane = nullptr;      // set if the session is a lane
  HostedOutlet* hosted = nullptr;  // the same, if it was forwarded to this node
  Duration blocked_before{};       // how long a redirected blocking command has waited
  HeldPushes pushes;
  std::uint64_t audit_number = 0;  // assigned by audit/; back to 0 when a new session begins
};

inline bool is_listening(const Session& session) {
  return !session.queue.empty() && session.queue.front().request->is_listening();
}
inline bool is_blocked(const Session& session) {
  return !session.queue.empty() && session.queue.front().request->is_blocked();
}

// Whether the lane's command was admitted by an earlier host, so that no limit refuses it now.
inline bool resumes_wait(const Session& lane) {
  const auto* const origin = lane.hosted != nullptr ? lane.hosted->wait_origin() : nullptr;
  return origin != nullptr && origin->is_resumed();
}

// The field `flags` of CLIENT LIST.
std::string client_flags(const Session& session);
// The session's line in CLIENT LIST.
std::string client_line(const Session& session, Connections& connections, Instant now);
// A name must fit between the fields of that line.
Result<void> check_client_name(ByteView name);
// Sets the session's name, or its library's name or version, if client memory has room for it.
Result<void> set_client_name(Session& session, std::string& field, ByteView value);

}  // namespace kvorum::node
