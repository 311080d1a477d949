#include "wire/send_queue.h"

#include <algorithm>

#include "base/mutant.h"
#include "wire/peer.h"

namespace kvorum::wire {
namespace {

constexpr std::size_t kMaxOvertakingPieces = 7;
constexpr std::size_t kMaxWholePieces = 10;
constexpr Duration kMaxAnswerSilence = 1s;

}  // namespace

void SendQueue::reset() {
  const auto queued = state_.bulk_queued;
  *this = SendQueue();
  state_.bulk_queued = state_.bulk_sent = queued;
}

std::uint64_t SendQueue::stream_of(Route route) {
  return KVORUM_MUTANT(kBulkInOrder) ? 0 : route.stream;
}

Bytes& SendQueue::batch_for(Priority priority) {
  if (priority == Priority::kUrgent) {
    return urgent_;
  }
  if (short_.empty() || short_.back().frames.size() >= kBatchBytes) {
    short_.push_back({++last_number_, {}});
  }
  return short_.back().frames;
}

void SendQueue::hold(Route route, Bytes frame, SharedBytes payload) {
  const auto rest = payload != nullptr ? ByteView(*payload) : ByteView();
  bytes_ += rest.size();
  auto& stream = streams_[stream_of(route)];
  stream.push_back({++last_number_, route.priority, std::move(payload), rest, std::move(frame)});
  state_.bulk_queued += route.priority == Priority::kBulk ? stream.back().bytes() : 0;
}

bool SendQueue::may_pass_whole(std::size_t bytes) const {
  return in_payload_ && bytes <= std::min(kMaxWholePieces * window_.piece_bytes(), 2 * kPartBytes);
}

bool SendQueue::needs_parts(const Held& held) const {
  const auto bytes = held.frame.size();
  return held.payload != nullptr ||
         (held.priority > Priority::kShort && bytes > window_.piece_bytes() &&
          !(held.priority == Priority::kLong && may_pass_whole(bytes)));
}

bool SendQueue::may_leave(const Streams::value_type& stream) const {
  const auto& first = stream.second.front();
  return (first.priority == Priority::kShort || window_.is_open()) &&
         (!needs_parts(first) || in_payload_.value_or(stream.first) == stream.first);
}

std::optional<SendQueue::Piece> SendQueue::take(Instant now) {
  if (!urgent_.empty()) {
    return take_frames(std::exchange(urgent_, {}));
  }
  window_.expire(now);
  const auto none = streams_.end();
  auto oldest = none;
  auto next = none;
  const auto rank = [](Streams::iterator stream) {
    return std::pair(stream->second.front().priority, stream->second.front().number);
  };
  for (auto stream = streams_.begin(); stream != none; ++stream) {
    oldest = oldest == none || rank(stream).second < rank(oldest).second ? stream : oldest;
    next = (next == none || rank(stream) < rank(next)) && may_leave(*stream) ? stream : next;
  }
  // An older batch may have frames of the same stream.
  if (oldest != none && overtaken_bytes_ >= kMaxOvertakingPieces * window_.piece_bytes() &&
      (short_.empty() || rank(oldest).second < short_.front().number)) {
    const auto starved = in_payload_ && !may_leave(*oldest) ? streams_.find(*in_payload_) : oldest;
    if (may_leave(*starved)) {
      overtaken_bytes_ = starved == oldest ? 0 : overtaken_bytes_;
      return take_held(starved, now);
    }
  }
  if (short_.empty() && next == none) {
    return std::nullopt;
  }
  const bool overtakes = oldest != none && (!short_.empty() || next != oldest);
  const auto before = bytes_;
  Piece piece;
  if (short_.empty()) {
    piece = take_held(next, now);
  } else {
    piece = take_frames(std::move(short_.front().frames));
    short_.pop_front();
  }
  overtaken_bytes_ = overtakes ? overtaken_bytes_ + before - std::min(before, bytes_) : 0;
  return piece;
}

SendQueue::Piece SendQueue::take_frames(Bytes frames) {
  frame_number_ += in_payload_ ? 0 : 1;
  bytes_ -= frames.size();
  return {.frames = std::move(frames)};
}

SendQueue::Piece SendQueue::take_held(Streams::iterator stream, Instant now) {
  auto& held = stream->second.front();
  if (held.payload == nullptr && needs_parts(held)) {
    wrap(held);
  }
  frame_number_ += in_payload_ ? 0 : 1;
  // A short remainder is not worth a system call of its own.
  const auto limit = std::min(window_.piece_bytes(), kPartBytes);
  Piece piece{held.payload,
              held.rest.size() < limit + limit / 4 ? held.rest : held.rest.substr(0, limit)};
  piece.is_marked = held.priority > Priority::kShort;
  held.rest.remove_prefix(piece.part.size());
  if (held.payload != nullptr) {
    in_payload_ = held.rest.empty() ? std::nullopt : std::optional(stream->first);
  }
  const bool is_bulk = held.priority == Priority::kBulk;
  if (held.rest.empty()) {
    piece.frames = std::move(held.frame);
    stream->second.pop_front();
    if (stream->second.empty()) {
      streams_.erase(stream);
    }
  }
  const auto bytes = piece.part.size() + piece.frames.size();
  bytes_ -= bytes;
  state_.bulk_sent += is_bulk ? bytes : 0;
  if (piece.is_marked) {
    answered_at_ = window_.unanswered() == 0 ? now : answered_at_;
    window_.on_sent(bytes, now);
    long_marks_ = is_bulk ? long_marks_ : window_.unanswered();
  }
  return piece;
}

void SendQueue::wrap(Held& held) {
  held.payload = share(std::exchange(held.frame, {}));
  held.rest = *held.payload;
  encode_wrapper(held.frame);
  bytes_ += held.frame.size();
  state_.bulk_queued += held.priority == Priority::kBulk ? held.frame.size() : 0;
}

bool SendQueue::on_answer(bool is_peer_late, Instant now) {
  state_.is_peer_late = is_peer_late;
  long_marks_ -= long_marks_ > 0 ? 1 : 0;
  answered_at_ = now;
  return window_.on_answer(now);
}

bool SendQueue::is_delivering(Instant now) const {
  return (long_marks_ > 0 || state().has_backlog) && now < answered_at_ + kMaxAnswerSilence;
}

std::size_t SendQueue::backlog() const {
  if (bytes_ > kMaxEntryBytes) {
    for (const auto& [number, stream] : streams_) {
      const auto found = std::ranges::find_if(stream, [](const Held& held) {
        return held.payload != nullptr && held.payload->size() > kMaxEntryBytes;
      });
      if (found != stream.end()) {
        return bytes_ - found->rest.size();
      }
    }
  }
  return bytes_;
}

LinkState SendQueue::state() const {
  auto state = state_;
  state.has_backlog = bytes_ > state_.bulk_queued - state_.bulk_sent;
  return state;
}

}  // namespace kvorum::wire
