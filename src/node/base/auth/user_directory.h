// Decides which user list a node enforces, from the applied state of group 0, the unapplied part of
// its log and the node's `requirepass`.
#pragma once

#include <memory>
#include <optional>

#include "access/users.h"
#include "kv/machine/machine.h"
#include "node/base/auth/cluster_password.h"
#include "node/base/outbox.h"
#include "store/store.h"

namespace kvorum::node {

// The reply to a request that depends on the users, while they are not known.
inline Error users_unknown() {
  return {
      ErrorCode::kLoading,
      "this node has not received the cluster's users yet; if that lasts, most nodes may be down "
      "or have lost their disks: run `kvorum status` against a node that has its data"};
}

class UserDirectory {
 public:
  // `password`: the hash of this node's `requirepass`, or empty.
  // `needs_password`: protected mode turns `default` off while it has none.
  UserDirectory(const access::Catalog& catalog, Bytes password, bool needs_password);

  // Call once at start. `meta` is group 0 as loaded from `store`. User changes later in the log may
  // or may not be committed, so they restrict enforced() until their outcome is known.
  // `joined`: `meta` is at least as recent as this node's admission to the cluster.
  Result<void> restore(const store::Store& store, const kv::Machine& meta, bool joined);
  // Call when `meta` has advanced. Returns true if enforced() was replaced.
  bool refresh(const kv::Machine& meta, bool joined);
  // The list may come from damaged data: the next refresh() reads it again.
  void invalidate() { users_written_ = password_written_ = Version(); }

  const std::shared_ptr<const access::Users>& enforced() const { return enforced_; }
  // The list that ACL commands show and modify.
  const access::Users& applied() const { return *applied_; }
  // If false, the cluster may have users or a password that this node has not received.
  bool is_known() const { return known_; }
  // As this node's reset or setting makes it, and before protected mode turns it off.
  const access::User& default_user() const { return default_user_; }
  // Whether this node enforces a password that group 0 does not have yet.
  bool has_local_change() const { return has_reset() || setting_replaces(*applied_); }

  // Group 0 has a synced checkpoint at this index. Returns true if durable_version() rose.
  bool on_checkpoint(Index durable);
  // A restart cannot bring back a user list older than this version.
  std::uint64_t durable_version() const { return durable_version_; }

  Bytes recorded_password() const {
    return decode_cluster_password(password_record_).value_or(Bytes());
  }
  const PasswordSetting& setting() const { return setting_; }
  bool setting_conflicts() const;
  void persist(store::Batch& batch) { setting_.persist(batch); }
  // Proposes the next step of a pending setting. Returns true if none is left.
  bool advance_setting(Outbox& outbox);

  // Whether a password reset (password_reset.h) is enforced here, and not in group 0 yet.
  bool has_reset() const { return !reset_.empty(); }
  void propose_reset(Outbox& outbox);

 private:
  struct Unresolved {
    access::Users allowed;  // by all of the changes
    Index index;            // of the last one
    Term term;
  };

  void read_applied(const kv::Machine& meta);
  void scan(const Entry& entry);
  void restrict_by(const Entry& entry, ByteView key, ByteView value);
  access::Users users_for(ByteView password_record) const;
  bool is_reset_done() const;
  bool setting_replaces(const access::Users& users) const;
  access::Users with_local_change(access::Users users) const;
  void propose_users(access::Users users, Outbox& outbox) const;
  void enforce();

  const access::Catalog& catalog_;
  PasswordSetting setting_;
  bool needs_password_;
  Bytes reset_;
  std::optional<std::string> rules_before_reset_;  // of the user default, once a reset is proposed
  bool known_ = false;
  Version users_written_;
  Version password_written_;
  Bytes password_record_;
  std::shared_ptr<const access::Users> applied_;
  std::optional<Unresolved> unresolved_;
  std::shared_ptr<const access::Users> enforced_;
  access::User default_user_;
  std::uint64_t durable_version_ = 0;
};

}  // namespace kvorum::node
