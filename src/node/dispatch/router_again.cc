// Routes a command whose partition is decided, or whose request was redirected or lost its replica.
#include <cstdint>
#include <optional>
#include <utility>

#include "model/cluster/meta.h"
#include "model/levels/level.h"
#include "node/dispatch/router.h"

namespace kvorum::node {

Result<RequestPtr> Router::route_again(const Session& session, const Request& old, Command& command,
                                       Bytes& buffer) const {
  const auto* keyspace = deps_.keyspaces.of(session);
  auto terms = static_cast<const DataRequest&>(old).terms();
  if (keyspace != nullptr && keyspace->had(terms.partition)) {
    command = decoded(old.saved_command);
    if (has_former_layout(*keyspace, command)) {
      buffer = in_present_layout(*keyspace, old.saved_command);
      command = decoded(buffer);
    }
    return route_to_children(session, *keyspace, command, terms);
  }
  if (old.kind == Request::Kind::kUnrouted) {
    return std::unexpected(deps_.keyspaces.missing());
  }
  const bool on_cluster_port = session.door == Door::kCluster;
  if (on_cluster_port && !(old.may_redirect && old.redirect)) {  // the client chooses the node
    if (!old.redirect) {
      return nullptr;
    }
    const auto owner = deps_.port.check_owner(session, *old.redirect);
    return std::unexpected(owner ? no_owner() : owner.error());
  }
  if (keyspace == nullptr || !keyspace->has(terms.partition)) {
    return std::unexpected(deps_.keyspaces.missing());
  }
  command = decoded(old.saved_command);
  if (old.redirect) {
    terms.partition = keyspace->partition_of(*old.redirect);
    command.flags &= ~std::uint32_t{kMayRedirect};
    if (on_cluster_port) {
      return route_to_owner(session, *keyspace, command, terms, *old.redirect);
    }
  }
  if (command.op != Op::kWatch && !covers_everything(command.op)) {
    return route_in(session, *keyspace, command, terms);
  }
  Route route;
  return choose(session, *keyspace, command, route).and_then([&] {
    return make(session, *keyspace, command, terms, route);
  });
}

Result<RequestPtr> Router::route_to_children(const Session& session, const Keyspace& keyspace,
                                             Command& command, Terms terms) const {
  // A logged refusal names no key, so it could miss the child that has the other attempts.
  if (is_once(command.op) && decoded(command.args[0]).op == Op::kRefuse) {
    return std::unexpected(interrupted_by_split(false));
  }
  if (is_keyless_script(command)) {
    command.flags |= kMayRedirect;
  }
  Route route;
  return choose(session, keyspace, command, route).and_then([&]() -> Result<RequestPtr> {
    if (route.destination == Destination::kNowhere) {
      return deps_.port.make_empty_result(command.op, terms.with_receipt);
    }
    return make(session, keyspace, command, terms, route);
  });
}

Result<RequestPtr> Router::route_to_owner(const Session& session, const Keyspace& keyspace,
                                          const Command& script, const Terms& terms,
                                          Slot slot) const {
  // A KV.ONCE write always begins in the first partition, so the owner might send it back.
  const auto facts = facts_of(session, keyspace, script, terms.partition);
  if (!is_once(script.op) && choose_destination(facts) == Destination::kRedirect) {
    if (auto owned = deps_.port.check_owner(session, slot); !owned) {
      return std::unexpected(std::move(owned.error()));
    }
  }
  return has_replica(keyspace, terms.partition)
             ? route_here(session, script, terms)
             : make_forwarded(keyspace, script, terms, facts.extent);
}

Result<RequestPtr> Router::route_in(const Session& session, const Keyspace& keyspace,
                                    const Command& command, const Terms& terms) const {
  const auto facts = facts_of(session, keyspace, command, terms.partition);
  return choose_destination(facts) == Destination::kLane
             ? make_forwarded(keyspace, command, terms, facts.extent)
             : route_here(session, command, terms);
}

Result<RequestPtr> Router::route_here(const Session& session, const Command& command,
                                      Terms terms) const {
  const PartitionId only[] = {terms.partition};
  return make_local(session, *deps_.keyspaces.of(session), command, terms, only);
}

Result<RequestPtr> Router::route_to(std::optional<Slot> slot, const Session& session,
                                    const Command& command, bool with_receipt) const {
  const auto* keyspace = deps_.keyspaces.of(session);
  if (keyspace == nullptr) {
    return std::unexpected(deps_.keyspaces.missing());
  }
  Terms terms;
  terms.met = Level{.kind = LevelKind::kLinearizable};
  terms.partition = slot ? keyspace->partition_of(*slot) : keyspace->first_partition;
  terms.with_receipt = with_receipt;
  return deps_.quarantine.check(kMetaPartition).and_then([&] {
    return route_in(session, *keyspace, command, terms);
  });
}

}  // namespace kvorum::node
