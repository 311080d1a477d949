// Decides whether a source fits into its destination. Each refusal names the limit and a remedy.
#pragma once

#include <cstdint>
#include <optional>

#include "base/error.h"
#include "importer/target/capacity.h"
#include "importer/target/footprint.h"

namespace kvorum::app::importer {

// A node admits any write that begins below maxmemory, so a full database is above its limit by its
// last write. A restore gets there in the same way.
struct LastWrite {
  enum class Kind : std::uint8_t {
    kAny,            // the source stays below the limit
    kLargestString,  // of the footprint
    kTransaction,    // of the commands that reach `room`, all of which are in `partition`
  };

  Kind kind = Kind::kAny;
  std::uint64_t room = 0;
  std::size_t partition = 0;
};

struct FitRules {
  std::uint64_t original_limit = 0;  // the keyspace's own maxmemory in a backup
  bool may_exceed = true;            // false if further commands follow the snapshot
  bool may_use_transaction = true;
};

// Unless the capacity keeps them, neither counts the destination's present keys, which --replace
// deletes.
Result<LastWrite> fit_maxmemory(const Footprint& source, const Capacity& capacity,
                                const FitRules& rules);
Result<void> fit_key_memory(const Footprint& source, const Capacity& capacity);
// This one does, because a node frees their space only later.
Result<void> fit_disks(const Footprint& source, const Capacity& capacity);

// Whether a node is so near a limit that what it has stored since its last sample could matter.
bool needs_fresh_samples(const Footprint& source, const Capacity& capacity);

// Whether the source fits even beside the present keys, and so need not wait for their release.
bool fits_beside_present_keys(const Footprint& source, const Capacity& capacity);

}  // namespace kvorum::app::importer
