#include "node/base/auth/cluster_password.h"

#include <algorithm>
#include <cstdint>
#include <ranges>
#include <utility>

#include "base/codec.h"
#include "base/mutant.h"
#include "model/cluster/meta.h"

namespace kvorum::node {
namespace {

constexpr ByteView kPasswordSettingRecord = "requirepass";
constexpr ByteView kFirstPasswordSettingRecord = "requirepass-first";
constexpr std::size_t kMaxEarlierPasswords = 16;
// Follows the hash in a setting's record, unless 0.9.0 wrote that. 0.9.0 ignores it.
constexpr char kKeepsHistory = 1;

// Newest first. Each earlier one is between a node id and a flag, which are 0 unless 0.8.0 or an
// older release has recorded that node's setting.
std::vector<Bytes> seen_passwords(ByteView value) {
  Reader reader(value);
  std::vector<Bytes> seen;
  const auto take = [&] {
    const Bytes hash(reader.bytes());
    if (reader.ok() && !hash.empty() && !std::ranges::contains(seen, hash)) {
      seen.push_back(hash);
    }
  };
  take();
  while (reader.ok() && !reader.done()) {
    reader.take(sizeof(NodeId::rep));
    take();
    reader.take(1);
  }
  return seen;
}

bool has_password(const access::User& user, ByteView hash) {
  return std::ranges::count(user.passwords, hash) > 0;
}

}  // namespace

std::optional<Bytes> decode_cluster_password(ByteView value) {
  Reader reader(value);
  const Bytes hash(value.empty() ? ByteView() : reader.bytes());
  return reader.ok() ? std::optional(hash) : std::nullopt;
}

Bytes encode_cluster_password(ByteView hash) {
  Bytes value;
  put_bytes(value, hash);
  return value;
}

bool has_seen_password(ByteView value, ByteView hash) {
  return std::ranges::contains(seen_passwords(value), hash);
}

Bytes next_cluster_password(ByteView value, ByteView hash) {
  auto earlier = seen_passwords(value);
  std::erase(earlier, hash);
  auto next = encode_cluster_password(hash);
  for (const auto& password : earlier | std::views::take(kMaxEarlierPasswords)) {
    put_fixed(next, NodeId().value());
    put_bytes(next, password);
    put_fixed(next, std::uint8_t{0});
  }
  return next;
}

Result<std::optional<Bytes>> read_password_setting(const store::Store& store) {
  return store.record(kPasswordSettingRecord).transform([](const std::optional<Bytes>& stored) {
    return stored ? decode_cluster_password(*stored) : std::nullopt;
  });
}

store::Operation put_password_setting(ByteView hash) {
  return store::PutRecord{Bytes(kPasswordSettingRecord),
                          encode_cluster_password(hash) + kKeepsHistory};
}

// Removing the setting is no edit, so a later value replaces the one before the removal.
Result<void> PasswordSetting::open(const store::Store& store) {
  const auto stored = store.record(kPasswordSettingRecord);
  if (!stored) {
    return std::unexpected(stored.error());
  }
  previous_ = stored->and_then(decode_cluster_password);
  predates_history_ = previous_ && *stored == encode_cluster_password(*previous_);
  is_pending_ = !previous_ || (!hash_.empty() && hash_ != *previous_);
  if (previous_ || hash_.empty()) {
    return {};
  }
  return store.record(kFirstPasswordSettingRecord).and_then([&](const std::optional<Bytes>& mark) {
    return store.log(kMetaPartition).transform([&](const store::LogExtent& log) {
      is_mark_due_ = !mark && log.last == Index();
      is_first_ = mark || is_mark_due_;
    });
  });
}

void PasswordSetting::persist(store::Batch& batch) {
  if (std::exchange(is_mark_due_, false)) {
    batch.operations.emplace_back(store::PutRecord{Bytes(kFirstPasswordSettingRecord), "1"});
  }
}

bool PasswordSetting::is_in_force(const access::User& user) const {
  return has_password(user, hash_);
}

bool PasswordSetting::was_current(const access::User& user, ByteView record) const {
  return previous_ && (*previous_ == decode_cluster_password(record).value_or(Bytes()) ||
                       has_password(user, *previous_));
}

// If the record has the previous setting, it also has all passwords since then.
bool PasswordSetting::may_be_outdated(const access::User& user, ByteView record) const {
  return is_first_ || (predates_history_ && previous_ && !was_current(user, record) &&
                       !has_seen_password(record, *previous_));
}

bool PasswordSetting::replaces(const access::User& user, ByteView record) const {
  if (!is_pending_ || hash_.empty() || user.passwords == std::vector{hash_} ||
      (proposed_over_ && *proposed_over_ != user.passwords)) {
    return false;
  }
  if (!may_be_outdated(user, record) && !is_in_force(user) && !has_seen_password(record, hash_) &&
      !KVORUM_MUTANT(kUnseenPasswordIgnored)) {
    return true;
  }
  const auto recorded = decode_cluster_password(record).value_or(Bytes());
  return user.passwords.empty() || (was_current(user, record) && hash_ != recorded);
}

bool PasswordSetting::conflicts(const access::User& user, ByteView record) const {
  return is_pending_ && may_be_outdated(user, record) && !proposed_over_ &&
         !user.passwords.empty() && !is_in_force(user) && !has_seen_password(record, hash_) &&
         !KVORUM_MUTANT(kFirstPasswordIgnored);
}

access::Users PasswordSetting::applied_to(access::Users users) const {
  auto& user = users.all.at(Bytes(access::kDefaultUser));
  user.without_password = false;
  user.passwords = {hash_};
  return users;
}

}  // namespace kvorum::node
