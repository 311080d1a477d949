#include "script/table_guard.h"

namespace kvorum::script {
namespace {

ByteView node_bytes(const internals::Table& table) {
  return {reinterpret_cast<const char*>(table.nodes), table.node_count() * sizeof(internals::Node)};
}

}  // namespace

void TableGuard::record(lua_State* lua) {
  const StackGuard guard(lua, {.slots = 4});
  lua_newtable(lua);
  const int anchors = lua_gettop(lua);
  lua_getfield(lua, LUA_REGISTRYINDEX, kGlobalTable);
  for (lua_pushnil(lua); lua_next(lua, -2) != 0; lua_pop(lua, 1)) {
    if (lua_istable(lua, -1)) {
      record_top(lua, anchors);
    }
  }
  lua_pushliteral(lua, "");
  lua_getmetatable(lua, -1);
  record_top(lua, anchors);
  lua_settop(lua, anchors);
  luaL_ref(lua, LUA_REGISTRYINDEX);
}

void TableGuard::record_top(lua_State* lua, int anchors) {
  const StackGuard guard(lua, {.pops = 1, .pushes = 1, .slots = 2});
  // Keep the keys and values alive, so that no replacement can get the same address.
  for (lua_pushnil(lua); lua_next(lua, -2) != 0;) {
    luaL_ref(lua, anchors);
    lua_pushvalue(lua, -1);
    luaL_ref(lua, anchors);
  }
  auto& table = *static_cast<internals::Table*>(internals::thread(lua).top[-1].payload);
  table.flags |= internals::Table::kUnwritten;
  copies_.push_back({&table, table.metatable, Bytes(node_bytes(table))});
}

bool TableGuard::is_intact() {
  for (const auto& [table, metatable, nodes] : copies_) {
    if (table->metatable != metatable) {
      return false;
    }
    if ((table->flags & internals::Table::kUnwritten) == 0) {
      if (table->array_size != 0 || node_bytes(*table) != nodes) {
        return false;
      }
      table->flags |= internals::Table::kUnwritten;
    }
  }
  return true;
}

}  // namespace kvorum::script
