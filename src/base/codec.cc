#include "base/codec.h"

#include <bit>

namespace kvorum {

void put_long_varint(Bytes& out, std::uint64_t value) {
  char raw[10];
  std::size_t count = 0;
  for (; value >= 0x80; value >>= 7) {
    raw[count++] = static_cast<char>(value | 0x80);
  }
  raw[count++] = static_cast<char>(value);
  out.append(raw, count);
}

void put_bytes(Bytes& out, ByteView bytes) {
  put_varint(out, bytes.size());
  out.append(bytes);
}

Reader::Varint Reader::read_long_varint(ByteView from) {
  if (from.size() >= 3) {  // lengths, flags and limits have two or three groups
    const auto at = [from](std::size_t i) -> std::uint64_t {
      return static_cast<unsigned char>(from[i]);
    };
    const auto low = (at(0) & 0x7f) | (at(1) & 0x7f) << 7;
    if (at(1) < 0x80) {
      return {low, 2};
    }
    if (at(2) < 0x80) {
      return {low | at(2) << 14, 3};
    }
  }
  std::uint64_t value = 0;
  std::size_t i = 0;
  if (from.size() >= sizeof value) {  // up to eight groups are packed together, in three steps
    std::memcpy(&value, from.data(), sizeof value);
    const auto ends = ~value & 0x8080808080808080;
    value &= ends ^ (ends - 1);  // up to the first of them
    value = (value & 0x007f007f007f007f) | (value & 0x7f007f007f007f00) >> 1;
    value = (value & 0x00003fff00003fff) | (value & 0x3fff00003fff0000) >> 2;
    value = (value & 0x000000000fffffff) | (value & 0x0fffffff00000000) >> 4;
    if (ends != 0) {
      return {value, static_cast<std::size_t>(std::countr_zero(ends)) / 8 + 1};
    }
    i = sizeof value;
  }
  for (; i < 10 && i < from.size(); ++i) {
    const auto byte = static_cast<unsigned char>(from[i]);
    value |= static_cast<std::uint64_t>(byte & 0x7f) << (7 * i);
    if (byte < 0x80) {
      return {value, i + 1};
    }
  }
  return {};
}

}  // namespace kvorum
