#include "node/base/cluster/keyspace_names.h"

#include <fmt/format.h>

#include "base/parse.h"

namespace kvorum::node {

void add_keyspace_name(const KeyspaceTable& keyspaces, std::string& line) {
  constexpr ByteView kMention = "partition ";
  const auto mention = line.find(kMention);
  if (mention == std::string::npos || line.find("keyspace '") != std::string::npos) {
    return;
  }
  const auto rest = ByteView(line).substr(mention + kMention.size());
  const auto id = parse_number<std::uint32_t>(rest.substr(0, rest.find_first_not_of("0123456789")));
  for (const auto& keyspace : keyspaces.keyspaces) {
    if (id && keyspace.has(PartitionId(*id))) {
      line += fmt::format(" (keyspace '{}')", keyspace.name);
    }
  }
}

}  // namespace kvorum::node
