// Lua's own libraries, less what has no place in a script, with bounds on what can run long inside
// one call.
#include <cstring>

#include "base/check.h"
#include "script/legacy/rules.h"
#include "script/lib/lua.h"

namespace kvorum::script {
namespace {

// The low half of an address is the same everywhere.
int to_string(lua_State* lua) {
  const StackGuard guard(lua, {.pushes = 1, .slots = 2});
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
  const StackGuard guard(lua, {.pushes = 1});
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
  const StackGuard guard(lua, {.pops = 1, .pushes = 1, .slots = 1});
  lua_pushboolean(lua, failed ? 0 : 1);
  lua_replace(lua, 1);
  return lua_gettop(lua);
}

int random(lua_State* lua) {
  const StackGuard guard(lua, {.pushes = 1});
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

int repeat(lua_State* lua) {
  const StackGuard guard(lua, {.pushes = 1});
  const auto text = text_at(lua, 1);
  const auto count = luaL_checkinteger(lua, 2);
  if (count <= 0 || text.empty()) {
    lua_pushliteral(lua, "");
    return 1;
  }
  const auto times = static_cast<std::size_t>(count);
  run_of(lua).require_memory(lua, std::min(times, SIZE_MAX / 2 / text.size()) * text.size());
  spend(lua, times * text.size() / kBytesAStep);
  Buffer out(lua);
  out.reserve(times * text.size());
  out += text;
  const auto longest_piece = (1 + (1 << 20) / text.size()) * text.size();
  while (out.size() < times * text.size()) {  // doubles
    const auto piece = std::min({out.size(), longest_piece, times * text.size() - out.size()});
    out.append(out, 0, piece);
    legacy::add_new_work(lua, piece / 2);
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
  const StackGuard guard(lua, {.pushes = static_cast<int>(count)});
  for (int i = 0; i < count; ++i) {
    lua_rawgeti(lua, 1, first + i);
  }
  return static_cast<int>(count);
}

// Changes the code of a global function without allocating. A new closure would move every later
// object, and logged scripts can observe addresses through tostring() and the order of pairs().
void replace_in_place(lua_State* lua, const char* name, lua_CFunction function) {
  const StackGuard guard(lua, {.slots = 1});
  constexpr std::size_t kCodeOffset = 4 * sizeof(void*);  // of CClosure::f
  lua_getglobal(lua, name);
  auto* const closure = static_cast<char*>(const_cast<void*>(lua_topointer(lua, -1)));
  std::memcpy(closure + kCodeOffset, &function, sizeof function);
  CHECK(lua_tocfunction(lua, -1) == function, "this Lua library has another closure layout");
  lua_pop(lua, 1);
}

void remove(lua_State* lua, const char* table, std::span<const char* const> names) {
  const StackGuard guard(lua, {.slots = 2});
  lua_getfield(lua, LUA_GLOBALSINDEX, table);
  for (const auto* name : names) {
    lua_pushnil(lua);
    lua_setfield(lua, -2, name);
  }
  lua_pop(lua, 1);
}

}  // namespace

// Feeds the compiler in pieces, to count only what it reads before an error.
bool compile(lua_State* lua, ByteView text, const char* name) {
  const StackGuard guard(lua, {.pushes = 1});
  const auto read = [](lua_State* state, void* source, std::size_t* size) {
    constexpr std::size_t kPieceBytes = 256;
    auto& rest = *static_cast<ByteView*>(source);
    const auto piece = rest.substr(0, kPieceBytes);
    add_work(state, piece.size());
    rest.remove_prefix(piece.size());
    *size = piece.size();
    return piece.data();
  };
  run_of(lua).compiling = true;
  const bool compiled = lua_load(lua, read, &text, name) == 0;
  run_of(lua).compiling = false;
  legacy::add_new_work(lua, 0);  // lua_load() also catches the error that ends the script
  return compiled;
}

// Text alone: Lua trusts compiled chunks.
int load_string(lua_State* lua) {
  StackGuard guard(lua, {.pushes = 1, .slots = 2});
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
  return guard.pushed(2);
}

int go_on(lua_State* lua) {
  const int count = lua_tocfunction(lua, lua_upvalueindex(1))(lua);
  const StackGuard guard(lua, {.pops = count, .pushes = count});
  return count;
}

int resume(lua_State* lua) {
  const int count = go_on(lua);
  spend(lua, lua_toboolean(lua, -count) != 0 ? kCatchSteps : kErrorSteps);
  return count;
}

void count_with(lua_State* lua, const char* table, std::span<const char* const> names,
                lua_CFunction counter, bool flag) {
  const StackGuard guard(lua, {.slots = 3});
  lua_getfield(lua, LUA_GLOBALSINDEX, table);
  for (const auto* name : names) {
    lua_getfield(lua, -1, name);
    lua_pushboolean(lua, flag ? 1 : 0);
    lua_pushcclosure(lua, counter, 2);
    lua_setfield(lua, -2, name);
  }
  lua_pop(lua, 1);
}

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
  const StackGuard guard(lua, {.slots = 2});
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
  const StackGuard guard(lua, {.slots = 1});
  for (const auto open : {luaopen_base, luaopen_table, luaopen_string, luaopen_math}) {
    lua_pushcfunction(lua, open);
    lua_call(lua, 0, 0);
  }
  constexpr const char* kNoGlobals[] = {"collectgarbage", "dofile",   "gcinfo", "getfenv",
                                        "load",           "loadfile", "module", "newproxy",
                                        "print",          "require",  "setfenv"};
  remove(lua, "_G", kNoGlobals);
  if (legacy::lacks_string_dump(lua)) {
    constexpr const char* kNoTexts[] = {"dump"};
    remove(lua, "string", kNoTexts);
  }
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
}

}  // namespace kvorum::script
