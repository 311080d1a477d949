// Chooses the prefix under which the advisor counts a key, and under which it is indexed.
#pragma once

#include <cstddef>

#include "base/bytes.h"

namespace kvorum {

struct KeyPrefix {
  static constexpr std::size_t kMaxBytes = 100;

  ByteView text;    // up to the second name in the key; empty if the key has no usable prefix
  ByteView parent;  // up to the first name; equal to `text` if there is no second
};

// A prefix ends with a separator, and stops before the first segment that looks like an id. If a
// key starts with the prefix of another key, so does its own prefix. Warnings rely on that.
KeyPrefix prefix_of_key(ByteView key);

}  // namespace kvorum
