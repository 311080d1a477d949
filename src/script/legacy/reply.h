// Converts a script's result to its reply as version 5 did.
#pragma once

#include "script/lib/lua.h"

namespace kvorum::script::v5 {

// Pops the value.
void reply_as_released(lua_State* lua, ReplyWriter& reply);

}  // namespace kvorum::script::v5
