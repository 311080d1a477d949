// Finds the shards of a Redis Cluster from the address of one node. Any other server is one shard
// with all slots.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "importer/source/slots.h"
#include "psync/source_url.h"

namespace kvorum::app::importer {

struct Shard {
  client::Endpoint primary;
  std::vector<client::Endpoint> replicas = {};
  std::string primary_id = {};
  std::set<std::string> node_ids = {};
  bool has_failed = false;
  Slots slots = {};
  // Only the primary itself reports these.
  Slots importing = {};
  Slots migrating = {};
};

using Layout = std::vector<Shard>;

// Whether to connect to a host name that a node announces, instead of its address.
using UsesHostName = std::function<bool(const std::string& name)>;

// The reply of that server to CLUSTER NODES. Shards without slots are included.
Layout parse_cluster_nodes(ByteView text, const SourceServer& server,
                           const UsesHostName& uses_name);

// Whether the slots are divided in the same way. A failover does not change that.
bool has_same_slots(const Layout& first, const Layout& second);

// One thread may use it at a time. It remembers the nodes, so the first one may fail later.
class SourceCluster {
 public:
  explicit SourceCluster(const SourceServer& seed) : seed_(seed), nodes_{seed.endpoint} {}

  // The shards that have keys, each as its primary reports it. Fails unless they have all slots.
  Result<Layout> read_layout();
  // The present primary of a shard. Empty if the shard has left the cluster.
  Result<std::optional<SourceServer>> locate(const Shard& shard);

  // The server at that address, with the credentials of the first one.
  SourceServer server_at(const client::Endpoint& endpoint) const;
  bool is_standalone() const { return mode_ == Mode::kStandalone; }

 private:
  enum class Mode : std::uint8_t { kUnknown, kStandalone, kCluster };

  Result<Layout> ask(const client::Endpoint& node);
  Result<Layout> ask_any();
  bool uses_host_name(const std::string& name);

  SourceServer seed_;
  std::vector<client::Endpoint> nodes_;
  std::map<std::string, bool> resolvable_;  // by host name
  Mode mode_ = Mode::kUnknown;
};

}  // namespace kvorum::app::importer
