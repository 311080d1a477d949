#include "node/replication/scripts/no_cluster.h"

#include <algorithm>

#include "base/ascii.h"
#include "kv/commands/opcodes.h"
#include "model/calls.h"
#include "model/transaction.h"
#include "node/replication/scripts/sources.h"
#include "script/script.h"

namespace kvorum::node {
namespace {

// Null if there is none.
const script::Function* find_function(ByteView target, const kv::Scripts& catalog) {
  const auto name = catalog.resolve_function(target) != nullptr
                        ? Bytes(target)
                        : catalog.resolve_function_name(target);
  const auto* const library = catalog.resolve_function(name);
  if (library == nullptr) {
    return nullptr;
  }
  const auto& functions = library->content.functions;
  const auto found = std::ranges::find(functions, name, &script::Function::name);
  return found != functions.end() ? &*found : nullptr;
}

bool has_no_cluster_flag(const Command& call, ScriptCache& cache, const kv::Scripts& catalog) {
  const auto target = call.args[0];
  if (has_script_text(call)) {
    return script::declares_no_cluster(target);
  }
  if (!calls_function(call)) {
    const auto text = cache.find(lower(target));
    return text != nullptr && script::declares_no_cluster(*text);
  }
  const auto* const function = find_function(target, catalog);
  return function != nullptr && function->has("no-cluster");
}

}  // namespace

bool knows_script(ByteView name, bool is_function, ScriptCache& cache, const kv::Scripts& catalog) {
  return is_function ? find_function(name, catalog) != nullptr : cache.find(lower(name)) != nullptr;
}

Result<void> check_no_cluster_flag(const Command& command, ScriptCache& cache,
                                   const kv::Scripts& catalog) {
  const auto is_refused = [&](const Command& one) {
    return is_script(one) && !one.has(kOnlyLoads) && !one.args.empty() &&
           has_no_cluster_flag(one, cache, catalog);
  };
  if (!kv::any_command(command, is_refused)) {
    return {};
  }
  const Error error{ErrorCode::kGeneric,
                    "Can not run script on cluster, 'no-cluster' flag is set."};
  return std::unexpected(is_transaction(command.op) ? discarded_because_of(error) : error);
}

}  // namespace kvorum::node
