#include "script/lib/stack_guard.h"

#include "base/check.h"
#include "script/legacy/rules.h"
#include "script/lib/lua.h"

namespace kvorum::script {
namespace {

#ifdef KVORUM_FUZZ
constexpr bool kIsFuzzing = true;
#else
constexpr bool kIsFuzzing = false;
#endif

}  // namespace

void fail_stack_check(lua_State* lua, const char* function) {
  CHECK(!kIsFuzzing, "{}", stack_check_error(function));
  auto& run = run_of(lua);
  run.failed_stack_check = function;
  run.stop_for_stack_check(lua);
  std::abort();
}

Bytes stack_check_error(const char* function) {
  return fmt::format("ERR internal error: a Lua stack check failed in {}; nothing was done",
                     function);
}

void StackGuard::reserve(int slots) {
  // lua_checkstack() would reallocate a stack that is exactly large enough, and refuse a frame that
  // holds the many results of a call.
  if (auto& thread = internals::mutable_thread(lua_); slots <= thread.stack_end - thread.top) {
    thread.frame->top = thread.top + slots;
    return;
  }
  CHECK(!kIsFuzzing || !legacy::forbids_stack_growth(lua_), "{} allocates, and version 5 did not",
        function_);
  luaL_checkstack(lua_, slots, function_);
}

}  // namespace kvorum::script
