// The passwords of `default` from which the keys of the peer port are derived, as group 0 stores
// them (docs/internals/wire.md, Peer keys). They are hashes, and an empty one means plain text.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "base/error.h"
#include "base/ids.h"
#include "store/store.h"

namespace kvorum::node {

// A password stays in `previous` until every member has stored `current`. So any two members always
// have a password in common, however long one of them was down.
struct PeerPasswords {
  std::vector<Bytes> current{Bytes()};  // sorted, and never empty
  std::vector<Bytes> previous;          // newest first
  std::vector<NodeId> confirmed;        // have stored `current`; sorted
  // The last values of `requirepass` of each member that could bootstrap again after losing its
  // disk, oldest first.
  std::multimap<NodeId, Bytes> founder_settings;

  // An absent key is an empty value. Nothing: the value is damaged.
  static std::optional<PeerPasswords> decode(ByteView value);
  Bytes encode() const;

  // `passwords` are those of `default`.
  void change_to(std::vector<Bytes> passwords);
  void confirm(NodeId node);
  void add_founder_setting(NodeId node, const Bytes& setting);
  // Drops the passwords that no member needs.
  void finish(const std::vector<NodeId>& members);
  std::vector<NodeId> awaited(const std::vector<NodeId>& members) const;

  friend bool operator==(const PeerPasswords&, const PeerPasswords&) = default;
};

// What the cluster gave a node at its admission. The node uses it until it has caught up.
Result<std::vector<Bytes>> read_admission_passwords(const store::Store& store);
store::Operation put_admission_passwords(const std::vector<Bytes>& passwords);

}  // namespace kvorum::node
