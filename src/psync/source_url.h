// redis://[[user]:password@]host[:port], and rediss:// for TLS.
#pragma once

#include <optional>
#include <string_view>

#include "client/connection.h"
#include "client/login.h"

namespace kvorum::app::importer {

struct SourceServer {
  client::Endpoint endpoint;
  client::Login login;  // either part may be empty
  std::optional<client::Trust> tls;
};

inline bool is_url(std::string_view source) { return source.find("://") != std::string_view::npos; }

// `password` comes from the environment, and is used unless the URL has one after a colon. Errors
// are kConfig, and never contain a password.
Result<SourceServer> parse_source_url(std::string_view url, std::string_view password = {});

}  // namespace kvorum::app::importer
