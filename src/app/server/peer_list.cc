#include "app/server/peer_list.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <boost/asio/ip/udp.hpp>
#include <tuple>

#include "app/common/config/environment.h"
#include "base/address.h"
#include "base/ascii.h"
#include "base/shown_text.h"
#include "client/endpoint.h"
#include "model/cluster/members.h"
#include "net/loop.h"

namespace kvorum::app {
namespace {

using UdpProtocol = net::asio::ip::udp;
using IpAddress = net::asio::ip::address;

std::vector<IpAddress> resolve_host(const std::string& host) {
  net::Loop loop;
  net::ErrorOf failed;
  std::vector<IpAddress> addresses;
  for (const auto& entry : UdpProtocol::resolver(loop.io()).resolve(host, "1", {}, failed)) {
    addresses.push_back(entry.endpoint().address());
  }
  return addresses;
}

bool is_local_address(const IpAddress& address) {
  net::Loop loop;
  net::ErrorOf failed;
  const UdpProtocol::endpoint endpoint(address, 0);
  UdpProtocol::socket socket(loop.io());
  return !socket.open(endpoint.protocol(), failed) && !socket.bind(endpoint, failed);
}

std::optional<IpAddress> first_local_address(const std::string& host) {
  const auto addresses = host.empty() ? std::vector<IpAddress>() : resolve_host(host);
  const auto local = std::ranges::find_if(addresses, is_local_address);
  return local == addresses.end() ? std::nullopt : std::optional(*local);
}

std::string own_host_name() {
  std::array<char, 256> name{};
  return ::gethostname(name.data(), name.size() - 1) == 0 ? name.data() : "";
}

bool is_peer_host(const std::string& host) {
  return is_host(host) && !is_wildcard_host(host) && !host.starts_with('-');
}

// Keeps the entries that pass the test, and returns false without a change if none does.
template <class Test>
bool narrow_peers(PeerList& peers, const Test& test) {
  PeerList kept;
  std::ranges::copy_if(peers, std::back_inserter(kept), test);
  if (kept.empty()) {
    return false;
  }
  peers = std::move(kept);
  return true;
}

}  // namespace

Result<PeerList> parse_peers(const std::string& text, std::optional<std::uint16_t> port) {
  PeerList peers;
  for (const auto& entry : split_list(text)) {
    auto peer = parse_endpoint(entry, 0, "--peers");
    if (!peer) {
      return std::unexpected(std::move(peer.error()));
    }
    if (!is_peer_host(peer->host)) {
      return fail(ErrorCode::kConfig, "--peers: '{}' is not the name or address of one machine",
                  printable(peer->host));
    }
    peers.push_back(std::move(*peer));
  }
  const bool has_ports = std::ranges::any_of(peers, &client::Endpoint::port);
  const auto implied = port && !has_ports ? *port : client::Endpoint().port;
  for (auto& peer : peers) {
    peer.port = peer.port == 0 ? implied : peer.port;
  }
  std::ranges::sort(peers, {}, [](const auto& peer) { return std::tie(peer.host, peer.port); });
  if (const auto twice = std::ranges::adjacent_find(peers); twice != peers.end()) {
    return fail(ErrorCode::kConfig, "--peers lists {} twice", to_string(*twice));
  }
  if (peers.empty() || peers.size() > kMaxMembers) {
    return fail(ErrorCode::kConfig, "--peers must list from 1 to {} nodes", kMaxMembers);
  }
  return peers;
}

std::string peers_text(const PeerList& peers) {
  std::string text;
  for (const auto& peer : peers) {
    text += (text.empty() ? "" : ",") + to_string(peer);
  }
  return text;
}

bool is_ip_address(const std::string& host) {
  net::ErrorOf failed;
  net::asio::ip::make_address(host, failed);
  return !failed;
}

bool names_match(const std::string& one, const std::string& other) {
  const auto a = upper(one) + '.';
  const auto b = upper(other) + '.';
  return a == b ||
         (!is_ip_address(one) && !is_ip_address(other) && (a.starts_with(b) || b.starts_with(a)));
}

LocalMachine this_machine(const std::string& bind) {
  return {own_host_name(), [bind](const std::string& host) {
            const auto addresses = resolve_host(host);
            if (bind.empty() || is_wildcard_host(listening_host(bind))) {
              return std::ranges::any_of(addresses, is_local_address);
            }
            return std::ranges::find_first_of(addresses, resolve_host(bind)) != addresses.end();
          }};
}

// The host name comes first, because it does not depend on DNS, which may be late or stale.
Result<std::optional<client::Endpoint>> find_own_address(const PeerList& peers,
                                                         const std::string& host,
                                                         std::optional<std::uint16_t> port,
                                                         const LocalMachine& machine) {
  auto found = peers;
  std::erase_if(found, [&](const auto& peer) {
    return (port && peer.port != *port) || (!host.empty() && upper(peer.host) != upper(host));
  });
  if (host.empty()) {
    const bool named = narrow_peers(
        found, [&](const auto& peer) { return names_match(peer.host, machine.host_name); });
    const bool local = (!named || found.size() > 1) && narrow_peers(found, [&](const auto& peer) {
                         return machine.has_address(peer.host);
                       });
    if (!named && !local) {
      return std::nullopt;
    }
  }
  if (found.size() > 1) {
    const bool one_host = found.front().host == found.back().host;
    return fail(ErrorCode::kConfig, "this node could be any of {}: give {}", peers_text(found),
                one_host ? "--port" : "--host");
  }
  if (!found.empty()) {
    return found.front();
  }
  // It would join a second time under this spelling, or wait for itself.
  for (const auto& peer : peers) {
    if (peer.port == port.value_or(peer.port) && names_match(peer.host, host)) {
      return fail(ErrorCode::kConfig, "--host {} must be spelled as in --peers: {}", host,
                  peer.host);
    }
  }
  if (!is_peer_host(host)) {
    return fail(ErrorCode::kConfig, "--host: '{}' is not the name or address of one machine",
                printable(host));
  }
  return client::Endpoint{host, port.value_or(peers.front().port)};
}

std::string listening_host(const std::string& host) {
  if (names_match(host, "localhost") || !names_match(host, own_host_name())) {
    return host;
  }
  const auto local = first_local_address(host);
  return local && local->is_loopback() ? "0.0.0.0" : host;
}

bool is_loopback(const std::string& bind) {
  const auto local = is_loopback_host(bind) ? std::nullopt : first_local_address(bind);
  return local ? local->is_loopback() : is_loopback_host(bind);
}

std::string default_bind(const std::string& host) {
  const auto local = first_local_address(host);
  return local && listening_host(host) == host ? local->to_string() : "0.0.0.0";
}

std::optional<std::string> local_address_towards(const client::Endpoint& target) {
  net::Loop loop;
  net::ErrorOf failed;
  for (const auto& address : resolve_host(target.host)) {
    if (UdpProtocol::socket socket(loop.io()); !socket.connect({address, target.port}, failed)) {
      const auto local = socket.local_endpoint(failed).address();
      return local.is_loopback() && target.host != "::1" ? "127.0.0.1" : local.to_string();
    }
  }
  return std::nullopt;
}

}  // namespace kvorum::app
