#include "dynamo/legacy/string_expiry.h"

#include <algorithm>

namespace kvorum::dynamo {

// A counter gets the duration again from its last increment. A value has no deadline.
std::optional<WallMs> surviving_string_deadline(const Entries& string, const Expiry& expiry) {
  std::optional<WallMs> deadline;
  for (const Entry& entry : string) {
    if (entry.kind == Entry::Kind::kTotal && entry.lifetime.id == 0 && expiry.duration_ms > 0 &&
        entry.stamp >= expiry.horizon && is_live(string, entry)) {
      deadline = std::max(deadline, std::optional(entry.stamp.wall() + expiry.duration_ms));
    }
  }
  return deadline;
}

}  // namespace kvorum::dynamo
