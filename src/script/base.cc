// Lua's own libraries, less what has no place in a script, with bounds on what can run long inside
// one call.
#include <bit>
#include <cmath>
#include <cstring>

#include "base/check.h"
#include "script/lua.h"

namespace kvorum::script {
namespace {

// The low half of an address is the same everywhere.
int to_string(lua_State* lua) {
  luaL_checkany(lua, 1);
  if (luaL_callmeta(lua, 1, "__tostring") != 0) {
    return 1;
  }
  switch (lua_type(lua, 1)) {
    case LUA_TNIL:
      lua_pushliteral(lua, "nil");
      break;
    case LUA_TBOOLEAN:
      push(lua, lua_toboolean(lua, 1) != 0 ? "true" : "false");
      break;
    case LUA_TNUMBER:
    case LUA_TSTRING:
      lua_pushvalue(lua, 1);
      lua_tolstring(lua, -1, nullptr);
      break;
    default: {
      const auto at = reinterpret_cast<std::uintptr_t>(lua_topointer(lua, 1)) & 0xffffffff;
      push(lua, at == 0 ? fmt::format("{}: (nil)", luaL_typename(lua, 1))
                        : fmt::format("{}: {:#x}", luaL_typename(lua, 1), at));
    }
  }
  return 1;
}

// An error that redis.call() raised is told as a text.
int catch_errors(lua_State* lua) {
  luaL_checkany(lua, 1);
  const bool failed = lua_pcall(lua, lua_gettop(lua) - 1, LUA_MULTRET, 0) != 0;
  spend(lua, failed ? kErrorSteps : kCatchSteps);
  if (failed && lua_istable(lua, -1)) {
    push(lua, "err");
    lua_rawget(lua, -2);
    lua_isnil(lua, -1) ? lua_pop(lua, 1) : lua_replace(lua, -2);
  }
  lua_pushboolean(lua, failed ? 0 : 1);
  lua_insert(lua, 1);
  return lua_gettop(lua);
}

// xpcall
int handle_errors(lua_State* lua) {
  luaL_checkany(lua, 2);
  lua_settop(lua, 2);
  lua_insert(lua, 1);  // the handler under the function
  const bool failed = lua_pcall(lua, 0, LUA_MULTRET, 1) != 0;
  spend(lua, failed ? kErrorSteps : kCatchSteps);
  lua_pushboolean(lua, failed ? 0 : 1);
  lua_replace(lua, 1);
  return lua_gettop(lua);
}

// Feeds the compiler in pieces, to count only what it reads before an error.
bool compile(lua_State* lua, ByteView text, const char* name) {
  const auto read = [](lua_State* state, void* source, std::size_t* size) {
    constexpr std::size_t kPieceBytes = 256;
    auto& rest = *static_cast<ByteView*>(source);
    const auto piece = rest.substr(0, kPieceBytes);
    add_work(state, piece.size());
    rest.remove_prefix(piece.size());
    *size = piece.size();
    return piece.data();
  };
  return lua_load(lua, read, &text, name) == 0;
}

// Text alone: Lua trusts compiled chunks.
int load_string(lua_State* lua) {
  const auto text = text_at(lua, 1);
  const auto* const name = luaL_optstring(lua, 2, text.data());
  const bool binary = text.starts_with(LUA_SIGNATURE[0]);
  if (!binary && compile(lua, text, name)) {
    return 1;
  }
  if (binary) {
    lua_pushliteral(lua, "it is no text");
  }
  lua_pushnil(lua);
  lua_insert(lua, -2);
  return 2;
}

int random(lua_State* lua) {
  auto& chance = run_of(lua).chance;
  const int count = lua_gettop(lua);
  if (count == 0) {
    lua_pushnumber(lua, static_cast<double>(chance.next() >> 11) * 0x1p-53);
    return 1;
  }
  const auto low = count == 1 ? 1 : luaL_checkinteger(lua, 1);
  const auto high = luaL_checkinteger(lua, count == 1 ? 1 : 2);
  luaL_argcheck(lua, low <= high, count == 1 ? 1 : 2, "interval is empty");
  const auto range = static_cast<std::uint64_t>(high) - static_cast<std::uint64_t>(low) + 1;
  lua_pushnumber(lua, static_cast<double>(low) +
                          static_cast<double>(range == 0 ? chance.next() : chance.below(range)));
  return 1;
}

int random_seed(lua_State* lua) {
  run_of(lua).chance = Prng(static_cast<std::uint64_t>(luaL_checkinteger(lua, 1)));
  return 0;
}

// Goes on as the function that it has as its upvalue, so that errors name that one.
int go_on(lua_State* lua) { return lua_tocfunction(lua, lua_upvalueindex(1))(lua); }

std::size_t length_at(lua_State* lua, int at) {
  return lua_istable(lua, at) || lua_type(lua, at) == LUA_TSTRING ? lua_objlen(lua, at) : 0;
}

// coroutine.resume
int resume(lua_State* lua) {
  const int count = go_on(lua);
  spend(lua, lua_toboolean(lua, -count) != 0 ? kCatchSteps : kErrorSteps);
  return count;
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
    lua_pushcfunction(lua, less);
  }
  return go_on(lua);
}

int repeat(lua_State* lua) {
  const auto text = text_at(lua, 1);
  const auto count = luaL_checkinteger(lua, 2);
  if (count <= 0 || text.empty()) {
    lua_pushliteral(lua, "");
    return 1;
  }
  const auto times = static_cast<std::size_t>(count);
  if (times > kMostBytes / text.size()) {
    run_of(lua).out_of_bytes = true;
    stop(lua);
  }
  spend(lua, times * text.size() / kBytesAStep);
  Bytes out(text);
  out.reserve(times * text.size());
  while (out.size() < times * text.size()) {  // doubles
    out.append(out, 0, times * text.size() - out.size());
  }
  push(lua, out);
  return 1;
}

// Lua's own unpack overflows an int when it counts the range, and then writes past the stack.
int unpack_range(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  const int first = luaL_optint(lua, 2, 1);
  const int last =
      lua_isnoneornil(lua, 3) ? static_cast<int>(lua_objlen(lua, 1)) : luaL_checkint(lua, 3);
  const auto count = std::int64_t{last} - first + 1;
  if (count <= 0) {
    return 0;
  }
  if (count > INT_MAX || lua_checkstack(lua, static_cast<int>(count)) == 0) {
    raise(lua, "too many results to unpack");
  }
  for (int i = 0; i < count; ++i) {
    lua_rawgeti(lua, 1, first + i);
  }
  return static_cast<int>(count);
}

// Changes the code of a global function without allocating. A new closure would move every later
// object, and logged scripts can observe addresses through tostring() and the order of pairs().
void replace_in_place(lua_State* lua, const char* name, lua_CFunction function) {
  constexpr std::size_t kCodeOffset = 4 * sizeof(void*);  // of CClosure::f
  lua_getglobal(lua, name);
  auto* const closure = static_cast<char*>(const_cast<void*>(lua_topointer(lua, -1)));
  std::memcpy(closure + kCodeOffset, &function, sizeof function);
  CHECK(lua_tocfunction(lua, -1) == function, "this Lua library has another closure layout");
  lua_pop(lua, 1);
}

void remove(lua_State* lua, const char* table, std::span<const char* const> names) {
  lua_getfield(lua, LUA_GLOBALSINDEX, table);
  for (const auto* name : names) {
    lua_pushnil(lua);
    lua_setfield(lua, -2, name);
  }
  lua_pop(lua, 1);
}

// Puts a function that counts before another one.
void count_with(lua_State* lua, const char* table, std::span<const char* const> names,
                lua_CFunction counter, bool flag = false) {
  lua_getfield(lua, LUA_GLOBALSINDEX, table);
  for (const auto* name : names) {
    lua_getfield(lua, -1, name);
    lua_pushboolean(lua, flag ? 1 : 0);
    lua_pushcclosure(lua, counter, 2);
    lua_setfield(lua, -2, name);
  }
  lua_pop(lua, 1);
}

}  // namespace

