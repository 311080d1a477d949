// Starting, awaiting and ending a cluster's processes; shared by the verbs of `kvorum cluster`.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "app/common/config/config.h"
#include "app/common/local_cluster/cluster_dir.h"
#include "app/common/local_cluster/process.h"
#include "client/connection.h"
#include "health/node_status.h"

namespace kvorum::app {

inline constexpr Duration kStopPatience = 20s;
inline constexpr Duration kStartPatience = 30s;

struct Member {
  NodeConfig config;
  Process process;
};

client::Endpoint endpoint_of(const NodeConfig& node);

// One line that names the first of the node's ports that somebody listens on.
std::optional<std::string> taken_port(const NodeConfig& node);

// The nodes whose processes run.
std::vector<Member> running(const ClusterDir& dir, const ClusterConfig& config);

// SIGTERM to all, then SIGKILL to those that are still there when the patience ends. Prints a line
// for each of the latter.
void stop_all(const std::vector<Member>& members);

// How far the node has loaded its data, according to its HTTP port, or to its log if it has no such
// port. Empty if it is not loading.
std::string loading_report(const ClusterDir& dir, const NodeConfig& node);

enum class Readiness : std::uint8_t { kAnswers, kServes, kServesAllKeyspaces };

// Waits until the node answers (a PING), or serves (its links are up, and it answers a read by a
// majority; a node without a vote need not), or reports all data as available. The error says why
// it does not: the process ended, a signal to us (SIGINT, SIGTERM, SIGHUP must be blocked), too
// long. A node that loads its data has time for as long as it makes progress, which a terminal
// shows.
Result<void> await(const ClusterDir& dir, const Member& member, Readiness readiness,
                   std::chrono::steady_clock::time_point deadline);

// Starts one that outlives this process, and waits until it answers. `join` is that of
// ClusterDir::start().
Result<void> start_node(const ClusterDir& dir, const NodeConfig& node, const std::string& join);
// Starts every node; stops them again if one does not come to serve.
Result<std::vector<Member>> start_all(const ClusterDir& dir, const ClusterConfig& config,
                                      Orphan orphan);

// SIGINT, SIGTERM, SIGHUP and SIGCHLD stay pending from here on, to be waited for.
void hold_signals();
// A held signal other than SIGCHLD that arrives within the time-out; 0: none.
int held_signal(Duration timeout);

// The text of the node's reply to a command that is safe to repeat. An error reply is an error.
Result<std::string> ask_node(const NodeConfig& node, const std::vector<ByteView>& request);
// KV.STATUS of the node, or why there is none.
Result<status::NodeStatus> ask_status(const NodeConfig& node);

}  // namespace kvorum::app
