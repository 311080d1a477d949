// Numbers in keys, so that the order of bytes is theirs.
#pragma once

#include <algorithm>
#include <boost/endian/conversion.hpp>

#include "base/bytes.h"

namespace kvorum {

template <class Int>
void put_big_endian(Bytes& out, Int number) {
  boost::endian::native_to_big_inplace(number);
  out.append(reinterpret_cast<const char*>(&number), sizeof number);
}

// Fewer bytes than an Int has are its low ones.
template <class Int>
Int big_endian(ByteView bytes) {
  Int number = 0;
  const auto size = std::min(bytes.size(), sizeof number);
  bytes.copy(reinterpret_cast<char*>(&number) + (sizeof number - size), size);
  return boost::endian::big_to_native(number);
}

}  // namespace kvorum
