// The steps of converting a Lua value to a reply that both engines share. Each works on the value
// at the top of the stack, and leaves it there.
#pragma once

#include "script/lib/lua.h"

namespace kvorum::script {

inline constexpr int kMaxReplyDepth = 200;

// Counts the value and reserves the slots for converting it. `depth` is the nesting that is left.
void begin_reply_value(lua_State* lua, int depth);
// For anything but a table.
void reply_with_scalar(lua_State* lua, ReplyWriter& reply);
// For {err=...}, {ok=...} and {double=...}. Returns false for other tables.
bool reply_with_line(lua_State* lua, ReplyWriter& reply);

// Pushes the table's field if it has that type.
bool push_field(lua_State* lua, const char* name, int type);
std::size_t count_pairs(lua_State* lua);
// The elements before the first nil.
int count_elements(lua_State* lua);

}  // namespace kvorum::script
