#include "dynamo/records/client_context.h"

#include <algorithm>

#include "base/mutant.h"

namespace kvorum::dynamo {
namespace {

Context or_nothing_seen(const Context& context) {
  return context.empty() ? nothing_seen() : context;
}

}  // namespace

Context nothing_seen() {
  Context context;
  context.add({ReplicaId(), 1});
  return context;
}

void remove_placeholder(Context& context) {
  context.leave_out([](const Context::Seen& seen) { return seen.replica == ReplicaId(); });
}

Context context_of_read(const Row& row, bool returns_values, WallMs now) {
  const auto is_gone = [now](const Sibling& sibling) { return sibling.gone(now); };
  return returns_values || std::ranges::all_of(row.siblings, is_gone) ? or_nothing_seen(row.context)
                                                                      : nothing_seen();
}

Context context_of_write(const Result& result, const std::optional<Context>& sent, WallMs now) {
  auto context = sent.value_or(Context());
  if (result.ended != Ended::kDone) {
    return or_nothing_seen(context);
  }
  bool leaves_unseen = false;
  bool can_name_write = true;  // an entry covers all earlier versions from the same replica
  for (const auto& sibling : result.row.siblings) {
    if (sibling.dot != result.dot && !sibling.gone(now)) {
      leaves_unseen = true;
      can_name_write = can_name_write && sibling.dot.replica != result.dot.replica;
    }
  }
  if (!leaves_unseen || KVORUM_MUTANT(kWidenContext)) {
    return result.row.context;
  }
  if (can_name_write) {
    context.add(result.dot);
  }
  return or_nothing_seen(context);
}

}  // namespace kvorum::dynamo
