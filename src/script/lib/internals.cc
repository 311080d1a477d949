#include "script/lib/internals.h"

#include <xxhash.h>

#include <new>
#include <utility>

#include "base/check.h"
#include "base/work_containers.h"

namespace kvorum::script::internals {

void* reallocate(lua_State*, void*, std::size_t,
                 std::size_t) asm("_Z13luaM_realloc_P9lua_StatePvmm");
const Value* look_up(const Table*, const Value*) asm("_Z8luaH_getP5TablePK10lua_TValue");

void check_layout(lua_State* lua) {
  constexpr int kSpareSlots = 6;  // behind the end of a stack
  void* data = nullptr;
  const auto& global = *thread(lua).global;
  lua_createtable(lua, 3, 4);
  lua_pushliteral(lua, "probe");
  const auto* const probe = static_cast<const String*>(thread(lua).top[-1].payload);
  const auto& table = table_at(lua, -2);
  CHECK(lua_getallocf(lua, &data) == global.allocator && data == global.allocator_data &&
            thread(lua).frame->base == thread(lua).base && probe->size == 5 &&
            reinterpret_cast<const char*>(probe + 1) == lua_tostring(lua, -1) &&
            table.slot_count() == 7 && table.last_free == table.nodes + 4 &&
            thread(lua).frame->top == thread(lua).base + LUA_MINSTACK &&
            thread(lua).stack_end == thread(lua).stack + thread(lua).stack_size - kSpareSlots &&
            thread(lua).globals.payload == lua_topointer(lua, LUA_GLOBALSINDEX),
        "this Lua library has another object layout");
  lua_pop(lua, 2);
}

int throw_out_of_memory(lua_State*) { throw std::bad_alloc(); }

void* intern_long(lua_State* lua, ByteView text) {
  constexpr std::uint8_t kBothWhites = 3;
  auto& global = *thread(lua).global;
  const auto white = static_cast<std::uint8_t>(global.white & kBothWhites);
  const auto hash = static_cast<std::uint32_t>(XXH3_64bits(text.data(), text.size()));
  auto*& bucket = global.buckets[hash & static_cast<std::uint32_t>(global.bucket_count - 1)];
  for (auto* known = bucket; known != nullptr; known = known->next) {
    if (known->hash == hash && known->text() == text) {
      // The other white marks garbage that the collector is about to free.
      if ((known->color & (white ^ kBothWhites)) != 0) {
        known->color ^= kBothWhites;
      }
      return known;
    }
  }
  auto* const added = new (reallocate(lua, nullptr, 0, sizeof(String) + text.size() + 1))
      String{bucket, LUA_TSTRING, white, 0, hash, text.size()};
  auto* const bytes = reinterpret_cast<char*>(added + 1);
  bytes[text.copy(bytes, text.size())] = '\0';
  bucket = added;
  if (++global.string_count > static_cast<std::uint32_t>(global.bucket_count) &&
      global.bucket_count < INT_MAX / 2) {
    real_resize_strings(lua, 2 * global.bucket_count);
  }
  return added;
}

void resize_strings_in_steps(lua_State* lua, int buckets) {
  constexpr std::uint8_t kSweepingStrings = 2;
  constexpr std::int64_t kBucketNs = 4;
  auto& global = *thread(lua).global;
  if (global.gc_phase == kSweepingStrings) {  // the collector holds a position in the table
    return;
  }
  const auto count = static_cast<std::size_t>(buckets);
  const auto old_count = static_cast<std::size_t>(global.bucket_count);
  auto** const resized = static_cast<String**>(reallocate(lua, nullptr, 0, count * sizeof(void*)));
  for (std::size_t i = 0; i < count; ++i) {
    work::charge(kBucketNs);
    resized[i] = nullptr;
  }
  for (std::size_t i = 0; i < old_count; ++i) {
    work::charge(kBucketNs);
    for (auto* string = global.buckets[i]; string != nullptr;) {
      work::charge(work::kElementNs);
      auto*& bucket = resized[string->hash & (count - 1)];
      auto* const next = std::exchange(string->next, bucket);
      bucket = std::exchange(string, next);
    }
  }
  reallocate(lua, global.buckets, old_count * sizeof(void*), 0);
  global.buckets = resized;
  global.bucket_count = buckets;
}

std::size_t slot_of_key(lua_State* lua, const Table& table, int at) {
  const auto found = reinterpret_cast<std::uintptr_t>(look_up(&table, thread(lua).top + at));
  const auto array_size = static_cast<std::size_t>(table.array_size);
  const auto in_array = (found - reinterpret_cast<std::uintptr_t>(table.array)) / sizeof(Value);
  const auto in_nodes = (found - reinterpret_cast<std::uintptr_t>(table.nodes)) / sizeof(Node);
  if (in_array < array_size) {
    return in_array;
  }
  return in_nodes < table.node_count() ? array_size + in_nodes : 0;
}

}  // namespace kvorum::script::internals
