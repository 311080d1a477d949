#include "script/load_globals.h"

#include "script/lib/sandbox.h"

namespace kvorum::script {
namespace {

int read_hidden_name(lua_State* lua) { raise_missing_global(lua, raw_text(lua, 2)); }
int write_new_name(lua_State* lua) { raise_read_only(lua); }

// Makes the table at the top raise errors for names that it lacks.
void seal_table(lua_State* lua) {
  const StackGuard guard(lua, {.pops = 1, .pushes = 1, .slots = 2});
  lua_newtable(lua);
  lua_pushcfunction(lua, read_hidden_name);
  lua_setfield(lua, -2, "__index");
  lua_pushcfunction(lua, write_new_name);
  lua_setfield(lua, -2, "__newindex");
  lua_setmetatable(lua, -2);
}

}  // namespace

void restrict_to_load_globals(lua_State* lua, int reference) {
  const StackGuard guard(lua, {.slots = 5});
  lua_rawgeti(lua, LUA_REGISTRYINDEX, reference);
  lua_newtable(lua);  // the globals
  lua_newtable(lua);  // their `redis`
  lua_getglobal(lua, "redis");
  for (const auto* name : {"register_function", "log", "LOG_DEBUG", "LOG_VERBOSE", "LOG_NOTICE",
                           "LOG_WARNING", "REDIS_VERSION", "REDIS_VERSION_NUM"}) {
    lua_getfield(lua, -1, name);
    lua_setfield(lua, -3, name);
  }
  lua_pop(lua, 1);
  seal_table(lua);
  lua_pushvalue(lua, -1);
  lua_setfield(lua, -3, "server");
  lua_setfield(lua, -2, "redis");
  seal_table(lua);
  lua_setfenv(lua, -2);
  lua_pop(lua, 1);
}

}  // namespace kvorum::script
