#include "model/keyspaces/keyspace_use.h"

#include <fmt/format.h>

#include <utility>

#include "model/cluster/members.h"

namespace kvorum {

Bytes encode_use(const KeyspaceUse& use) {
  if (use.state != KeyspaceUse::State::kUnknown) {
    return use.is_unused() ? "+use unused\n" : "+use used\n";
  }
  return use.empty_nodes.empty() ? Bytes() : fmt::format("+use {}\n", join_nodes(use.empty_nodes));
}

bool decode_use(ByteView line, KeyspaceUse& use) {
  use = {};
  if (line == "unused" || line == "used") {
    use.state = line == "used" ? KeyspaceUse::State::kUsed : KeyspaceUse::State::kUnused;
  } else if (auto nodes = split_nodes(line)) {
    use.empty_nodes = std::move(*nodes);
  }
  return use != KeyspaceUse();
}

}  // namespace kvorum
