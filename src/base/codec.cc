#include "base/codec.h"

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
  std::uint64_t value = 0;
  std::size_t i = 0;
  // Digests take nine or ten bytes. The first eight are packed together, in three steps.
  constexpr std::uint64_t kContinues = 0x8080808080808080;
  if (const auto word = Reader(from).fixed<std::uint64_t>(); (word & kContinues) == kContinues) {
    value = (word & 0x007f007f007f007f) | (word & 0x7f007f007f007f00) >> 1;
    value = (value & 0x00003fff00003fff) | (value & 0x3fff00003fff0000) >> 2;
    value = (value & 0x000000000fffffff) | (value & 0x0fffffff00000000) >> 4;
    i = sizeof word;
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
