// Server as node::Connections: passes the node's calls to the clients' sessions.
#include <utility>

#include "net/server_impl.h"
#include "wire/resp_writer.h"

namespace kvorum::net {

ReplyWriter& Server::reply(node::ConnId conn) {
  auto& writer = impl_->clients(conn).reply(conn);
  if (const auto& observe = impl_->options().observe_replies) [[unlikely]] {
    return observe(conn, writer);
  }
  return writer;
}

void Server::omit_reply(node::ConnId conn) {
  auto& port = impl_->clients(conn);
  if (auto* const session = port.find(conn)) {
    session->omit_reply();
    port.mark_dirty(*session);
  }
}

ReplyWriter* Server::push(node::ConnId conn, std::size_t elements) {
  auto& port = impl_->clients(conn);
  auto* const session = port.find(conn);
  if (session == nullptr) {
    return nullptr;
  }
  constexpr std::size_t kUsualPushBytes = 256;  // of an invalidation
  port.mark_pushed(*session, kUsualPushBytes);
  return session->push(elements);
}

void Server::broadcast(std::span<const node::ConnId> conns, std::span<const ByteView> elements) {
  constexpr std::size_t kUsualHeadBytes = 128;  // all but the payload
  Bytes array;
  array.reserve(kUsualHeadBytes + elements.back().size());
  wire::RespWriter writer(array);
  writer.array(elements.size());
  for (const auto element : elements) {
    writer.bulk(element);
  }
  push_encoded(conns, std::move(array));
}

void Server::broadcast_status(std::span<const node::ConnId> conns, ByteView text) {
  Bytes line;
  wire::RespWriter(line).status(text);
  push_encoded(conns, std::move(line));
}

void Server::push_encoded(std::span<const node::ConnId> conns, Bytes encoded) {
  Broadcast message(memory(), std::move(encoded), conns.size());
  for (const auto conn : conns) {
    if (auto* const session = impl_->clients(conn).find(conn)) {
      session->push(message);
    }
  }
}

void Server::mute(node::ConnId conn, std::uint64_t replies) {
  if (auto* const session = impl_->clients(conn).find(conn)) {
    session->mute(replies);
  }
}

node::ClientSocket Server::socket(node::ConnId conn) {
  const auto* const session = impl_->clients(conn).find(conn);
  return session == nullptr
             ? node::ClientSocket()
             : node::ClientSocket{local_address(session->socket()), session->socket()};
}

std::uint64_t Server::error_replies() const { return impl_->figures().errors.total; }

void Server::reset_figures() {
  memory().reset_statistics();
  impl_->meter().reset();
  auto& figures = impl_->figures();
  figures = {
      .connected = figures.connected, .limit = figures.limit, .unencrypted = figures.unencrypted};
}

void Server::set_protocol(node::ConnId conn, int version) {
  if (auto* const session = impl_->clients(conn).find(conn)) {
    session->set_protocol(version);
  }
}

void Server::on_session_outdated(node::ConnId conn) {
  if (auto* const session = impl_->clients(conn).find(conn)) {
    session->on_session_outdated();
  }
}

std::optional<ByteView> Server::watched_prefix(node::ConnId conn) {
  const auto* const session = impl_->clients(conn).find(conn);
  return session == nullptr ? std::nullopt : session->watched_prefix();
}

void Server::close_after_replies(node::ConnId conn) {
  auto& clients = impl_->clients(conn);
  if (auto* const session = clients.find(conn)) {
    session->close_after_replies();
    clients.mark_dirty(*session);  // there may be no reply that it waits for
  }
}

void Server::cut(node::ConnId conn) {
  auto& clients = impl_->clients(conn);
  if (auto* const session = clients.find(conn)) {
    session->cut();
    clients.mark_dirty(*session);
  }
}

std::size_t Server::unread(node::ConnId conn) {
  const auto* const session = impl_->clients(conn).find(conn);
  return session == nullptr ? 0 : session->unsent();
}

void Server::pause(bool on) { impl_->pause(on); }

node::ClientFigures Server::figures() const {
  auto figures = impl_->figures();
  figures.longest_iteration = impl_->meter().longest();
  figures.longest_iteration_cpu = impl_->meter().longest_cpu();
  return figures;
}

std::optional<WallMs> Server::certificate_expiry() const { return impl_->tls().expiry(); }

bool Server::has_more_input(node::ConnId conn) {
  const auto* const session = impl_->clients(conn).find(conn);
  return session != nullptr && session->has_more_input();
}

bool Server::has_room(node::ConnId conn) {
  auto* const session = impl_->clients(conn).find(conn);
  return session == nullptr || session->has_room();
}

node::AccountPtr Server::open_account(node::ConnId conn) {
  return &impl_->clients(conn).find(conn)->account();
}

bool Server::has_memory(node::ConnId conn, std::size_t bytes) {
  auto* const session = impl_->clients(conn).find(conn);
  return session == nullptr || session->has_memory(bytes);
}

}  // namespace kvorum::net
