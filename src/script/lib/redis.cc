// redis.call() and its like.
#include <cmath>

#include "base/ascii.h"
#include "base/double_text.h"
#include "base/sha1.h"
#include "script/legacy/rules.h"
#include "script/lib/lua.h"
#include "script/lib/sandbox.h"

namespace kvorum::script {
namespace {

int give_error(lua_State* lua, ByteView text) {
  const StackGuard guard(lua, {.pushes = 1, .slots = 2});
  lua_createtable(lua, 0, 1);
  push(lua, text);
  lua_setfield(lua, -2, "err");
  return 1;
}

void push_formatted(lua_State* lua, double number) {
  if (number >= 1 && number < 1e15 && std::floor(number) == number) {
    const fmt::format_int digits(static_cast<std::int64_t>(number));
    return push(lua, {digits.data(), digits.size()});
  }
  push(lua, legacy::prints_17_digits(lua) ? fmt::format("{:.17g}", number) : format_number(number));
}

int run_command(lua_State* lua, bool raises) {
  const StackGuard guard(lua, {.pushes = 1, .slots = 2});
  if (run_of(lua).library != nullptr) {
    if (!legacy::has_own_library_errors(lua)) {
      raise_missing_global(lua, raises ? "call" : "pcall");
    }
    return raise_error(lua, "ERR a library can't run commands while it is loaded");
  }
  CallArguments args;
  const bool fits = take_arguments(lua, args);
  if (!fits || args.empty()) {
    const ByteView why = fits ? "ERR Please specify at least one argument for this redis lib call"
                              : "ERR Lua redis lib command arguments must be strings or integers";
    return raises ? raise_error(lua, why) : give_error(lua, why);
  }
  ToLua reply(lua);
  run_of(lua).call(lua, {args.data(), args.size()}, reply);
  if (raises && lua_istable(lua, -1)) {
    push(lua, "err");
    lua_rawget(lua, -2);
    const bool failed = !lua_isnil(lua, -1);
    lua_pop(lua, 1);
    if (failed) {
      return lua_error(lua);
    }
  }
  return 1;
}

int call(lua_State* lua) { return run_command(lua, true); }
int protected_call(lua_State* lua) { return run_command(lua, false); }

int error_reply(lua_State* lua) {
  if (lua_gettop(lua) != 1 || lua_type(lua, 1) != LUA_TSTRING) {
    return give_error(lua, "ERR wrong number or type of arguments");
  }
  auto text = raw_text(lua, 1);
  text.remove_prefix(text.starts_with('-') ? 1 : 0);
  if (!legacy::keeps_line_breaks_in_errors(lua)) {
    text = text.substr(0, text.find_last_not_of("\r\n") + 1);
  }
  return give_error(lua,
                    text.find(' ') == ByteView::npos ? fmt::format("ERR {}", text) : Bytes(text));
}

int status_reply(lua_State* lua) {
  const StackGuard guard(lua, {.pushes = 1, .slots = 2});
  if (lua_gettop(lua) != 1 || lua_type(lua, 1) != LUA_TSTRING) {
    return give_error(lua, "ERR wrong number or type of arguments");
  }
  lua_createtable(lua, 0, 1);
  lua_pushvalue(lua, 1);
  lua_setfield(lua, -2, "ok");
  return 1;
}

int sha1hex(lua_State* lua) {
  const StackGuard guard(lua, {.pushes = 1});
  if (lua_gettop(lua) != 1) {
    return raise_error(lua, "ERR wrong number of arguments");
  }
  // Scripts pass the result of GET, which is false for a missing key.
  const auto text =
      legacy::hashes_only_strings(lua) || lua_isstring(lua, 1) != 0 ? text_at(lua, 1) : ByteView();
  spend(lua, text.size());
  push(lua, sha1_hex(text));
  return 1;
}

int setresp(lua_State* lua) {
  if (lua_gettop(lua) != 1) {
    return raise_error(lua, "ERR redis.setresp() requires one argument.");
  }
  const auto version = lua_tonumber(lua, 1);
  if (version != 2 && version != 3) {
    return raise_error(lua, "ERR RESP version must be 2 or 3.");
  }
  run_of(lua).resp3 = version == 3;
  return 0;
}

// Only checks the arguments. The current engine adds the output.
int log(lua_State* lua) {
  if (lua_gettop(lua) < 2) {
    return raise_error(lua, "ERR redis.log() requires two arguments or more.");
  }
  if (lua_isnumber(lua, 1) == 0) {
    return raise_error(lua, "ERR First argument must be a number (log level).");
  }
  const auto level = lua_tonumber(lua, 1);
  return level < 0 || level > 3 ? raise_error(lua, "ERR Invalid log level.") : 0;
}

bool is_function_name(ByteView name) {
  return !name.empty() && std::all_of(name.begin(), name.end(), [](char c) {
    return c == '_' || (c >= '0' && c <= '9') || (lower(c) >= 'a' && lower(c) <= 'z');
  });
}

// Redis calls it a library name too.
int raise_bad_name(lua_State* lua) {
  return raise_error(lua,
                     fmt::format("ERR {} names can only contain letters, numbers, or "
                                 "underscores(_) and must be at least one character long",
                                 legacy::has_own_library_errors(lua) ? "Function" : "Library"));
}

// The flags of the table at the top.
void read_flags(lua_State* lua, Function& function) {
  const StackGuard guard(lua, {.pops = 1, .pushes = 1, .slots = 1});
  for (int i = 1;; ++i) {
    lua_rawgeti(lua, -1, i);
    const auto flag = legacy::reads_function_flags_literally(lua) ? Bytes(raw_text(lua, -1))
                                                                  : lower(raw_text(lua, -1));
    const bool is_end =
        legacy::reads_function_flags_literally(lua) ? flag.empty() : lua_isnil(lua, -1);
    lua_pop(lua, 1);
    if (is_end) {
      return;
    }
    if (flag != "no-writes" && flag != "allow-oom" && flag != "allow-stale" &&
        flag != "no-cluster" && flag != "allow-cross-slot-keys") {
      raise_error(lua, "ERR unknown flag given");
    }
    run_of(lua).add_output(lua, sizeof flag + flag.size());
    function.flags.push_back(flag);
  }
}

// The arguments were checked when the library was stored, perhaps by the rules of version 5.
int register_if_called(lua_State* lua) {
  if (lua_istable(lua, 1)) {
    lua_settop(lua, 1);
    const StackGuard guard(lua, {.pops = 1, .pushes = 2, .slots = 2});
    lua_getfield(lua, 1, "function_name");
    lua_getfield(lua, 1, "callback");
    lua_remove(lua, 1);
  }
  lua_settop(lua, 2);
  if (raw_text(lua, 1) == run_of(lua).only_function) {
    const StackGuard guard(lua, {.pops = 1});
    lua_rawseti(lua, LUA_REGISTRYINDEX, kCalledFunction);
  }
  return 0;
}

// The error of Redis for the name and the callback at the top, or an empty string.
ByteView registration_error(lua_State* lua, bool named) {
  const StackGuard guard(lua, {.pops = 2, .pushes = 2});
  if (lua_isstring(lua, -2) == 0) {
    return !named ? "ERR first argument to redis.register_function must be a string"
           : lua_isnil(lua, -2)
               ? "ERR redis.register_function must get a function name argument"
               : "ERR function_name argument given to redis.register_function must be a string";
  }
  if (!lua_isfunction(lua, -1)) {
    return !named ? "ERR second argument to redis.register_function must be a function"
           : lua_isnil(lua, -1)
               ? "ERR redis.register_function must get a callback argument"
               : "ERR callback argument given to redis.register_function must be a function";
  }
  return {};
}

// (name, callback), or a table with these and flags and a description.
int register_function(lua_State* lua) {
  auto* library = run_of(lua).library;
  if (library == nullptr) {
    if (!legacy::has_own_library_errors(lua)) {
      raise(lua, "attempt to call field 'register_function' (a nil value)");
    }
    return raise_error(lua,
                       "ERR redis.register_function can only be called on FUNCTION LOAD command");
  }
  if (!run_of(lua).only_function.empty()) {
    return register_if_called(lua);
  }
  Function function;
  const bool named = lua_gettop(lua) == 1;
  if (named && lua_istable(lua, 1)) {
    const StackGuard guard(lua, {.pushes = 4});
    lua_getfield(lua, 1, "description");
    function.description = raw_text(lua, -1);
    lua_getfield(lua, 1, "flags");
    if (lua_istable(lua, -1)) {
      read_flags(lua, function);
    } else if (!lua_isnil(lua, -1) && !legacy::skips_registration_checks(lua)) {
      return raise_error(lua,
                         "ERR flags argument to redis.register_function must be a table "
                         "representing function flags");
    }
    lua_getfield(lua, 1, "function_name");
    lua_getfield(lua, 1, "callback");
  } else if (named && !legacy::skips_registration_checks(lua)) {
    return raise_error(lua,
                       "ERR calling redis.register_function with a single argument is only "
                       "applicable to Lua table (representing named arguments).");
  } else if (lua_gettop(lua) != 2) {
    return raise_error(lua, "ERR wrong number of arguments to redis.register_function");
  }
  if (const auto error = registration_error(lua, named);
      !error.empty() && !legacy::skips_registration_checks(lua)) {
    return raise_error(lua, error);
  }
  function.name = raw_text(lua, -2);
  if (!is_function_name(function.name)) {
    return raise_bad_name(lua);
  }
  if (!lua_isfunction(lua, -1)) {
    return raise_error(lua,
                       "ERR callback argument given to redis.register_function must be a "
                       "function");
  }
  const StackGuard guard(lua, {.pops = 2, .pushes = 2, .slots = 3});
  lua_getfield(lua, LUA_REGISTRYINDEX, kLoaded);
  push(lua, function.name);
  lua_rawget(lua, -2);
  if (!lua_isnil(lua, -1)) {
    return raise_error(lua, "ERR Function already exists in the library");
  }
  lua_pop(lua, 1);
  push(lua, function.name);
  lua_pushvalue(lua, -3);
  lua_rawset(lua, -3);
  lua_pop(lua, 1);
  run_of(lua).add_output(lua, sizeof function + function.name.size() + function.description.size());
  library->functions.push_back(std::move(function));
  return 0;
}

int yes(lua_State* lua) {
  const StackGuard guard(lua, {.pushes = 1});
  lua_pushboolean(lua, 1);
  return 1;
}
int nothing(lua_State*) { return 0; }

}  // namespace

int raise_error(lua_State* lua, ByteView text) {
  give_error(lua, text);
  return lua_error(lua);
}

bool take_arguments(lua_State* lua, CallArguments& args) {
  const StackGuard guard(lua, {.slots = 1});
  const int count = lua_gettop(lua);
  args.reserve(static_cast<std::size_t>(count));
  for (int i = 1; i <= count; ++i) {
    const auto value = [&] { return internals::thread(lua).base[i - 1]; };  // the stack may move
    if (value().type == LUA_TNUMBER) {
      push_formatted(lua, lua_tonumber(lua, i));
      lua_replace(lua, i);
    }
    if (value().type != LUA_TSTRING) {
      return false;
    }
    args.push_back(static_cast<const internals::String*>(value().payload)->text());
  }
  return true;
}

void open_redis(lua_State* lua) {
  const StackGuard guard(lua, {.slots = 2});
  constexpr Named kFunctions[] = {
      {"call", call},
      {"pcall", protected_call},
      {"error_reply", error_reply},
      {"log", log},
      {"status_reply", status_reply},
      {"sha1hex", sha1hex},
      {"setresp", setresp},
      {"replicate_commands", yes},
      {"register_function", register_function},
      {"set_repl", nothing},
  };
  add(lua, "redis", kFunctions);
  constexpr std::pair<const char*, int> kNumbers[] = {
      {"LOG_DEBUG", 0},    {"LOG_VERBOSE", 1},
      {"LOG_NOTICE", 2},   {"LOG_WARNING", 3},
      {"REPL_NONE", 0},    {"REPL_AOF", 1},
      {"REPL_REPLICA", 2}, {"REPL_SLAVE", 2},
      {"REPL_ALL", 3},     {"REDIS_VERSION_NUM", 0x070200},
  };
  lua_getglobal(lua, "redis");
  for (const auto& [name, number] : kNumbers) {
    lua_pushinteger(lua, number);
    lua_setfield(lua, -2, name);
  }
  lua_pushliteral(lua, "7.2.0");
  lua_setfield(lua, -2, "REDIS_VERSION");
  lua_pop(lua, 1);
}

}  // namespace kvorum::script
