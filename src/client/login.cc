#include "client/login.h"

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <fstream>

#include "base/text_in.h"

namespace kvorum::client {
namespace {

bool tls_is_required = false;  // set before any thread starts

const char* word_of(const char* name) {
  const char* const value = std::getenv(name);
  return value == nullptr || *value == '\0' ? nullptr : value;
}

}  // namespace

Result<Bytes> read_password_file(const std::string& variable, const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  if (!file) {
    return fail(ErrorCode::kConfig, "{}: {}: {}", variable, path, std::strerror(errno));
  }
  constexpr std::size_t kMaxPasswordFileBytes = std::size_t{1} << 20;
  const auto text = read_text(file, kMaxPasswordFileBytes);
  if (!text) {
    return fail(ErrorCode::kConfig, "{}: {}: {}", variable, path, text.error().detail);
  }
  auto line = text->substr(0, text->find('\n'));
  if (line.ends_with('\r')) {
    line.pop_back();
  }
  if (line.empty()) {
    return fail(ErrorCode::kConfig, "{}: {}: its first line is empty", variable, path);
  }
  return line;
}

void default_to_password(const std::string& password) {
  if (word_of("KVORUM_USER") == nullptr && word_of("KVORUM_PASSWORD") == nullptr &&
      word_of("KVORUM_PASSWORD_FILE") == nullptr) {
    ::setenv("KVORUM_PASSWORD", password.c_str(), 1);
  }
}

void override_login(const Login& login) {
  if (!login.user.empty()) {
    ::setenv("KVORUM_USER", login.user.c_str(), 1);
  }
  if (!login.password.empty()) {
    ::setenv("KVORUM_PASSWORD", login.password.c_str(), 1);
  }
}

Result<std::optional<Login>> find_login() {
  const char* const user = word_of("KVORUM_USER");
  Login login{user == nullptr ? "default" : user, {}};
  if (const char* const password = word_of("KVORUM_PASSWORD")) {
    login.password = password;
    return login;
  }
  const char* const path = word_of("KVORUM_PASSWORD_FILE");
  if (path == nullptr) {
    return std::nullopt;
  }
  return read_password_file("KVORUM_PASSWORD_FILE", path)
      .transform(
          [&login](const Bytes& password) { return std::optional(Login{login.user, password}); });
}

std::optional<Trust> find_trust() {
  const char* const authority = word_of("KVORUM_CACERT");
  if (authority == nullptr && !tls_is_required) {
    return std::nullopt;
  }
  const char* const certificate = word_of("KVORUM_CERT");
  const char* const key = word_of("KVORUM_KEY");
  Trust trust{authority == nullptr ? "" : authority, certificate == nullptr ? "" : certificate};
  trust.key = key == nullptr ? "" : key;
  return trust;
}

void require_tls() { tls_is_required = true; }

void believe(const std::string& ca, const std::string& certificate, const std::string& key) {
  if (!find_trust()) {
    believe_alone(ca, certificate, key);
  }
}

void believe_alone(const std::string& ca, const std::string& certificate, const std::string& key) {
  ::setenv("KVORUM_CACERT", ca.c_str(), 1);
  ::setenv("KVORUM_CERT", certificate.c_str(), 1);
  ::setenv("KVORUM_KEY", key.c_str(), 1);
}

}  // namespace kvorum::client
