#include "node/auth/user_directory.h"

#include <utility>

#include "access/intersect.h"
#include "base/check.h"
#include "model/keyspace.h"
#include "model/meta.h"
#include "node/auth/password_reset.h"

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

UserDirectory::UserDirectory(const access::Catalog& catalog, NodeId self, Bytes password)
    : catalog_(catalog), setting_{self, std::move(password)} {}

Result<void> UserDirectory::restore(const store::Store& store, const kv::Machine& meta,
                                    bool joined) {
  auto reset = read_password_reset(store);
  if (!reset) {
    return tl::unexpected(reset.error());
  }
  reset_ = std::move(*reset);
  known_ = joined;
  setting_.joining = !joined;
  read_applied(meta);
  durable_version_ = applied_->version;
  const auto extent = store.log(kMetaPartition);
  if (!extent) {
    return tl::unexpected(extent.error());
  }
  for (auto from = meta.applied().next(); from <= extent->last;) {
    const auto entries = store.read_log(kMetaPartition, from, extent->last, kUserScanBytes);
    if (!entries) {
      return tl::unexpected(entries.error());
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
  password_update_.reset();
  if (const auto stored = meta.get(kUsersRowKey)) {
    auto users = access::decode_users(catalog_, *stored);
    applied_ = std::make_shared<const access::Users>(users ? std::move(*users)
                                                           : locked_out_users(catalog_));
    return;
  }
  applied_ = std::make_shared<const access::Users>(users_for(password_record_));
  const auto password = ClusterPassword::decode(password_record_);
  if (!password) {
    return;
  }
  auto next = password->with(setting_);
  const auto table = decode_keyspaces(meta.get(kKeyspacesRowKey).value_or(Bytes()));
  for (const auto node : table ? table->members.removed : std::vector<NodeId>()) {
    next = next.with({node, {}, true});  // its file must not keep an old password in force
  }
  if (next != *password) {
    password_update_ = next.encode();
  }
}

access::Users UserDirectory::users_for(ByteView password_record) const {
  const auto password = ClusterPassword::decode(password_record);
  return password ? access::first_users(catalog_, password->required_at(setting_))
                  : locked_out_users(catalog_);
}

void UserDirectory::enforce() {
  enforced_ = unresolved_ ? std::make_shared<const access::Users>(
                                access::intersect(*applied_, unresolved_->allowed))
                          : applied_;
  if (has_reset()) {
    enforced_ =
        std::make_shared<const access::Users>(with_password_reset(catalog_, *enforced_, reset_));
  }
}

bool UserDirectory::overrides_file() const {
  if (applied_->version != 0) {
    return false;
  }
  const auto password = ClusterPassword::decode(password_record_);
  return password && password->required_at(setting_) != setting_.hash;
}

bool UserDirectory::on_checkpoint(Index durable) {
  return durable >= users_written_.index() &&
         std::exchange(durable_version_, applied_->version) != applied_->version;
}

void UserDirectory::propose_reset(Outbox& outbox) {
  if (outbox.done() == 0) {
    // Once this no-op is applied, so are the changes that the node missed while it was down.
    return outbox.push(Command(), ConnId());
  }
  rules_before_reset_ = default_rules(*applied_);
  auto users = with_password_reset(catalog_, *applied_, reset_);
  ++users.version;
  const auto before = encode(*applied_);
  const auto after = encode(users);
  Command command;
  command.op = Op::kCas;
  command.flags = applied_->version == 0 ? kExpectAbsent : 0;
  command.args = {kUsersRowKey, before, after};
  outbox.push(command, ConnId());
}

void UserDirectory::propose_password_update(Outbox& outbox) const {
  if (!known_ || !password_update_) {
    return;
  }
  Command command;
  command.op = Op::kCas;
  command.flags = password_record_.empty() ? kExpectAbsent : 0;
  command.args = {kPasswordKey, password_record_, *password_update_};
  outbox.push(command, ConnId());
}

}  // namespace kvorum::node
