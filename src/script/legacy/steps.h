// Step accounting outside the interpreter's loop.
#pragma once

#include "script/lib/lua.h"

namespace kvorum::script::v5 {

void add_step_counters(lua_State* lua);

// For functions inside Lua that have no state as an argument.
bool is_running();
// Returns false at the limit. The script then ends as if it had used all its steps.
bool count_work(std::size_t work);
void count_comparison(std::size_t equal_bytes);

}  // namespace kvorum::script::v5
