// The password of the user `default`, for `kvorum init` and `kvorum recover`.
#pragma once

#include <string>

#include "access/password.h"
#include "base/error.h"
#include "client/login.h"

namespace kvorum::app {

// Returns the hash of the environment's password, or of a random one, which it puts in `generated`.
inline Result<std::string> choose_password(std::string& generated) {
  constexpr std::size_t kPasswordBits = 256;
  return client::find_login().transform([&](const auto& login) {
    generated = login ? "" : access::draw_secret(kPasswordBits);
    return access::hash_password(login ? login->password : generated);
  });
}

}  // namespace kvorum::app
