// An exact sum of increments. It holds every integer, every double and every decimal with up to 17
// places without rounding, so the order in which replicas add makes no difference.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "base/bytes.h"

namespace kvorum::dynamo {

class Amount {
 public:
  Amount() = default;
  explicit Amount(std::int64_t integer) : integer_(integer) {}
  // Takes [-]digits[.digits] with at most 17 places.
  static std::optional<Amount> from_decimal(ByteView text);
  static Amount from_double(double finite);

  // Empty if it has a fraction or needs more than 64 bits.
  std::optional<std::int64_t> to_integer() const;
  // Without an exponent or trailing zeros, truncated to 17 places.
  Bytes to_decimal() const;
  // The nearest double, which may be an infinity.
  double to_double() const;

  Amount& operator+=(const Amount& other);
  Amount& operator-=(const Amount& other);
  bool operator==(const Amount& other) const;

  // Equal amounts have equal encodings. A small integer takes one byte.
  void encode(Bytes& out) const;
  // Empty unless `bytes` is exactly what encode() writes.
  static std::optional<Amount> decode(ByteView bytes);

 private:
  struct Wide;

  std::int64_t integer_ = 0;
  std::shared_ptr<const Wide> wide_;  // replaces `integer_` if that cannot hold the amount
};

}  // namespace kvorum::dynamo
