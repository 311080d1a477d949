#include "node/dispatch/hosted_admission.h"

#include "node/commands/arguments.h"

namespace kvorum::node {

Result<RequestPtr> HostedAdmission::admit(Session& lane, Command& command, const Terms& terms,
                                          bool touches) {
  auto routed = route(lane, command, terms, touches);
  if (routed || !is_once(command.op)) {
    return routed;
  }
  // As in OnceRefusals, an earlier attempt may have stored a reply.
  unknown_ = unknown_outcome(routed.error()).detail;
  command = {.op = Op::kOnceReply,
             .number = command.number,
             .number2 = command.number2,
             .args = {once_user(command), unknown_}};
  auto lookup = terms;
  lookup.met = Level{};
  return route(lane, command, lookup, false);
}

Result<RequestPtr> HostedAdmission::route(Session& lane, Command& command, const Terms& terms,
                                          bool touches) {
  auto& eviction = deps_.eviction;
  if (eviction.limit.is_reached()) {
    if (const auto proceeds = eviction.limit.admits(lane, command); !proceeds || !*proceeds) {
      return proceeds.map([](bool) { return RequestPtr(); });
    }
  }
  auto routed = deps_.router.route_here(*deps_.keyspaces.of(lane), command, terms);
  if (!routed) {
    return routed;
  }
  auto& request = **routed;
  request.may_redirect = command.has(kMayRedirect);
  deps_.pubsub.prepare_hosted(command, request);
  if (eviction.access.is_on() && request.partition) {
    eviction.access.on_command(terms.partition, command, touches);
  }
  eviction.limit.on_dispatched(command, request);
  deps_.router.attach_script(lane, command, request);
  return routed;
}

// An attempt that was delayed on a broken link must not replace the refusal of a later attempt.
bool HostedAdmission::needs_confirmation(Command& once, PartitionId partition) {
  const auto names_refusal = [&once] { return once.args[1].find(':') != ByteView::npos; };
  if (names_refusal()) {
    return false;
  }
  deps_.once_refusals.name_known_refusal(once, partition, decoded(once.args[0]).op == Op::kRefuse);
  return names_refusal();
}

}  // namespace kvorum::node
