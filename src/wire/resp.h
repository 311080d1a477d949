// Requests as Redis clients send them: RESP arrays of bulk strings, or inline lines. Incremental,
// bounded, and without a copy for a request that arrived whole.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <vector>

#include "base/bytes.h"
#include "base/error.h"
#include "wire/stream_buffer.h"

namespace kvorum::wire {

// Appends a request as clients send it: an array of bulk strings.
void append_request(std::span<const ByteView> args, Bytes& out);

struct RequestLimits {
  std::size_t args = std::size_t{1} << 20;           // more: protocol error
  std::size_t inline_bytes = std::size_t{64} << 10;  // of an inline line. More: protocol error
  std::size_t bulk_bytes = std::size_t{16}
                           << 20;  // of one argument. More: drained and refused, up to the next
  std::size_t drain_bytes = std::size_t{512}
                            << 20;  // of one argument or one request. More: protocol error
  std::size_t request_bytes = std::size_t{64}
                              << 20;  // held in memory for one request. More: drained and refused
  // The payload of RESTORE may have this size, whatever bulk_bytes and request_bytes allow.
  std::size_t payload_bytes = 0;
  // Returns bulk_bytes as it is now, if that can be raised. Called only for a longer argument.
  std::function<std::size_t()> raised_bulk_bytes = nullptr;
  std::function<std::size_t()> raised_payload_bytes = nullptr;  // the same for payload_bytes
};

// The complete requests at the start of some bytes (resp_scanner.h).
struct ScannedRequests {
  struct Request {
    std::size_t bytes;
    std::size_t first_arg;  // in `args`
    std::size_t arg_count;
  };

  std::span<const Request> requests;
  std::span<const ByteView> args;
};

class RequestParser {
 public:
  enum class Status : std::uint8_t {
    kNeedMore,  // no complete request is left
    kRequest,   // args() holds it
    kRefused,   // a request was drained; error() says why, and the connection goes on
    kFatal,     // the bytes make no sense; error() says why, and every further call gives the same
  };

  explicit RequestParser(const RequestLimits& limits = {}) : limits_(limits) {}

  // Appends bytes, borrowed until keep().
  void feed(ByteView bytes) { buffer_.feed(bytes); }
  // The same, with the result of scanning them, which saves work and changes no outcome.
  void feed(ByteView bytes, const ScannedRequests& scanned);
  // Ends the borrowing. Not between next() and the use of its args().
  void keep();
  // Forgets all input; a new stream begins.
  void clear();

  Status next();

  // Of the last kRequest, until the next call of feed(), keep() or next(). At least one argument.
  std::span<const ByteView> args() const { return args_; }
  // Of the last kRefused or kFatal.
  const Error& error() const { return error_; }
  // Bytes held for requests that are not complete.
  std::size_t buffered() const { return buffer_.rest().size(); }
  // After kNeedMore: drops the incomplete request, which ends in kRefused with this error. Returns
  // false if no array has begun.
  bool refuse_incomplete(Error error);
  // Whether this word, in capitals, is among the first arguments of the incomplete request.
  bool incomplete_has(ByteView word) const;
  std::size_t memory_bytes() const;
  // After kNeedMore: memory_bytes() once the argument that is being read is complete.
  std::size_t needed_bytes() const;
  // After kNeedMore: if that argument is long, the next feed() allocates room for all of it.
  void expect_needed();
  // See StreamBuffer::room().
  std::span<char> room() { return buffer_.room(); }

 private:
  enum class Step : std::uint8_t { kNeedMore, kGoOn, kDone, kFatal };
  enum class Line : std::uint8_t { kNeedMore, kNumber, kMalformed, kEndless };

  struct Piece {  // where an argument lies, counted from the request's first byte
    std::uint32_t offset;
    std::uint32_t size;
  };

  bool is_within_limits(std::size_t bytes, std::size_t args) const;
  bool take_scanned();
  bool take_short();
  Status next_inline(bool& empty);
  Status next_multibulk(bool& empty);
  Step read_count();
  Step read_bulk_size();
  bool is_at_payload() const;
  Step read_bulk();
  Step drain();
  Line read_number(std::size_t from, std::int64_t& value, std::size_t& end) const;
  void refuse(Error error);
  void forget_consumed();
  Status fatal(std::string text);
  Status finish();
  void reset();

  RequestLimits limits_;
  StreamBuffer buffer_;
  ScannedRequests scanned_;  // at the start of buffer_
  std::vector<ByteView> args_;
  Bytes inline_text_;  // unquoted arguments of an inline request
  Error error_;
  bool failed_ = false;

  // The request being read. Kept between calls, so bytes that came before are never looked at
  // again.
  std::vector<Piece> pieces_;
  std::size_t at_ = 0;            // read up to here, from the request's first byte still held
  std::uint64_t seen_ = 0;        // bytes of the request's arguments so far, drained ones included
  std::size_t exempt_bytes_ = 0;  // of the longest argument above bulk_bytes; not in request_bytes
  std::int64_t args_left_ = -1;   // -1: the count is not read yet
  std::int64_t bulk_size_ = -1;   // -1: the size line of the next argument is not read yet
  std::uint64_t drain_left_ = 0;  // bytes to skip, the closing CR LF included
  bool refused_ = false;          // nothing of this request is held any more
};

}  // namespace kvorum::wire
