// Free lists for the blocks that every request needs, so that a steady load does not allocate.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <new>

#include "base/prefetch.h"

#if __has_include(<sanitizer/asan_interface.h>)
#include <sanitizer/asan_interface.h>
#else
#define ASAN_POISON_MEMORY_REGION(address, size) static_cast<void>(0)
#define ASAN_UNPOISON_MEMORY_REGION(address, size) static_cast<void>(0)
#endif

namespace kvorum::node {

// Must outlive its blocks. AddressSanitizer reports the use of a block that is in a list.
class BlockPool {
 public:
  static constexpr std::size_t kMaxBlockBytes = 4096;                   // larger ones are not kept
  static constexpr std::size_t kMaxListBytes = std::size_t{256} << 10;  // for each block size

  BlockPool() = default;
  BlockPool(const BlockPool&) = delete;
  BlockPool& operator=(const BlockPool&) = delete;
  ~BlockPool() {
    for (std::size_t size = kSizeStep; size <= kMaxBlockBytes; size += kSizeStep) {
      while (list_of(size).first != nullptr) {
        ::operator delete(allocate(size));
      }
    }
  }

  // Brings as much as a typical request takes into the processor's cache. `block` may be null.
  [[gnu::always_inline]] static void prefetch(const void* block) {
    if (block == nullptr) {
      return;
    }
    const auto address = reinterpret_cast<std::uintptr_t>(block);
#pragma GCC unroll 5
    for (std::size_t at = 0; at < 5 * kSizeStep; at += kSizeStep) {
      // NOLINTNEXTLINE(performance-no-int-to-ptr): the address may be past a small block
      bring_near(reinterpret_cast<const void*>(address + at));
    }
  }

  [[gnu::always_inline]] void* allocate(std::size_t bytes) {
    const auto size = round_up(bytes);
    if (size > kMaxBlockBytes || list_of(size).first == nullptr) {
      return ::operator new(size);
    }
    auto& list = list_of(size);
    auto* const block = list.first;
    ASAN_UNPOISON_MEMORY_REGION(block, size);
    list.first = block->next;
    list.bytes -= size;
    prefetch(list.first);  // for the next request of a pipeline
    return block;
  }

  // `bytes` is what allocate() was given.
  void deallocate(void* block, std::size_t bytes) {
    const auto size = round_up(bytes);
    if (size > kMaxBlockBytes || list_of(size).bytes + size > kMaxListBytes) {
      return ::operator delete(block);
    }
    auto& list = list_of(size);
    list.first = new (block) FreeBlock{list.first};
    list.bytes += size;
    // The link stays readable, or the leak check would not follow it.
    ASAN_POISON_MEMORY_REGION(list.first + 1, size - sizeof(FreeBlock));
  }

  std::size_t free_bytes() const {
    std::size_t bytes = 0;
    for (const auto& list : lists_) {
      bytes += list.bytes;
    }
    return bytes;
  }

 private:
  static constexpr std::size_t kSizeStep = 64;

  struct FreeBlock {
    FreeBlock* next;
  };
  struct List {
    FreeBlock* first = nullptr;
    std::size_t bytes = 0;
  };

  static std::size_t round_up(std::size_t bytes) {
    return bytes == 0 ? kSizeStep : (bytes + kSizeStep - 1) / kSizeStep * kSizeStep;
  }
  List& list_of(std::size_t size) { return lists_[size / kSizeStep - 1]; }

  std::array<List, kMaxBlockBytes / kSizeStep> lists_;
};

// Lets a container take its memory from a pool.
template <class Type>
struct PoolAllocator {
  using value_type = Type;

  explicit PoolAllocator(BlockPool& its_pool) : pool(&its_pool) {}
  template <class Other>
  PoolAllocator(const PoolAllocator<Other>& other) : pool(other.pool) {}

  Type* allocate(std::size_t count) {
    return static_cast<Type*>(pool->allocate(count * sizeof(Type)));
  }
  void deallocate(Type* block, std::size_t count) { pool->deallocate(block, count * sizeof(Type)); }
  friend bool operator==(const PoolAllocator&, const PoolAllocator&) = default;

  BlockPool* pool;
};

}  // namespace kvorum::node
