// The twin test's only contact with the node's command table and parser.
#pragma once

#include <optional>
#include <vector>

#include "kv/machine/machine.h"

namespace kvorum::twin {

struct CatalogEntry {
  ByteView name;
  bool reaches_machine = false;  // false: the node answers it, or it wraps other commands
};
std::vector<CatalogEntry> catalog();

// The command as a node would log or serve it; it borrows `args`. Empty if the node rejects it.
std::optional<Command> parse(const std::vector<Bytes>& args, std::size_t max_value_bytes,
                             std::uint64_t seed);

// The parser behind redis.call().
kv::MakeTranslate script_parser();

}  // namespace kvorum::twin
