#include "node/base/auth/cluster_password.h"

#include <algorithm>

#include "base/codec.h"

namespace kvorum::node {
namespace {

constexpr ByteView kPasswordSettingRecord = "requirepass";

bool has_password(const access::User& user, ByteView hash) {
  return std::ranges::count(user.passwords, hash) > 0;
}

}  // namespace

// In the data of 0.8.0 and earlier, each node's setting follows the hash.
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

store::Operation put_password_setting(ByteView hash) {
  return store::PutRecord{Bytes(kPasswordSettingRecord), encode_cluster_password(hash)};
}

// Removing the setting is no edit, so a later value replaces the one before the removal.
Result<void> PasswordSetting::open(const store::Store& store) {
  return store.record(kPasswordSettingRecord).transform([this](const std::optional<Bytes>& stored) {
    previous_ = stored ? decode_cluster_password(*stored) : std::nullopt;
    is_pending_ = !previous_ || (!hash_.empty() && hash_ != *previous_);
  });
}

bool PasswordSetting::is_in_force(const access::User& user) const {
  return has_password(user, hash_);
}

bool PasswordSetting::replaces(const access::User& user, ByteView recorded) const {
  if (!is_pending_ || hash_.empty() || user.passwords == std::vector{hash_} ||
      (proposed_over_ && *proposed_over_ != user.passwords)) {
    return false;
  }
  const bool was_current = previous_ && (*previous_ == recorded || has_password(user, *previous_));
  return user.passwords.empty() || (was_current && hash_ != recorded);
}

access::Users PasswordSetting::applied_to(access::Users users) const {
  auto& user = users.all.at(Bytes(access::kDefaultUser));
  user.without_password = false;
  user.passwords = {hash_};
  return users;
}

}  // namespace kvorum::node
