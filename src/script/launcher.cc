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

// Sets a variable in the global table, which is at the top. The previous run's array is used again
// if overwriting its elements leaves no trace of that run.
void set_global_list(lua_State* lua, int name, std::span<const ByteView> items) {
  const StackGuard guard(lua, {.pops = 1, .pushes = 1, .slots = 2});
  internals::real_rawgeti(lua, LUA_REGISTRYINDEX, name);
  lua_rawget(lua, -2);
  if (is_plain_array(lua, items.size())) {
    for (std::size_t i = 0; i < items.size(); ++i) {
      push(lua, items[i]);
      lua_rawseti(lua, -2, static_cast<int>(i + 1));
    }
    lua_pop(lua, 1);
    return;
  }
  lua_pop(lua, 1);
  internals::real_rawgeti(lua, LUA_REGISTRYINDEX, name);
  push_list(lua, items);
  lua_rawset(lua, -3);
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
  const StackGuard guard(lua, {.slots = 3});
  internals::real_rawgeti(lua, LUA_REGISTRYINDEX, error_handler_);
  internals::real_rawgeti(lua, LUA_REGISTRYINDEX, function);
  internals::real_rawgeti(lua, LUA_REGISTRYINDEX, globals_);
  set_global_list(lua, keys_name_, script.keys);
  set_global_list(lua, args_name_, script.args);
  lua_pop(lua, 1);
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
  push_list(lua, script.keys);
  push_list(lua, script.args);
  return call_and_reply(lua, 2, script, reply);
}

}  // namespace kvorum::script
