// The step costs of Lua's own library functions.
#include "script/legacy/steps.h"

#include <bit>
#include <cmath>

namespace kvorum::script::v5 {
namespace {

std::size_t length_at(lua_State* lua, int at) {
  return lua_istable(lua, at) || lua_type(lua, at) == LUA_TSTRING ? lua_objlen(lua, at) : 0;
}

// What goes through the whole of its first argument.
int by_length(lua_State* lua) {
  spend(lua, length_at(lua, 1) / (lua_istable(lua, 1) ? 1 : kBytesAStep));
  if (lua_iscfunction(lua, 2) != 0) {  // a callback that takes no steps
    add_work(lua, length_at(lua, 1) * kElementWork);
  }
  return go_on(lua);
}

// table.insert and table.remove, which move what is behind the place.
int by_place(lua_State* lua) {
  const auto size = static_cast<double>(length_at(lua, 1));
  const bool moves = lua_gettop(lua) == 3 ||
                     (lua_gettop(lua) == 2 && lua_toboolean(lua, lua_upvalueindex(2)) != 0);
  if (moves && lua_tonumber(lua, 2) < size) {
    spend(lua, static_cast<std::size_t>(size - std::fmax(lua_tonumber(lua, 2), 0)));
  }
  // Lua truncates the position to an int, and table.insert moves elements down to a negative one.
  const bool removes = lua_toboolean(lua, lua_upvalueindex(2)) != 0;
  if ((moves || removes) && lua_istable(lua, 1) && lua_isnumber(lua, 2) != 0) {
    const auto position = static_cast<int>(lua_tointeger(lua, 2));
    if (position < size && (position > 0 || !removes)) {
      add_work(lua, static_cast<std::size_t>(size - position) * kElementWork);
    }
  }
  return go_on(lua);
}

int less(lua_State* lua) {
  const StackGuard guard(lua, {.pushes = 1});
  spend(lua, 1);
  lua_pushboolean(lua, lua_lessthan(lua, 1, 2));
  return 1;
}

int sort(lua_State* lua) {
  const auto size = length_at(lua, 1);
  spend(lua, size * static_cast<std::size_t>(std::bit_width(size)));
  add_work(lua, size * static_cast<std::size_t>(std::bit_width(size)) * kElementWork);
  if (lua_isnoneornil(lua, 2)) {
    lua_settop(lua, 1);
    const StackGuard guard(lua, {.pushes = 1});
    lua_pushcfunction(lua, less);
  }
  return go_on(lua);
}

}  // namespace

void add_step_counters(lua_State* lua) {
  constexpr const char* kWholeTables[] = {"concat", "maxn", "foreach", "foreachi"};
  count_with(lua, "table", kWholeTables, by_length);
  constexpr const char* kWholeTexts[] = {"lower", "upper", "reverse", "format"};
  count_with(lua, "string", kWholeTexts, by_length);
  constexpr const char* kResume[] = {"resume"};
  count_with(lua, "coroutine", kResume, resume);
  constexpr const char* kSort[] = {"sort"};
  count_with(lua, "table", kSort, sort);
  constexpr const char* kInsert[] = {"insert"};
  count_with(lua, "table", kInsert, by_place);
  constexpr const char* kRemove[] = {"remove"};
  count_with(lua, "table", kRemove, by_place, true);
}

}  // namespace kvorum::script::v5
