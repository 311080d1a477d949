// Who this program is to the nodes that it connects to, and whom it believes, as its environment
// says:
//   KVORUM_USER          without it `default`
//   KVORUM_PASSWORD      or the first line of the file KVORUM_PASSWORD_FILE
//   KVORUM_CACERT        PEM of the authority that signed the nodes' certificates: TLS is spoken
//   KVORUM_CERT          PEM with a certificate and its key, for nodes that ask for one
//   KVORUM_KEY           PEM with that key, if it is in a separate file
#pragma once

#include <optional>
#include <string>

#include "base/bytes.h"
#include "base/error.h"

namespace kvorum::client {

struct Login {
  Bytes user;
  Bytes password;
};

// Nothing: no password is named, and connections begin without one. kConfig: the file can't be
// read.
Result<std::optional<Login>> find_login();
// Makes find_login() return this password of `default`, unless the environment has a login.
void default_to_password(const std::string& password);
// Makes find_login() return these instead of the environment's. An empty one changes nothing.
void override_login(const Login& login);
// The first line, without a byte-order mark or line ending. Errors begin with `variable`.
Result<Bytes> read_password_file(const std::string& variable, const std::string& path);

struct Trust {
  std::string authority;    // file; empty: the system's certificate authorities
  std::string certificate;  // file; empty: none
  // Where the files were named, for error messages.
  const char* authority_setting = "KVORUM_CACERT";
  const char* certificate_setting = "KVORUM_CERT";
  std::string key = {};  // file; empty: that of the certificate
  bool checks_host_name = true;
};

// Nothing: plain text is spoken.
std::optional<Trust> find_trust();
// Makes find_trust() return the system's certificate authorities if the environment names no CA.
void require_tls();
// Makes find_trust() return these PEM files, unless the environment names a CA.
void believe(const std::string& ca, const std::string& certificate, const std::string& key);
// The same, whatever the environment names.
void believe_alone(const std::string& ca, const std::string& certificate, const std::string& key);

}  // namespace kvorum::client
