#include "net/peers/peer_port.h"

#include <fmt/format.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <type_traits>
#include <utility>

#include "net/peers/peer_link.h"

namespace kvorum::net {
namespace {

// Who sent it and who is to get it, as it says itself; nobody: it does not go to the node.
std::pair<NodeId, NodeId> ends_of(const wire::Frame& frame) {
  return std::visit(
      [](const auto& body) -> std::pair<NodeId, NodeId> {
        using Body = std::decay_t<decltype(body)>;
        if constexpr (std::is_same_v<Body, wire::PeerMessage>) {
          return {body.message.from, body.message.to};
        } else if constexpr (std::is_same_v<Body, PeerHello>) {
          return {};
        } else {
          return {body.from, body.to};
        }
      },
      frame);
}

}  // namespace

PeerSession::PeerSession(PeerPort& port, Socket socket)
    : port_(port),
      channel_(std::move(socket)),
      timer_(port.loop().io()),
      address_(remote_address(channel_.socket().native_handle())) {}

void PeerSession::start() {
  set_peer_options(channel_.socket());
  timer_.expires_after(port_.options().handshake_timeout);
  timer_.async_wait([self = shared_from_this()](const ErrorOf& cancelled) {
    if (!cancelled && !self->node_ && self->channel_.is_open()) {
      self->refuse("the handshake timed out");
    }
  });
  channel_.socket().async_wait(Socket::wait_read, [self = shared_from_this()](const ErrorOf&) {
    if (self->channel_.is_open()) {
      const auto& credentials = self->port_.credentials();
      self->greet(credentials.accepts_tls() &&
                  (!credentials.accepts_plain_text() || self->speaks_tls()));
    }
  });
}

// The length of a greeting has a 0 where TLS has its version.
bool PeerSession::speaks_tls() {
  std::array<char, 3> first{};
  ::recv(channel_.socket().native_handle(), first.data(), first.size(), MSG_PEEK | MSG_DONTWAIT);
  return first[0] == kTlsHandshake && first[2] != 0;
}

// Nothing is read of a frame from who has not proved to belong to the cluster.
void PeerSession::greet(bool with_tls) {
  is_plain_text_ = !with_tls;
  const int socket = channel_.socket().native_handle();
  channel_.greet(with_tls ? port_.credentials().accept(socket) : nullptr,
                 [self = shared_from_this()](const ErrorOf& failed) {
                   if (self->channel_.is_open() && failed) {
                     self->refuse(self->port_.credentials().explain(self->channel_.why(failed)));
                   } else if (self->channel_.is_open()) {
                     self->read();
                   }
                 });
}

void PeerSession::close() {
  channel_.close();
  timer_.cancel();
  port_.forget(*this);
}

void PeerSession::refuse(const std::string& why) {
  if (port_.log_limit().allow(Loop::now().mono)) {
    spdlog::warn("peer connection from {} is refused: {}{}", address_, why,
                 port_.log_limit().more());
  }
  close();
}

void PeerSession::read() {
  const auto room = parser_.room();
  const auto into = room.empty() ? std::span<char>(buffer_) : room;
  channel_.async_read_some(
      asio::buffer(into.data(), into.size()),
      [self = shared_from_this(), at = into.data()](const ErrorOf& failed, std::size_t count) {
        if (self->channel_.is_open()) {
          failed ? self->close() : self->on_read({at, count});
        }
      });
}

void PeerSession::on_read(ByteView bytes) {
  bool begins = parser_.buffered() == 0 && !parser_.has_parts();
  parser_.feed(bytes);
  while (true) {
    const auto before = parser_.buffered() + parser_.part_bytes();
    auto frame = parser_.next();
    if (!frame) {
      return refuse(node_ ? frame.error().detail
                          : port_.credentials().explain(frame.error().detail));
    }
    if (!*frame) {
      break;
    }
    if (!on_frame(**frame, before - parser_.buffered() - parser_.part_bytes())) {
      return;
    }
    begins = begins || !parser_.has_parts();
  }
  parser_.keep();
  if (!answer_marks()) {
    return refuse("the peer does not read the answers to its marks");
  }
  if (parser_.buffered() > 0 || parser_.has_parts()) {
    tell_moving(begins);
  }
  read();
}

bool PeerSession::answer_marks() {
  const auto marks = parser_.take_marks();
  if (marks == 0 || !node_) {
    return true;
  }
  const bool is_late = port_.node().is_late(Loop::now());
  const auto answer = is_late ? wire::MarkAnswer::kLate : wire::MarkAnswer::kOnTime;
  return channel_.write_some(Bytes(marks, static_cast<char>(answer)));
}

void PeerSession::tell_moving(bool begins) {
  const auto now = Loop::now();
  if (begins) {
    moving_.begin(now.mono);
  } else if (moving_.due(now.mono) && is_known()) {
    port_.node().moving(node_, moving_.since(), now);
  }
}

// Until the node has been told of this very incarnation (by our own link's handshake) it could
// mistake a peer that lost its disk for the one that it knew.
bool PeerSession::is_known() const {
  const auto* const link = node_ ? port_.link(node_) : nullptr;
  return link != nullptr && link->incarnation() == incarnation_;
}

bool PeerSession::on_frame(wire::Frame& frame, std::size_t bytes) {
  if (const auto* const hello = std::get_if<PeerHello>(&frame)) {
    return on_hello(*hello);
  }
  if (const auto* const fault = std::get_if<FaultFrame>(&frame)) {
    return on_fault(*fault);
  }
  const auto ends = ends_of(frame);
  if (!from_peer(ends.first, ends.second)) {
    return false;
  }
  auto& faults = port_.link(node_)->faults();
  if (!faults.active()) {
    deliver(std::move(frame));
    return true;
  }
  faults.in().take(bytes, [self = shared_from_this(), frame = std::move(frame)]() mutable {
    if (self->channel_.is_open()) {
      self->deliver(std::move(frame));
    }
  });
  return true;
}

void PeerSession::deliver(wire::Frame frame) {
  if (!is_known()) {
    return;  // that is safe: everything is sent again
  }
  if (const auto* const message = std::get_if<wire::PeerMessage>(&frame)) {
    port_.node().step(node_, message->partition, message->message, Loop::now());
  } else if (const auto* const forward = std::get_if<Forward>(&frame)) {
    port_.node().step(*forward, Loop::now());
  } else if (auto* const leaderless = std::get_if<dynamo::Message>(&frame)) {
    port_.node().step(std::move(*leaderless), Loop::now());
  } else if (const auto* const query = std::get_if<Query>(&frame)) {
    port_.node().step(*query, Loop::now());
  } else {
    port_.node().step(std::move(std::get<Answer>(frame)), Loop::now());
  }
  port_.loop().schedule_turn();
}

// A connection of its own, without a greeting (net/peers/fault_caller.h).
bool PeerSession::on_fault(const FaultFrame& frame) {
  if (node_ || frame.kind != FaultFrame::Kind::kCommand || frame.to != port_.options().self ||
      frame.cluster != port_.options().cluster) {
    refuse("the peer sent a fault command that is not for this node");
    return false;
  }
  const auto done = port_.node().fault(frame.text, Loop::now());
  port_.loop().schedule_turn();
  // Behind the turn that puts it in force.
  asio::post(port_.loop().io(), [self = shared_from_this(), done] { self->answer_fault(done); });
  return false;
}

void PeerSession::answer_fault(const Result<void>& done) {
  if (!channel_.is_open()) {
    return;
  }
  FaultFrame answer{
      port_.options().cluster, port_.options().self, NodeId(), FaultFrame::Kind::kDone, {}};
  if (!done) {
    answer.kind = FaultFrame::Kind::kRefused;
    answer.text = done.error().detail;
  }
  Bytes out;
  if (wire::encode_fault(answer, out)) {
    channel_.write_some(out);
  }
  close();
}

bool PeerSession::from_peer(NodeId from, NodeId to) {
  if (!node_) {
    refuse("the peer sent no handshake");
    return false;
  }
  if (from != node_ || to != port_.options().self) {
    refuse(fmt::format("node {} sent a message from {} to {}", node_.value(), from.value(),
                       to.value()));
    return false;
  }
  return true;
}

// Answered before it is judged, so that the other side can tell what is wrong too.
bool PeerSession::on_hello(const PeerHello& hello) {
  if (node_) {
    refuse("the peer sent a second handshake");
    return false;
  }
  const auto* const link = port_.link(hello.node);
  if (link != nullptr && link->cut()) {
    refuse(fmt::format("the link to node {} is cut by KV.FAULT", hello.node.value()));
    return false;
  }
  const bool up = link != nullptr && link->is_up();
  answer_hello(up ? *link->incarnation() : Incarnation());
  auto why = meet(port_.options(), port_.node(), hello, port_.loop());
  if (why.empty() && hello.node == port_.options().self) {
    why = "the peer has the same id as this node";
  } else if (why.empty() && link == nullptr) {
    why = fmt::format("node {} is not in the configuration", hello.node.value());
  } else if (why.empty() && up && link->incarnation() != hello.incarnation) {
    why = fmt::format(
        "node {} is already running with a different data directory: each node needs its own id",
        hello.node.value());
  }
  if (!why.empty()) {
    refuse(why);
    return false;
  }
  node_ = hello.node;
  incarnation_ = hello.incarnation;
  timer_.cancel();
  parser_.set_max_frame_bytes(wire::kMaxFrameBytes);
  port_.replace_older(*this);
  port_.link(node_)->nudge();
  return true;
}

// A hello fits any fresh connection's buffer; where it does not, the other side runs into its
// time-out.
void PeerSession::answer_hello(Incarnation namesake) {
  Bytes out;
  auto hello = port_.self();
  hello.namesake = namesake;
  wire::encode_hello(hello, out);
  channel_.write_some(out);
}

void PeerPort::start(node::Node& node, std::function<PeerHello()> self,
                     std::function<PeerLink*(NodeId)> link) {
  node_ = &node;
  self_ = std::move(self);
  link_ = std::move(link);
  listener_.start([this](Socket socket) { accept(std::move(socket)); });
}

void PeerPort::accept(Socket socket) {
  if (sessions_.size() >= kMaxSessions ||
      !descriptors_.admit(socket, DescriptorLimit::Use::kPeer)) {
    return;  // closes it
  }
  sessions_.push_back(std::make_shared<PeerSession>(*this, std::move(socket)));
  sessions_.back()->start();
}

// A node dials anew when it believes the old connection dead: so do we.
void PeerPort::replace_older(const PeerSession& session) {
  const auto all = sessions_;
  for (const auto& other : all) {
    if (other.get() != &session && other->node() == session.node()) {
      other->close();
    }
  }
}

void PeerPort::close_all() {
  const auto all = sessions_;
  for (const auto& session : all) {
    session->close();
  }
}

void PeerPort::close(NodeId node) {
  const auto all = sessions_;
  for (const auto& session : all) {
    if (session->node() == node) {
      session->close();
    }
  }
}

void PeerPort::close_plain_text() {
  const auto all = sessions_;
  for (const auto& session : all) {
    if (session->is_plain_text()) {
      session->close();
    }
  }
}

void PeerPort::close_cut() {
  const auto all = sessions_;
  for (const auto& session : all) {
    if (session->node() && link_(session->node())->cut()) {
      session->close();
    }
  }
}

void PeerPort::forget(const PeerSession& session) {
  std::erase_if(sessions_, [&session](const auto& other) { return other.get() == &session; });
}

}  // namespace kvorum::net
