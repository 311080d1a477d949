// Counts the work inside Lua's library that one instruction or call can cause. The linker routes
// these functions through the wrappers below (--wrap in CMakeLists.txt).
#include <cstring>

#include "base/work.h"
#include "script/legacy/rules.h"
#include "script/legacy/steps.h"
#include "script/lib/lua.h"

namespace kvorum::script {

void* counted_intern(lua_State*, const char*,
                     std::size_t) asm("__wrap__Z12luaS_newlstrP9lua_StatePKcm");
void stepped_resize_strings(lua_State*, int) asm("__wrap__Z11luaS_resizeP9lua_Statei");
// luaO_str2d converts a string to a number.
int counted_to_number(const char*, lua_Number*) asm("__wrap__Z10luaO_str2dPKcPd");
void counted_gc_step(lua_State*) asm("__wrap__Z9luaC_stepP9lua_State");
internals::Value* tracked_set_index(lua_State*, internals::Table*,
                                    int) asm("__wrap__Z11luaH_setnumP9lua_StateP5Tablei");
int counted_next(lua_State*, int) asm("__wrap_lua_next");
// Functions that return many values call this first.
int counted_checkstack(lua_State*, int) asm("__wrap_lua_checkstack");
// The loops of table.sort, concat, insert and remove call this for each element.
void counted_rawgeti(lua_State*, int, int) asm("__wrap_lua_rawgeti");
int checked_resume(lua_State*, int) asm("__wrap_lua_resume");

void* counted_intern(lua_State* lua, const char* bytes, std::size_t size) {
  return run_of(lua).intern(lua, {bytes, size});
}

void stepped_resize_strings(lua_State* lua, int buckets) {
  run_of(lua).resize_strings(lua, buckets);
}

int counted_to_number(const char* text, lua_Number* number) {
  if (!v5::is_running()) {
    // The compiler converts short ones, and charges must not depend on whether a script is cached.
    constexpr std::size_t kShortNumberBytes = 64;
    if (const auto size = std::strlen(text); size > kShortNumberBytes) {
      work::charge_bytes(size);
    }
    return internals::real_to_number(text, number);
  }
  const auto* const digits = text + std::strspn(text, " \t\n\v\f\r+-");
  const bool hex = digits[0] == '0' && (digits[1] == 'x' || digits[1] == 'X');
  const auto* const end =
      digits + std::strspn(digits, hex ? "0123456789abcdefABCDEFxXpP.+- \t\n\v\f\r"
                                       : "0123456789eE.+- \t\n\v\f\r");
  // There is no state to raise an error in, so past the limit the conversion fails instead.
  return v5::count_work(static_cast<std::size_t>(end - text))
             ? internals::real_to_number(text, number)
             : 0;
}

void counted_gc_step(lua_State* lua) { run_of(lua).gc_step(lua); }

internals::Value* tracked_set_index(lua_State* lua, internals::Table* table, int index) {
  if (!run_of(lua).is_v5) {
    table->flags &= static_cast<std::uint8_t>(~internals::Table::kUnwritten);
  }
  return internals::real_set_index(lua, table, index);
}

int counted_next(lua_State* lua, int at) {
  constexpr std::size_t kSmallTableSlots = 256;
  if (!lua_istable(lua, at)) {
    fail_stack_check(lua, "lua_next");
  }
  add_work(lua, kElementWork);
  const auto& table = internals::table_at(lua, at);
  if (legacy::ignores_skipped_slots(lua) || table.slot_count() <= kSmallTableSlots) {
    return internals::real_next(lua, at);
  }
  // One call skips any number of slots whose elements were removed.
  const auto from = internals::slot_of_key(lua, table, -1);
  const int found = internals::real_next(lua, at);
  add_work(lua, (found != 0 ? internals::slot_of_key(lua, table, -2) : table.slot_count()) - from);
  return found;
}

int counted_checkstack(lua_State* lua, int slots) { return run_of(lua).grow_stack(lua, slots); }

void counted_rawgeti(lua_State* lua, int at, int index) {
  internals::real_rawgeti(lua, at, index);
  legacy::add_new_work(lua, 2 * kElementWork);
}

// When a C++ exception ends a coroutine, Lua takes the unused slot above the stack as its error.
// In version 5 that slot always holds a valid value, which old scripts may have seen.
int checked_resume(lua_State* lua, int arguments) {
  constexpr int kForeignException = -1;
  const int status = internals::real_resume(lua, arguments);
  if (status == kForeignException && !legacy::keeps_value_after_exception(lua)) {
    internals::thread(lua).top[-1].type = LUA_TNIL;
  }
  return status;
}

}  // namespace kvorum::script

// Lua compares strings with this. Here they are bytes whatever the locale, and the work is counted.
int strcoll(const char* left, const char* right) noexcept {
  std::size_t same = 0;
  while (left[same] == right[same] && left[same] != '\0') {
    ++same;
  }
  if (kvorum::script::v5::is_running()) {
    kvorum::script::v5::count_comparison(same);
  } else {
    kvorum::work::charge_bytes(same + 16);
  }
  return static_cast<unsigned char>(left[same]) - static_cast<unsigned char>(right[same]);
}
