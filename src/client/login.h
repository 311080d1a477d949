// Who this program is to the nodes that it connects to, and whom it believes, as its environment
// says:
//   KVORUM_USER          without it `default`
//   KVORUM_PASSWORD      or the first line of the file KVORUM_PASSWORD_FILE
//   KVORUM_CACERT        PEM of the authority that signed the nodes' certificates: TLS is spoken
//   KVORUM_CERT          PEM with a certificate and its key, for nodes that ask for one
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

struct Trust {
  std::string authority;    // file; empty: the system's certificate authorities
  std::string certificate;  // file; empty: none
  // Where the files were named, for error messages.
  const char* authority_setting = "KVORUM_CACERT";
  const char* certificate_setting = "KVORUM_CERT";
};

// Nothing: plain text is spoken.
std::optional<Trust> find_trust();
// What find_trust() answers where the environment names nothing: a PEM file with all of it, as the
// nodes themselves have one.
void believe(const std::string& file);
// The same, whatever the environment names.
void believe_alone(const std::string& file);

}  // namespace kvorum::client
