// kvorum server --join: the first start asks the cluster to add this node, and later ones go
// by the members that the data directory has stored.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "app/common/admin/admin.h"
#include "app/common/config/config.h"
#include "app/server/protection.h"
#include "store/store.h"

namespace kvorum::app {

struct JoinFlags {
  std::string target = {};  // HOST:PORT of any member; empty: no --join
  std::string host = {};    // where the others reach this node
  std::optional<std::uint16_t> port = {};
  bool retries = true;  // for a while, if the cluster is busy
};

// The cluster.toml that `self` gives a node that joins through it.
std::string shared_config(ClusterConfig config, const NodeConfig& self);

// What the cluster gives a node that it admits.
struct Admission {
  MemberList members;
  std::vector<Bytes> peer_passwords;

  Result<void> save(store::Store& store) const;
};

class Joiner {
 public:
  // `node` is 0 if the cluster is to choose it, and `bind` empty if it is not given.
  Joiner(JoinFlags flags, NodeId node, std::string data, std::string bind, Environment environment);

  // The settings of `path`, of the data directory or of the cluster, in this order of preference.
  Result<ClusterConfig> load_settings(const std::string& path);
  // Its id may be 0 until open().
  Result<NodeConfig> describe_self(const ClusterConfig& config) const;
  // Opens the data directory as that of a member, and gives `self` its id.
  Result<std::unique_ptr<store::Store>> open(const ClusterConfig& config, NodeConfig& self,
                                             const BindAddresses& bind);
  // Only asks the cluster for a place, and gives `self` its id. The caller saves the result.
  Result<Admission> admit(const ClusterConfig& config, NodeConfig& self, const BindAddresses& bind);

 private:
  Result<ClusterConfig> fetch_settings();
  Result<void> check_same_cluster(const store::Store& store, const ClusterConfig& config) const;
  // As the member list in the data directory has it.
  std::optional<std::string> stored_host(const ClusterConfig& config) const;
  Result<void> check_settings(const ClusterConfig& config);
  Result<void> check_members_reachable(const ClusterConfig& config);
  Result<void> check_reachable(const NodeConfig& self, const std::string& bind_peers);
  Result<void> check_can_join(const ClusterConfig& config, const NodeConfig& self,
                              const BindAddresses& bind);
  Result<std::vector<Bytes>> fetch_peer_passwords(const ClusterConfig& config);
  Result<void> check_version();
  Result<void> check_protected(const ClusterConfig& config, const BindAddresses& bind);
  Result<Admission> request_admission(const ClusterConfig& config, NodeConfig& self);
  Result<void> join(store::Store& store, const ClusterConfig& config, NodeConfig& self);
  std::string settings_path() const { return data_ + "/cluster.toml"; }

  JoinFlags flags_;
  NodeId node_;
  std::string data_;
  std::string bind_;
  Environment environment_;
  Result<client::Endpoint> target_;
  Admin admin_;
  bool has_own_settings_ = false;         // from --config
  std::optional<ClusterConfig> fetched_;  // from the cluster, to be saved
};

}  // namespace kvorum::app
