#include "client/endpoint.h"

#include <arpa/inet.h>

#include <algorithm>

#include "base/address.h"
#include "base/ascii.h"
#include "base/parse.h"

namespace kvorum::app {

bool is_host(std::string_view text) {
  const auto is_name_character = [](char c) {
    return (c >= '0' && c <= '9') || (lower(c) >= 'a' && lower(c) <= 'z') || c == '.' || c == '-' ||
           c == '_';
  };
  if (text.find(':') != std::string_view::npos) {
    const auto percent = text.find('%');
    in6_addr ignored{};
    if (::inet_pton(AF_INET6, std::string(text.substr(0, percent)).c_str(), &ignored) != 1) {
      return false;
    }
    if (percent == std::string_view::npos) {
      return true;
    }
    text.remove_prefix(percent + 1);  // the zone remains
  }
  return !text.empty() && std::ranges::all_of(text, is_name_character);
}

Result<client::Endpoint> parse_endpoint(std::string_view text, std::uint16_t port,
                                        const std::string& flag) {
  const auto parts = split_host_port(text);
  client::Endpoint endpoint{std::string(parts.host), port};
  if (parts.port) {
    endpoint.port = parse_number<std::uint16_t>(*parts.port).value_or(0);
    if (endpoint.port == 0) {
      return fail(ErrorCode::kConfig, "{}: '{}' is not a port", flag, *parts.port);
    }
  }
  if (!is_host(endpoint.host)) {
    return fail(ErrorCode::kConfig, "{}: '{}' is not host:port", flag, text);
  }
  return endpoint;
}

}  // namespace kvorum::app