void raise(lua_State* lua, const Bytes& text) {
  luaL_error(lua, "%s", text.c_str());
  std::abort();
}

ByteView text_at(lua_State* lua, int at) {
  std::size_t size = 0;
  const auto* const text = luaL_checklstring(lua, at, &size);
  return {text, size};
}

ByteView raw_text(lua_State* lua, int at) {
  std::size_t size = 0;
  const auto* const text = lua_tolstring(lua, at, &size);
  return text == nullptr ? ByteView() : ByteView(text, size);
}

void add(lua_State* lua, const char* table, std::span<const Named> functions) {
  lua_getfield(lua, LUA_GLOBALSINDEX, table);
  if (lua_isnil(lua, -1)) {
    lua_pop(lua, 1);
    lua_newtable(lua);
    lua_pushvalue(lua, -1);
    lua_setfield(lua, LUA_GLOBALSINDEX, table);
  }
  for (const auto& [name, function] : functions) {
    lua_pushcfunction(lua, function);
    lua_setfield(lua, -2, name);
  }
  lua_pop(lua, 1);
}

void open_base(lua_State* lua) {
  for (const auto open : {luaopen_base, luaopen_table, luaopen_string, luaopen_math}) {
    lua_pushcfunction(lua, open);
    lua_call(lua, 0, 0);
  }
  constexpr const char* kNoGlobals[] = {"collectgarbage", "dofile",   "gcinfo", "getfenv",
                                        "load",           "loadfile", "module", "newproxy",
                                        "print",          "require",  "setfenv"};
  remove(lua, "_G", kNoGlobals);
  constexpr const char* kNoTexts[] = {"dump"};
  remove(lua, "string", kNoTexts);
  constexpr Named kGlobals[] = {{"tostring", to_string},
                                {"pcall", catch_errors},
                                {"xpcall", handle_errors},
                                {"loadstring", load_string}};
  add(lua, "_G", kGlobals);
  replace_in_place(lua, "unpack", unpack_range);
  constexpr Named kMath[] = {{"random", random}, {"randomseed", random_seed}};
  add(lua, "math", kMath);
  constexpr Named kTexts[] = {{"rep", repeat}};
  add(lua, "string", kTexts);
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

}  // namespace kvorum::script
