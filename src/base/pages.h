// Returns memory to the system at once. The allocator would keep a freed block for seconds.
#pragma once

#include <sys/mman.h>

#include <cstddef>
#include <cstdint>

namespace kvorum {

// The caller must own these bytes and no longer need their content. Only whole pages are affected.
inline void discard_pages(void* begin, std::size_t size) {
  constexpr std::size_t kAlignment = std::size_t{64} << 10;  // the largest size of a page
  const auto skipped = -reinterpret_cast<std::uintptr_t>(begin) % kAlignment;
  if (size >= skipped + kAlignment) {
    ::madvise(static_cast<char*>(begin) + skipped, (size - skipped) / kAlignment * kAlignment,
              MADV_DONTNEED);
  }
}

}  // namespace kvorum
