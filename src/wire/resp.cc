#include "wire/resp.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstring>
#include <iterator>
#include <utility>

#include "base/ascii.h"
#include "base/shown_text.h"
#include "wire/inline_args.h"

namespace kvorum::wire {
namespace {

constexpr std::size_t kMaxNumberLine = 32;  // a size line without an end by then is none
constexpr int kMaxDigits = 18;              // fits 64 bits
constexpr std::size_t kKeptArgs = 1024;     // capacity kept from one request to the next
constexpr std::size_t kPieceBytes =
    sizeof(ByteView) + 2 * sizeof(std::uint32_t);  // memory an argument costs

}  // namespace

void append_request(std::span<const ByteView> args, Bytes& out) {
  const auto at = std::back_inserter(out);
  fmt::format_to(at, "*{}\r\n", args.size());
  for (const auto arg : args) {
    fmt::format_to(at, "${}\r\n", arg.size());
    out += arg;
    out += "\r\n";
  }
}

RequestParser::Status RequestParser::fatal(std::string text) {
  failed_ = true;
  error_ = Error{ErrorCode::kProtocol, "Protocol error: " + text};
  return Status::kFatal;
}

void RequestParser::reset() {
  pieces_.clear();
  at_ = 0;
  seen_ = 0;
  exempt_bytes_ = 0;
  args_left_ = -1;
  bulk_size_ = -1;
  drain_left_ = 0;
  refused_ = false;
}

void RequestParser::feed(ByteView bytes, const ScannedRequests& scanned) {
  const bool between_requests = args_left_ < 0 && buffer_.rest().empty();
  scanned_ = between_requests ? scanned : ScannedRequests();
  buffer_.feed(bytes);
}

void RequestParser::keep() {
  scanned_ = {};
  buffer_.keep();
  if (args_.capacity() > kKeptArgs) {
    std::vector<ByteView>().swap(args_);
  }
  if (inline_text_.capacity() > StreamBuffer::kKeptCapacity) {
    Bytes().swap(inline_text_);
  }
}

void RequestParser::clear() {
  reset();
  scanned_ = {};
  buffer_.clear();
  failed_ = false;
}

bool RequestParser::refuse_incomplete(Error error) {
  if (args_left_ <= 0) {
    return false;
  }
  refuse(std::move(error));
  return true;
}

bool RequestParser::incomplete_has(ByteView word) const {
  constexpr std::size_t kMaxPrefixArgs = 8;  // KV.RECEIPT, KV.AT and the like come first
  return std::ranges::any_of(
      std::span(pieces_).first(std::min(pieces_.size(), kMaxPrefixArgs)), [&](const Piece& piece) {
        return same_word(buffer_.rest().substr(piece.offset, piece.size), word);
      });
}

std::size_t RequestParser::memory_bytes() const {
  return buffer_.capacity() + inline_text_.capacity() + args_.capacity() * sizeof(ByteView) +
         pieces_.capacity() * sizeof(Piece);
}

std::size_t RequestParser::needed_bytes() const {
  if (args_left_ <= 0 || refused_) {
    return 0;
  }
  const auto bytes = at_ + static_cast<std::size_t>(std::max<std::int64_t>(bulk_size_, 0));
  return memory_bytes() - buffer_.capacity() + buffer_.capacity_for(bytes);
}

void RequestParser::expect_needed() {
  if (!refused_ && bulk_size_ >= static_cast<std::int64_t>(StreamBuffer::kLongBytes)) {
    buffer_.expect(at_ + static_cast<std::size_t>(bulk_size_));
  }
}

[[gnu::always_inline]] inline bool RequestParser::is_within_limits(std::size_t bytes,
                                                                   std::size_t args) const {
  return args <= std::min(limits_.args, kKeptArgs) &&
         bytes + args * kPieceBytes <=
             std::min({limits_.bulk_bytes, limits_.request_bytes, limits_.drain_bytes});
}

// A request that might exceed a limit is parsed again, and so are those after it.
bool RequestParser::take_scanned() {
  const auto& request = scanned_.requests.front();
  if (!is_within_limits(request.bytes, request.arg_count)) {
    scanned_ = {};
    return false;
  }
  const auto args = scanned_.args.subspan(request.first_arg, request.arg_count);
  args_.assign(args.begin(), args.end());
  buffer_.consume(request.bytes);
  scanned_.requests = scanned_.requests.subspan(1);
  return true;
}

// The common case in one pass: a well-formed request that has arrived whole and is far from every
// limit. Anything else is left to the incremental parser.
bool RequestParser::take_short() {
  constexpr std::size_t kMaxShortArgs = 64;
  constexpr std::size_t kMaxShortBytes = 8192;
  const auto rest = buffer_.rest();
  const char* at = rest.data();
  const char* const end = at + std::min(rest.size(), kMaxShortBytes);
  const auto is_line_end = [](const char* bytes) { return std::memcmp(bytes, "\r\n", 2) == 0; };
  // `type`, up to four digits, CR LF.
  const auto read_length = [&](char type, std::size_t& length) {
    constexpr std::ptrdiff_t kMaxLineBytes = 7;
    const auto digit = [&at] { return static_cast<unsigned char>(*at - '0'); };
    const char* const line = at;
    if (end - line < kMaxLineBytes || *at++ != type || digit() > 9) {
      return false;
    }
    length = digit();
    for (++at; digit() <= 9 && at != line + kMaxLineBytes - 2; ++at) {
      length = length * 10 + digit();
    }
    return is_line_end(std::exchange(at, at + 2));
  };
  std::size_t count = 0;
  if (!read_length('*', count) || count == 0 || count > kMaxShortArgs ||
      args_.capacity() > kKeptArgs) {
    return false;
  }
  args_.resize(count);
  for (auto& arg : args_) {
    std::size_t size = 0;
    if (!read_length('$', size) || static_cast<std::size_t>(end - at) < size + 2 ||
        !is_line_end(at + size)) {
      return false;
    }
    arg = {at, size};
    at += size + 2;
  }
  const auto bytes = static_cast<std::size_t>(at - rest.data());
  if (!is_within_limits(bytes, count)) {
    return false;
  }
  buffer_.consume(bytes);
  return true;
}

RequestParser::Status RequestParser::next() {
  if (failed_) {
    return Status::kFatal;
  }
  if (!scanned_.requests.empty() && take_scanned()) {
    return Status::kRequest;
  }
  if (args_left_ < 0 && at_ == 0 && take_short()) {
    return Status::kRequest;
  }
  args_.clear();
  while (!buffer_.rest().empty()) {
    bool empty = false;
    const bool multibulk = args_left_ >= 0 || buffer_.rest().front() == '*';
    const auto status = multibulk ? next_multibulk(empty) : next_inline(empty);
    if (!empty) {
      return status;
    }
  }
  return Status::kNeedMore;
}

// Reads "[-]digits CR LF" from `from`; `end` is behind the line feed.
RequestParser::Line RequestParser::read_number(std::size_t from, std::int64_t& value,
                                               std::size_t& end) const {
  const auto rest = buffer_.rest();
  const char* p = rest.data() + from;
  const char* const stop = rest.data() + rest.size();
  const bool negative = p != stop && *p == '-';
  p += negative ? 1 : 0;
  std::int64_t number = 0;
  int digits = 0;
  for (; p != stop && static_cast<unsigned char>(*p - '0') <= 9; ++p) {
    if (++digits > kMaxDigits) {
      return Line::kMalformed;
    }
    number = number * 10 + (*p - '0');
  }
  if (stop - p >= 2 && p[0] == '\r' && p[1] == '\n' && digits > 0) {
    value = negative ? -number : number;
    end = static_cast<std::size_t>(p - rest.data()) + 2;
    return Line::kNumber;
  }
  const bool cut = p == stop || (stop - p == 1 && *p == '\r' && digits > 0);
  if (cut) {
    return Line::kNeedMore;
  }
  const auto seen = rest.substr(from, kMaxNumberLine);
  const bool ends = seen.find('\r') != ByteView::npos;
  return ends || rest.size() - from < kMaxNumberLine ? (ends ? Line::kMalformed : Line::kNeedMore)
                                                     : Line::kEndless;
}

RequestParser::Step RequestParser::read_count() {
  std::size_t end = 0;
  switch (read_number(1, args_left_, end)) {
    case Line::kNeedMore:
      args_left_ = -1;
      return Step::kNeedMore;
    case Line::kEndless:
      fatal("too big mbulk count string");
      return Step::kFatal;
    case Line::kMalformed:
      fatal("invalid multibulk length");
      return Step::kFatal;
    case Line::kNumber:
      break;
  }
  if (args_left_ > static_cast<std::int64_t>(limits_.args)) {
    fatal("invalid multibulk length");
    return Step::kFatal;
  }
  args_left_ =
      std::max<std::int64_t>(args_left_, 0);  // a negative count is an empty request, as in Redis
  at_ = end;
  return Step::kGoOn;
}

RequestParser::Step RequestParser::read_bulk_size() {
  const auto rest = buffer_.rest();
  if (at_ == rest.size()) {
    return Step::kNeedMore;
  }
  if (rest[at_] != '$') {
    fatal(fmt::format("expected '$', got '{}'", printable(rest.substr(at_, 1))));
    return Step::kFatal;
  }
  std::int64_t size = 0;
  std::size_t end = 0;
  switch (read_number(at_ + 1, size, end)) {
    case Line::kNeedMore:
      return Step::kNeedMore;
    case Line::kEndless:
      fatal("too big bulk count string");
      return Step::kFatal;
    case Line::kMalformed:
      fatal("invalid bulk length");
      return Step::kFatal;
    case Line::kNumber:
      break;
  }
  if (size < 0 || static_cast<std::uint64_t>(size) > limits_.drain_bytes) {
    fatal("invalid bulk length");
    return Step::kFatal;
  }
  seen_ += static_cast<std::uint64_t>(size);
  if (seen_ > limits_.drain_bytes) {
    fatal("too big request");
    return Step::kFatal;
  }
  at_ = end;
  bulk_size_ = size;
  const bool fits_payload = static_cast<std::uint64_t>(size) <= limits_.payload_bytes ||
                            (limits_.raised_payload_bytes &&
                             static_cast<std::uint64_t>(size) <= limits_.raised_payload_bytes());
  if (fits_payload && is_at_payload()) {
    exempt_bytes_ = static_cast<std::size_t>(size);
  } else if (static_cast<std::uint64_t>(size) > limits_.bulk_bytes) {
    if (!limits_.raised_bulk_bytes ||
        static_cast<std::uint64_t>(size) > limits_.raised_bulk_bytes()) {
      refuse(Error{ErrorCode::kTooLong, {}});
      return Step::kGoOn;
    }
    exempt_bytes_ = std::max(exempt_bytes_, static_cast<std::size_t>(size));
  }
  if (at_ + static_cast<std::uint64_t>(size) + pieces_.size() * kPieceBytes >
      limits_.request_bytes + exempt_bytes_) {
    refuse(Error{ErrorCode::kTooLong, "request exceeds maximum allowed size"});
  }
  return Step::kGoOn;
}

// RESTORE key ttl payload
bool RequestParser::is_at_payload() const {
  return pieces_.size() == 3 &&
         same_word(buffer_.rest().substr(pieces_[0].offset, pieces_[0].size), "RESTORE");
}

// From here on the request's bytes are dropped as they come. Its first error is the one that is
// told.
void RequestParser::refuse(Error error) {
  if (!refused_) {
    refused_ = true;
    error_ = std::move(error);
    std::vector<Piece>().swap(pieces_);
  }
}

void RequestParser::forget_consumed() {
  buffer_.consume(at_);
  at_ = 0;
}

RequestParser::Step RequestParser::drain() {
  const auto count = std::min<std::uint64_t>(drain_left_, buffer_.rest().size() - at_);
  at_ += count;
  drain_left_ -= count;
  forget_consumed();
  if (drain_left_ > 0) {
    return Step::kNeedMore;
  }
  bulk_size_ = -1;
  --args_left_;
  return Step::kGoOn;
}

RequestParser::Step RequestParser::read_bulk() {
  const auto size = static_cast<std::size_t>(bulk_size_);
  if (refused_) {
    if (drain_left_ == 0) {
      drain_left_ = size + 2;
    }
    return drain();
  }
  const auto rest = buffer_.rest();
  if (rest.size() - at_ < size + 2) {
    if (rest.size() - at_ >= StreamBuffer::kTrustedBytes) {
      buffer_.expect(at_ + size + 2);
    }
    return Step::kNeedMore;
  }
  const char* const end = rest.data() + at_ + size;
  if (end[0] != '\r' || end[1] != '\n') {
    fatal("expected CR LF after a bulk string");
    return Step::kFatal;
  }
  pieces_.push_back({static_cast<std::uint32_t>(at_), static_cast<std::uint32_t>(size)});
  at_ += size + 2;
  bulk_size_ = -1;
  --args_left_;
  return Step::kGoOn;
}

RequestParser::Status RequestParser::next_multibulk(bool& empty) {
  if (args_left_ < 0 && read_count() != Step::kGoOn) {
    return failed_ ? Status::kFatal : Status::kNeedMore;
  }
  while (args_left_ > 0) {
    auto step = Step::kGoOn;
    if (bulk_size_ < 0) {
      step = read_bulk_size();
    }
    if (step == Step::kGoOn) {
      step = read_bulk();
    }
    if (step == Step::kNeedMore) {
      if (refused_) {
        forget_consumed();
      }
      return Status::kNeedMore;
    }
    if (step == Step::kFatal) {
      return Status::kFatal;
    }
  }
  empty = pieces_.empty() && !refused_;
  return finish();
}

// Hands the request out, and gets ready for the next one.
RequestParser::Status RequestParser::finish() {
  const char* const start = buffer_.rest().data();
  if (args_.capacity() > kKeptArgs && pieces_.size() <= kKeptArgs) {
    std::vector<ByteView>().swap(args_);
  }
  args_.reserve(pieces_.size());
  for (const auto& piece : pieces_) {
    args_.emplace_back(start + piece.offset, piece.size);
  }
  const bool refused = refused_;
  buffer_.consume(at_);
  if (pieces_.capacity() > kKeptArgs) {
    std::vector<Piece>().swap(pieces_);
  }
  reset();
  return refused ? Status::kRefused : Status::kRequest;
}

RequestParser::Status RequestParser::next_inline(bool& empty) {
  const auto rest = buffer_.rest();
  const auto* const newline =
      static_cast<const char*>(std::memchr(rest.data() + at_, '\n', rest.size() - at_));
  const auto size =
      newline != nullptr ? static_cast<std::size_t>(newline - rest.data()) : rest.size();
  if (size > limits_.inline_bytes) {
    return fatal("too big inline request");
  }
  if (newline == nullptr) {
    at_ = rest.size();
    return Status::kNeedMore;
  }
  auto line = rest.substr(0, size);
  if (line.ends_with('\r')) {
    line.remove_suffix(1);
  }
  if (!split_inline(line, args_, inline_text_)) {
    return fatal("unbalanced quotes in request");
  }
  buffer_.consume(size + 1);
  at_ = 0;
  empty = args_.empty();
  if (is_http(args_)) {
    return fatal("this port speaks the Redis protocol, not HTTP");
  }
  if (is_memcached_store(args_)) {
    return fatal("this port speaks the Redis protocol, not that of memcached");
  }
  if (is_binary_protocol(args_)) {
    return fatal("the name of an inline command must be ASCII text");
  }
  return Status::kRequest;
}

}  // namespace kvorum::wire
