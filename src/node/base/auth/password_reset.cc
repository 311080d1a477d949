#include "node/base/auth/password_reset.h"

namespace kvorum::node {
namespace {

constexpr ByteView kPasswordResetRecord = "password-reset";

}  // namespace

Result<Bytes> read_password_reset(const store::Store& store) {
  return store.record(kPasswordResetRecord).transform([](const auto& stored) {
    return stored.value_or(Bytes());
  });
}

store::Operation put_password_reset(ByteView hash) {
  return store::PutRecord{Bytes(kPasswordResetRecord), Bytes(hash)};
}

access::Users with_password_reset(const access::Catalog& catalog, access::Users users,
                                  ByteView hash) {
  users.all[Bytes(access::kDefaultUser)] =
      *access::first_users(catalog, hash).find(access::kDefaultUser);
  return users;
}

}  // namespace kvorum::node
