#include "rdb/input.h"

#include <algorithm>
#include <utility>

#include "base/big_endian.h"
#include "base/work.h"
#include "rdb/format.h"

namespace kvorum::rdb {
namespace {

// The first byte of a string that is not stored as a length and its bytes.
enum StringForm : std::uint8_t { kInt8 = 0xc0, kInt16, kInt32, kCompressed };

constexpr std::uint64_t kMaxLzfExpansion = 88;  // a reference of 3 bytes stands for up to 264
constexpr std::uint64_t kMaxCheckedStringBytes = std::uint64_t{16} << 20;
constexpr std::int64_t kStringNs = 40;

// Appends bytes that start `distance` before the end. They may overlap with what is appended.
void append_repeated(Bytes& out, std::size_t distance, std::size_t count) {
  for (const auto from = out.size() - distance; count > 0;) {
    const auto piece = std::min(count, out.size() - from);
    out.append(out, from, piece);
    count -= piece;
  }
}

// Returns whether the LZF data is valid and has this size. Unlike liblzf, it can yield.
bool expand_lzf(ByteView compressed, std::size_t size, Bytes& out) {
  constexpr std::size_t kLongReference = 7;
  const auto next = [&compressed]() -> std::size_t {
    const auto byte = static_cast<std::uint8_t>(compressed.front());
    compressed.remove_prefix(1);
    return byte;
  };
  out.clear();
  out.reserve(size);
  while (!compressed.empty()) {
    const auto control = next();
    const auto kind = control >> 5;  // 0: literal bytes
    if (compressed.size() < (kind == 0 ? control + 1 : kind == kLongReference ? 2 : 1)) {
      return false;
    }
    const auto count = kind == 0 ? control + 1 : kind + 2 + (kind == kLongReference ? next() : 0);
    const auto distance = kind == 0 ? 0 : ((control & 0x1fU) << 8 | next()) + 1;
    if (count > size - out.size() || distance > out.size()) {
      return false;
    }
    if (kind == 0) {
      out += compressed.substr(0, count);
      compressed.remove_prefix(count);
    } else {
      append_repeated(out, distance, count);
    }
    work::charge_bytes(2 * count);
  }
  return out.size() == size;
}

}  // namespace

void Input::stop(Error error) {
  if (ok()) {
    error_ = std::move(error);
  }
}

void Input::check_and_report(std::uint64_t count) {
  if (ok() && count > rest_.size()) {
    truncated_ = true;
    reject("the data ends too early");
  }
  unreported_ = 0;
  if (ok() && options_.on_progress) {
    if (const auto reported = options_.on_progress(rest_); !reported) {
      stop(reported.error());
    }
  }
}

std::uint64_t Input::length_after(std::uint8_t first) {
  if (first < 0x40) {
    return first;
  }
  if (first < kLength32) {
    return (first & 0x3fU) << 8 | fixed<std::uint8_t>();
  }
  if (first > kLength64) {
    reject("a length is malformed");
  }
  return big_endian<std::uint64_t>(take(first == kLength32 ? 4 : 8));
}

ByteView Input::string(Bytes& buffer) {
  switch (const auto first = fixed<std::uint8_t>()) {
    case kInt8:
      return buffer = std::to_string(fixed<std::int8_t>());
    case kInt16:
      return buffer = std::to_string(fixed<std::int16_t>());
    case kInt32:
      return buffer = std::to_string(fixed<std::int32_t>());
    case kCompressed: {
      const auto stored = length();
      const auto size = length();
      return decompress(take(stored), size, buffer);
    }
    default:
      return take(length_after(first));
  }
}

std::uint64_t Input::skip_string() {
  Bytes buffer;
  if (!rest_.starts_with(static_cast<char>(kCompressed))) {
    return string(buffer).size();
  }
  take(1);
  const auto stored = length();
  const auto size = length();
  const auto compressed = take(stored);
  const bool plausible = size / kMaxLzfExpansion <= compressed.size();
  return plausible && size > kMaxCheckedStringBytes ? size
                                                    : decompress(compressed, size, buffer).size();
}

ByteView Input::decompress(ByteView compressed, std::uint64_t size, Bytes& buffer) {
  if (size == 0 || compressed.empty() || size / kMaxLzfExpansion > compressed.size() ||
      std::max<std::uint64_t>(size, compressed.size()) > UINT32_MAX) {
    reject("a compressed string has an impossible size");
  } else if (size > options_.max_value_bytes) {
    stop({ErrorCode::kTooLong, {}});
  }
  if (!ok()) {
    return {};
  }
  if (!expand_lzf(compressed, size, buffer)) {
    reject("a compressed string is malformed");
    return {};
  }
  return buffer;
}

void Input::count(ValueInfo& value, std::uint64_t bytes) {
  work::charge(kStringNs);
  work::charge_bytes(bytes);
  value.bytes += bytes;
  value.longest = std::max(value.longest, bytes);
  // Empty strings take memory too, so each element counts as at least one byte.
  if (std::max(value.bytes, value.elements) > options_.max_value_bytes) {
    stop({ErrorCode::kTooLong, {}});
  }
}

}  // namespace kvorum::rdb
