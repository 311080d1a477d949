#include "node/base/auth/user_directory.h"

#include <utility>

#include "access/intersect.h"
#include "base/check.h"
#include "model/cluster/meta.h"
#include "model/keyspaces/keyspace.h"
#include "node/base/auth/password_reset.h"
#include "node/base/cluster/metadata_group.h"

namespace kvorum::node {
namespace {

constexpr std::size_t kUserScanBytes = std::size_t{8} << 20;  // of log read at a time

std::string default_rules(const access::Users& users) {
  return to_text(*users.find(access::kDefaultUser));
}

// For a damaged record: nobody may log in until group 0 is repaired.
access::Users locked_out_users(const access::Catalog& catalog) {
  auto users = access::first_users(catalog, {});
  users.all.begin()->second.on = false;
  return users;
}

}  // namespace

UserDirectory::UserDirectory(const access::Catalog& catalog, Bytes password, bool needs_password)
    : catalog_(catalog), setting_(std::move(password)), needs_password_(needs_password) {}

Result<void> UserDirectory::restore(const store::Store& store, const kv::Machine& meta,
                                    bool joined) {
  auto reset = setting_.open(store).and_then([&] { return read_password_reset(store); });
  if (!reset) {
    return std::unexpected(reset.error());
  }
  reset_ = std::move(*reset);
  known_ = joined;
  read_applied(meta);
  durable_version_ = applied_->version;
  const auto extent = store.log(kMetaPartition);
  if (!extent) {
    return std::unexpected(extent.error());
  }
  for (auto from = meta.applied().next(); from <= extent->last;) {
    const auto entries = store.read_log(kMetaPartition, from, extent->last, kUserScanBytes);
    if (!entries) {
      return std::unexpected(entries.error());
    }
    CHECK(!entries->empty(), "the partition was opened from this log");
    for (const auto& entry : *entries) {
      scan(entry);
    }
    from = entries->back().index.next();
  }
  enforce();
  return {};
}

void UserDirectory::scan(const Entry& entry) {
  if (entry.type != EntryType::kCommands) {
    return;
  }
  Reader runs(*entry.payload);
  Command command;
  while (const auto head = decode_run_head(runs)) {
    Reader body(runs.take(head->bytes));
    while (!body.rest().empty() && decode(body, command)) {
      const auto& args = command.args;
      if (command.op == Op::kCas && args.size() == 3) {
        restrict_by(entry, args[0], args[2]);
      } else if (command.op == Op::kMSetNx) {  // bootstrap
        for (std::size_t i = 0; i + 1 < args.size(); i += 2) {
          restrict_by(entry, args[i], args[i + 1]);
        }
      }
    }
  }
}

void UserDirectory::restrict_by(const Entry& entry, ByteView key, ByteView value) {
  std::optional<access::Users> users;
  if (key == kUsersRowKey) {
    users = access::decode_users(catalog_, value);
    if (users && users->version <= applied_->version) {
      return;  // its compare-and-set will fail
    }
  } else if (key == kPasswordKey && applied_->version == 0) {
    users = users_for(value);
  }
  if (users) {
    unresolved_ = {unresolved_ ? access::intersect(unresolved_->allowed, *users) : *users,
                   entry.index, entry.term};
  }
}

bool UserDirectory::refresh(const kv::Machine& meta, bool joined) {
  // Terms never decrease along a log, so an entry cannot commit after one of a later term.
  const bool resolved = unresolved_ && (meta.applied() >= unresolved_->index ||
                                        meta.applied_term() > unresolved_->term);
  const bool written = meta.version_of(kUsersRowKey) != users_written_ ||
                       meta.version_of(kPasswordKey) != password_written_;
  if (!resolved && !written && (known_ || !joined)) {
    return false;
  }
  known_ = known_ || joined;
  if (resolved) {
    unresolved_.reset();
  }
  read_applied(meta);
  if (has_reset() && is_reset_done()) {
    reset_.clear();
  }
  enforce();
  return true;
}

// A later change of the user may be applied in the same step as the reset, and must not be undone.
bool UserDirectory::is_reset_done() const {
  const auto rules = default_rules(*applied_);
  return applied_->version != 0 &&
         (rules == default_rules(with_password_reset(catalog_, *applied_, reset_)) ||
          (rules_before_reset_ && rules != *rules_before_reset_));
}

void UserDirectory::read_applied(const kv::Machine& meta) {
  users_written_ = meta.version_of(kUsersRowKey);
  password_written_ = meta.version_of(kPasswordKey);
  password_record_ = meta.get(kPasswordKey).value_or(Bytes());
  if (const auto stored = meta.get(kUsersRowKey)) {
    auto users = access::decode_users(catalog_, *stored);
    applied_ = std::make_shared<const access::Users>(users ? std::move(*users)
                                                           : locked_out_users(catalog_));
    return;
  }
  applied_ = std::make_shared<const access::Users>(users_for(password_record_));
}

access::Users UserDirectory::users_for(ByteView password_record) const {
  const auto password = decode_cluster_password(password_record);
  return password ? access::first_users(catalog_, *password) : locked_out_users(catalog_);
}

bool UserDirectory::setting_replaces(const access::Users& users) const {
  return setting_.replaces(*users.find(access::kDefaultUser), password_record_);
}

bool UserDirectory::setting_conflicts() const {
  return setting_.conflicts(*applied_->find(access::kDefaultUser), password_record_);
}

access::Users UserDirectory::with_local_change(access::Users users) const {
  if (has_reset()) {
    return with_password_reset(catalog_, std::move(users), reset_);
  }
  return setting_replaces(users) ? setting_.applied_to(std::move(users)) : users;
}

void UserDirectory::enforce() {
  auto users = with_local_change(unresolved_ ? access::intersect(*applied_, unresolved_->allowed)
                                             : *applied_);
  auto& user = users.all.at(Bytes(access::kDefaultUser));
  default_user_ = user;
  if (user.passwords.empty()) {  // an unresolved change may have left none in common
    default_user_.passwords = applied_->find(access::kDefaultUser)->passwords;
  }
  user.on = user.on && !(needs_password_ && user.without_password);
  enforced_ = std::make_shared<const access::Users>(std::move(users));
}

bool UserDirectory::on_checkpoint(Index durable) {
  // The versions of group 0 are log positions.
  return durable >= LogPosition{users_written_.packed}.index() &&
         std::exchange(durable_version_, applied_->version) != applied_->version;
}

void UserDirectory::propose_reset(Outbox& outbox) {
  rules_before_reset_ = default_rules(*applied_);
  propose_users(with_local_change(*applied_), outbox);
}

// The record follows the users, so that an interrupted edit is repeated.
bool UserDirectory::advance_setting(Outbox& outbox) {
  const auto& user = *applied_->find(access::kDefaultUser);
  if (setting_replaces(*applied_)) {
    setting_.on_proposed(user);
    propose_users(with_local_change(*applied_), outbox);
    return false;
  }
  if (setting_.is_in_force(user) && recorded_password() != setting_.hash()) {
    const auto record = next_cluster_password(password_record_, setting_.hash());
    outbox.push(compare_and_set(kPasswordKey, password_record_, record), ConnId());
    return false;
  }
  if (durable_version_ != applied_->version) {
    return false;
  }
  setting_.settle();
  return true;
}

void UserDirectory::propose_users(access::Users users, Outbox& outbox) const {
  ++users.version;
  const auto before = applied_->version == 0 ? Bytes() : encode(*applied_);
  outbox.push(compare_and_set(kUsersRowKey, before, encode(users)), ConnId());
}

}  // namespace kvorum::node
