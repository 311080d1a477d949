#include "load_generator/figures.h"

#include "client/client.h"
#include "client/error_reply.h"
#include "health/decode.h"

namespace kvorum::load {

std::optional<NodeFigures> parse_figures(ByteView info) {
  const auto node = status::decode_info(info);
  if (!node.used_cpu_user || !node.used_cpu_sys || !node.peer_messages_sent ||
      !node.peer_bytes_sent || !node.disk_syncs) {
    return std::nullopt;
  }
  return NodeFigures{node.used_cpu_user->value + node.used_cpu_sys->value, *node.peer_messages_sent,
                     *node.peer_bytes_sent, *node.disk_syncs};
}

Result<NodeFigures> look_at(const client::Endpoint& node) {
  constexpr ByteView kInfo[] = {"INFO"};
  client::Client client({.endpoints = {node}, .request_timeout = 5s});
  const auto reply = client.call(kInfo, client::Repeat::kHarmless);
  if (!reply) {
    return std::unexpected(reply.error());
  }
  if (client::has_error_code(*reply, ErrorCode::kNoPerm)) {
    return fail(ErrorCode::kNoPerm);
  }
  const auto figures = parse_figures(reply->text);
  if (reply->is_error() || !figures) {
    return fail(ErrorCode::kGeneric,
                "{} does not report kvorum's statistics (use --redis to skip them)",
                client::to_string(node));
  }
  return *figures;
}

std::optional<NodeFigures> difference(const NodeFigures& before, const NodeFigures& after) {
  if (after.cpu_seconds < before.cpu_seconds || after.peer_messages < before.peer_messages ||
      after.peer_bytes < before.peer_bytes || after.disk_syncs < before.disk_syncs) {
    return std::nullopt;
  }
  return NodeFigures{after.cpu_seconds - before.cpu_seconds,
                     after.peer_messages - before.peer_messages,
                     after.peer_bytes - before.peer_bytes, after.disk_syncs - before.disk_syncs};
}

}  // namespace kvorum::load
