// The value of `kvorum server --announce`.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "app/common/config/config.h"
#include "base/error.h"
#include "model/cluster/members.h"

namespace kvorum::app {

struct Announcement {
  AnnouncedAddress address;
  // As clients reach it, also if the node announces nothing. The peer handshake carries it.
  std::uint16_t redis_cluster_port = 0;
};

// Parses HOST[:PORT][,sentinel=PORT][,redis-cluster=PORT][,http=PORT] for a node that listens on
// the ports of `self`. A port that is not given shifts by as much as the client port does. Empty
// text announces nothing.
Result<Announcement> parse_announcement(std::string_view text, const NodeConfig& self);

// For a CLI11 validator: what is wrong with the syntax, or nothing.
std::string check_announcement(const std::string& text);

}  // namespace kvorum::app
