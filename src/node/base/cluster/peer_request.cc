#include "node/base/cluster/peer_request.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <span>

#include "base/shown_text.h"
#include "kv/base/kept_reply.h"
#include "model/cluster/peer_command.h"
#include "model/cluster/query.h"
#include "node/base/options.h"
#include "node/base/session/gather.h"

namespace kvorum::node {
namespace {

constexpr std::size_t kMaxTextBytes = 1024;

}  // namespace

void log_message(Runtime& runtime, NodeId from, const TellMessage& message) {
  const auto now = runtime.now().wall;
  runtime.log(LogLevel::kInfo,
              fmt::format("message from node {}: {} (sent at {}, arrived at {}, {} ms)",
                          from.value(), printable(message.text.substr(0, kMaxTextBytes)),
                          message.sent.value(), now.value(), now - message.sent));
}

std::optional<Error> PeerRequest::cancel(Session& session) {
  queries_.give_up(session.id);
  return std::nullopt;
}

Result<void> SendRequest::start(Session& session, const Command&) {
  sent_ = runtime_.now().wall;
  const auto args = unpack(words_);
  auto to = receivers(args);
  if (!to) {
    return std::unexpected(to.error());
  }
  receivers_ = std::move(*to);
  const TellMessage message{sent_, args[2]};
  for (const auto node : receivers_) {
    if (node == runtime_.self()) {
      log_message(runtime_, node, message);
    } else if (membership_.is_up(node)) {
      queries_.ask(session.id, make_query(runtime_.self(), node, message));
    }
  }
  return {};
}

void SendRequest::reply(Session& session) {
  const auto asked = queries_.take(session.id);
  auto& reply = sessions_.reply(session);
  reply.array(receivers_.size());
  for (const auto node : receivers_) {
    const auto found = std::find_if(asked.begin(), asked.end(), [node](const Queries::Asked& one) {
      return one.query.to == node;
    });
    const bool here = node == runtime_.self();
    Gather arrived;
    const bool answered = found != asked.end() && found->answer && !found->answer->refused &&
                          kv::replay(found->answer->reply, arrived);
    reply.array(here || answered ? 3 : 2);
    reply.integer(node.value());
    if (here || answered) {
      reply.integer(sent_.value());
      reply.integer(here ? sent_.value() : arrived.sum());
    } else {
      reply.bulk(found == asked.end() ? "down" : found->answer->reply);
    }
  }
}

Result<std::vector<NodeId>> SendRequest::receivers(Args args) const {
  if (args[2].size() > kMaxTextBytes) {
    return fail(ErrorCode::kTooLong, "the message exceeds the limit of {} bytes", kMaxTextBytes);
  }
  if (args[1] == "*") {
    return membership_.nodes();
  }
  const auto id = parse_number<std::uint32_t>(args[1]);
  if (!id || !membership_.contains(NodeId(*id))) {
    return fail(ErrorCode::kGeneric, "no node '{}' in this cluster", printable(args[1]));
  }
  return std::vector{NodeId(*id)};
}

Result<void> FaultRequest::start(Session& session, const Command&) {
  const auto words = unpack(words_);
  faults_.begin(session.id, std::span(words).subspan(1), runtime_.now());
  return {};
}

void FaultRequest::reply(Session& session) {
  faults_.finish(session.id, sessions_.reply(session), runtime_.now());
}

}  // namespace kvorum::node
