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
  for (std::size_t i = 0; i < 10 && i < from.size(); ++i) {
    const auto byte = static_cast<unsigned char>(from[i]);
    value |= static_cast<std::uint64_t>(byte & 0x7f) << (7 * i);
    if (byte < 0x80) {
      return {value, i + 1};
    }
  }
  return {};
}

}  // namespace kvorum
