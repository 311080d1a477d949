#include "rdb/writer.h"

#include "base/big_endian.h"
#include "base/codec.h"
#include "base/work.h"

namespace kvorum::rdb {

void put_length(Bytes& out, std::uint64_t length) {
  if (length < 0x40) {
    put_fixed(out, static_cast<std::uint8_t>(length));
  } else if (length < 0x4000) {
    put_big_endian(out, static_cast<std::uint16_t>(0x4000 | length));
  } else if (length <= UINT32_MAX) {
    put_fixed(out, kLength32);
    put_big_endian(out, static_cast<std::uint32_t>(length));
  } else {
    put_fixed(out, kLength64);
    put_big_endian(out, length);
  }
}

void put_string(Bytes& out, ByteView text) {
  put_length(out, text.size());
  work::in_steps(text, [&out](ByteView piece) { out += piece; });
}

void put_property(Bytes& out, ByteView name, ByteView value) {
  put_fixed(out, Opcode::kProperty);
  put_string(out, name);
  put_string(out, value);
}

Encoding plain_encoding(Kind kind) {
  switch (kind) {
    case Kind::kList:
      return Encoding::kList;
    case Kind::kSet:
      return Encoding::kSet;
    case Kind::kZset:
      return Encoding::kZset;
    case Kind::kHash:
      return Encoding::kHash;
    case Kind::kStream:
      return Encoding::kStreamWithCounters;
    default:
      return Encoding::kString;
  }
}

void put_item(Bytes& out, Kind kind, const Item& item) {
  put_string(out, item.name);
  if (kind == Kind::kHash) {
    put_string(out, item.value);
  } else if (kind == Kind::kZset) {
    put_fixed(out, item.score);
  }
}

}  // namespace kvorum::rdb
