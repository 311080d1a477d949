// Computes the size that a reply has in RESP2 or RESP3, whichever is larger, without storing it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "base/work_containers.h"
#include "model/reply.h"

namespace kvorum::kv {

class ReplyMeter final : public ReplyWriter {
 public:
  std::size_t bytes() const { return bytes_; }

  void status(ByteView text) override { add_line(text.size()); }
  void integer(std::int64_t value) override {
    const auto bits = static_cast<std::uint64_t>(value);
    add_line(value < 0 ? 1 + digits(0 - bits) : digits(bits));
  }
  void bulk(ByteView text) override { add_bulk(text.size()); }
  void bulk_parts(std::span<const ByteView> parts) override { add_bulk(total_size(parts)); }
  void verbatim(ByteView format, ByteView text) override {
    add_bulk(format.size() + 1 + text.size());
  }
  void nil() override { add_line(2); }
  void array(std::size_t count) override { add_line(digits(count)); }
  void map(std::size_t count) override { array(2 * count); }
  void pair() override { array(2); }

 private:
  static std::size_t digits(std::uint64_t number) {
    std::size_t count = 1;
    for (; number >= 10; number /= 10) {
      ++count;
    }
    return count;
  }
  void put_error(const Error& error) override { add_line(to_string(error).size()); }
  void add_line(std::size_t size) {
    work::charge(work::kCompareNs);
    bytes_ += 1 + size + 2;  // with its type and CRLF
  }
  void add_bulk(std::size_t size) {
    add_line(digits(size));
    bytes_ += size + 2;
  }

  std::size_t bytes_ = 0;
};

}  // namespace kvorum::kv
