// Counts the work inside Lua's library that one instruction or call can cause. The linker routes
// these functions through the wrappers below (--wrap in CMakeLists.txt).
#include <cstring>

#include "script/lua.h"

namespace kvorum::script {

// luaS_newlstr. A string that exists already takes no memory, but is compared in full.
void* real_intern(lua_State*, const char*,
                  std::size_t) asm("__real__Z12luaS_newlstrP9lua_StatePKcm");
void* counted_intern(lua_State*, const char*,
                     std::size_t) asm("__wrap__Z12luaS_newlstrP9lua_StatePKcm");
// luaO_str2d converts a string to a number.
int real_to_number(const char*, lua_Number*) asm("__real__Z10luaO_str2dPKcPd");
int counted_to_number(const char*, lua_Number*) asm("__wrap__Z10luaO_str2dPKcPd");
int real_next(lua_State*, int) asm("__real_lua_next");
int counted_next(lua_State*, int) asm("__wrap_lua_next");
// Functions that return many values call this first.
int real_checkstack(lua_State*, int) asm("__real_lua_checkstack");
int counted_checkstack(lua_State*, int) asm("__wrap_lua_checkstack");

namespace {

// Lua interns short strings while it builds a state and while it handles a memory error. Neither
// has a run to end.
constexpr std::size_t kShortStringBytes = 256;
constexpr int kFewStackSlots = 64;

// Returns false at the limit. The script then ends as if it had used all its steps.
bool count_work(Run& run, std::size_t work) {
  run.work += work;
  if (run.work > kMaxWork) {
    run.steps = -1;
  }
  return run.work <= kMaxWork;
}

}  // namespace

void add_work(lua_State* lua, std::size_t work) {
  if (!count_work(run_of(lua), work)) {
    stop(lua);
  }
}

void* counted_intern(lua_State* lua, const char* bytes, std::size_t size) {
  if (size > kShortStringBytes) {
    add_work(lua, size / kCopiedBytesPerWork);
  }
  return real_intern(lua, bytes, size);
}

// There is no state to raise an error in, so past the limit the conversion fails instead.
int counted_to_number(const char* text, lua_Number* number) {
  const auto* const digits = text + std::strspn(text, " \t\n\v\f\r+-");
  const bool hex = digits[0] == '0' && (digits[1] == 'x' || digits[1] == 'X');
  const auto* const end =
      digits + std::strspn(digits, hex ? "0123456789abcdefABCDEFxXpP.+- \t\n\v\f\r"
                                       : "0123456789eE.+- \t\n\v\f\r");
  return count_work(run_of(nullptr), static_cast<std::size_t>(end - text))
             ? real_to_number(text, number)
             : 0;
}

int counted_next(lua_State* lua, int at) {
  add_work(lua, kElementWork);
  return real_next(lua, at);
}

int counted_checkstack(lua_State* lua, int slots) {
  const int fits = real_checkstack(lua, slots);
  if (fits != 0 && slots > kFewStackSlots) {
    // `lua` may be a suspended coroutine, which cannot raise an error. The step hook ends the run.
    count_work(run_of(lua), static_cast<std::size_t>(slots));
  }
  return fits;
}

}  // namespace kvorum::script
