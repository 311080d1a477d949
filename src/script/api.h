// The parts of the Lua API of Redis that the engine of version 5 lacks.
#pragma once

#include "script/lib/lua.h"

namespace kvorum::script {

void extend_api(lua_State* lua);
void open_json_with_options(lua_State* lua);

}  // namespace kvorum::script
