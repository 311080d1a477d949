#include "script/launcher.h"

#include "script/lib/sandbox.h"

namespace kvorum::script {
namespace {

// Whether the value at the top is a table that has `size` array slots and nothing else.
bool is_plain_array(lua_State* lua, std::size_t size) {
  const auto& value = internals::thread(lua).top[-1];
  if (value.type != LUA_TTABLE) {
    return false;
  }
  const auto& table = *static_cast<const internals::Table*>(value.payload);
  return static_cast<std::size_t>(table.array_size) == size && table.metatable == nullptr &&
         table.node_count() == 1 && table.nodes->key.type == LUA_TNIL;
}

// Pushes an array, which is also a field of the table at this absolute index. The previous run's
// array is used again if overwriting its elements leaves no trace of that run.
void push_kept_list(lua_State* lua, int table, int name, std::span<const ByteView> items) {
  const StackGuard guard(lua, {.pushes = 1, .slots = 3});
  internals::real_rawgeti(lua, LUA_REGISTRYINDEX, name);
  lua_rawget(lua, table);
  if (is_plain_array(lua, items.size())) {
    for (std::size_t i = 0; i < items.size(); ++i) {
      push(lua, items[i]);
      lua_rawseti(lua, -2, static_cast<int>(i + 1));
    }
    return;
  }
  lua_pop(lua, 1);
  push_list(lua, items);
  internals::real_rawgeti(lua, LUA_REGISTRYINDEX, name);
  lua_pushvalue(lua, -2);
  lua_rawset(lua, table);
}

// The stack holds the error handler, the function and its arguments.
Bytes call_and_reply(lua_State* lua, int arguments, const Script& script, ReplyWriter& reply) {
  const StackGuard guard(lua, {.pops = 2 + arguments});
  Bytes error;
  if (lua_pcall(lua, arguments, 1, 1) == 0) {
    reply_with_value(lua, reply);
  } else {
    error = pop_error(lua, script);
  }
  lua_pop(lua, 1);
  return error;
}

}  // namespace

void Launcher::open(lua_State* lua) {
  const StackGuard guard(lua, {.slots = 2});
  lua_pushcfunction(lua, note_place);
  error_handler_ = luaL_ref(lua, LUA_REGISTRYINDEX);
  lua_getfield(lua, LUA_REGISTRYINDEX, kGlobalTable);
  globals_ = luaL_ref(lua, LUA_REGISTRYINDEX);
  push(lua, "KEYS");
  keys_name_ = luaL_ref(lua, LUA_REGISTRYINDEX);
  push(lua, "ARGV");
  args_name_ = luaL_ref(lua, LUA_REGISTRYINDEX);
}

Bytes Launcher::call(lua_State* lua, int function, const Script& script, ReplyWriter& reply) const {
  lua_settop(lua, 0);
  const StackGuard guard(lua, {.slots = 5});
  internals::real_rawgeti(lua, LUA_REGISTRYINDEX, error_handler_);
  internals::real_rawgeti(lua, LUA_REGISTRYINDEX, function);
  internals::real_rawgeti(lua, LUA_REGISTRYINDEX, globals_);
  const int globals = lua_gettop(lua);
  push_kept_list(lua, globals, keys_name_, script.keys);
  push_kept_list(lua, globals, args_name_, script.args);
  lua_pop(lua, 3);
  return call_and_reply(lua, 0, script, reply);
}

Bytes Launcher::run_body(lua_State* lua, int library) const {
  lua_settop(lua, 0);
  const StackGuard guard(lua, {.slots = 2});
  internals::real_rawgeti(lua, LUA_REGISTRYINDEX, error_handler_);
  internals::real_rawgeti(lua, LUA_REGISTRYINDEX, library);
  return register_functions(lua);
}

Bytes Launcher::call_function(lua_State* lua, const Script& script, ReplyWriter& reply) const {
  const StackGuard guard(lua, {.slots = 4});
  internals::real_rawgeti(lua, LUA_REGISTRYINDEX, error_handler_);
  internals::real_rawgeti(lua, LUA_REGISTRYINDEX, kCalledFunction);
  push_kept_list(lua, LUA_REGISTRYINDEX, keys_name_, script.keys);
  push_kept_list(lua, LUA_REGISTRYINDEX, args_name_, script.args);
  return call_and_reply(lua, 2, script, reply);
}

}  // namespace kvorum::script
