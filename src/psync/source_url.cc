#include "psync/source_url.h"

#include "base/ascii.h"
#include "base/percent.h"
#include "client/endpoint.h"

namespace kvorum::app::importer {
namespace {

constexpr std::uint16_t kRedisPort = 6379;

// As in redis-cli, text without a colon is the password, unless that is known already.
Result<client::Login> parse_user_info(std::string_view text, std::string_view known_password) {
  const auto colon = text.find(':');
  const auto user = percent_decode(text.substr(0, colon == std::string_view::npos ? 0 : colon));
  const auto password = percent_decode(text.substr(colon + 1));
  if (!user || !password) {
    return fail(ErrorCode::kConfig, "SOURCE: write a % in the user or password as %25");
  }
  if (colon == std::string_view::npos && !known_password.empty()) {
    return client::Login{*password, std::string(known_password)};
  }
  return client::Login{*user, password->empty() ? std::string(known_password) : *password};
}

}  // namespace

Result<SourceServer> parse_source_url(std::string_view url, std::string_view password) {
  const auto scheme = lower(url.substr(0, url.find("://")));
  if (scheme != "redis" && scheme != "rediss") {
    return fail(ErrorCode::kConfig, "SOURCE must be a file, a redis:// URL or a rediss:// URL");
  }
  url.remove_prefix(scheme.size() + 3);
  const auto at = url.rfind('@');
  const auto login =
      parse_user_info(url.substr(0, at == std::string_view::npos ? 0 : at), password);
  if (!login) {
    return std::unexpected(login.error());
  }
  auto address = url.substr(at + 1);
  address.remove_suffix(address.ends_with('/') ? 1 : 0);
  if (address.find_first_of("/?") != std::string_view::npos) {
    return fail(ErrorCode::kConfig,
                "SOURCE: remove what follows the port; all databases are imported");
  }
  const auto endpoint = parse_endpoint(address, kRedisPort, "SOURCE");
  if (!endpoint) {
    return fail(ErrorCode::kConfig, "SOURCE must have the form {}://[user:password@]host[:port]",
                scheme);
  }
  return SourceServer{*endpoint, *login,
                      scheme == "rediss" ? std::optional(client::Trust()) : std::nullopt};
}

}  // namespace kvorum::app::importer
