// The users that this node enforces. Connects UserDirectory to group 0.
#pragma once

#include <memory>
#include <vector>

#include "access/users.h"
#include "commands/rights.h"
#include "node/base/auth/user_directory.h"
#include "node/base/cluster/bootstrap.h"
#include "node/base/cluster/metadata.h"
#include "node/base/cluster/metadata_group.h"
#include "node/base/runtime.h"
#include "store/store.h"

namespace kvorum::node {

class UserStore {
 public:
  UserStore(Runtime& runtime, const Metadata& metadata, MetadataGroup& meta, Bootstrap& bootstrap)
      : runtime_(runtime), metadata_(metadata), meta_(meta), bootstrap_(bootstrap) {}
  Result<void> open(const store::Store& store);

  // Sessions point into this list.
  const access::Users& current() const { return *enforced_; }
  const UserDirectory& directory() const { return directory_; }
  // Adopts what group 0 has applied. If the list changed, returns the previous one, which must
  // live until all sessions point into the new one.
  std::shared_ptr<const access::Users> refresh();
  void invalidate() { directory_.invalidate(); }
  // Proposes a password reset or a new `requirepass`. Returns whether a user change became durable.
  bool synchronize();
  // Records that group 0 has dealt with them.
  void persist(store::Batch& batch);

  bool is_open_to_network() const;
  std::vector<std::string> warnings() const;

 private:
  // Whether group 0, as applied here, has reached this data directory's admission to the cluster.
  // Until a replacement directory is registered, any write of its own marks that point.
  bool has_joined() const;
  void synchronize_setting();
  bool ignores_setting() const;

  Runtime& runtime_;
  const Metadata& metadata_;
  MetadataGroup& meta_;
  Bootstrap& bootstrap_;
  UserDirectory directory_{catalog(), runtime_.options().password,
                           runtime_.options().password_needs.clients};
  std::shared_ptr<const access::Users> enforced_;
  bool reset_on_disk_ = false;
  bool setting_due_ = false;  // settled, and not on disk yet
};

}  // namespace kvorum::node
