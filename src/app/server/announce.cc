#include "app/server/announce.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>

#include "base/address.h"
#include "base/parse.h"
#include "base/words.h"
#include "client/endpoint.h"

namespace kvorum::app {
namespace {

struct PublishedPort {
  std::string_view name;
  std::uint16_t listening;
  std::uint16_t* announced;
  std::optional<std::uint16_t> given = std::nullopt;
};

}  // namespace

Result<Announcement> parse_announcement(std::string_view text, const NodeConfig& self) {
  if (text.empty()) {
    return Announcement{AnnouncedAddress(), self.redis_cluster_port};
  }
  const auto endpoint = parse_endpoint(take_until(text, ','), self.resp_port, "--announce");
  if (!endpoint) {
    return std::unexpected(endpoint.error());
  }
  if (is_wildcard_host(endpoint->host)) {
    return fail(ErrorCode::kConfig, "--announce: clients cannot connect to {}", endpoint->host);
  }
  AnnouncedAddress address{endpoint->host, endpoint->port};
  std::uint16_t redis_cluster_port = 0;
  std::array ports{PublishedPort{"sentinel", self.sentinel_port, &address.sentinel_port},
                   PublishedPort{"redis-cluster", self.redis_cluster_port, &redis_cluster_port},
                   PublishedPort{"http", self.http_port, &address.http_port}};
  while (!text.empty()) {
    const auto option = take_until(text, ',');
    auto value = option;
    const auto port = std::ranges::find(ports, take_until(value, '='), &PublishedPort::name);
    const auto number = parse_number<std::uint16_t>(value);
    if (port == ports.end() || !number) {
      return fail(ErrorCode::kConfig,
                  "--announce: '{}' is not sentinel=PORT, redis-cluster=PORT or http=PORT", option);
    }
    port->given = number;
  }
  for (const auto& port : ports) {
    if (port.listening == 0) {
      continue;
    }
    const int shifted = port.listening + endpoint->port - self.resp_port;
    if (!port.given && (shifted < 1 || shifted > UINT16_MAX)) {
      return fail(ErrorCode::kConfig,
                  "--announce: the {0} port would shift to {1}; add ,{0}=PORT, with 0 if it is not "
                  "published",
                  port.name, shifted);
    }
    *port.announced = port.given.value_or(static_cast<std::uint16_t>(shifted));
  }
  return Announcement{address, redis_cluster_port};
}

std::string check_announcement(const std::string& text) {
  const auto parsed = parse_announcement(text, NodeConfig());
  return parsed ? "" : parsed.error().detail.substr(std::string_view("--announce: ").size());
}

}  // namespace kvorum::app
