#include "node/scripts/no_cluster.h"

#include <algorithm>

#include "base/ascii.h"
#include "kv/opcodes.h"
#include "model/calls.h"
#include "model/transaction.h"
#include "node/scripts/sources.h"
#include "script/cluster_flag.h"

namespace kvorum::node {
namespace {

bool has_no_cluster_flag(const Command& call, ScriptCache& cache, const kv::Scripts& catalog) {
  const auto target = call.args[0];
  if (has_script_text(call)) {
    return script::declares_no_cluster(target);
  }
  if (!calls_function(call)) {
    const auto text = cache.find(lower(target));
    return text != nullptr && script::declares_no_cluster(*text);
  }
  const auto name = catalog.resolve_function(target) != nullptr
                        ? Bytes(target)
                        : catalog.resolve_function_name(target);
  const auto* const library = catalog.resolve_function(name);
  return library != nullptr &&
         std::ranges::any_of(library->content.functions, [&name](const script::Function& one) {
           return one.name == name && one.has("no-cluster");
         });
}

}  // namespace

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
  return tl::unexpected(is_transaction(command.op) ? discarded_because_of(error) : error);
}

}  // namespace kvorum::node
