#include "node/base/auth/peer_access.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "base/mutant.h"
#include "model/cluster/meta.h"
#include "node/base/auth/cluster_password.h"
#include "node/base/auth/protected_mode.h"
#include "node/base/cluster/forming.h"

namespace kvorum::node {
namespace {

void append_passwords(std::vector<Bytes>& all, const std::vector<Bytes>& more) {
  all.insert(all.end(), more.begin(), more.end());
}

}  // namespace

Result<void> PeerAccess::open(const store::Store& store) {
  auto admission = read_admission_passwords(store);
  if (!admission) {
    return std::unexpected(admission.error());
  }
  admission_passwords_ = std::move(*admission);
  refresh();
  const auto& options = runtime_.options();
  const auto& needs = options.password_needs;
  const bool is_protected =
      has_caught_up() || cluster_.bootstrap.is_restored()
          ? protects(users_.directory().default_user(), needs)
          : !needs.any() || !options.password.empty() || !admission_passwords_.empty();
  return is_protected ? Result<void>() : std::unexpected(unprotected(needs));
}

bool PeerAccess::is_open_to_network() const {
  const auto& options = runtime_.options();
  return options.peers_on_network && options.peers_use_passwords &&
         std::ranges::any_of(passwords_, &Bytes::empty);
}

std::vector<std::string> PeerAccess::warnings() const {
  if (!runtime_.options().peers_use_passwords || !record_) {
    return {};
  }
  if (users_.directory().default_user().passwords.empty() && is_open_to_network()) {
    return {
        "the peer port accepts unauthenticated connections from the network, which bypass all "
        "permissions: give the user 'default' a password, or set tls or peer_secret"};
  }
  const auto awaited = record_->awaited(cluster_.membership.nodes());
  if (awaited.empty()) {
    return {};
  }
  return {fmt::format(
      "the peer port accepts {} until every member has applied the change of the password; "
      "waiting for {}. Start or remove members that are down",
      std::ranges::any_of(record_->previous, &Bytes::empty) ? "connections without a password"
                                                            : "the previous password",
      name_nodes(awaited))};
}

void PeerAccess::reply(ReplyWriter& reply) const {
  if (!record_) {
    return reply.error(users_unknown());
  }
  reply.array(passwords_.size());
  for (const auto& password : passwords_) {
    reply.bulk(password);
  }
}

void PeerAccess::add_first_keys(std::vector<Bytes>& pairs) const {
  const auto& passwords = users_.directory().default_user().passwords;
  if (passwords.empty()) {
    return;
  }
  PeerPasswords first;
  first.change_to(passwords);
  first.previous.clear();
  pairs.insert(pairs.end(), {Bytes(kPeerPasswordsKey), first.encode()});
  if (!cluster_.bootstrap.is_restored()) {
    pairs.insert(pairs.end(), {Bytes(kPasswordKey), encode_cluster_password(passwords.front())});
  }
}

void PeerAccess::refresh() {
  const bool had_record = record_.has_value();
  const auto before = std::exchange(value_, meta_.machine().get(kPeerPasswordsKey).value_or(""));
  record_ = has_caught_up() ? PeerPasswords::decode(value_) : std::nullopt;
  if (record_ && !value_.empty() && (!had_record || value_ != before)) {
    record_index_ = meta_.machine().applied();
    meta_.request_checkpoint();
  }
  proposal_ = next_value();
  has_pending_setting_ = users_.directory().setting().is_pending();
  auto passwords = record_ ? cluster_passwords() : own_passwords();
  std::set<Bytes> seen;
  std::erase_if(passwords, [&seen](const Bytes& one) { return !seen.insert(one).second; });
  std::vector<Bytes> outdated{users_.directory().recorded_password(), Bytes()};
  if (record_) {
    for (const auto& [node, setting] : record_->founder_settings) {
      outdated.push_back(setting);
    }
  }
  std::erase_if(outdated, [&](const Bytes& one) {
    return !seen.insert(one).second || (one.empty() && runtime_.options().password_needs.peers);
  });
  changed_ = std::exchange(outdated_, outdated) != outdated || changed_;
  changed_ = std::exchange(passwords_, passwords) != passwords || changed_;
}

// A node confirms only a record that its next start would find.
void PeerAccess::synchronize() {
  if (has_pending_setting_ && !users_.directory().setting().is_pending()) {
    refresh();
  }
  if (!proposal_ || meta_.has_proposals() || meta_.durable_applied() < record_index_) {
    return;
  }
  meta_.propose(compare_and_set(kPeerPasswordsKey, value_, *proposal_), ConnId());
}

bool PeerAccess::has_caught_up() const {
  return users_.directory().is_known() && !cluster_.metadata.registered().empty();
}

// The cluster may have no password, so plain text is tried too where protected mode allows it.
std::vector<Bytes> PeerAccess::own_passwords() const {
  const auto& options = runtime_.options();
  auto passwords = admission_passwords_;
  if (cluster_.bootstrap.is_restored()) {
    append_passwords(passwords, users_.directory().default_user().passwords);
  }
  if (!options.password.empty()) {
    passwords.push_back(options.password);
  }
  append_passwords(passwords, options.login_passwords);
  if (!options.password_needs.peers) {
    passwords.emplace_back();
  }
  return passwords;
}

std::vector<Bytes> PeerAccess::cluster_passwords() const {
  auto passwords = record_->current;
  if (!KVORUM_MUTANT(kDropPreviousPeerPassword)) {
    append_passwords(passwords, record_->previous);
  }
  append_passwords(passwords, users_.directory().default_user().passwords);
  // An older copy of a disk cannot tell yet whether its edited setting is the current password.
  if (const auto& setting = users_.directory().setting();
      setting.is_pending() && !setting.hash().empty()) {
    passwords.push_back(setting.hash());
  }
  if (refuses_plain_text()) {
    std::erase(passwords, Bytes());
  }
  return passwords;
}

bool PeerAccess::refuses_plain_text() const {
  return runtime_.options().password_needs.peers &&
         users_.directory().default_user().passwords.empty();
}

std::optional<Bytes> PeerAccess::next_value() const {
  const auto& directory = users_.directory();
  if (!record_ || directory.has_local_change()) {
    return std::nullopt;
  }
  auto next = *record_;
  next.change_to(directory.applied().find(access::kDefaultUser)->passwords);
  if (next == *record_ && !refuses_plain_text()) {
    next.confirm(runtime_.self());
  }
  const auto& options = runtime_.options();
  const bool may_bootstrap =
      options.members.size() == 1 || has_node(cluster_.membership.founders(), options.self);
  if (may_bootstrap && options.peers_use_passwords && !options.password.empty()) {
    next.add_founder_setting(options.self, options.password);
  }
  next.finish(cluster_.membership.nodes());
  return next == *record_ ? std::nullopt : std::optional(next.encode());
}

}  // namespace kvorum::node
