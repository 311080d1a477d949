// Every function that pushes or pops values on Lua's stack declares its effect with a StackGuard.
// Lua checks nothing itself: a wrong index or a missing slot corrupts memory.
#pragma once

#include <algorithm>
#include <exception>
#include <utility>

#include "script/lib/internals.h"

namespace kvorum::script {

// A value that is read from the top and stays there counts as both popped and pushed.
struct StackEffect {
  int pops = 0;
  int pushes = 0;
  int slots = 0;  // peak growth, if more than the net growth; called functions reserve their own
};

// Ends the script in a way that pcall() cannot catch. Fuzzing builds abort instead.
[[noreturn]] void fail_stack_check(lua_State* lua, const char* function);
// The error that such a script fails with.
Bytes stack_check_error(const char* function);

// Reserves the slots, and checks the height of the stack at the start and the end of its scope.
class StackGuard {
 public:
  [[gnu::always_inline]] StackGuard(lua_State* lua, StackEffect effect,
                                    const char* function = __builtin_FUNCTION())
      : lua_(lua), function_(function), kept_(height() - effect.pops), pushes_(effect.pushes) {
    if (kept_ < 0) [[unlikely]] {
      fail_stack_check(lua_, function_);
    }
    if (const int slots = std::max(effect.slots, effect.pushes - effect.pops); slots > free_slots())
        [[unlikely]] {
      reserve(slots);
    }
  }

  // A Lua error leaves any height, and Lua restores the stack where it is caught.
  [[gnu::always_inline]] ~StackGuard() noexcept(false) {
    if ((height() != kept_ + pushes_ || free_slots() < 0) && std::uncaught_exceptions() == 0)
        [[unlikely]] {
      fail_stack_check(lua_, function_);
    }
  }

  StackGuard(const StackGuard&) = delete;
  StackGuard& operator=(const StackGuard&) = delete;

  // Declares a number of pushes that was not known at the start, and returns it.
  int pushed(int count) { return pushes_ = count; }

 private:
  int height() const {
    const auto& thread = internals::thread(lua_);
    return static_cast<int>(thread.top - thread.base);
  }
  int free_slots() const {
    const auto& thread = internals::thread(lua_);
    return static_cast<int>(thread.frame->top - thread.top);
  }
  void reserve(int slots);

  lua_State* lua_;
  const char* function_;
  int kept_;
  int pushes_;
};

// Runs a deep recursion that calls no Lua code, and raises its error only after it has unwound.
// Lua calls an error handler at the point of the error, and again if the handler fails. Up to 200
// recursions would then be on the C stack together, and overflow it.
template <class Recursion>
auto defer_error_handler(lua_State* lua, Recursion recursion) {
  auto& thread = internals::mutable_thread(lua);
  struct Restore {
    ~Restore() { thread.error_handler = handler; }

    internals::Thread& thread;
    std::ptrdiff_t handler;
  };
  try {
    const Restore restore{thread, thread.error_handler};
    thread.error_handler = 0;
    return recursion();
  } catch (...) {
    if (thread.protected_call->status != LUA_ERRRUN) {
      throw;
    }
    thread.protected_call->status = 0;
  }
  lua_error(lua);
  std::unreachable();
}

}  // namespace kvorum::script
