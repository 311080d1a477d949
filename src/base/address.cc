#include "base/address.h"

#include <fmt/format.h>

namespace kvorum {

HostAndPort split_host_port(ByteView text) {
  const auto colon = text.find(':');
  if (const auto end = text.find(']'); text.starts_with('[') && end != ByteView::npos) {
    const auto rest = text.substr(end + 1);
    if (colon > end || (!rest.empty() && rest.front() != ':')) {
      return {text, std::nullopt};
    }
    return {text.substr(1, end - 1), rest.empty() ? std::nullopt : std::optional(rest.substr(1))};
  }
  if (colon == ByteView::npos || colon != text.rfind(':')) {
    return {text, std::nullopt};
  }
  return {text.substr(0, colon), text.substr(colon + 1)};
}

std::string join_host_port(ByteView host, std::uint16_t port) {
  return fmt::format("{}:{}", bracketed(host), port);
}

std::string bracketed(ByteView host) {
  return host.find(':') == ByteView::npos ? std::string(host) : fmt::format("[{}]", host);
}

std::string unbracketed(ByteView host) {
  const auto parts = split_host_port(host);
  return std::string(parts.port ? host : parts.host);
}

bool is_loopback_host(ByteView host) {
  return host == "localhost" || host == "::1" ||
         (host.starts_with("127.") && host.find_first_not_of("0123456789.") == ByteView::npos);
}

bool is_wildcard_host(ByteView host) { return host == "0.0.0.0" || host == "::"; }

const char* refused_connection_hint(ByteView host) {
  return host == "127.0.0.1" || host == "localhost"
             ? ""
             : " (the node is down, or listens only on loopback or another address: see its "
               "--bind)";
}

}  // namespace kvorum
