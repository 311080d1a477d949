// Writes and compares byte strings that are usually short, with few calls into the C library.
#pragma once

#include <cstddef>
#include <cstring>

#include "base/bytes.h"

namespace kvorum {

// Appends `count` bytes for the caller to overwrite. That costs less than appending several parts.
inline char* extend_by(Bytes& out, std::size_t count) {
  const auto size = out.size();
  out.append(count, '\0');
  return out.data() + size;
}

// Returns the end of the copy.
[[gnu::always_inline]] inline char* copy_short(ByteView from, char* to) {
  const auto size = from.size();
  if (size > 16) {
    std::memcpy(to, from.data(), size);
  } else if (size >= 8) {  // two copies of a fixed size, which may overlap
    std::memcpy(to, from.data(), 8);
    std::memcpy(to + size - 8, from.data() + size - 8, 8);
  } else if (size >= 4) {
    std::memcpy(to, from.data(), 4);
    std::memcpy(to + size - 4, from.data() + size - 4, 4);
  } else if (size > 0) {
    to[0] = from[0];
    to[size / 2] = from[size / 2];
    to[size - 1] = from[size - 1];
  }
  return to + size;
}

// For searches, where most candidates differ. Names tend to share a prefix.
[[gnu::always_inline]] inline bool same_bytes(ByteView a, ByteView b) {
  return a.size() == b.size() &&
         (a.empty() || (a.back() == b.back() && std::memcmp(a.data(), b.data(), a.size()) == 0));
}

}  // namespace kvorum
