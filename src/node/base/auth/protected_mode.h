// Protected mode: ports that other machines can reach need authentication.
#pragma once

#include "access/rules.h"
#include "base/error.h"
#include "node/base/options.h"

namespace kvorum::node {

inline bool is_open(const access::User& user) { return user.on && user.without_password; }

// Whether a node with these needs is protected while `user` is the user `default`.
inline bool protects(const access::User& user, const PasswordNeeds& needs) {
  return !(needs.clients && is_open(user)) && !(needs.peers && user.passwords.empty());
}

// Why a node does not start.
inline Error unprotected(const PasswordNeeds& needs) {
  return {ErrorCode::kRefused,
          fmt::format("other machines could use this node's {} without a password. Set one with "
                      "requirepass (KVORUM_REQUIREPASS), or allow that with protected_mode = false "
                      "(KVORUM_PROTECTED_MODE=false)",
                      needs.peers ? (needs.clients ? "ports" : "peer port") : "client ports")};
}

}  // namespace kvorum::node
