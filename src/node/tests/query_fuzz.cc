// Any bytes as the queries of peers (test_query_input.h), at the nodes of a running cluster.
//
// Inputs share a cluster, because it takes long to start. Node 1 leads groups 0 and 1.
#include <fmt/format.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/check.h"
#include "model/cluster/peer_command.h"
#include "node/control/members/messages.h"
#include "node/tests/test_cluster.h"
#include "node/tests/test_query_input.h"

namespace kvorum::node {
namespace {

class QueryFuzzer {
 public:
  void run(ByteView input) {
    const auto queries = parse_fuzzed_queries(input);
    if (queries.empty()) {
      return;
    }
    if (inputs_left_ == 0) {
      start_cluster();
    }
    --inputs_left_;
    const auto first = queries.front().query.to.value();
    const auto clients = connect_clients(first);
    for (const auto& [query, pause] : queries) {
      deliver(query);
      cluster_->run_for(pause);
    }
    cluster_->run_for(inputs_left_ == 0 ? 2s : 5ms);
    if (auto& node = cluster_->node(first); node.node != nullptr) {
      for (const auto client : clients) {
        node.node->disconnect(client);
      }
      node.connections->replies.clear();
    }
  }

 private:
  // What earlier inputs leave behind can keep later ones from their handlers.
  static constexpr int kInputsPerCluster = 200;

  static void configure(Options& options) {
    options.databases = 1;
    options.redis_cluster_port = static_cast<std::uint16_t>(7000 + options.self.value());
    for (std::uint32_t id = 1; id <= kQueryFuzzNodes; ++id) {
      options.addresses[NodeId(id)] = {fmt::format("h{}", id), 1, 2};
    }
  }

  // Partition 1 is in `main`, 2 to 14 are leaderless, and 15 is placed.
  void start_cluster() {
    inputs_left_ = kInputsPerCluster;
    cluster_.emplace(kQueryFuzzNodes, 1, configure).wait_leader();
    for (const auto* line :
         {"KV.KEYSPACE CREATE loose leaderless partitions=1 n=4", "KV.KEYSPACE CREATE wide",
          "KV.KEYSPACE ALTER wide replicas=3",
          "CONFIG SET maxmemory 100mb maxmemory-policy allkeys-lru", "KV.LEAD", "SET k v"}) {
      std::string reply;
      const auto succeeds = [&] { return (reply = cluster_->ask(1, line)) == "OK"; };
      CHECK(cluster_->run_until(succeeds), "{}: {}", line, reply);
    }
    cluster_->ask(1, "RPUSH list a b");
    cluster_->ask(1, "XGROUP CREATE stream group 0 MKSTREAM");
    const auto writer = cluster_->connect(1);
    for (const auto* line : {"SELECT loose", "SET k v", "SELECT wide", "SET k v"}) {
      cluster_->send(1, writer, words(line));
    }
    cluster_->run_for(500ms);
  }

  // Several handlers do little unless a client of the node waits for their message.
  std::vector<ConnId> connect_clients(std::uint32_t id) {
    const std::vector<std::vector<std::string>> pipelines = {
        {"SUBSCRIBE news", "PSUBSCRIBE n*"},
        {"MONITOR"},
        {"BLPOP empty 0"},
        {"HELLO 3", "SELECT wide", "CLIENT TRACKING ON", "GET k"}};
    std::vector<ConnId> clients;
    for (const auto& pipeline : pipelines) {
      clients.push_back(cluster_->connect(id));
      for (const auto& line : pipeline) {
        cluster_->send(id, clients.back(), words(line));
      }
    }
    cluster_->run_for(2ms);
    return clients;
  }

  void deliver(const Query& query) {
    auto& receiver = cluster_->node(query.to.value());
    if (receiver.node == nullptr) {
      return;
    }
    // A recovery overrides Raft, which is safe only if the other nodes are lost.
    if (const auto message = decode_message<MembersMessage>(query.command);
        message && message->type == MembersMessage::Type::kPrepare) {
      inputs_left_ = 0;
      for (std::uint32_t id = 1; id <= kQueryFuzzNodes; ++id) {
        if (id != query.to.value() && cluster_->node(id).node != nullptr) {
          cluster_->crash(id);
        }
      }
    }
    receiver.node->step(query, cluster_->now());
  }

  std::optional<TestCluster> cluster_;
  int inputs_left_ = 0;
};

}  // namespace
}  // namespace kvorum::node

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  static kvorum::node::QueryFuzzer fuzzer;  // tidy: allow pure, because the inputs share it
  fuzzer.run({reinterpret_cast<const char*>(data), size});
  return 0;
}
