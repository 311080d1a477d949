#include "net/clients/client_session.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>

#include "base/work.h"
#include "commands/short_replies.h"
#include "net/clients/client_port.h"

namespace kvorum::net {
namespace {

Error pipeline_error(std::size_t limit_bytes) {
  return {ErrorCode::kGeneric,
          fmt::format("pipeline too long: max_pipeline_bytes allows {} bytes of waiting requests "
                      "per connection, and maxmemory-clients limits all connections together. This "
                      "request and all later ones were not executed. Read the replies sooner, or "
                      "raise the limit",
                      limit_bytes)};
}

// Whether half of the memory that the fixed costs leave is in use. They are left out, because many
// idle connections would otherwise leave no room for any pipeline.
bool is_half_used(const node::ClientMemory& memory) {
  const auto fixed = memory.used(node::MemoryKind::kConnections) +
                     memory.used(node::MemoryKind::kPeerSubscriptions);
  const auto available = memory.limit() - std::min(fixed, memory.limit() / 2);
  return memory.used() - fixed > available / 2;
}

}  // namespace

using Status = front::Front::Status;

ClientSession::ClientSession(ClientPort& port, int socket, std::unique_ptr<Transport> transport,
                             node::ConnId id)
    : port_(port),
      socket_(socket),
      transport_(std::move(transport)),
      id_(id),
      front_(port.make_front(out_.bytes())),
      account_(port.guard().memory().open_account()),
      memory_{{*account_, node::MemoryKind::kConnections, fixed_bytes()},
              {*account_, node::MemoryKind::kInput},
              {*account_, node::MemoryKind::kOutput}},
      quiet_since_(Loop::now().mono) {
  front_->writer().count_errors(port_.figures().errors);
  front_->set_long_output([this](ByteView value, ByteView end) { return send_early(value, end); });
}

ReplyWriter* ClientSession::writer() {
  if (closed_) {
    return nullptr;
  }
  port_.guard().before_write(*this, out_.bytes());
  if (closing_ || overflow_ || cut_) {
    return nullptr;
  }
  // Asked before each reply, which bounds the memory of a turn's replies. The short replies that
  // follow a long one in a pipeline get some room beyond it.
  const auto& options = port_.options();
  if (out_.unsent() <= options.output_limit_bytes) {
    overflow_at_.reset();
  } else if (!overflow_at_) {
    overflow_at_ = out_.unsent() + options.output_pause_bytes;
  }
  overflow_ = overflow_at_ && out_.unsent() > *overflow_at_;
  return overflow_ ? nullptr : &front_->writer();
}

ReplyWriter* ClientSession::push(std::size_t elements) {
  auto* const out = writer();
  has_pushes_ = out != nullptr && front_->push(elements);
  return has_pushes_ ? out : nullptr;
}

void ClientSession::push(Broadcast& message) {
  port_.mark_pushed(*this, message.size());
  if (writer() != nullptr && front_->resp_version() != 0) {
    has_pushes_ = true;
    message.append_to(out_, front_->resp_version() == 3);
  }
}

bool ClientSession::is_flushed() {
  if (closed_ || output_lost_ || out_.unsent() > 0) {
    return closed_ || output_lost_;
  }
  writing_ = !transport_->is_flushed();
  return !writing_;
}

bool ClientSession::has_room() {
  wants_room_ = !closing_ && is_output_full();
  return !wants_room_;
}

// Only flush() ends the throttling, because it also resumes what waited.
[[gnu::always_inline]] inline bool ClientSession::is_output_full() {
  const auto unsent = out_.unsent();
  if (unsent > kThrottledOutputBytes && !throttled_) {
    throttled_ = is_restricted();
  }
  return unsent + early_bytes_ > port_.options().output_pause_bytes ||
         (throttled_ && unsent > kThrottledOutputBytes);
}

// Reads with no write behind them reply only while the output has room, so they need no window.
[[gnu::always_inline]] inline bool ClientSession::may_parse() {
  return !closed_ && !closing_ && !cut_ && !fatal_ && !port_.paused() &&
         (open() < window_ || front_->continues_read()) && !is_output_full() && !is_queue_full();
}

[[gnu::always_inline]] inline void ClientSession::submit(std::span<const ByteView> args, Now now) {
  std::uint64_t extra_requests =
      args.size() > kArgumentsPerRequest ? (args.size() - kArgumentsPerRequest) / 2 : 0;
  window_ += window_ < kMaxOpen && node::has_short_reply(args) ? 1 : 0;
  const auto credit_ns = work::credit_ns;
  port_.node().request(id_, args, now);
  extra_requests += static_cast<std::uint64_t>(credit_ns - work::credit_ns) / kWorkPerRequestNs;
  left_this_turn_ -= std::min(left_this_turn_, extra_requests);
}

void ClientSession::parse() {
  if (turn_ != port_.turn()) {
    turn_ = port_.turn();
    left_this_turn_ = kRequestsPerTurn;
  }
  const auto now = Loop::now();
  while (may_parse()) {
    if (left_this_turn_ == 0) {
      return port_.serve_next_turn(*this);
    }
    const auto status = front_->next();
    if (status == Status::kNeedMore) {
      if (unchecked_bytes_ <= kMaxUnauthenticatedBytes) {
        hungry_ = true;
      } else if (limit_unauthenticated()) {
        continue;
      }
      hungry_ = hungry_ && reserve_input();
      return;
    }
    if (std::exchange(memory_.reserved_bytes, 0) > 0) {
      memory_.input.set(backlog_.memory_bytes());  // the node charges the request from here on
    }
    if (status == Status::kWaits) {
      return;
    }
    --left_this_turn_;
    quiet_since_ = now.mono;
    if (status == Status::kAnswered) {
      fatal_ = front_->finished();
      port_.mark_dirty(*this);
      continue;
    }
    ++requests_;
    port_.schedule_turn();
    if (status == Status::kRequest) {
      submit(front_->args(), now);
    } else {
      fatal_ = status == Status::kFatal;
      port_.node().reject(id_, front_->error(), fatal_, now);
    }
  }
}

// Decides whether the parser gets more input. Returns true if it has work to do first.
bool ClientSession::limit_unauthenticated() {
  if (port_.node().is_authenticated(id_)) {
    unchecked_bytes_ = 0;
  } else if (open() > 0) {
    return false;  // one of them may be an AUTH
  } else if (front_->refuse_above(kMaxUnauthenticatedBytes, {ErrorCode::kNoAuth, {}})) {
    return true;
  }
  hungry_ = true;
  return false;
}

void ClientSession::take(ByteView bytes, const wire::ScannedRequests& scanned) {
  hungry_ = false;
  unchecked_bytes_ += bytes.size();
  scanned.requests.empty() ? front_->feed(bytes) : front_->feed_scanned(bytes, scanned);
  parse();
  front_->keep();
  update_charges();
  port_.guard().enforce();
}

void ClientSession::go_on() {
  if (closed_) {
    return discard();
  }
  if (!hungry_) {
    parse();
    front_->keep();
    update_charges();
  }
  if (hungry_ && (eof_ || pipeline_rejected_)) {
    return after_flush();
  }
  read();
  close_if_abandoned();
}

void ClientSession::on_ready(Poller::Events events) {
  readable_ = readable_ || events.readable;
  if (closed_) {
    return discard();
  }
  if (events.hung_up) {
    note_hang_up();
  }
  if (events.writable && writing_) {
    writing_ = false;
    flush();
    port_.on_drained();
  }
  read();
  if (!hungry_ || events.writable) {  // the backlog or the transport's buffers may have changed
    update_charges();
    port_.guard().enforce();
  }
  close_if_abandoned();
}

void ClientSession::note_hang_up() {
  if (!std::exchange(hung_up_, true)) {
    port_.node().hang_up(id_);
  }
}

// The requests that have arrived still run, and their replies are discarded. The kernel keeps the
// input of a connection that was reset.
void ClientSession::lose_output() {
  output_lost_ = readable_ = true;
  writing_ = false;
  note_hang_up();
  port_.mark_dirty(*this);
}

// Other commands still run after the client has closed its side. A blocking command must not take
// an element for a client that may be gone, and a last long reply needs a reader.
bool ClientSession::close_if_abandoned() {
  if (!hung_up_ || closed_) {
    return false;
  }
  const bool is_last = output_lost_ && eof_ && hungry_ && backlog_.empty();
  if (!port_.node().is_blocking(id_) && !(is_last && port_.node().is_streaming(id_))) {
    return false;
  }
  if (!cut_ && !output_lost_) {
    out_.send(*transport_);
  }
  close();
  return true;
}

// Whether the connection can make no progress until the client reads.
bool ClientSession::is_output_blocked() {
  return writing_ && (ignores_input() || is_output_full());
}

// Backlogs stop at half the limit, because executing them takes memory too.
bool ClientSession::is_backlog_full() const {
  return backlog_.bytes() >= port_.options().max_pipeline_bytes ||
         (is_half_used(account_->memory()) && !account_->is_small(kNarrowBytes)) ||
         (account_->bytes() > kMaxUnauthenticatedBytes && !port_.node().is_authenticated(id_));
}

bool ClientSession::wants_input() {
  return readable_ && !eof_ && !cut_ &&
         (hungry_ || (is_output_blocked() && (ignores_input() || !is_backlog_full())));
}

// Within bounds, so that no client starves the others.
void ClientSession::read() {
  for (int i = 0; !closed_ && !port_.paused(); ++i) {
    const bool from_backlog = hungry_ && !backlog_.empty();
    if (!from_backlog && !wants_input()) {
      return;
    }
    if (i == kReadsPerTurn) {
      return port_.serve_next_turn(*this);
    }
    if (from_backlog) {
      take(backlog_.pop(), {});
      port_.mark_dirty(*this);  // after_flush() ends the connection if that was its last input
    } else {
      read_socket();
    }
  }
}

std::span<char> ClientSession::input_buffer() {
  if (memory_.reserved_bytes > 0 && hungry_ && !ignores_input() && !transport_->reads_ahead()) {
    if (const auto room = front_->room(); !room.empty()) {
      return room;
    }
  }
  return port_.read_buffer();
}

void ClientSession::read_socket() {
  using Kind = Received::Kind;
  transport_->set_narrow(!admit_wide_input());
  const auto received = transport_->receive(input_buffer());
  readable_ = received.more;
  switch (received.kind) {
    case Kind::kData:
      readable_ = readable_ || hung_up_;  // no further event announces the end
      port_.figures().bytes_in += received.bytes.size();
      memory_.transferred_bytes += received.bytes.size();
      memory_.has_long_input |= received.bytes.size() >= kNarrowBytes / 2;
      if (ignores_input()) {
        return;
      }
      if (hungry_) {
        return take(received.bytes, received.scanned);
      }
      backlog_.push(received.bytes);
      return update_charges();
    case Kind::kNothing:
      return;
    case Kind::kEnd:
      eof_ = true;
      note_hang_up();
      return after_flush();
    case Kind::kTlsFailed:
      port_.note_tls_failure(socket_, received.bytes);
      [[fallthrough]];
    case Kind::kBroken:
      eof_ = true;
      return lose_output();
    case Kind::kPlainText:
      if (!port_.options().tls.required) {
        return port_.note_unencrypted(*this, socket_);
      }
      port_.note_tls_failure(socket_, "the client does not use TLS");
      out_.bytes().append(port_.plain_refusal());
      closing_ = true;
      return port_.mark_dirty(*this);
  }
}

// A full backlog only slows down a client that reads. One that does not is stuck in its write, so
// its remaining input is discarded: then it gets to read its replies, and the error after them.
void ClientSession::check_deadlock(Instant now) {
  if (!is_output_blocked() || !readable_ || eof_ || ignores_input()) {
    deadlocked_since_ = Instant::max();
    return;
  }
  port_.serve_next_turn(*this);  // other connections may have made room
  deadlocked_since_ = is_backlog_full() ? std::min(deadlocked_since_, now) : Instant::max();
  if (deadlocked_since_ <= now - port_.options().output_patience) {
    const bool is_own_limit = backlog_.bytes() >= port_.options().max_pipeline_bytes;
    spdlog::warn("client {} exceeded {} without reading its replies", remote_address(socket_),
                 is_own_limit ? "max_pipeline_bytes" : "its share of client memory");
    pipeline_rejected_ = true;
    backlog_.clear();
    update_charges();
  }
}

void ClientSession::send() {
  const auto unsent = out_.unsent();
  transport_->set_narrow(!admit_wide_output());
  const auto sent = out_.send(*transport_);
  count_sent(unsent - out_.unsent());
  writing_ = sent == OutBuffer::Sent::kSome;
  if (sent == OutBuffer::Sent::kBroken) {
    lose_output();
  }
}

// Runs within the node, so it must not call back with a result: flush() does that.
bool ClientSession::send_early(ByteView value, ByteView end) {
  if (out_.unsent() + value.size() < kMinEarlyBytes) {
    if (open() > 1 && has_authenticated() && !account_->memory().is_half_full()) {
      out_.bytes().reserve(kMinEarlyBytes);  // the next replies would move this one
    }
    return false;
  }
  if (early_bytes_ > port_.options().output_pause_bytes || congested_ || writing_ || output_lost_ ||
      is_ending() || port_.node().has_failed()) {
    return false;
  }
  transport_->set_narrow(!admit_wide_output());
  const auto sent = out_.send_with(*transport_, value, end);
  count_sent(sent);
  early_bytes_ += sent;
  congested_ = out_.unsent() > 0;
  port_.mark_dirty(*this);
  return true;
}

void ClientSession::count_sent(std::size_t bytes) {
  port_.figures().bytes_out += bytes;
  memory_.transferred_bytes += bytes;
  if (bytes > 0) {
    deadlocked_since_ = Instant::max();
  }
}

void ClientSession::flush() {
  if (closed_) {
    return;
  }
  if (cut_) {
    return close();
  }
  adapt_window();
  early_bytes_ = 0;
  congested_ = false;
  if (!writing_ && !output_lost_) {
    send();
  }
  if (output_lost_) {
    out_.clear();
  }
  flushed_unsent_ = out_.unsent();
  has_pushes_ = has_pushes_ && flushed_unsent_ > 0;
  throttled_ = false;
  update_charges();
  if (overflow_) {
    return cut_off();
  }
  if (wants_room_ && has_room()) {
    port_.node().room(id_, Loop::now());
    port_.schedule_turn();
  }
  watch();
  after_flush();
}

// One long reply, to a client that reads it, is no reason to cut it off.
void ClientSession::watch() {
  if (!watched_ && out_.unsent() > port_.options().output_limit_bytes) {
    watched_ = true;
    watched_unsent_ = out_.unsent();
    port_.watch(shared_from_this());
  }
}

void ClientSession::check_slow() {
  watched_ = false;
  if (closed_ || out_.unsent() <= port_.options().output_limit_bytes) {
    return;
  }
  out_.unsent() < watched_unsent_ ? watch() : cut_off();
}

// Looked at now and then, so it ends up to that much later. What the node owes is waited for, and
// so is a client that reads its replies slowly: those have bounds of their own.
void ClientSession::check_patience(Instant now) {
  if (closed_) {
    return;
  }
  if (transport_->in_handshake()) {
    quiet_since_ = port_.paused() ? now : quiet_since_;
    return now - quiet_since_ > kGreetingPatience ? close() : void();
  }
  check_deadlock(now);
  check_memory(now);
  const bool within = front_->within_request();
  if (open() > 0 || out_.unsent() > 0 || within != within_request_ || port_.paused()) {
    within_request_ = within;
    quiet_since_ = now;
    return;
  }
  if (!closing_ && now - quiet_since_ > front_->patience()) {
    front_->expire();
    closing_ = true;
    port_.mark_dirty(*this);
  }
}

void ClientSession::cut_off() {
  spdlog::warn("client {} is disconnected: it left {} bytes of replies unread",
               remote_address(socket_), out_.unsent());
  close();
}

// As many open requests as keep a turn's answers, at their size of late, well below what would cut
// the client off.
void ClientSession::adapt_window() {
  const auto replies = front_->replies() - flushed_replies_;
  if (replies == 0) {
    return;
  }
  const auto mean =
      std::max<std::size_t>((out_.unsent() + early_bytes_ - flushed_unsent_) / replies, 1);
  const auto fit = port_.options().output_limit_bytes / 4 / mean;
  window_ = std::clamp<std::uint64_t>(std::min<std::uint64_t>(fit, 2 * window_), 1, kMaxOpen);
  flushed_replies_ = front_->replies();
}

// What the bytes that left make possible.
void ClientSession::after_flush() {
  if (close_if_abandoned()) {
    return;
  }
  closing_ = closing_ || front_->finished();
  if (closing_) {
    return is_flushed() ? end_politely() : read();
  }
  if (pipeline_rejected_ && hungry_ && open() == 0) {
    front_->reject_pipeline(pipeline_error(port_.options().max_pipeline_bytes));
    closing_ = true;
    return port_.mark_dirty(*this);
  }
  if (eof_ && hungry_ && backlog_.empty() && open() == 0) {
    return is_flushed() ? close() : void();
  }
  if (hungry_) {
    return read();
  }
  if (may_parse() || (wants_input() && !port_.paused())) {
    port_.serve_next_turn(*this);
  }
}

void ClientSession::close() {
  if (!closed_) {
    closed_ = true;
    port_.forget(*this);
    release_memory();
  }
  if (std::exchange(socket_, -1) >= 0) {
    transport_->close();
    port_.release(*this);
  }
}

// Closing while bytes of the client are unread would make the system drop replies that it has not
// delivered yet. So only the sending side is closed; what still comes is thrown away until the
// client closes too, or its time is up.
void ClientSession::end_politely() {
  closed_ = true;
  port_.forget(*this);
  release_memory();
  port_.close_soon(shared_from_this());
  transport_->end();
  discard();
}

void ClientSession::discard() {
  for (int i = 0; socket_ >= 0; ++i) {
    if (i == kReadsPerTurn) {
      return port_.serve_next_turn(*this);
    }
    const auto received = transport_->receive(port_.read_buffer());
    if (received.kind == Received::Kind::kNothing && !received.more) {
      return;
    }
    if (received.kind != Received::Kind::kNothing && received.kind != Received::Kind::kData) {
      close();
    }
  }
}

}  // namespace kvorum::net
