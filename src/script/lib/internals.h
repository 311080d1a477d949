// All that the engines use of Lua 5.1.5 beyond its API. The library is linked statically, and
// check_layout() compares these declarations with it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <lua5.1/lua.hpp>

#include "base/bytes.h"

namespace kvorum::script::internals {

struct Value {
  void* payload;
  int type;
};

// The bytes follow, and a zero.
struct String {
  String* next;
  std::uint8_t type;
  std::uint8_t color;
  std::uint8_t keyword;
  std::uint32_t hash;
  std::size_t size;

  ByteView text() const { return {reinterpret_cast<const char*>(this + 1), size}; }
};

struct Node {
  Value value;
  Value key;
  Node* next;
};

struct Table {
  // A spare bit of `flags`, which every write clears: luaH_set() resets all the flags, and the
  // wrapper of luaH_setnum() this one.
  static constexpr std::uint8_t kUnwritten = 0x80;

  void* next;
  std::uint8_t header[2];
  std::uint8_t flags;  // the low five bits cache which metamethods are absent
  std::uint8_t log2_nodes;
  Table* metatable;
  Value* array;
  Node* nodes;
  Node* last_free;
  void* gray_list;
  int array_size;

  std::size_t node_count() const { return std::size_t{1} << log2_nodes; }
  std::size_t slot_count() const { return static_cast<std::size_t>(array_size) + node_count(); }
};

// Of the following two, only the first fields are declared.
struct Global {
  String** buckets;
  std::uint32_t string_count;
  int bucket_count;
  lua_Alloc allocator;
  void* allocator_data;
  std::uint8_t white;
  std::uint8_t gc_phase;
};

struct Frame {
  Value* base;
  Value* function;
  Value* top;  // of the reserved slots
};

struct ProtectedCall {
  ProtectedCall* outer;
  int unused;
  volatile int status;
};

struct Thread {
  void* next;
  std::uint8_t header[3];
  Value* top;
  Value* base;
  Global* global;
  Frame* frame;
  const void* next_instruction;
  Value* stack_end;
  Value* stack;
  Frame* frames_end;
  Frame* frames;
  int stack_size;
  int frame_count;
  std::uint16_t c_calls[2];
  std::uint8_t hook_flags[2];
  int hook_counts[2];
  lua_Hook hook;
  Value globals;
  Value environment;
  void* open_upvalues;
  void* gray_list;
  ProtectedCall* protected_call;
  std::ptrdiff_t error_handler;  // its offset in the stack, or 0
};

inline const Thread& thread(lua_State* lua) { return *reinterpret_cast<const Thread*>(lua); }
inline Thread& mutable_thread(lua_State* lua) { return *reinterpret_cast<Thread*>(lua); }
inline const Table& table_at(lua_State* lua, int at) {
  return *static_cast<const Table*>(lua_topointer(lua, at));
}

void check_layout(lua_State* lua);

// Lua hashes only a sample of the bytes of a string of this size or more.
inline constexpr std::size_t kSampledStringBytes = 32;
// Interns such a string by a hash of all its bytes.
void* intern_long(lua_State* lua, ByteView text);

// Does what luaS_resize() does, but may yield. The state must not be used meanwhile.
void resize_strings_in_steps(lua_State* lua, int buckets);

// Where a traversal finds the key at this negative stack index; 0 if the table lacks it.
std::size_t slot_of_key(lua_State* lua, const Table& table, int at);

// Raises an error without calling an error handler.
[[noreturn]] void unwind(lua_State*, int status) asm("_Z10luaD_throwP9lua_Statei");

// The panic function. Lua calls it when an allocation fails in a coroutine that is not running, and
// exits if it returns. The exception reaches the protected call of the coroutine that is running.
[[noreturn]] int throw_out_of_memory(lua_State* lua);

// The functions that wrappers.cc replaces.
void* real_intern(lua_State*, const char*,
                  std::size_t) asm("__real__Z12luaS_newlstrP9lua_StatePKcm");
void real_resize_strings(lua_State*, int) asm("__real__Z11luaS_resizeP9lua_Statei");
int real_to_number(const char*, lua_Number*) asm("__real__Z10luaO_str2dPKcPd");
void real_gc_step(lua_State*) asm("__real__Z9luaC_stepP9lua_State");
Value* real_set_index(lua_State*, Table*, int) asm("__real__Z11luaH_setnumP9lua_StateP5Tablei");
int real_next(lua_State*, int) asm("__real_lua_next");
int real_checkstack(lua_State*, int) asm("__real_lua_checkstack");
int real_resume(lua_State*, int) asm("__real_lua_resume");
void real_rawgeti(lua_State*, int, int) asm("__real_lua_rawgeti");

}  // namespace kvorum::script::internals
