// A fuzzer's input as a series of decisions. After its end, every decision is the first option.
#pragma once

#include <cstddef>

#include "base/bytes.h"

namespace kvorum::script::fuzz {

class Choices {
 public:
  explicit Choices(ByteView input) : rest_(input) {}

  // `count` is at most 256.
  std::size_t below(std::size_t count) {
    const auto byte = take(1);
    return byte.empty() ? 0 : static_cast<unsigned char>(byte[0]) % count;
  }
  bool one_in(std::size_t count) { return below(count) == count - 1; }
  template <class T, std::size_t kCount>
  const T& pick(const T (&options)[kCount]) {
    return options[below(kCount)];
  }
  ByteView bytes(std::size_t max_size) { return take(below(max_size + 1)); }

 private:
  ByteView take(std::size_t size) {
    const auto taken = rest_.substr(0, size);
    rest_.remove_prefix(taken.size());
    return taken;
  }

  ByteView rest_;
};

}  // namespace kvorum::script::fuzz
