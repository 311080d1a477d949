#include "net/peers/peer_link.h"

#include <fmt/format.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <bit>
#include <string>

#include "base/address.h"
#include "model/command.h"

namespace kvorum::net {

std::string meet(const ServerOptions& ours, node::Node& node, const PeerHello& theirs, Loop& loop) {
  if (theirs.cluster != ours.cluster || theirs.max_value_bytes != ours.requests.bulk_bytes) {
    node.meet_stranger(theirs);
    loop.schedule_turn();
  }
  if (theirs.cluster != ours.cluster) {
    return fmt::format("the peer belongs to another cluster, {:016x}", theirs.cluster.value());
  }
  if (theirs.max_value_bytes != ours.requests.bulk_bytes) {
    return fmt::format("the peer's max_value_bytes is {}, and this node's is {}",
                       theirs.max_value_bytes, ours.requests.bulk_bytes);
  }
  if (theirs.namesake && theirs.namesake != ours.incarnation) {
    return fmt::format(
        "another node {} is running with a different data directory: each node needs its own id",
        ours.self.value());
  }
  node.meet(theirs);
  loop.schedule_turn();
  return node.objection(theirs);
}

PeerLink::PeerLink(Loop& loop, const ServerOptions& options, const Peer& peer,
                   SharedPayloads& payloads)
    : loop_(loop),
      options_(options),
      payloads_(payloads),
      peer_(peer),
      addresses_{peer.address},
      channel_(Socket(loop.io())),
      dialer_(loop, options.handshake_timeout),
      timer_(loop.io()),
      out_(payloads),
      faults_(loop, options.peer_queue_bytes),
      backoff_(options.min_redial),
      prng_(options.incarnation.value() ^ peer.node.value()) {}

void PeerLink::start(node::Node& node, std::function<PeerHello()> self) {
  node_ = &node;
  self_ = std::move(self);
  dial();
}

void PeerLink::set_addresses(std::vector<Address> addresses) {
  if (addresses.empty() || addresses == addresses_) {
    return;
  }
  addresses_ = std::move(addresses);
  next_address_ = 0;
  if (state_ != State::kUp) {
    peer_.address = addresses_.front();
    if (node_ != nullptr) {
      backoff_ = options_.min_redial;
      dial();
    }
  }
}

void PeerLink::retire() {
  retired_ = true;
  fall("the node has left the cluster");
}

void PeerLink::nudge() {
  if (state_ == State::kWaiting) {
    backoff_ = options_.min_redial;
    dial();
  }
}

void PeerLink::part() {
  if (state_ == State::kUp) {
    fall("the handshake must be repeated");
  }
}

void PeerLink::end_plain_text() {
  if (state_ >= State::kGreeting && channel_.tls() == nullptr) {
    fall("the peer port now needs the password");
    nudge();
  }
}

void PeerLink::set_faults(const std::vector<node::FaultRule>& rules) {
  const bool was_cut = faults_.cut();
  const auto kbit = faults_.throttle().kbit();
  faults_.set(peer_.node, rules);
  if (faults_.throttle().kbit() != kbit) {
    out_.waiting().window().forget_rate();
  }
  if (faults_.cut() && state_ != State::kWaiting) {
    fall("cut by KV.FAULT");
  } else if (was_cut && !faults_.cut()) {
    nudge();
  } else if (is_up()) {
    timer_.cancel();  // a pause of the throttle ends early, and flush() applies the new rules
  }
}

void PeerLink::dial() {
  if (faults_.cut() || retired_) {
    return;  // set_faults() dials when it is healed
  }
  peer_.address = addresses_[next_address_];
  state_ = State::kDialling;
  ++attempt_;
  timer_.cancel();
  channel_.close();
  dialer_.dial(peer_.address.host, peer_.address.port,
               [this](const ErrorOf& failed, Socket socket) {
                 if (failed) {
                   return fall(failed.message() + (failed == asio::error::connection_refused
                                                       ? refused_connection_hint(peer_.address.host)
                                                       : ""));
                 }
                 channel_.reset(std::move(socket));
                 prove();
               });
}

void PeerLink::prove() {
  timer_.expires_after(options_.handshake_timeout);
  timer_.async_wait([this, attempt = attempt_](const ErrorOf& cancelled) {
    if (!cancelled && attempt == attempt_ && state_ != State::kUp) {
      fall("no answer in time");
    }
  });
  set_peer_options(channel_.socket());
  method_ = std::min(method_, credentials_->methods() - 1);
  has_outdated_password_ = credentials_->is_outdated(method_);
  channel_.greet(credentials_->connect(method_, channel_.socket().native_handle()),
                 [this, attempt = attempt_](const ErrorOf& failed) {
                   if (attempt == attempt_) {
                     failed ? try_next_method(credentials_->explain(channel_.why(failed)))
                            : greet();
                   }
                 });
}

// A peer that does not accept a method closes the connection before its handshake.
void PeerLink::try_next_method(const std::string& why) {
  if (method_ == 0) {
    first_failure_ = why;
  }
  ++method_ < credentials_->methods() ? dial() : fall(first_failure_);
}

void PeerLink::greet() {
  state_ = State::kGreeting;
  parser_.reset();
  out_.clear();
  writing_ = false;
  overfull_ = false;
  unsent_limit_ = kMaxPeerUnsentBytes;
  out_.add(wire::kUrgentRoute, [this](Bytes& out) {
    wire::encode_hello(self_(), out);
    return true;
  });
  read();
  flush();
}

void PeerLink::read() {
  channel_.async_read_some(
      asio::buffer(buffer_), [this, attempt = attempt_](const ErrorOf& failed, std::size_t count) {
        if (attempt != attempt_) {
          return;
        }
        if (!failed) {
          return on_read(count);
        }
        is_up() ? fall(channel_.why(failed)) : try_next_method(channel_.why(failed));
      });
}

void PeerLink::on_read(std::size_t count) {
  if (state_ == State::kUp) {
    return on_answers({buffer_.data(), count});
  }
  parser_.feed({buffer_.data(), count});
  const auto frame = parser_.next();
  parser_.keep();
  if (!frame) {
    return try_next_method(frame.error().detail);
  }
  if (!*frame) {
    return read();
  }
  const auto* const hello = std::get_if<PeerHello>(&**frame);
  if (hello == nullptr) {
    return fall("the peer sent no handshake");
  }
  on_hello(*hello);
}

void PeerLink::on_answers(ByteView answers) {
  const auto now = Loop::now().mono;
  const bool was_delivering = out_.waiting().is_delivering(now);
  out_.waiting().window().set_retransmits(count_retransmits(channel_.socket()), now);
  for (const char answer : answers) {
    if (!out_.waiting().on_answer(answer == static_cast<char>(wire::MarkAnswer::kLate), now)) {
      return fall("the peer sent data on a send-only link");
    }
  }
  if (was_delivering && !out_.waiting().is_delivering(now)) {
    loop_.schedule_turn();  // the node may be waiting to stop
  }
  limit_unsent();
  read();
  flush();
}

// Urgent frames cannot overtake what the kernel holds. Powers of two save system calls.
void PeerLink::limit_unsent() {
  constexpr Duration kUnsentTime = 20ms;
  const auto wanted = out_.waiting().window().bytes_in(kUnsentTime).value_or(kMaxPeerUnsentBytes);
  const auto limit =
      std::bit_ceil(std::clamp(wanted, wire::DeliveryWindow::kMinPieceBytes, kMaxPeerUnsentBytes));
  if (std::exchange(unsent_limit_, limit) != limit) {
    set_unsent_limit(channel_.socket(), limit);
  }
}

void PeerLink::on_hello(const PeerHello& hello) {
  if (has_outdated_password_) {
    return fall("the peer lacks the cluster's current password: give it that as requirepass");
  }
  // An empty node of the last release has yet to learn its cluster's version.
  const bool is_outdated = hello.cluster == options_.cluster &&
                           (hello.blank ? hello.program : hello.version) < kOldestVersion;
  outdated_version_ = is_outdated ? std::optional(hello.version) : std::nullopt;
  if (const auto why = meet(options_, *node_, hello, loop_); !why.empty()) {
    return fall(why);
  }
  if (hello.node != peer_.node) {
    return fall(fmt::format("node {} answered at that address", hello.node.value()));
  }
  state_ = State::kUp;
  incarnation_ = hello.incarnation;
  out_.waiting().reset();
  backoff_ = options_.min_redial;
  timer_.cancel();
  spdlog::info("link to node {} at {} is up", peer_.node.value(),
               join_host_port(peer_.address.host, peer_.address.port));
  node_->peer_up(hello, Loop::now());
  loop_.schedule_turn();
  read();
}

void PeerLink::fall(const std::string& why) {
  const bool was_up = state_ == State::kUp;
  ++attempt_;
  if (!std::exchange(has_failed_, true)) {
    loop_.schedule_turn();  // the server may be waiting for was_tried()
  }
  state_ = State::kWaiting;
  writing_ = false;
  method_ = 0;
  if (!was_up && channel_.is_open()) {
    dialer_.rotate_addresses();
  }
  channel_.close();
  dialer_.cancel();
  out_.clear();
  report_state();
  faults_.out().clear();
  next_address_ = was_up ? 0 : (next_address_ + 1) % addresses_.size();
  if (!retired_ && (was_up || log_limit_.allow(Loop::now().mono))) {
    spdlog::warn("link to node {} at {} {}: {}{}", peer_.node.value(),
                 join_host_port(peer_.address.host, peer_.address.port),
                 was_up ? "broke" : "failed", why, log_limit_.more());
  }
  if (was_up) {
    node_->peer_down(peer_.node, Loop::now());
    loop_.schedule_turn();
  }
  redial_later();
}

// Anywhere in the second half of the back-off, so that nodes that lost one another do not dial in
// step.
void PeerLink::redial_later() {
  const auto half = static_cast<std::uint64_t>(std::max<Duration::rep>(backoff_.count() / 2, 1));
  timer_.expires_after(Duration(static_cast<Duration::rep>(half + prng_.below(half))));
  backoff_ = std::min(2 * backoff_, options_.max_redial);
  timer_.async_wait([this, attempt = attempt_](const ErrorOf& cancelled) {
    if (!cancelled && attempt == attempt_ && state_ == State::kWaiting) {
      dial();
    }
  });
}

bool PeerLink::may_queue() {
  if (out_.backlog() <= options_.peer_queue_bytes) {
    return true;
  }
  if (!overfull_) {
    overfull_ = true;
    spdlog::warn("node {} is not keeping up: messages to it are dropped while {} bytes are queued",
                 peer_.node.value(), out_.unsent());
  }
  return false;
}

// Injected faults act on whole frames.
bool PeerLink::sends_in_parts(const Bytes& payload) const {
  return payload.size() > kMaxShortPayloadBytes && is_up() && !faults_.active() &&
         !out_.waiting().may_pass_whole(payload.size());
}

template <class Encode>
void PeerLink::queue(const char* what, wire::Route route, Encode encode) {
  if (state_ != State::kUp || (route.priority != wire::Priority::kUrgent && !may_queue())) {
    return;
  }
  Bytes frame;
  if (!(faults_.active() ? encode(frame) : out_.add(route, encode))) {
    return spdlog::error("a {} to node {} is dropped: it exceeds the maximum frame size", what,
                         peer_.node.value());
  }
  if (faults_.active()) {
    const auto size = frame.size();
    faults_.out().take(size, [this, route, frame = std::move(frame)] {
      out_.add(route, [&frame](Bytes& out) {
        out.append(frame);
        return true;
      });
    });
  }
}

template <class Encode>
void PeerLink::queue_in_parts(wire::Route route, SharedBytes payload, Encode encode) {
  if (may_queue()) {
    out_.add(route, encode, std::move(payload));
  }
}

void PeerLink::queue_heartbeats() {
  if (!heartbeats_.empty()) {
    queue("batch of heartbeats", wire::kUrgentRoute, [this](Bytes& out) {
      heartbeats_.encode(out);
      return true;
    });
    heartbeats_.clear();
  }
}

void PeerLink::send(PartitionId partition, const raft::Message& message) {
  if (heartbeats_.add(partition, message)) {
    return;
  }
  queue_heartbeats();
  const auto route = wire::route_of(partition, message);
  if (!message.entries.empty() && sends_in_parts(*message.entries.back().payload)) {
    auto bare = message;
    return queue_in_parts(route, bare.entries.back().replace_payload(share({})),
                          [&](Bytes& out) { return wire::encode_message(partition, bare, out); });
  }
  queue("message", route,
        [&](Bytes& out) { return wire::encode_message(partition, message, out); });
}

void PeerLink::send(const Forward& forward) {
  const auto route = wire::route_of(forward);
  if (sends_in_parts(*forward.runs)) {
    auto bare = forward;
    return queue_in_parts(route, std::exchange(bare.runs, share({})),
                          [&](Bytes& out) { return wire::encode_forward(bare, out); });
  }
  queue("batch of commands", route, [&](Bytes& out) { return wire::encode_forward(forward, out); });
}

void PeerLink::send(dynamo::Message& message) {
  const auto route = wire::route_of(message);
  const auto encode = [&](Bytes& out) { return wire::encode_dynamo(message, out); };
  if (message.rows.bytes().size() > wire::kPartBytes) {
    // Repair is repeated later, and often carries what is in the queue already.
    const bool is_awaited = message.type == dynamo::MessageType::kReadDone ||
                            (message.purposes & (dynamo::kForWrite | dynamo::kForReadRepair)) != 0;
    if (out_.backlog() > options_.peer_record_bytes / (is_awaited ? 1 : 4)) {
      return;
    }
    if (sends_in_parts(message.rows.bytes()) && message.rows.size() <= wire::kMaxDynamoItems) {
      return queue_in_parts(route, payloads_.intern(message.rows.take_bytes()), encode);
    }
  }
  queue("message", route, encode);
}

void PeerLink::send(const Query& query) {
  queue("question", wire::route_of(query),
        [&](Bytes& out) { return wire::encode_query(query, out); });
}

void PeerLink::send(const Answer& answer) {
  queue("answer", wire::route_of(answer),
        [&](Bytes& out) { return wire::encode_answer(answer, out); });
}

void PeerLink::tell_moving() {
  const auto now = Loop::now();
  if (const auto number = out_.waiting().frame_number(); frame_number_ != number) {
    frame_number_ = number;
    moving_.begin(now.mono);
  } else if (moving_.due(now.mono)) {
    node_->moving(peer_.node, moving_.since(), now);
  }
}

void PeerLink::report_state() {
  const auto state = out_.waiting().state();
  if (const auto before = std::exchange(reported_, state); state != before) {
    node_->set_link_state(peer_.node, state);
    if (state.has_backlog < before.has_backlog ||
        (state.bulk_sent > before.bulk_sent && before.has_bulk_backlog())) {
      loop_.schedule_turn();
    }
  }
}

bool PeerLink::waits_for_throttle() {
  const auto pause = faults_.throttle().pause(Loop::now().mono);
  if (pause <= Duration()) {
    return false;
  }
  writing_ = true;
  timer_.expires_after(pause);
  timer_.async_wait([this, attempt = attempt_](const ErrorOf&) {
    if (attempt == attempt_) {
      writing_ = false;
      flush();
    }
  });
  return true;
}

void PeerLink::flush() {
  queue_heartbeats();
  if (!writing_ && out_.unsent() > 0 && state_ >= State::kGreeting) {
    write();
  }
  report_state();
}

void PeerLink::write() {
  Throttle& throttle = faults_.throttle();
  const bool is_throttled = throttle.active() && is_up();
  if (is_throttled && waits_for_throttle()) {
    return;
  }
  const auto before = out_.sent_bytes();
  const auto now = is_throttled || out_.waiting().bytes() > 0 ? Loop::now().mono : Instant();
  const auto sent = out_.send(channel_.socket().native_handle(), channel_.tls(), now,
                              is_throttled ? throttle.step_bytes() : SIZE_MAX);
  const auto taken = out_.sent_bytes() - before;
  if (is_throttled) {
    throttle.on_sent(taken, now);
  }
  node_->add_peer_bytes(taken);
  if (sent == OutBuffer::Sent::kBroken) {
    return fall("sending failed");
  }
  if (taken > 0 && (sent == OutBuffer::Sent::kSome || out_.waiting().is_in_payload())) {
    tell_moving();
  }
  overfull_ = overfull_ && out_.unsent() > 0;
  if (sent == OutBuffer::Sent::kAll) {
    return;
  }
  writing_ = true;
  channel_.socket().async_wait(Socket::wait_write,
                               [this, attempt = attempt_](const ErrorOf& failed) {
                                 if (attempt == attempt_) {
                                   writing_ = false;
                                   failed ? fall(failed.message()) : flush();
                                 }
                               });
}

}  // namespace kvorum::net
