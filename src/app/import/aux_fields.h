// Classifies the auxiliary fields of an RDB file. Redis ignores those that it does not know, but
// some forks store data in them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/bytes.h"

namespace kvorum::app::importer {

enum class AuxField : std::uint8_t {
  kNoData,     // versions, statistics, replication state and cached scripts
  kMemberTtl,  // KeyDB: names a member of the preceding key that has its own TTL
  kSearch,     // Dragonfly: the definition of a search index
  kWarning,    // kvorum: the export may be incomplete
  kUnknown,
};

AuxField classify_aux_field(ByteView name, ByteView value);
// The warning for a field that stands for an omitted change feed.
std::optional<std::string> omitted_feed_warning(ByteView name);

}  // namespace kvorum::app::importer
