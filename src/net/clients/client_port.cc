#include "net/clients/client_port.h"

#include <spdlog/spdlog.h>

#include <algorithm>

namespace kvorum::net {

ClientPort::ClientPort(Loop& loop, const ServerOptions& options, FrontPort front,
                       std::size_t number, const Shared& shared)
    : loop_(loop),
      options_(options),
      front_(std::move(front)),
      number_(number),
      listener_(loop),
      poller_(loop, [this](std::uint64_t key,
                           Poller::Events events) { on_ready(node::ConnId(key), events); }),
      read_buffer_(std::make_unique<std::array<char, kReadBytes>>()),
      figures_(shared.figures),
      guard_(shared.guard),
      descriptors_(shared.descriptors),
      lingering_(loop, kLinger, [](ClientSession& session) { session.close(); }),
      slow_(loop, options.output_patience, [](ClientSession& session) { session.check_slow(); }),
      patience_(loop.io()) {}

void ClientPort::start(node::Node& node, const IoChannels& channels) {
  node_ = &node;
  channels_ = &channels;
  listener_.start([this](Socket socket) { accept(std::move(socket)); });
  check_patience();
}

void ClientPort::check_patience() {
  const auto now = Loop::now().mono;
  for (const auto& session : slots_) {
    if (session != nullptr) {
      session->check_patience(now);
    }
  }
  patience_.expires_after(kPatienceCheck);
  patience_.async_wait([this](const ErrorOf& cancelled) {
    if (!cancelled) {
      check_patience();
    }
  });
}

void ClientPort::accept(Socket socket) {
  const bool has_descriptor = find_descriptor(socket);
  set_client_options(socket);
  const auto address = remote_address(socket.native_handle());
  const auto limit = figures_.limit + (front_.is_probe ? DescriptorLimit::kSpareProbes : 0);
  if (figures_.connected >= limit) {
    return refuse(std::move(socket), address,
                  fmt::format("the limit of {} clients is reached", figures_.connected));
  }
  if (!has_descriptor) {
    return refuse(std::move(socket), address, "the open-file limit is reached");
  }
  if (!node_->may_connect(address)) {
    return refuse(std::move(socket), address,
                  "its address has reached the connection limit in address_limits");
  }
  if (free_slots_.empty()) {
    free_slots_.push_back(slots_.size());
    slots_.emplace_back();
  }
  const auto slot = free_slots_.back();
  free_slots_.pop_back();
  const node::ConnId id((++serial_ * kMaxPorts + number_) << kSlotBits | slot);
  const int handle = socket.native_handle();
  const auto session =
      std::make_shared<ClientSession>(*this, handle, make_transport(std::move(socket), id), id);
  slots_[slot] = session;
  ++figures_.connected;
  ++figures_.accepted;
  node_->connect(id, address, front_.door, Loop::now());
  if (channels_->empty() && !poller_.add(handle, id.value())) {
    session->close();
  }
}

// Connections that are closing make room for a new one.
bool ClientPort::find_descriptor(Socket& socket) {
  const auto use = front_.is_probe ? DescriptorLimit::Use::kProbe : DescriptorLimit::Use::kClient;
  while (!descriptors_.admit(socket, use)) {
    if (lingering_.size() == 0) {
      return false;
    }
    lingering_.expire_first();
  }
  return true;
}

std::unique_ptr<Transport> ClientPort::make_transport(Socket socket, node::ConnId id) {
  AcceptedSocket accepted{NativeSocket(std::move(socket)), tls_, options_.tls.required,
                          front_.is_resp};
  if (channels_->empty()) {
    return std::make_unique<SocketTransport>(std::move(accepted));
  }
  const auto& least_busy = *std::ranges::min_element(*channels_, {}, &IoChannel::connections);
  return least_busy->adopt(std::move(accepted), id);
}

void ClientPort::on_ready(node::ConnId conn, Poller::Events events) {
  if (auto* const session = find(conn)) {
    const auto kept = session->shared_from_this();
    session->on_ready(events);
  }
}

void ClientPort::refuse(Socket socket, const std::string& address, ByteView why) {
  ++figures_.refused;
  if (log_limit_.allow(Loop::now().mono)) {
    spdlog::warn("client {} is refused: {}{}", address, why, log_limit_.more());
  }
  ErrorOf ignored;
  if (tls_ == nullptr) {
    socket.write_some(asio::buffer(front_.refusal), ignored);
  }
  socket.close(ignored);
}

void ClientPort::note_tls_failure(int socket, ByteView why) {
  if (tls_log_limit_.allow(Loop::now().mono)) {
    spdlog::warn("client {} is refused: TLS: {}{}", remote_address(socket), why,
                 tls_log_limit_.more());
  }
}

void ClientPort::note_unencrypted(ClientSession& session, int socket) {
  session.unencrypted = true;
  ++figures_.unencrypted;
  if (tls_log_limit_.allow(Loop::now().mono)) {
    spdlog::warn("client {} connected without TLS{}", remote_address(socket),
                 tls_log_limit_.more());
  }
}

std::size_t ClientPort::slot_of(node::ConnId conn) {
  return conn.value() & ((std::uint64_t{1} << kSlotBits) - 1);
}

ClientSession* ClientPort::find(node::ConnId conn) {
  const auto slot = slot_of(conn);
  if (slot >= slots_.size() || slots_[slot] == nullptr || slots_[slot]->id() != conn) {
    return nullptr;
  }
  return slots_[slot].get();
}

void ClientPort::list_sessions(std::vector<ClientSession*>& sessions) const {
  for (const auto& session : slots_) {
    if (session != nullptr && !session->is_closed()) {
      sessions.push_back(session.get());
    }
  }
}

ReplyWriter& ClientPort::reply(node::ConnId conn) {
  auto* const session = find(conn);
  if (session == nullptr) {
    return no_reply_;
  }
  mark_dirty(*session);
  auto* const writer = session->writer();
  return writer != nullptr ? *writer : no_reply_;
}

void ClientPort::mark_dirty(ClientSession& session) {
  if (!session.dirty) {
    session.dirty = true;
    dirty_.push_back(session.shared_from_this());
    // Hosted lanes may be waiting for the memory that the flush frees.
    if (!flush_follows_ || guard_.memory().is_half_full()) {
      loop_.schedule_turn();
    }
  }
}

void ClientPort::mark_pushed(ClientSession& session, std::size_t bytes) {
  if (session.dirty) {
    return;
  }
  const bool lags =
      session.has_queued_push && !session.is_socket_full() &&
      (session.unsent() >= options_.output_pause_bytes || guard_.memory().is_half_full());
  pushed_.add(session, bytes, lags);
  if (!flush_follows_ || guard_.memory().is_half_full()) {
    loop_.schedule_turn();
  }
}

void ClientPort::pause(bool on) {
  resumed_ = paused_ && !on;
  paused_ = on;
}

void ClientPort::serve_next_turn(ClientSession& session) {
  if (!session.waiting) {
    session.waiting = true;
    waiting_.push_back(session.shared_from_this());
    loop_.schedule_turn();
  }
}

void ClientPort::begin_turn() {
  ++turn_;
  flush_follows_ = true;
  batch_.swap(waiting_);
  for (const auto& session : batch_) {
    session->waiting = false;
    session->go_on();
  }
  batch_.clear();
}

void ClientPort::flush() {
  flush_follows_ = false;
  // First, so that a few subscribers have a message before its publisher has the reply.
  pushed_.flush_slice([this](ClientSession& session) {
    const auto before = figures_.bytes_out;
    session.flush();
    return figures_.bytes_out - before;
  });
  if (!pushed_.empty()) {
    loop_.schedule_turn();
  }
  batch_.swap(dirty_);
  for (const auto& session : batch_) {
    session->dirty = false;
    session->flush();
  }
  batch_.clear();
  if (resumed_) {
    resumed_ = false;
    for (const auto& session : slots_) {
      if (session != nullptr) {
        serve_next_turn(*session);
      }
    }
  }
}

// Asks every session, so that they all flush at the same time.
bool ClientPort::all_sent() {
  return std::ranges::count_if(slots_, [](const auto& session) {
           return session != nullptr && !session->is_flushed();
         }) == 0;
}

// A session's output left behind the turn's back: the shutdown may be waiting for it.
void ClientPort::on_drained() {
  if (shutting_down_) {
    loop_.schedule_turn();
  }
}

void ClientPort::forget(ClientSession& session) {
  node_->disconnect(session.id());
  --figures_.connected;
  figures_.unencrypted -= session.unencrypted ? 1 : 0;
  loop_.schedule_turn();
}

void ClientPort::release(ClientSession& session) {
  const auto slot = slot_of(session.id());
  free_slots_.push_back(slot);
  slots_[slot] = nullptr;
}

void ClientPort::close_soon(std::shared_ptr<ClientSession> session) {
  if (lingering_.size() >= kMaxLingering) {
    lingering_.expire_first();
  }
  lingering_.add(std::move(session));
}

}  // namespace kvorum::net
