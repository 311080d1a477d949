#include "node/dispatch/queued_node_commands.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/ascii.h"
#include "commands/command_table.h"
#include "commands/subcommands.h"
#include "node/base/session/immediate.h"

namespace kvorum::node {
namespace {

// They all run in one iteration of the event loop.
constexpr std::size_t kMaxQueuedNodeCommands = 1024;

// These take effect when they are dispatched, or count the replies that follow.
bool is_client_mode(ByteView subcommand) {
  constexpr ByteView kModes[] = {"CACHING", "GETREDIR", "REPLY", "TRACKING", "TRACKINGINFO"};
  return std::ranges::any_of(kModes, [=](ByteView mode) { return same_word(subcommand, mode); });
}

}  // namespace

Result<void> QueuedNodeCommands::add(Session& session, const Parsed& parsed, Args args) const {
  auto request = make_request(parsed, args);
  if (request == nullptr) {
    return fail(ErrorCode::kGeneric, "Command not allowed inside a transaction: '{}'",
                row_of(*parsed.spec, args).name);
  }
  return add_request(session, args, std::move(request)).transform([&] {
    authorizer_.audit(session, parsed.handler, args);
  });
}

Result<void> QueuedNodeCommands::add_request(Session& session, Args args, RequestPtr request) {
  auto& transaction = session.transaction;
  if (transaction.node_commands.size() == kMaxQueuedNodeCommands) {
    return fail(ErrorCode::kGeneric,
                "a transaction may have at most {} commands that concern a node, such as '{}'",
                kMaxQueuedNodeCommands, lower(args[0]));
  }
  if (!session.account->has_room(request_bytes(args))) {
    return std::unexpected(session.account->memory().refuse());
  }
  transaction.node_commands.push_back(std::move(request));
  transaction.node_command_bytes += request_bytes(args);
  return {};
}

RequestPtr QueuedNodeCommands::make_request(const Parsed& parsed, Args args) const {
  const auto handler = parsed.handler;
  const auto& spec = *parsed.spec;
  if (const auto* const subject = help_subject(args)) {
    return std::make_unique<LocalReply>(
        sessions_, [subject](ReplyWriter& reply) { reply_help(*subject, reply); });
  }
  if (handler == Handler::kWait || handler == Handler::kWaitAof || handler == Handler::kInfo) {
    return handlers_.make_immediate(handler, args);  // as in Redis, they do not wait here
  }
  const bool is_local = cmd::spec_of(handler).has(cmd::kNodeLocal) || handler == Handler::kAcl;
  if (!is_local || spec.group == Group::kKvorum || spec.has(cmd::kChangesSession) ||
      (handler == Handler::kClient && is_client_mode(args[1]))) {
    return nullptr;
  }
  auto request = handlers_.make_request(handler, args);
  if (!request) {
    return std::make_unique<Refusal>(sessions_, std::move(request.error()));
  }
  return (*request)->is_immediate() ? std::move(*request) : nullptr;
}

}  // namespace kvorum::node
