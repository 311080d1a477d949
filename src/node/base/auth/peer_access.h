// Decides which passwords open this node's peer port, and keeps group 0's PeerPasswords in step
// with the user `default`.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "model/reply.h"
#include "node/base/auth/peer_passwords.h"
#include "node/base/auth/user_store.h"
#include "node/base/cluster/metadata_group.h"
#include "node/base/cluster/module.h"
#include "node/base/output.h"
#include "node/base/runtime.h"

namespace kvorum::node {

class PeerAccess {
 public:
  PeerAccess(Runtime& runtime, const ClusterModule& cluster, MetadataGroup& meta,
             const UserStore& users)
      : runtime_(runtime), cluster_(cluster), meta_(meta), users_(users) {}
  // Call once the metadata is read. Fails if protected mode forbids the node to start.
  Result<void> open(const store::Store& store);

  // In the order in which to try them.
  const std::vector<Bytes>& passwords() const { return passwords_; }
  const std::vector<Bytes>& outdated() const { return outdated_; }
  // Whether other machines can connect as peers without authentication.
  bool is_open_to_network() const;
  std::vector<std::string> warnings() const;
  // KV.MEMBERS PASSWORDS
  void reply(ReplyWriter& reply) const;
  // Adds the keys and values with which a new cluster has its password from the first entry on.
  void add_first_keys(std::vector<Bytes>& pairs) const;

  // Adopts what group 0 has applied.
  void refresh();
  void synchronize();
  void drain(Output& out) { out.peer_passwords_changed = std::exchange(changed_, false); }

 private:
  // Whether group 0 is recent enough here to name a password that the other members accept.
  bool has_caught_up() const;
  std::vector<Bytes> own_passwords() const;
  std::vector<Bytes> cluster_passwords() const;
  // Protected mode keeps the previous passwords if `default` loses its own through another node.
  bool refuses_plain_text() const;
  std::optional<Bytes> next_value() const;

  Runtime& runtime_;
  const ClusterModule& cluster_;
  MetadataGroup& meta_;
  const UserStore& users_;
  std::vector<Bytes> admission_passwords_;
  Bytes value_;                          // of kPeerPasswordsKey
  std::optional<PeerPasswords> record_;  // nothing: not caught up, or damaged
  Index record_index_;                   // at which this node adopted it
  std::optional<Bytes> proposal_;
  std::vector<Bytes> passwords_;
  std::vector<Bytes> outdated_;
  bool has_pending_setting_ = false;  // at the last refresh()
  bool changed_ = false;
};

}  // namespace kvorum::node
