#include "node/base/auth/implicit_user.h"

#include <fmt/format.h>

#include "base/mutant.h"
#include "base/shown_text.h"
#include "node/base/auth/protected_mode.h"

namespace kvorum::node {
namespace {

bool is_closed_by_protected_mode(Door door, const Options& options) {
  return door == Door::kNetwork && options.password_needs.clients;
}

}  // namespace

const access::User* implicit_user(Door door, const access::Users& users, const Options& options) {
  if (!takes_passwords(door) && !options.plain_user.empty()) {
    const auto* const named = users.find(options.plain_user);
    return named != nullptr && named->on && !is_closed_by_protected_mode(door, options) ? named
                                                                                        : nullptr;
  }
  const auto* const user = users.find(access::kDefaultUser);
  if (door == Door::kLocal && KVORUM_MUTANT(kPlainPortIgnoresPassword)) {
    return user;
  }
  return is_open(*user) && (door != Door::kNetwork || users.version == 0) ? user : nullptr;
}

Error no_implicit_user(Door door, const access::Users& users, const Options& options) {
  if (takes_passwords(door)) {
    return {ErrorCode::kNoAuth, {}};
  }
  if (is_closed_by_protected_mode(door, options)) {
    return {ErrorCode::kNoAuth,
            "this protocol has no authentication: in protected mode it is served only with "
            "--plain-user, on a loopback address or with client certificates"};
  }
  if (options.plain_user.empty()) {
    return {ErrorCode::kNoAuth,
            "this protocol has no authentication: on a secured cluster it is served only if the "
            "server's --plain-user names its user"};
  }
  return {ErrorCode::kNoAuth,
          fmt::format("the user '{}' that --plain-user names {}", printable(options.plain_user),
                      users.find(options.plain_user) == nullptr ? "does not exist" : "is off")};
}

}  // namespace kvorum::node
