// While it loads, a library sees fewer globals in Redis than here.
#pragma once

#include "script/lib/lua.h"

namespace kvorum::script {

// Gives the compiled body under that registry reference only the globals that Redis offers.
void restrict_to_load_globals(lua_State* lua, int reference);

}  // namespace kvorum::script
