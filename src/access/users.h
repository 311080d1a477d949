// All users of a cluster, as a row of its metadata holds them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>

#include "access/rules.h"

namespace kvorum::access {

inline constexpr ByteView kDefaultUser = "default";  // whom a connection begins as

struct Users {
  static constexpr std::size_t kMostBytes = std::size_t{1} << 20;  // of the row

  std::uint64_t version = 0;  // 0: nobody has changed them yet, and there is no row
  std::map<Bytes, User, std::less<>> all;

  const User* find(ByteView name) const;
  // Null: no such user, another password, or one that is off. It takes as long for all of these.
  const User* log_in(ByteView name, ByteView password) const;
  const User* log_in_hashed(ByteView name, ByteView hash) const;
  // The same, but also a user that is off.
  const User* find_by_password(ByteView name, ByteView hash) const;
};

// The user `default` alone, who may do everything. `password`: as hash_password() gives it; empty:
// none is asked for.
Users first_users(const Catalog& catalog, ByteView password);

Bytes encode(const Users& users);
std::optional<Users> decode_users(const Catalog& catalog, ByteView row);

}  // namespace kvorum::access
