#include "node/base/auth/user_store.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "model/cluster/meta.h"
#include "model/command.h"
#include "model/entry.h"
#include "model/keyspaces/keyspace.h"
#include "node/base/auth/password_reset.h"
#include "node/base/auth/protected_mode.h"
#include "node/base/options.h"

namespace kvorum::node {
namespace {

constexpr ByteView kOpenToNetwork =
    "anyone who can reach this node over the network can read and change all data: set a password "
    "(ACL SETUSER default >PASSWORD)";
constexpr ByteView kClosedByProtectedMode =
    "the user 'default' has no password, so protected mode turns it off on this node: set a "
    "password (ACL SETUSER default >PASSWORD), or KVORUM_PROTECTED_MODE=false";
constexpr ByteView kSettingNotInForce =
    "requirepass in this node's configuration is not the cluster's password, which was changed "
    "elsewhere and stays: put that one in the configuration";
constexpr ByteView kSettingConflicts =
    "requirepass in this node's configuration is not the cluster's password, and a node that is "
    "new or has missed a password change cannot replace it: put the cluster's password in the "
    "configuration";

}  // namespace

Result<void> UserStore::open(const store::Store& store) {
  auto restored = directory_.restore(store, meta_.machine(), has_joined());
  enforced_ = directory_.enforced();
  reset_on_disk_ = directory_.has_reset();
  return restored;
}

std::shared_ptr<const access::Users> UserStore::refresh() {
  const bool ignored = ignores_setting();
  if (!directory_.refresh(meta_.machine(), has_joined())) {
    return nullptr;
  }
  meta_.request_checkpoint();
  if (ignores_setting() && !ignored) {
    runtime_.log(LogLevel::kWarn, std::string(kSettingNotInForce));
  }
  return std::exchange(enforced_, directory_.enforced());
}

bool UserStore::synchronize() {
  if (directory_.has_reset()) {
    if (directory_.is_known() && meta_.catch_up() && !meta_.has_proposals()) {
      directory_.propose_reset(meta_.outbox());
    }
  } else if (directory_.setting().is_pending()) {
    synchronize_setting();
  }
  return directory_.on_checkpoint(meta_.durable_applied());
}

// A restored node proposes nothing before the first entry of its cluster.
void UserStore::synchronize_setting() {
  const bool is_set = !directory_.setting().hash().empty();
  if (is_set && !(directory_.is_known() && bootstrap_.is_done() && meta_.catch_up() &&
                  !meta_.has_proposals())) {
    return;
  }
  if (directory_.setting_conflicts()) {
    return runtime_.stop(std::string(kSettingConflicts));
  }
  setting_due_ = directory_.advance_setting(meta_.outbox());
  if (setting_due_ && ignores_setting()) {
    runtime_.log(LogLevel::kWarn, std::string(kSettingNotInForce));
  }
}

bool UserStore::ignores_setting() const {
  const auto& setting = directory_.setting();
  return directory_.is_known() && !setting.is_pending() && !setting.hash().empty() &&
         !setting.is_in_force(directory_.default_user());
}

void UserStore::persist(store::Batch& batch) {
  directory_.persist(batch);
  if (std::exchange(setting_due_, false)) {
    batch.operations.push_back(put_password_setting(directory_.setting().hash()));
  }
  if (reset_on_disk_ && !directory_.has_reset() &&
      directory_.durable_version() == directory_.applied().version) {
    reset_on_disk_ = false;
    batch.operations.push_back(put_password_reset({}));
    batch.sync = true;
    runtime_.log(LogLevel::kWarn, "the password of the user 'default' was reset on all nodes");
  }
}

bool UserStore::is_open_to_network() const {
  return runtime_.options().on_network && is_open(*enforced_->find(access::kDefaultUser));
}

std::vector<std::string> UserStore::warnings() const {
  std::vector<std::string> warnings;
  if (is_open_to_network()) {
    warnings.emplace_back(kOpenToNetwork);
  }
  if (runtime_.options().password_needs.clients && directory_.is_known() &&
      is_open(directory_.default_user())) {
    warnings.emplace_back(kClosedByProtectedMode);
  }
  if (ignores_setting()) {
    warnings.emplace_back(kSettingNotInForce);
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
