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
constexpr ssize_t kKeptMs = 5000;  // as others are (main.cc)

extent_hooks_t* plain_hooks = nullptr;  // jemalloc's own
extent_hooks_t huge_hooks;
unsigned large_arena = 0;

void keep_freed_blocks(ssize_t ms) {
  mallctl(fmt::format("arena.{}.dirty_decay_ms", large_arena).c_str(), nullptr, nullptr, &ms,
          sizeof ms);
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
  if (mallctl("arenas.lookup", &arena, &size, &at, sizeof at) != 0) {
    return;
  }
  const auto setting = [arena](const char* name) {
    return fmt::format("arena.{}.{}", arena, name);
  };
  size = sizeof plain_hooks;
  if (mallctl(setting("extent_hooks").c_str(), &plain_hooks, &size, nullptr, 0) != 0) {
    return;
  }
  huge_hooks = *plain_hooks;
  huge_hooks.alloc = allocate_extent;
  auto* hooks = &huge_hooks;
  mallctl(setting("extent_hooks").c_str(), nullptr, nullptr, &hooks, sizeof hooks);
  // Above this one, blocks are given back when they are freed, whatever the time says.
  auto threshold = std::numeric_limits<std::size_t>::max();
  mallctl(setting("oversize_threshold").c_str(), nullptr, nullptr, &threshold, sizeof threshold);
  large_arena = arena;
  keep_freed_blocks(kKeptMs);
}

void economize_large_blocks(bool on) {
  if (plain_hooks == nullptr) {
    return;
  }
  static const bool kMayUseHugePages = ::prctl(PR_GET_THP_DISABLE, 0L, 0L, 0L, 0L) == 0;
  if (kMayUseHugePages) {
    ::prctl(PR_SET_THP_DISABLE, on ? 1L : 0L, 0L, 0L, 0L);
  }
  keep_freed_blocks(on ? 0 : kKeptMs);
}

}  // namespace kvorum::app
