#include "dynamo/records/client_context.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/checksum.h"
#include "base/mutant.h"
#include "base/parse.h"

namespace kvorum::dynamo {
namespace {

Context or_nothing_seen(const Context& context) {
  return context.empty() ? nothing_seen() : context;
}

}  // namespace

bool ClientContext::belongs_to(KeyspaceId keyspace, ByteView key) const {
  return key_hash == 0 || key_hash == context_key_hash(keyspace, checksum(key)) ||
         KVORUM_MUTANT(kForeignContext);
}

std::string format_client_context(const Context& versions, std::uint64_t key_hash) {
  return key_hash == 0 || versions.empty() ? to_text(versions)
                                           : fmt::format("{}-{:016x}", to_text(versions), key_hash);
}

kvorum::Result<ClientContext> parse_client_context(ByteView text) {
  const auto dash = std::min(text.find('-'), text.size());
  auto versions = parse_context(text.substr(0, dash));
  if (!versions) {
    return std::unexpected(std::move(versions.error()));
  }
  const auto hash = text.substr(std::min(dash + 1, text.size()));
  const auto key_hash = parse_number<std::uint64_t>(hash, 16).value_or(0);
  if (format_client_context(*versions, key_hash) != text) {
    return fail(ErrorCode::kSyntax, "malformed context");
  }
  return ClientContext{std::move(*versions), key_hash};
}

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
