#include "node/auth/user_store.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "model/command.h"
#include "model/entry.h"
#include "model/keyspace.h"
#include "model/meta.h"
#include "node/auth/password_reset.h"
#include "node/options.h"
#include "node/version.h"

namespace kvorum::node {
namespace {

constexpr ByteView kOpenToNetwork =
    "anyone who can reach this node over the network can read and change all data: set a password "
    "(ACL SETUSER default >PASSWORD)";
constexpr ByteView kOpenPeerPort =
    "the peer port accepts unauthenticated connections from the network, which bypass all "
    "passwords: set peer_secret or tls, without tls_required = false";
constexpr ByteView kFileOverridden =
    "requirepass in this node's configuration is missing or differs from the cluster's: clients "
    "need the cluster's password";

}  // namespace

Result<void> UserStore::open(const store::Store& store) {
  auto restored = directory_.restore(store, meta_.machine(), has_joined());
  enforced_ = directory_.enforced();
  reset_on_disk_ = directory_.has_reset();
  return restored;
}

std::shared_ptr<const access::Users> UserStore::refresh() {
  const bool overrode_file = directory_.overrides_file();
  if (!directory_.refresh(meta_.machine(), has_joined())) {
    return nullptr;
  }
  meta_.request_checkpoint();
  if (directory_.overrides_file() && !overrode_file) {
    runtime_.log(LogLevel::kWarn, std::string(kFileOverridden));
  }
  return std::exchange(enforced_, directory_.enforced());
}

bool UserStore::synchronize() {
  if (directory_.password_update() && metadata_.is_formed() && !meta_.has_proposals()) {
    directory_.propose_password_update(meta_.outbox());
  }
  if (directory_.has_reset() && directory_.is_known() && !meta_.has_proposals()) {
    directory_.propose_reset(meta_.outbox());
  }
  return directory_.on_checkpoint(meta_.durable_applied());
}

void UserStore::persist(store::Batch& batch) {
  if (reset_on_disk_ && !directory_.has_reset() &&
      directory_.durable_version() == directory_.applied().version) {
    reset_on_disk_ = false;
    batch.operations.push_back(put_password_reset({}));
    batch.sync = true;
    runtime_.log(LogLevel::kWarn, "the password of the user 'default' was reset on all nodes");
  }
}

bool UserStore::is_open_to_network() const {
  const auto* user = enforced_->find(access::kDefaultUser);
  return runtime_.options().on_network && user->on && user->without_password;
}

std::vector<ByteView> UserStore::security_warnings() const {
  std::vector<ByteView> warnings;
  if (is_open_to_network()) {
    warnings.push_back(kOpenToNetwork);
  }
  if (runtime_.options().open_peer_port) {
    warnings.push_back(kOpenPeerPort);
  }
  if (directory_.overrides_file()) {
    warnings.push_back(kFileOverridden);
  }
  return warnings;
}

bool UserStore::has_joined() const {
  constexpr std::uint64_t kBootsChecked = 16;
  const auto& applied = meta_.machine();
  const auto disk = encode(runtime_.options().incarnation);
  bool admitted = bootstrap_.may_vote() || applied.get(member_row_key(runtime_.self())) == disk ||
                  applied.get(disk_row_key(runtime_.self())) == disk;
  for (std::uint64_t ago = 0; !admitted && ago < std::min(runtime_.options().boot, kBootsChecked);
       ++ago) {
    admitted = applied.next_of(client_of(runtime_.self(), runtime_.options().incarnation,
                                         runtime_.options().boot - ago)) > 1;
  }
  return admitted && (metadata_.is_formed() || applied.version_of(kKeyspacesRowKey) != Version());
}

}  // namespace kvorum::node
