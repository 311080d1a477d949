// `requirepass`: the cluster's record of it, and what a node's setting does to the cluster.
// Passwords are hashes throughout, and an empty one means none.
#pragma once

#include <optional>
#include <string>

#include "access/users.h"
#include "base/bytes.h"
#include "base/error.h"
#include "store/store.h"

namespace kvorum::node {

// The value of kPasswordKey: the last configured password that took effect. It is also the password
// of `default` while no users are stored. An absent key is an empty value. Nothing: it is damaged.
std::optional<Bytes> decode_cluster_password(ByteView value);
Bytes encode_cluster_password(ByteView hash);

// The setting with which a data directory was last used.
store::Operation put_password_setting(ByteView hash);

// A setting is pending from a start with a new value until the cluster has applied or declined it.
class PasswordSetting {
 public:
  explicit PasswordSetting(Bytes hash) : hash_(std::move(hash)) {}
  Result<void> open(const store::Store& store);

  const Bytes& hash() const { return hash_; }
  bool is_pending() const { return is_pending_; }
  bool is_in_force(const access::User& user) const;
  // Whether it must replace the passwords of `default`. `recorded` is the cluster's record.
  bool replaces(const access::User& user, ByteView recorded) const;
  access::Users applied_to(access::Users users) const;

  // Any later change of the user ends the replacement, so that it is not undone.
  void on_proposed(const access::User& user) { proposed_over_ = user.passwords; }
  void settle() { is_pending_ = false; }

 private:
  Bytes hash_;
  std::optional<Bytes> previous_;  // nothing: the directory is empty, or of 0.8.0 or earlier
  bool is_pending_ = false;
  std::optional<std::vector<Bytes>> proposed_over_;
};

}  // namespace kvorum::node
