// `requirepass` as cluster state: a key of group 0 in which each node reports the setting of its
// configuration file. It applies until the first ACL change.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "base/bytes.h"
#include "base/ids.h"
#include "model/meta.h"

namespace kvorum::node {

// A node's `requirepass`. Passwords are hashes throughout; empty means none.
struct PasswordSetting {
  NodeId node;
  Bytes hash;
  bool joining = false;  // the node started without the cluster's state
};

class ClusterPassword {
 public:
  // An absent key is an empty value. Returns nothing if the value is malformed.
  static std::optional<ClusterPassword> decode(ByteView value);
  Bytes encode() const;

  // The state after a node has reported its setting. The cluster keeps its password while any file
  // has it, and a joining node never removes it.
  ClusterPassword with(const PasswordSetting& setting) const;

  // The password that the node asks of its clients. An edited file takes effect on its own node at
  // once, so that a rolling restart can change the password. A node uses the cluster's password if
  // its file has none, or already had a different one when it joined.
  Bytes required_at(const PasswordSetting& setting) const;

  // For a cluster of other nodes, which have reported nothing yet.
  ClusterPassword without_nodes() const {
    auto kept = *this;
    kept.files_.clear();
    return kept;
  }

  friend bool operator==(const ClusterPassword&, const ClusterPassword&) = default;

 private:
  struct File {
    Bytes hash;
    bool ignored = false;

    friend bool operator==(const File&, const File&) = default;
  };

  Bytes hash_;
  std::map<NodeId, File> files_;  // only those with a password
};

}  // namespace kvorum::node
