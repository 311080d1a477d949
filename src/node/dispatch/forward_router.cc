#include "node/dispatch/forward_router.h"

#include <algorithm>

#include "model/calls.h"
#include "node/blocking/commands.h"
#include "node/dispatch/router.h"

namespace kvorum::node {

Result<RequestPtr> ForwardRouter::route(const Session& session, const Keyspace& keyspace,
                                        const Command& command, Terms& terms,
                                        std::vector<PartitionId>& only) const {
  if (command.op == Op::kSearch || changes_scripts(command.op)) {
    return nullptr;  // these need no replica
  }
  const auto partition = partition_for(keyspace, command, {});
  if (!partition) {
    const bool is_divided = command.op == Op::kWatch
                                ? keyspace.is_placed()
                                : divides(keyspace) && is_divisible(keyspace, command);
    terms.partition = keyspace.partition_of(slot_of_any_key(command).value_or(Slot()));
    return is_divided ? make(keyspace, command, terms, ForwardedRequest::Form::kByKeys) : nullptr;
  }
  terms.partition = *partition;
  if (covers_everything(command.op)) {
    return route_everywhere(keyspace, command, terms, only);
  }
  if (command.op == Op::kWatch) {
    only = {*partition};
  }
  return route_in(session, keyspace, command, terms);
}

Result<RequestPtr> ForwardRouter::route_in(const Session& session, const Keyspace& keyspace,
                                           const Command& command, const Terms& terms) const {
  if (may_block(command) ? is_local(keyspace, terms.partition)
                         : !uses_lane(session, keyspace, terms.partition)) {
    return nullptr;
  }
  auto form = ForwardedRequest::Form::kSingle;
  if (may_block(command)) {
    const auto parsed = parse_blocking_command(command);
    if (!parsed) {
      return tl::unexpected(parsed.error());
    }
    form = *parsed != nullptr ? ForwardedRequest::Form::kBlocking : form;
  }
  return make(keyspace, command, terms, form);
}

Result<RequestPtr> ForwardRouter::route_everywhere(const Keyspace& keyspace, const Command& command,
                                                   const Terms& terms,
                                                   std::vector<PartitionId>& only) const {
  const auto& metadata = requests_.cluster.metadata;
  auto covered = covered_partitions(metadata.keyspaces(), keyspace, command);
  const auto remote = std::erase_if(
      covered, [&](PartitionId id) { return !is_local(*metadata.keyspace_of(id), id); });
  if (remote == 0) {
    return nullptr;
  }
  if (command.op != Op::kDump && command.op != Op::kDigest) {
    return make(keyspace, command, terms, ForwardedRequest::Form::kEverywhere);
  }
  if (covered.empty()) {
    return fail(ErrorCode::kRefused,
                "this command inspects local replicas, and this node has none of keyspace '{}'; "
                "KV.WHERE names the nodes that do",
                keyspace.name);
  }
  only = std::move(covered);
  return nullptr;
}

Result<RequestPtr> ForwardRouter::make(const Keyspace& keyspace, const Command& command,
                                       const Terms& terms, ForwardedRequest::Form form) const {
  if (!requests_.cluster.version.allows(kForwardingSince)) {
    return fail(ErrorCode::kRefused,
                "this node lacks a replica, and cannot forward commands until all nodes run this "
                "version: use the Cluster port");
  }
  return make_pooled<ForwardedRequest>(requests_.sessions.pool(), requests_, terms, keyspace,
                                       command.op, form);
}

}  // namespace kvorum::node
