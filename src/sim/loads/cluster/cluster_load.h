// Clients of the Cluster port. Like the stock libraries, each divides a pipeline among the owners
// in its slot map, and resends what gets -MOVED or -CLUSTERDOWN. `pipeline_clients` send the same
// requests to the ordinary port of any one node, which must never redirect them.
//
// Every slot map is complete and gives each node one role. Every request gets its own reply, unless
// its connection closes. Each partition's history meets its levels
// (sim/loads/cluster/list_history.h). At rest, pipelines succeed and leave no memory behind, and
// the masters together have each key once.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "sim/engine/load.h"
#include "sim/loads/cluster/cluster_request.h"

namespace kvorum::sim {

class ClusterLoad final : public Load {
 public:
  explicit ClusterLoad(World& world)
      : Load(world, "", world.new_caller(kFirstClusterConn, node::Door::kCluster)) {}

  Caller* caller_of_main() { return options_.forwarding != 0 ? &ordinary_ : &caller_; }
  void start() override;
  bool idle() const override { return clients_.idle(); }
  void on_faults_end() override { stopping_ = is_placed(); }
  std::string unfinished() const override;
  void check() override;

 private:
  using Kind = ClusterRequest::Kind;

  struct Client {
    Prng random;
    bool reads_replicas = false;
    bool is_ordinary = false;
    std::map<std::string, NodeId> owners = {};  // by list
    bool needs_map = true;
    std::map<NodeId, std::uint64_t> conns = {};
    std::string once_id = {};  // empty: not opened
    std::uint64_t sequence = 0;
    int pipelines = 0;

    // The current pipeline.
    std::vector<ClusterRequest> unsent = {};
    std::map<NodeId, std::deque<ClusterRequest>> sent = {};
    Instant sent_at = {};
    int attempts = 0;
    std::string error = {};  // the last one other than a redirect
  };

  bool is_placed() const { return options_.placed != 0; }
  Caller& caller_of(const Client& client) { return client.is_ordinary ? ordinary_ : caller_; }
  bool is_finished(const Client& client) const;
  void step(Client& client);
  void open_once_id(Client& client);
  Kind any_kind(Client& client, const std::string& list, bool has_large_replies) const;
  void begin_pipeline(Client& client, std::uint64_t depth, bool has_large_replies);
  void refresh_map(Client& client);
  std::uint64_t connection(Client& client, NodeId node);
  void send(Client& client);
  void on_reply(Client& client, NodeId node, const wire::Reply& reply);
  void record(const Client& client, NodeId node, const ClusterRequest& request);
  // Returns whether to resend the request.
  bool on_error(Client& client, NodeId node, ClusterRequest& request);
  void end_attempt(Client& client);
  void disconnect(Client& client);

  // cluster_check.cc
  void check_pipeline(Client& client);
  void check_memory();
  void check_histories(NodeId node);
  wire::Reply read_list(NodeId node, std::uint32_t ordinal);
  std::string compare_map(NodeId node);
  std::string compare_masters(NodeId node);

  Caller& ordinary_ = world_.caller();
  const Loss& loss_ = world_.loss();
  std::vector<std::string> lists_;
  std::set<std::string> with_string_;  // lists whose partition has its constant string
  ClientLoop<Client> clients_{caller_, [this](const Client& client) { return is_finished(client); },
                              [this](Client& client) { step(client); }};
  std::map<std::string, std::vector<HistoryRecord>> histories_;  // by list
  std::uint64_t next_id_ = 1;
  std::uint64_t next_once_id_ = 3'000'000;
};

}  // namespace kvorum::sim
