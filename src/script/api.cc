#include "script/api.h"

#include "model/redis_version.h"
#include "script/lib/sandbox.h"
#include "script/state.h"

namespace kvorum::script {
namespace {

constexpr std::size_t kMaxLogMessageBytes = 1024;
constexpr std::size_t kLogNs = 5000;
// A coroutine counts its instructions from zero, and may end before the hook is called.
constexpr std::size_t kCoroutineNs = 2000;
constexpr std::size_t kMinCollectionNs = 500'000;

int write_log(lua_State* lua) {
  go_on(lua);
  add_work(lua, kLogNs);
  Bytes message;
  for (int i = 2; i <= lua_gettop(lua) && message.size() < kMaxLogMessageBytes; ++i) {
    if (lua_isstring(lua, i) != 0) {
      message += i > 2 ? " " : "";
      message += raw_text(lua, i).substr(0, kMaxLogMessageBytes - message.size());
    }
  }
  if (auto* const host = State::of(lua).host()) {
    host->log(static_cast<int>(std::clamp<lua_Integer>(lua_tointeger(lua, 1), 0, 3)), message);
  }
  return 0;
}

int acl_check_cmd(lua_State* lua) {
  const StackGuard guard(lua, {.pushes = 1});
  auto* const host = State::of(lua).host();
  if (host == nullptr) {
    raise_missing_global(lua, "acl_check_cmd");
  }
  CallArguments args;
  if (!take_arguments(lua, args)) {
    return raise_error(lua, "ERR Lua redis lib command arguments must be strings or integers");
  }
  if (args.empty()) {
    return raise_error(lua, "ERR Please specify at least one argument for this redis lib call");
  }
  for (const auto arg : args) {
    spend(lua, kValueSteps + arg.size() / kBytesAStep);
  }
  const auto allowed = host->may_run({args.data(), args.size()});
  if (!allowed) {
    return raise_error(lua, kvorum::to_string(allowed.error()));
  }
  lua_pushboolean(lua, *allowed ? 1 : 0);
  return 1;
}

// What these two do in Redis outside a debugging session.
int breakpoint(lua_State* lua) {
  const StackGuard guard(lua, {.pushes = 1});
  lua_pushboolean(lua, 0);
  return 1;
}
int debug_print(lua_State*) { return 0; }

int new_coroutine(lua_State* lua) {
  add_work(lua, kCoroutineNs);
  return go_on(lua);
}

// Reads all pieces first, so that no Lua code runs inside the compiler.
int load_pieces(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TFUNCTION);
  lua_settop(lua, 2);
  StackGuard guard(lua, {.slots = 3});
  lua_pushstring(lua, luaL_optstring(lua, 2, "=(load)"));
  lua_replace(lua, 2);
  Buffer text(lua);
  for (bool more = true; more; lua_pop(lua, 1)) {
    lua_pushvalue(lua, 1);
    const bool failed = lua_pcall(lua, 0, 1, 0) != 0;
    spend(lua, failed ? kErrorSteps : kCatchSteps + raw_text(lua, -1).size() / kBytesAStep);
    if (failed || (!lua_isnil(lua, -1) && lua_isstring(lua, -1) == 0)) {
      lua_pushnil(lua);
      failed ? lua_pushvalue(lua, -2) : push(lua, "reader function must return a string");
      guard.pushed(3);
      return 2;
    }
    text += raw_text(lua, -1);
    more = !raw_text(lua, -1).empty();
  }
  push(lua, text);
  lua_replace(lua, 1);
  return guard.pushed(load_string(lua));
}

int gcinfo(lua_State* lua) {
  const StackGuard guard(lua, {.pushes = 1});
  lua_pushinteger(lua, lua_gc(lua, LUA_GCCOUNT, 0));
  return 1;
}

// The memory limit relies on the collector, so a script can neither stop nor tune it.
int collect_garbage(lua_State* lua) {
  const StackGuard guard(lua, {.pushes = 1});
  constexpr const char* kOptions[] = {"collect", "step",     "count",      "stop",
                                      "restart", "setpause", "setstepmul", nullptr};
  const ByteView option = kOptions[luaL_checkoption(lua, 1, "collect", kOptions)];
  auto& state = State::of(lua);
  if (option == "collect" || option == "step") {
    add_work(lua, kMinCollectionNs);
    state.collect(lua);
  }
  if (option == "step") {
    lua_pushboolean(lua, 1);
  } else if (option == "count") {
    lua_pushnumber(lua, static_cast<double>(state.used_bytes()) / 1024);
  } else {
    lua_pushinteger(lua, option == "setpause"     ? LUAI_GCPAUSE
                         : option == "setstepmul" ? LUAI_GCMUL
                                                  : 0);
  }
  return 1;
}

// os.clock. It uses the estimate that also decides when a script yields, so simulations repeat.
int cpu_seconds(lua_State* lua) {
  const StackGuard guard(lua, {.pushes = 1});
  add_work(lua, kElementWork);
  lua_pushnumber(lua, static_cast<double>(State::of(lua).work_ns()) / 1e9);
  return 1;
}

int set_metatable(lua_State* lua) {
  if (lua_rawequal(lua, 1, LUA_GLOBALSINDEX) != 0) {
    raise_read_only(lua);
  }
  return go_on(lua);
}

// Valkey calls the table `server`, and has the server's name in it.
void add_valkey_names(lua_State* lua) {
  const StackGuard guard(lua, {.slots = 2});
  lua_getglobal(lua, "redis");
  push(lua, "kvorum");
  lua_setfield(lua, -2, "SERVER_NAME");
  lua_setglobal(lua, "server");
}

// The frozen engine keeps the version that open_redis() sets.
void set_redis_version(lua_State* lua) {
  const StackGuard guard(lua, {.slots = 2});
  lua_getglobal(lua, "redis");
  lua_pushstring(lua, kRedisVersion);
  lua_setfield(lua, -2, "REDIS_VERSION");
  lua_pushinteger(lua, kRedisVersionNumber);
  lua_setfield(lua, -2, "REDIS_VERSION_NUM");
  lua_pop(lua, 1);
}

}  // namespace

void extend_api(lua_State* lua) {
  constexpr Named kGlobals[] = {
      {"load", load_pieces}, {"collectgarbage", collect_garbage}, {"gcinfo", gcinfo}};
  add(lua, "_G", kGlobals);
  constexpr Named kRedis[] = {
      {"acl_check_cmd", acl_check_cmd}, {"breakpoint", breakpoint}, {"debug", debug_print}};
  add(lua, "redis", kRedis);
  set_redis_version(lua);
  add_valkey_names(lua);
  constexpr Named kOs[] = {{"clock", cpu_seconds}};
  add(lua, "os", kOs);
  constexpr const char* kSetMetatable[] = {"setmetatable"};
  count_with(lua, "_G", kSetMetatable, set_metatable);
  constexpr const char* kLog[] = {"log"};
  count_with(lua, "redis", kLog, write_log);
  constexpr const char* kCreate[] = {"create", "wrap"};
  count_with(lua, "coroutine", kCreate, new_coroutine);
  constexpr const char* kResume[] = {"resume"};
  count_with(lua, "coroutine", kResume, resume);
}

}  // namespace kvorum::script
