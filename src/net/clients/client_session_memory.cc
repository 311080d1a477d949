// The part of ClientSession that charges its buffers to the node's client memory.
#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>

#include "net/clients/client_port.h"
#include "net/clients/client_session.h"
#include "net/clients/io_batch.h"

namespace kvorum::net {

std::size_t ClientSession::fixed_bytes() const {
  constexpr std::size_t kFrontAndTransportBytes = 1024;
  constexpr std::size_t kTlsStateBytes = std::size_t{16} << 10;  // of OpenSSL, between records
  return sizeof(*this) + kFrontAndTransportBytes + (port_.has_tls() ? kTlsStateBytes : 0);
}

void ClientSession::update_charges() {
  if (closed_) {
    return;
  }
  const auto front = front_->memory();
  const auto transport = transport_->memory();
  memory_.input.set(std::max(front.input_bytes, memory_.reserved_bytes) + backlog_.memory_bytes() +
                    transport.input_bytes);
  memory_.output.set(front.reply_bytes + out_.memory_bytes() + transport.output_bytes);
}

void ClientSession::trim() {
  if (out_.unsent() == 0) {
    out_.clear();
  }
  update_charges();
}

bool ClientSession::has_memory(std::size_t bytes) {
  return is_ending() || port_.guard().admit(*this, bytes);
}

void ClientSession::resume() {
  port_.serve_next_turn(*this);
  port_.node().room(id_, Loop::now());
}

bool ClientSession::may_overdraw() const {
  return !is_ending() && !has_pushes_ && port_.node().is_authenticated(id_) &&
         (account_->bytes(node::MemoryKind::kRequests) <= node::ClientMemory::kMinSmallBytes ||
          !port_.node().is_blocking(id_));
}

void ClientSession::evict() {
  cut_ = true;
  out_.clear();
  backlog_.clear();
  memory_.reserved_bytes = 0;
  update_charges();
  port_.mark_dirty(*this);
}

bool ClientSession::has_authenticated() {
  return has_authenticated_ = has_authenticated_ || port_.node().is_authenticated(id_);
}

// A transport that reads ahead fills its window unasked, so a wide window is charged, unless the
// reservation for a large request covers it.
bool ClientSession::admit_wide_input() {
  if (!has_authenticated() || (memory_.reserved_bytes == 0 && !account_->fits(kReadBytes))) {
    return false;
  }
  if (!transport_->reads_ahead() || memory_.window.bytes() > 0 ||
      memory_.reserved_bytes >= kReadBytes) {
    return true;
  }
  auto& memory = account_->memory();
  if (!memory_.has_long_input || memory.used() + kReadBytes > memory.limit() / 4) {
    return false;
  }
  memory_.window = {memory.shared(), node::MemoryKind::kConnections, kReadBytes};
  return true;
}

// An I/O thread gets a copy of what it is to send.
bool ClientSession::admit_wide_output() {
  return out_.shared_bytes() == 0 && has_authenticated() && account_->fits(kOutputWindowBytes);
}

bool ClientSession::is_restricted() {
  return !closed_ && (account_->is_under_pressure() || !port_.node().is_authenticated(id_));
}

// The replies to the open requests resume the parsing.
bool ClientSession::is_queue_full() const {
  return account_->is_under_pressure() && open() > 0 &&
         account_->bytes(node::MemoryKind::kRequests) > account_->memory().small_bytes() / 2;
}

// Returns whether more of the incomplete request may be read. Memory for all that it has announced
// is reserved at once, so that large requests do not each get a part and wait for the rest.
bool ClientSession::reserve_input() {
  const auto needed = front_->needed_bytes();
  if (needed > kNarrowBytes && needed > memory_.reserved_bytes && !pipeline_rejected_ &&
      port_.node().is_authenticated(id_)) {
    update_charges();
    const auto held = std::max(front_->memory().input_bytes, memory_.reserved_bytes);
    if (needed > held && !port_.guard().admit(*this, needed - held)) {
      memory_.waits_since = std::min(memory_.waits_since, Loop::now().mono);
      return false;
    }
    memory_.reserved_bytes = needed;
    front_->expect_needed();
  }
  memory_.waits_since = Instant::max();
  return true;
}

// Notes whether the client is stalled, and refuses a request that has waited too long for memory.
void ClientSession::check_memory(Instant now) {
  if (!std::exchange(memory_.has_long_input, false)) {
    transport_->shrink_window();
    memory_.window = {};
  }
  const bool has_moved = std::exchange(memory_.transferred_bytes, 0) > 0;
  const bool owes_input = hungry_ && front_->within_request() && !port_.paused();
  // A client that is stuck in a long pipeline gets the error of check_deadlock() first.
  const bool owes_reading = unsent() > 0 && deadlocked_since_ == Instant::max();
  stalled_since_ =
      !has_moved && (owes_input || owes_reading) ? std::min(stalled_since_, now) : Instant::max();

  if (memory_.waits_since > now - port_.options().output_patience || cut_) {
    return;
  }
  memory_.waits_since = Instant::max();
  memory_.reserved_bytes = 0;
  auto& memory = account_->memory();
  if (front_->refuse_incomplete(memory.refuse())) {
    return port_.serve_next_turn(*this);
  }
  spdlog::warn("client {} is disconnected: its request does not fit into maxmemory-clients",
               remote_address(socket_));
  memory.count_eviction();
  evict();
}

// A timer may keep the session itself for a while.
void ClientSession::release_memory() {
  port_.guard().on_closed(*this);
  front_.reset();
  out_.clear();
  backlog_.clear();
  memory_ = {};
}

}  // namespace kvorum::net
