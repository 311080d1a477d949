// `requirepass`: the cluster's record of it, and what a node's setting does to the cluster.
// Passwords are hashes throughout, and an empty one means none.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "access/users.h"
#include "base/bytes.h"
#include "base/error.h"
#include "store/store.h"

namespace kvorum::node {

// The value of kPasswordKey: the last configured password that took effect. It is also the password
// of `default` while no users are stored. An absent key is an empty value. Nothing: it is damaged.
std::optional<Bytes> decode_cluster_password(ByteView value);
Bytes encode_cluster_password(ByteView hash);

// Whether the record has this password, as its current or an earlier one.
bool has_seen_password(ByteView value, ByteView hash);
// The record with a new current password. It keeps a limited number of earlier ones.
Bytes next_cluster_password(ByteView value, ByteView hash);

// The setting with which a data directory was last used.
Result<std::optional<Bytes>> read_password_setting(const store::Store& store);
store::Operation put_password_setting(ByteView hash);

// A setting is pending from a start with a new value until the cluster has applied or declined it.
// The cluster declines only a password that it has seen. One that it has never seen applies, except
// if it may be an old one that the cluster does not remember: the node then stops instead.
class PasswordSetting {
 public:
  explicit PasswordSetting(Bytes hash) : hash_(std::move(hash)) {}
  Result<void> open(const store::Store& store);

  const Bytes& hash() const { return hash_; }
  bool is_pending() const { return is_pending_; }
  bool is_in_force(const access::User& user) const;
  // Whether it must replace the passwords of `default`. `record` is the value of kPasswordKey.
  bool replaces(const access::User& user, ByteView record) const;
  // Whether the node must stop.
  bool conflicts(const access::User& user, ByteView record) const;
  access::Users applied_to(access::Users users) const;

  // Any later change of the user ends the replacement, so that it is not undone.
  void on_proposed(const access::User& user) { proposed_over_ = user.passwords; }
  void settle() { is_pending_ = false; }
  // Records that the directory is new, so that a restart does not turn a conflict into an edit.
  void persist(store::Batch& batch);

 private:
  bool was_current(const access::User& user, ByteView record) const;
  bool may_be_outdated(const access::User& user, ByteView record) const;

  Bytes hash_;
  std::optional<Bytes> previous_;  // nothing: the directory is empty, or of 0.8.0 or earlier
  bool is_pending_ = false;
  bool is_first_ = false;  // of a new directory
  bool is_mark_due_ = false;
  bool predates_history_ = false;  // 0.9.0 stored previous_, and kept no earlier passwords
  std::optional<std::vector<Bytes>> proposed_over_;
};

}  // namespace kvorum::node
