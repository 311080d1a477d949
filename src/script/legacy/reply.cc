// Version 5 left a table on the stack when its `verbatim_string` had no `string`, and then took the
// following elements from the wrong table. That decided replies, step counts and whether a script
// failed, so it stays. Two outcomes are corrected: using another value as a table, which crashed,
// and a map or set of the wrong length, which hung the client.
#include "script/legacy/reply.h"

#include "script/lib/values.h"

namespace kvorum::script::v5 {
namespace {

// Pops the value, and may leave others in its place.
void released_value(lua_State* lua, ReplyWriter& reply, int depth);

void released_pairs(lua_State* lua, ReplyWriter& reply, int depth, bool with_values) {
  const int table = lua_gettop(lua);
  const auto count = count_pairs(lua);
  with_values ? reply.map(count) : reply.set(count);
  NoReply surplus;
  std::size_t done = 0;
  for (lua_pushnil(lua); lua_next(lua, -2) != 0; ++done) {
    auto& out = done < count ? reply : surplus;
    if (with_values) {
      lua_pushvalue(lua, -2);
      released_value(lua, out, depth);
    } else {
      lua_pop(lua, 1);
      lua_pushvalue(lua, -1);
    }
    released_value(lua, out, depth);
    if (!lua_istable(lua, -2)) {
      lua_settop(lua, table + 1);
    }
  }
  for (; done < count; ++done) {
    reply.nil();
    if (with_values) {
      reply.nil();
    }
  }
}

void released_array(lua_State* lua, ReplyWriter& reply, int depth) {
  const int table = lua_gettop(lua);
  const int count = count_elements(lua);
  reply.array(static_cast<std::size_t>(count));
  for (int i = 1; i <= count; ++i) {
    if (!lua_istable(lua, -1)) {
      lua_settop(lua, table);
    }
    lua_rawgeti(lua, -1, i);
    released_value(lua, reply, depth);
  }
}

void released_table(lua_State* lua, ReplyWriter& reply, int depth) {
  if (reply_with_line(lua, reply)) {
    return;
  }
  if (push_field(lua, "map", LUA_TTABLE)) {
    released_pairs(lua, reply, depth, true);
  } else if (push_field(lua, "set", LUA_TTABLE)) {
    released_pairs(lua, reply, depth, false);
  } else if (push_field(lua, "big_number", LUA_TSTRING)) {
    reply.bulk(raw_text(lua, -1));
  } else if (push_field(lua, "verbatim_string", LUA_TTABLE) &&
             push_field(lua, "string", LUA_TSTRING)) {
    reply.bulk(raw_text(lua, -1));
    lua_pop(lua, 1);
  } else {
    return released_array(lua, reply, depth);
  }
  lua_pop(lua, 1);
}

void released_value(lua_State* lua, ReplyWriter& reply, int depth) {
  begin_reply_value(lua, depth);
  lua_istable(lua, -1) ? released_table(lua, reply, depth - 1) : reply_with_scalar(lua, reply);
  lua_pop(lua, 1);
}

}  // namespace

void reply_as_released(lua_State* lua, ReplyWriter& reply) {
  const StackGuard guard(lua, {.pops = 1});
  const int below = lua_gettop(lua) - 1;
  released_value(lua, reply, kMaxReplyDepth);
  lua_settop(lua, std::min(below, lua_gettop(lua)));
}

}  // namespace kvorum::script::v5
