// With conflict=siblings, a context replaces only what its client has read or written.
#include <fmt/format.h>

#include <algorithm>

#include "sim/invariants/versions.h"

namespace kvorum::sim {

void Versions::note_superseded(const Key& key, const dynamo::Row& before, const dynamo::Row& row) {
  for (const auto& dot : key.dots) {
    const bool seen = row.context.covers(dot) || before.context.covers(dot);
    if (seen && std::ranges::count(row.siblings, dot, &dynamo::Sibling::dot) == 0) {
      auto& at = made_.at(dot).superseded_at;
      at = std::min(at, now_);
    }
  }
}

// A context may also cover versions that another write had replaced before the client received it.
void Versions::check_shown(const FreeWrite& write, const Key& key, const Dot& dot) const {
  if (!write.seen) {
    return;
  }
  for (const auto& old : key.dots) {
    const auto& made = made_.at(old);
    const bool was_live =
        !made.version.deleted && !made.version.deadline && made.superseded_at > write.seen_at;
    if (was_live && write.seen->covers(old) && !write.known_values->contains(made.version.value)) {
      fail_("a context covers only what was shown",
            fmt::format("{} replaces {}, which its client has never seen", told(dot), told(old)));
    }
  }
}

}  // namespace kvorum::sim
