// The list of `kvorum server --peers`, and this machine's place in it.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/error.h"
#include "client/connection.h"

namespace kvorum::app {

// Client addresses, sorted, so that the order on the command line does not matter.
using PeerList = std::vector<client::Endpoint>;

// `port` is that of --port. It applies to all entries if none has a port.
Result<PeerList> parse_peers(const std::string& text, std::optional<std::uint16_t> port);
std::string peers_text(const PeerList& peers);

bool is_ip_address(const std::string& host);
// Whether both are equal, or one is the other followed by a domain.
bool names_match(const std::string& one, const std::string& other);

struct LocalMachine {
  std::string host_name;
  // Whether a host resolves to an address on which the node can listen.
  std::function<bool(const std::string& host)> has_address;
};
// If `bind` is one address, no other counts as this machine's.
LocalMachine this_machine(const std::string& bind);

// This node's client address. `host` and `port` are the flags; with `host` the result need not be
// in the list. Nothing: no entry is this machine, at least for now. An error: several are.
Result<std::optional<client::Endpoint>> find_own_address(const PeerList& peers,
                                                         const std::string& host,
                                                         std::optional<std::uint16_t> port,
                                                         const LocalMachine& machine);

// `host`, or all addresses if it is this machine's name and resolves to a loopback address here, as
// with Debian's /etc/hosts. Other machines resolve that name to another address.
std::string listening_host(const std::string& host);
// Whether only this machine can reach a port that listens there.
bool is_loopback(const std::string& bind);
// `host` if other machines can reach this one there, and otherwise all addresses.
std::string default_bind(const std::string& host);

// The address from which this machine would reach the target. It sends nothing.
std::optional<std::string> local_address_towards(const client::Endpoint& target);

}  // namespace kvorum::app
