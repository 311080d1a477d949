// The commands of the load on keyspaces with conflict=merge, and what their replies show.
#pragma once

#include <optional>

#include "base/prng.h"
#include "sim/engine/caller.h"
#include "sim/loads/merge/merge_history.h"

namespace kvorum::sim {

inline constexpr const char* kPlannedScriptError = "planned failure";

// Draws the type, the unit and whether the key may expire, and returns the last.
bool draw_key_kind(Prng& random, MergeHistory& key);
// The key's type, or any type if it has several.
dynamo::ValueType draw_type(Prng& random, const MergeHistory& key);
// Appends the write to the key's history.
Caller::Args draw_merge_write(Prng& random, MergeHistory& key, bool may_expire);
bool has_changed_nothing(const MergeWrite& write, const wire::Reply& reply);

// Reads the whole key.
Caller::Args read_command(const MergeHistory& key, dynamo::ValueType type);
ElementValues values_in(const wire::Reply& reply, dynamo::ValueType type);

}  // namespace kvorum::sim
