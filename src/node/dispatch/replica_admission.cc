#include "node/dispatch/replica_admission.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "commands/arguments.h"
#include "kv/commands/opcodes.h"
#include "node/replication/ordered/transaction_size.h"
#include "node/replication/ordered/write.h"

namespace kvorum::node {
namespace {

bool is_list_push(const Command& command) {
  return cmd::spec_of(command).queue_use == cmd::QueueUse::kPush;
}

}  // namespace

void ReplicaAdmission::mark_if_large(Command& command, const Request& request) {
  if (request.kind != OrderedWrite::kKind || !request.partition) {
    return;
  }
  auto& target = static_cast<const OrderedWrite&>(request).target();
  const auto access = !target.is_locked()          ? TableAccess::kOpen
                      : target.loader() == nullptr ? TableAccess::kLocked
                                                   : TableAccess::kLoading;
  const auto is_large = [&](const Command& write) {
    return is_transaction(write.op) &&
           may_reach_limit(write, target.machine().table(), access, target.reply_turns().growth());
  };
  if (is_once(command.op) ? is_large(decoded(command.args[0])) : is_large(command)) {
    command.flags |= kMayExceedMemory;
  }
}

Result<RequestPtr> ReplicaAdmission::readmit(const Session& session, const Request& old) const {
  Command command;
  Bytes buffer;
  auto routed = deps_.router.route_again(session, old, command, buffer);
  if (routed && *routed != nullptr) {
    auto& request = **routed;
    if (old.may_redirect) {
      request.timeout = old.timeout;
    }
    if (old.reads != nullptr) {
      request.reads = std::make_unique<Request::Reads>(*old.reads);
    }
    if (old.redirect && request.partition) {
      deps_.scripts.prepare_redirected(session, command, *request.partition);
    }
    prepare(session, command, request, false);
    // This node has admitted a push, so its host may use the whole reserve.
    request.sent_by = kv::any_command(command, is_list_push)
                          ? kv::Writer::kHolder
                          : std::max(request.sent_by, old.sent_by);
    if (old.pending_write != nullptr) {  // it may hold the permit for a large write
      auto both = std::pair(old.pending_write, std::move(request.pending_write));
      request.pending_write = std::make_shared<decltype(both)>(std::move(both));
    }
    encode(command, request.saved_command);
  }
  return routed;
}

Result<RequestPtr> ReplicaAdmission::admit(Session& lane, Command& command, const Terms& terms,
                                           bool touches, Instant arrived) {
  auto routed = route(lane, command, terms, touches, arrived);
  if (routed && *routed != nullptr) {
    deps_.sampler.on_hosted_command(lane, command, **routed, touches);
  }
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
  return route(lane, command, lookup, false, arrived);
}

Result<RequestPtr> ReplicaAdmission::route(Session& lane, Command& command, const Terms& terms,
                                           bool touches, Instant arrived) {
  if (deps_.admission.may_limit<AdmissionStage::kHost>()) {
    auto verdict = deps_.admission.decide(
        {.stage = AdmissionStage::kHost, .session = lane, .command = &command, .arrived = arrived});
    if (!verdict.proceeds()) {
      return verdict.waits() ? Result<RequestPtr>() : std::unexpected(std::move(verdict.error));
    }
  }
  auto routed = deps_.router.route_here(lane, command, terms);
  if (routed) {
    deps_.pubsub.note_reads(lane, command, **routed);
    prepare(lane, command, **routed, touches);
    on_write(lane, command, **routed);
  }
  return routed;
}

Error ReplicaAdmission::held_too_long(const Session& lane, const Command& command) const {
  return deps_.admission.timeout_error(lane, command);
}

bool ReplicaAdmission::declines(const Session& lane, const Command& command) {
  return deps_.admission.may_limit<AdmissionStage::kOffer>() &&
         !deps_.admission
              .decide({.stage = AdmissionStage::kOffer, .session = lane, .command = &command})
              .proceeds();
}

// An attempt that was delayed on a broken link must not replace the refusal of a later attempt.
bool ReplicaAdmission::needs_confirmation(Command& once, PartitionId partition) {
  const auto names_refusal = [&once] { return once.args[1].find(':') != ByteView::npos; };
  if (names_refusal()) {
    return false;
  }
  deps_.once_refusals.name_known_refusal(once, partition, decoded(once.args[0]).op == Op::kRefuse);
  return names_refusal();
}

}  // namespace kvorum::node
