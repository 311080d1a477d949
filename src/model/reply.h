// Where an answer goes. kv/ and node/ speak to this; wire/ turns it into RESP bytes right in the
// connection's output buffer, kv/ itself keeps it for KV.ONCE, and replicas that owe nobody an
// answer drop it.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <span>

#include "base/bytes.h"
#include "base/error.h"

namespace kvorum {

// How many errors clients were told, by ErrorCode.
struct ErrorCounts : std::array<std::uint64_t, kErrorCodes> {
  std::uint64_t total = 0;
  ErrorCode last = ErrorCode::kGeneric;
  // Those of ErrorCode::kScript again, by the code that their text starts with.
  std::map<Bytes, std::uint64_t, std::less<>> script_codes = {};

  void add_script_code(ByteView text) {
    constexpr std::size_t kMaxCodes = 64;
    constexpr std::size_t kMaxCodeBytes = 32;
    const auto code = text.substr(0, text.find(' '));
    if (const auto known = script_codes.find(code); known != script_codes.end()) {
      ++known->second;
    } else if (script_codes.size() < kMaxCodes && !code.empty() && code.size() <= kMaxCodeBytes &&
               code.find_first_not_of("ABCDEFGHIJKLMNOPQRSTUVWXYZ_0123456789") == ByteView::npos) {
      script_codes.emplace(code, 1);
    }
  }
};

struct Marks;
struct Receipt;
struct StatusReply;

class ReplyWriter {
 public:
  virtual ~ReplyWriter() = default;

  virtual void status(ByteView text) = 0;  // "OK": one line, no CR or LF inside
  virtual void integer(std::int64_t value) = 0;
  virtual void bulk(ByteView bytes) = 0;
  // One bulk string that is stored in several buffers.
  virtual void bulk_parts(std::span<const ByteView> parts) {
    Bytes joined;
    joined.reserve(total_size(parts));
    for (const auto part : parts) {
      joined += part;
    }
    bulk(joined);
  }
  // Writes up to `most` more bytes of a bulk string of which `done` are written, and returns the
  // new total. A writer that needs whole values takes all of it in the first call.
  virtual std::size_t bulk_slice(ByteView bytes, std::size_t /*done*/, std::size_t /*most*/) {
    bulk(bytes);
    return bytes.size();
  }
  virtual void nil() = 0;
  void error(const Error& error) {
    if (counts_ != nullptr) {
      ++(*counts_)[static_cast<std::size_t>(error.code)];
      ++counts_->total;
      counts_->last = error.code;
      if (error.code == ErrorCode::kScript) {
        counts_->add_script_code(error.detail);
      }
    }
    put_error(error);
  }
  virtual void array(std::size_t count) = 0;  // the next `count` replies are its elements
  virtual void map(std::size_t pairs) = 0;    // RESP3 map; an array of 2 * pairs in RESP2
  // What the request got, behind its answer: a map, unless the writer takes it as it is.
  virtual void receipt(const Receipt& receipt, const Marks& marks);
  // The same receipt, before an answer that comes in slices. For protocols that put it first.
  virtual void receipt_ahead(const Receipt&) {}
  // The reply of INFO, KV.STATUS or KV.READY: whether the writer has taken it as it is.
  virtual bool take_report(StatusReply&) { return false; }
  virtual void nil_array() { nil(); }  // in place of an array; RESP2 tells it from nil()
  virtual void set(std::size_t count) { array(count); }         // RESP3 set; an array in RESP2
  virtual void real(ByteView number) { bulk(number); }          // RESP3 double; a bulk in RESP2
  virtual void boolean(bool value) { integer(value ? 1 : 0); }  // RESP3 boolean
  virtual void big_number(ByteView digits) { bulk(digits); }    // RESP3 big number
  // RESP3 verbatim string. The format has three bytes, such as "txt".
  virtual void verbatim(ByteView /*format*/, ByteView text) { bulk(text); }
  // Pairs, each begun by pair(): arrays of two in an array in RESP3, one flat array in RESP2.
  virtual void pairs(std::size_t count) { array(2 * count); }
  virtual void pair() {}
  // Pairs, each begun by nested_pair(): a map in RESP3, arrays of two in an array in RESP2.
  virtual void nested_map(std::size_t count) { array(count); }
  virtual void nested_pair() { array(2); }

  // A hint that about this many bytes follow.
  virtual void expect(std::size_t /*bytes*/) {}

  // Bytes that are not a RESP value: the snapshot that SYNC sends. Other protocols have no SYNC.
  virtual void unframed(ByteView) {}

  // From now on; they outlive the writer.
  void count_errors(ErrorCounts& counts) { counts_ = &counts; }

 protected:
  static std::size_t total_size(std::span<const ByteView> parts) {
    std::size_t size = 0;
    for (const auto part : parts) {
      size += part.size();
    }
    return size;
  }

 private:
  virtual void put_error(const Error& error) = 0;

  ErrorCounts* counts_ = nullptr;
};

// Drops everything.
class NoReply final : public ReplyWriter {
 public:
  void status(ByteView) override {}
  void integer(std::int64_t) override {}
  void bulk(ByteView) override {}
  void bulk_parts(std::span<const ByteView>) override {}
  void nil() override {}
  void put_error(const Error&) override {}
  void array(std::size_t) override {}
  void map(std::size_t) override {}
};

}  // namespace kvorum
