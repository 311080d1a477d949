#include "front/http_origin.h"

#include "base/address.h"
#include "base/ascii.h"
#include "base/parse.h"
#include "base/shown_text.h"

namespace kvorum::front {

Result<std::string> parse_origin(const std::string& typed) {
  const auto never = [&typed](const char* why) {
    return fail(ErrorCode::kConfig, "invalid origin {}: {}", quote(typed), why);
  };
  auto origin = lower(typed);
  if (origin == "*" || origin == "null") {
    return origin;
  }
  const auto mark = origin.find("://");
  if (mark == std::string::npos || mark == 0) {
    return never("it must begin with a scheme, like http://localhost:8080");
  }
  const auto scheme = origin.substr(0, mark);
  auto host = origin.substr(mark + 3);
  if (scheme == "file") {
    return never("pages loaded from files have the origin null");
  }
  if (host.ends_with('/')) {
    host.pop_back();
  }
  if (host.find_first_of("/?#") != std::string::npos) {
    return never("it must end after the host and port");
  }
  std::string port;
  if (const auto named = split_host_port(host).port) {
    const auto number = parse_number<std::uint16_t>(*named);
    if (!number || *number == 0) {
      return never("the port must be a number from 1 to 65535");
    }
    const bool usual = (scheme == "http" && *number == 80) || (scheme == "https" && *number == 443);
    port = usual ? "" : ":" + std::to_string(*number);
    host.resize(host.size() - named->size() - 1);
  }
  constexpr const char* kHost = "abcdefghijklmnopqrstuvwxyz0123456789-._~[]:";
  if (host.empty() || host.find_first_not_of(kHost) != std::string::npos) {
    return never("the host must be one name or address, in ASCII");
  }
  return scheme + "://" + host + port;
}

}  // namespace kvorum::front
