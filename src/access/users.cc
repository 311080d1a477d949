#include "access/users.h"

#include <fmt/format.h>

#include "access/password.h"
#include "base/parse.h"

namespace kvorum::access {

const User* Users::find(ByteView name) const {
  const auto found = all.find(name);
  return found == all.end() ? nullptr : &found->second;
}

const User* Users::log_in(ByteView name, ByteView password) const {
  return log_in_hashed(name, hash_password(password));
}

const User* Users::log_in_hashed(ByteView name, ByteView hash) const {
  const auto* user = find_by_password(name, hash);
  return user != nullptr && user->on ? user : nullptr;
}

const User* Users::find_by_password(ByteView name, ByteView hash) const {
  const auto* user = find(name);
  bool fits = user != nullptr && user->without_password;
  if (user != nullptr) {
    for (const auto& known : user->passwords) {
      fits = same_secret(known, hash) || fits;
    }
  }
  return fits ? user : nullptr;
}

Users first_users(const Catalog& catalog, ByteView password) {
  User user;
  user.name = kDefaultUser;
  apply_known(catalog, "on ~* &* +@all", user);
  user.without_password = password.empty();
  if (!password.empty()) {
    user.passwords.emplace_back(password);
  }
  Users users;
  users.all.emplace(user.name, user);
  return users;
}

Bytes encode(const Users& users) {
  auto out = fmt::format("{}\n", users.version);
  for (const auto& [name, user] : users.all) {
    out += fmt::format("{} {}\n", name, to_text(user));
  }
  return out;
}

std::optional<Users> decode_users(const Catalog& catalog, ByteView row) {
  const auto next_line = [&row] {
    const auto line = row.substr(0, row.find('\n'));
    row.remove_prefix(std::min(line.size() + 1, row.size()));
    return line;
  };
  const auto version = parse_number<std::uint64_t>(next_line());
  if (!version || *version == 0) {
    return std::nullopt;
  }
  Users users;
  users.version = *version;
  while (!row.empty()) {
    const auto line = next_line();
    const auto blank = line.find(' ');
    if (blank == ByteView::npos) {
      return std::nullopt;
    }
    User user;
    user.name = line.substr(0, blank);
    apply_known(catalog, line.substr(blank + 1), user);
    users.all.emplace(user.name, user);
  }
  return users;
}

}  // namespace kvorum::access
