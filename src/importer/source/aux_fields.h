// Classifies the auxiliary fields of an RDB file. Redis ignores those that it does not know, but
// some forks store data in them.
#pragma once

#include <cstdint>

#include "base/bytes.h"

namespace kvorum::app::importer {

enum class AuxField : std::uint8_t {
  kNoData,     // versions, statistics, replication state and cached scripts
  kMemberTtl,  // KeyDB: names a member of the preceding key that has its own TTL
  kSearch,     // Dragonfly: the definition of a search index
  kWarning,    // kvorum: the export may be incomplete
  kUnknown,    // gets a note, because new releases add fields
};

AuxField classify_aux_field(ByteView name, ByteView value);

}  // namespace kvorum::app::importer
