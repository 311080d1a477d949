// A client of a simulated cluster that passes each reply to a callback.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "base/prng.h"
#include "model/history.h"
#include "sim/engine/cluster.h"
#include "wire/reply_parser.h"

namespace kvorum::sim {

// Keyspaces that Caller::record() creates on first use. All others that it creates are ordered.
inline constexpr const char* kExtraKeyspace = "extra";    // two partitions
inline constexpr const char* kNotesKeyspace = "notes";    // leaderless
inline constexpr const char* kScopedKeyspace = "scoped";  // scope=partition
inline constexpr std::uint32_t kScopedPartitions = 4;

std::vector<std::string> create_command(const std::string& keyspace);

struct Target {
  NodeId node;
  std::string keyspace = "main";
};

// Whether the reply is an error that a fault or a limit can cause.
bool is_unavailable(const wire::Reply& reply);

// The port that serves `main` throughout the run.
inline node::Door port_of_main(const Options& options) {
  return redirects_clients(options) ? node::Door::kCluster : node::Door::kLogin;
}

// Every command gets a reply: -UNKNOWN if its connection is lost or times out, -IO if it is
// refused, and -NOKEYSPACE if the node does not know the keyspace.
class Caller {
 public:
  using Args = std::vector<std::string>;
  using Done = std::function<void(const wire::Reply&)>;
  using Recorded = std::function<void(HistoryRecord, const wire::Reply&)>;

  // Waits for as long as the connection lasts, and probes it like TCP keepalive.
  static constexpr Duration kNoTimeout = Duration::max();

  explicit Caller(Cluster& cluster, std::uint64_t first_conn = kFirstFeatureConn,
                  node::Door door = node::Door::kLogin)
      : cluster_(cluster), next_conn_(first_conn), door_(door) {}

  Cluster& cluster() { return cluster_; }
  NodeId any_node(Prng& random);  // that is in service

  // 0: refused. `on_push` gets the RESP3 messages that answer no command.
  std::uint64_t open(NodeId node, Done on_push = nullptr);
  bool is_open(std::uint64_t conn) const { return connections_.contains(conn); }
  // Commands that are sent before the previous reply are pipelined.
  void send(std::uint64_t conn, const Args& args, Duration timeout, const Done& done);
  // In one packet. `done` gets each reply.
  void send_all(std::uint64_t conn, std::span<const Args> commands, Duration timeout,
                const Done& done);
  void close(std::uint64_t conn);
  // On a connection of its own. With redirects_clients(), data commands use the Cluster port.
  void call(const Target& target, const Args& args, const Done& done, Duration timeout = 1s);
  // The same, for a workload: `done` gets a record with the node, the times and the outcome.
  void record(const Target& target, const Args& args, const Recorded& done);
  bool idle() const { return connections_.empty(); }
  // Calls that succeeded on the Cluster port because of redirects_clients().
  std::uint64_t calls_at_owner() const { return calls_at_owner_; }

  // These run the simulation, so no event may call them.
  bool run_until(Duration timeout, const std::function<bool()>& done);
  void run_for(Duration duration);
  wire::Reply await(const Target& target, const Args& args);
  // Sends a pipeline on a connection of its own, and returns the last reply.
  wire::Reply await_last(NodeId node, const std::vector<Args>& commands);
  // Repeats the command while the cluster is unavailable, and fails the run if it stays so. Returns
  // -OOM and -NOKEYSPACE at once.
  wire::Reply insist(const Target& target, const Args& args);

 private:
  struct Connection {
    wire::ReplyParser parser;
    std::deque<Done> waiting;
    Done on_push;
    std::uint64_t answered = 0;
  };

  using Served = std::function<void(NodeId, const wire::Reply&)>;

  std::uint64_t open_port(NodeId node, node::Door door, Done on_push);
  void route(const Target& target, const Args& args, Duration timeout, const Served& done,
             int redirects = 0);
  void watch(std::uint64_t conn, std::uint64_t replies, Duration timeout);
  void on_received(std::uint64_t conn, ByteView bytes);
  void on_closed(std::uint64_t conn);

  Cluster& cluster_;
  std::map<std::uint64_t, Connection> connections_;
  std::uint64_t next_conn_;
  node::Door door_;
  std::uint64_t calls_at_owner_ = 0;
};

}  // namespace kvorum::sim
