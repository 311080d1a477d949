#include "app/large_blocks.h"

#include <fmt/format.h>
#include <jemalloc/jemalloc.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/types.h>

#include <cstddef>
#include <cstdlib>
#include <limits>
#include <memory>
#include <string>

#pragma weak mallctl

namespace kvorum::app {
namespace {

constexpr std::size_t kLargeBlockBytes = std::size_t{2} << 20;
constexpr ssize_t kKeptMs = 5000;                             // as others are (main.cc)
constexpr std::size_t kOversizeBytes = std::size_t{1} << 20;  // as in main.cc
constexpr std::size_t kNoThreshold = std::numeric_limits<std::size_t>::max();

extent_hooks_t* plain_hooks = nullptr;  // jemalloc's own
extent_hooks_t huge_hooks;
unsigned large_arena = 0;
unsigned main_arena = 0;  // of the logic thread

template <class Value>
void configure_arena(unsigned arena, const char* name, Value value) {
  mallctl(fmt::format("arena.{}.{}", arena, name).c_str(), nullptr, nullptr, &value, sizeof value);
}

// jemalloc returns a free range at once when it reaches its arena's oversize_threshold. Adjacent
// blocks count together, so that also affects the buffers of requests, entries and checkpoints.
void keep_freed_blocks(bool on) {
  configure_arena(large_arena, "dirty_decay_ms", on ? kKeptMs : ssize_t{0});
  configure_arena(main_arena, "oversize_threshold", on ? kNoThreshold : kOversizeBytes);
}

void* allocate_extent(extent_hooks_t*, void* at, std::size_t size, std::size_t alignment,
                      bool* zero, bool* commit, unsigned arena) {
  void* const extent = plain_hooks->alloc(plain_hooks, at, size, alignment, zero, commit, arena);
  if (extent != nullptr) {
    ::madvise(extent, size, MADV_HUGEPAGE);
  }
  return extent;
}

}  // namespace

void prepare_large_blocks() {
  if (mallctl == nullptr) {
    return;
  }
  const std::unique_ptr<void, decltype(&std::free)> block(std::malloc(kLargeBlockBytes),
                                                          &std::free);
  void* at = block.get();
  unsigned arena = 0;  // that has all large blocks
  auto size = sizeof arena;
  if (mallctl("arenas.lookup", &arena, &size, &at, sizeof at) != 0 ||
      mallctl("thread.arena", &main_arena, &size, nullptr, 0) != 0) {
    return;
  }
  size = sizeof plain_hooks;
  if (mallctl(fmt::format("arena.{}.extent_hooks", arena).c_str(), &plain_hooks, &size, nullptr,
              0) != 0) {
    return;
  }
  huge_hooks = *plain_hooks;
  huge_hooks.alloc = allocate_extent;
  configure_arena(arena, "extent_hooks", &huge_hooks);
  configure_arena(arena, "oversize_threshold", kNoThreshold);
  large_arena = arena;
  keep_freed_blocks(true);
}

void economize_large_blocks(bool on) {
  if (plain_hooks == nullptr) {
    return;
  }
  static const bool kMayUseHugePages = ::prctl(PR_GET_THP_DISABLE, 0L, 0L, 0L, 0L) == 0;
  if (kMayUseHugePages) {
    ::prctl(PR_SET_THP_DISABLE, on ? 1L : 0L, 0L, 0L, 0L);
  }
  keep_freed_blocks(!on);
}

}  // namespace kvorum::app
