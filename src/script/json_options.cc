// cjson.new() and the functions that set options. Each returns the value now in force.
#include <new>

#include "script/api.h"

namespace kvorum::script {
namespace {

void expect_arguments(lua_State* lua, int count) {
  luaL_argcheck(lua, lua_gettop(lua) <= count, count + 1, "found too many arguments");
  lua_settop(lua, count);
}

void update_integer(lua_State* lua, int at, int& option, int min, int max) {
  const StackGuard guard(lua, {.pushes = 1});
  if (!lua_isnil(lua, at)) {
    const auto value = luaL_checkinteger(lua, at);
    luaL_argcheck(lua, value >= min && value <= max, 1,
                  fmt::format("expected integer between {} and {}", min, max).c_str());
    option = static_cast<int>(value);
  }
  lua_pushinteger(lua, option);
}

void update_switch(lua_State* lua, int& option, bool allows_null) {
  const StackGuard guard(lua, {.pushes = 1});
  const char* const names[] = {"off", "on", allows_null ? "null" : nullptr, nullptr};
  if (lua_isboolean(lua, 1)) {
    option = lua_toboolean(lua, 1);
  } else if (!lua_isnil(lua, 1)) {
    option = luaL_checkoption(lua, 1, nullptr, names);
  }
  option == JsonOptions::kAsNull ? push(lua, "null") : lua_pushboolean(lua, option);
}

template <int JsonOptions::* kOption, int kMax = INT_MAX>
int integer_option(lua_State* lua) {
  expect_arguments(lua, 1);
  update_integer(lua, 1, json_options(lua).*kOption, 1, kMax);
  return 1;
}

template <int JsonOptions::* kOption, bool kAllowsNull = false>
int switch_option(lua_State* lua) {
  expect_arguments(lua, 1);
  update_switch(lua, json_options(lua).*kOption, kAllowsNull);
  return 1;
}

int sparse_array_options(lua_State* lua) {
  expect_arguments(lua, 3);
  auto& options = json_options(lua);
  update_switch(lua, options.sparse_convert, false);
  update_integer(lua, 2, options.sparse_ratio, 0, INT_MAX);
  update_integer(lua, 3, options.sparse_safe, 0, INT_MAX);
  return 3;
}

int new_json_module(lua_State* lua);

// Replaces the top of the stack, which holds the options or nil for those of the run, by a module.
void make_json_module(lua_State* lua) {
  const StackGuard guard(lua, {.pops = 1, .pushes = 1, .slots = 2});
  constexpr Named kFunctions[] = {
      {"encode", json_encode},
      {"decode", json_decode},
      {"new", new_json_module},
      {"encode_sparse_array", sparse_array_options},
      {"encode_max_depth", integer_option<&JsonOptions::encode_max_depth>},
      {"decode_max_depth", integer_option<&JsonOptions::decode_max_depth>},
      {"encode_number_precision", integer_option<&JsonOptions::encode_number_precision, 14>},
      {"encode_keep_buffer", switch_option<&JsonOptions::encode_keep_buffer>},
      {"encode_invalid_numbers", switch_option<&JsonOptions::encode_invalid_numbers, true>},
      {"decode_invalid_numbers", switch_option<&JsonOptions::decode_invalid_numbers>},
  };
  lua_newtable(lua);
  for (const auto& [name, function] : kFunctions) {
    lua_pushvalue(lua, -2);
    lua_pushcclosure(lua, function, 1);
    lua_setfield(lua, -2, name);
  }
  lua_pushlightuserdata(lua, nullptr);
  lua_setfield(lua, -2, "null");
  push(lua, "cjson");
  lua_setfield(lua, -2, "_NAME");
  push(lua, "2.1.0");
  lua_setfield(lua, -2, "_VERSION");
  lua_replace(lua, -2);
}

int new_json_module(lua_State* lua) {
  const StackGuard guard(lua, {.pushes = 1});
  new (lua_newuserdata(lua, sizeof(JsonOptions))) JsonOptions();
  make_json_module(lua);
  return 1;
}

}  // namespace

void open_json_with_options(lua_State* lua) {
  const StackGuard guard(lua, {.slots = 1});
  lua_pushnil(lua);
  make_json_module(lua);
  lua_setglobal(lua, "cjson");
}

}  // namespace kvorum::script
