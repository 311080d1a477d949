// The client connections of a Server.
#include <utility>

#include "base/check.h"
#include "sim/engine/server.h"

namespace kvorum::sim {
namespace {

constexpr std::size_t kClusterOutputBytes = 64 << 10;  // for a connection in one iteration

}  // namespace

void Server::connect(ConnId conn, node::Door door) { take(Connect{conn, door}); }
void Server::disconnect(ConnId conn) { take(Disconnect{conn}); }

void Server::request(ConnId conn, Bytes bytes) {
  if (bytes.empty() && !running() && !in_service()) {
    return host_.hang_up(conn);  // keepalive probes time out, since this machine never returns
  }
  take(Request{conn, std::move(bytes)});
}

ReplyWriter& Server::reply(ConnId conn) {
  auto& found = *conns_.at(conn);
  if (found.out.empty()) {
    touched_.push_back(conn);
  }
  return found.writer;
}

ReplyWriter* Server::push(ConnId conn, std::size_t elements) {
  auto& writer = reply(conn);
  conns_.at(conn)->writer.push(elements);
  return &writer;
}

void Server::set_protocol(ConnId conn, int version) {
  conns_.at(conn)->writer.set_protocol(version);
}

void Server::close_after_replies(ConnId conn) {
  conns_.at(conn)->closing = true;
  touched_.push_back(conn);
}

bool Server::has_more_input(ConnId conn) {
  const auto found = conns_.find(conn);
  return found != conns_.end() && found->second->parser.buffered() > 0;
}

// Clients without an account read their replies at once.
bool Server::has_room(ConnId conn) {
  const auto found = conns_.find(conn);
  if (found == conns_.end() || !found->second->account ||
      found->second->out.size() < kClusterOutputBytes) {
    return true;
  }
  if (!std::exchange(found->second->awaits_room, true)) {
    inbox_.emplace_back(Room{conn});
  }
  return false;
}

node::AccountPtr Server::open_account(ConnId conn) {
  const auto& account = conns_.at(conn)->account;
  return account ? account : memory().open_account();
}

std::size_t Server::transient_bytes(ConnId conn) const {
  const auto found = conns_.find(conn);
  return found == conns_.end() || !found->second->account
             ? 0
             : found->second->account->transient_bytes();
}

std::size_t Server::client_bytes() {
  return memory().used() - memory().used(node::MemoryKind::kPeerSubscriptions);
}

void Server::feed_request(ConnId conn, ByteView bytes, Now now) {
  const auto found = conns_.find(conn);
  if (found == conns_.end()) {  // closed, or of the time before the machine lost power
    return host_.hang_up(conn);
  }
  auto& parser = found->second->parser;
  parser.feed(bytes);
  for (auto status = parser.next(); status != wire::RequestParser::Status::kNeedMore;
       status = parser.next()) {
    CHECK(status == wire::RequestParser::Status::kRequest, "{}", to_string(parser.error()));
    node_->request(conn, parser.args(), now);
  }
  parser.keep();
}

void Server::flush() {
  for (const auto id : std::exchange(touched_, {})) {
    const auto found = conns_.find(id);
    if (found == conns_.end()) {
      continue;
    }
    auto& conn = *found->second;
    if (!conn.out.empty()) {
      host_.reply(id, std::exchange(conn.out, {}));
    }
    if (conn.closing) {
      close(id);
      host_.hang_up(id);
    }
  }
}

void Server::close(ConnId conn) {
  node_->disconnect(conn);  // may still reply
  if (const auto& account = conns_.at(conn)->account) {
    const auto left = account->bytes() + account->bytes(node::MemoryKind::kConnections);
    CHECK(left == 0, "node {} holds {} bytes for a closed connection", id_.value(), left);
  }
  conns_.erase(conn);
  // check_client_memory() covers the runs with hosted lanes.
  const auto held = client_bytes();
  CHECK(!conns_.empty() || hosts_lanes(options_) || held == 0,
        "node {} has no clients, and holds {} bytes for them", id_.value(), held);
}

}  // namespace kvorum::sim
