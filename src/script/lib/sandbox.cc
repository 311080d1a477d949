#include "script/lib/sandbox.h"

#include "base/ascii.h"
#include "script/legacy/rules.h"

namespace kvorum::script {
namespace {

// What is not there is an error, and so is a new global: it would be a forgotten `local`.
int no_global(lua_State* lua) { raise_missing_global(lua, raw_text(lua, 2)); }
int no_change(lua_State* lua) { raise_read_only(lua); }

// Of what was raised, which is at the top.
Bytes field_of(lua_State* lua, const char* name) {
  const StackGuard guard(lua, {.pops = 1, .pushes = 1, .slots = 1});
  push(lua, name);
  lua_rawget(lua, -2);
  Bytes text(raw_text(lua, -1));
  lua_pop(lua, 1);
  return text;
}

}  // namespace

void raise_missing_global(lua_State* lua, ByteView name) {
  raise(lua, fmt::format("Script attempted to access nonexistent global variable '{}'", name));
}

void raise_read_only(lua_State* lua) { raise(lua, "Attempt to modify a readonly table"); }

void push_list(lua_State* lua, std::span<const ByteView> items) {
  const StackGuard guard(lua, {.pushes = 1, .slots = 2});
  lua_createtable(lua, static_cast<int>(items.size()), 0);
  for (std::size_t i = 0; i < items.size(); ++i) {
    push(lua, items[i]);
    lua_rawseti(lua, -2, static_cast<int>(i + 1));
  }
}

void guard_globals(lua_State* lua) {
  const StackGuard guard(lua, {.slots = 5});
  lua_pushvalue(lua, LUA_GLOBALSINDEX);
  lua_setfield(lua, LUA_REGISTRYINDEX, kGlobalTable);
  lua_newtable(lua);  // what scripts see as _G
  lua_createtable(lua, 0, 3);
  lua_pushvalue(lua, LUA_GLOBALSINDEX);
  lua_createtable(lua, 0, 1);
  lua_pushcfunction(lua, no_global);
  lua_setfield(lua, -2, "__index");
  lua_setmetatable(lua, -2);
  lua_setfield(lua, -2, "__index");
  lua_pushcfunction(lua, no_change);
  lua_setfield(lua, -2, "__newindex");
  // _G also serves as the read-only table that getmetatable(_G) returns.
  legacy::hides_metatable_of_globals(lua) ? lua_pushboolean(lua, 0) : lua_pushvalue(lua, -2);
  lua_setfield(lua, -2, "__metatable");
  lua_setmetatable(lua, -2);
  lua_pushvalue(lua, -1);
  lua_setfield(lua, LUA_GLOBALSINDEX, "_G");
  lua_replace(lua, LUA_GLOBALSINDEX);
}

int note_place(lua_State* lua) {
  lua_settop(lua, 1);
  const StackGuard guard(lua, {.pops = 1, .pushes = 1, .slots = 2});
  if (lua_type(lua, 1) != LUA_TTABLE) {
    lua_getglobal(lua, "tostring");
    lua_pushvalue(lua, 1);
    lua_call(lua, 1, 1);
    lua_replace(lua, 1);
    lua_createtable(lua, 0, 3);
    push(lua, fmt::format("ERR {}", raw_text(lua, 1)));
    lua_setfield(lua, -2, "err");
    lua_replace(lua, 1);
  }
  lua_Debug place{};
  for (int level = 1; level <= 2 && lua_getstack(lua, level, &place) != 0; ++level) {
    lua_getinfo(lua, "Sl", &place);
    if (*place.what != 'C') {
      break;
    }
  }
  lua_pushstring(lua, place.source);
  lua_setfield(lua, 1, "source");
  lua_pushinteger(lua, place.currentline);
  lua_setfield(lua, 1, "line");
  return 1;
}

void read_first_line(ByteView& text, bool is_library, bool is_v5, Header& header) {
  if (!text.starts_with("#!")) {
    header.error = is_library ? "ERR Missing library metadata" : "";
    return;
  }
  auto line = text.substr(0, text.find('\n'));
  text.remove_prefix(line.size());
  const auto rules = legacy::first_line_rules(is_v5);
  const auto take = [](ByteView& from, ByteView ends) {
    const auto word = from.substr(0, from.find_first_of(ends));
    from.remove_prefix(std::min(word.size() + 1, from.size()));
    return word;
  };
  const auto shebang = take(line, rules.blanks);
  if (const auto engine = shebang.substr(2);
      engine != "lua" && (rules.matches_case || !is_library || lower(engine) != "lua")) {
    header.error = is_library ? fmt::format("ERR Engine '{}' not found", engine)
                              : fmt::format("ERR Unexpected engine in script shebang: {}",
                                            rules.quotes_names ? engine : shebang);
    return;
  }
  while (!line.empty() && header.error.empty()) {
    // A library that a release stored with a tab or CR in its name must keep that name.
    const auto option = take(line, is_library && line.starts_with("name=") ? " " : rules.blanks);
    auto word = option;
    const auto name = take(word, "=");
    const auto quoted = rules.quotes_names ? name : option;
    if (is_library && (rules.matches_case ? name == "name" : same_word(name, "name"))) {
      header.library.name = word;
    } else if (is_library && !name.empty()) {
      header.error = fmt::format("ERR Invalid metadata value given: {}", quoted);
    } else if (name != "flags" && !name.empty()) {
      header.error = fmt::format("ERR Unknown lua shebang option: {}", quoted);
    }
    while (!is_library && !word.empty() && header.error.empty()) {
      const auto flag = take(word, ",");
      header.read_only = header.read_only || flag == "no-writes";
      header.allows_oom = header.allows_oom || flag == "allow-oom";
      header.no_cluster = header.no_cluster || flag == "no-cluster";
      if (flag != "no-writes" && flag != "allow-oom" && flag != "allow-stale" &&
          flag != "no-cluster" && flag != "allow-cross-slot-keys") {
        header.error = fmt::format("ERR Unexpected flag in script shebang: {}", flag);
      }
    }
  }
  if (is_library && header.library.name.empty() && header.error.empty()) {
    header.error = "ERR Library name was not given";
  }
}

Bytes compile_error(bool is_library, ByteView reason) {
  return fmt::format("ERR Error compiling {}: {}",
                     is_library ? "function" : "script (new function)", reason);
}

Bytes register_functions(lua_State* lua) {
  const StackGuard guard(lua, {.pops = 2, .slots = 1});
  if (run_of(lua).only_function.empty()) {
    lua_newtable(lua);
    lua_setfield(lua, LUA_REGISTRYINDEX, kLoaded);
  }
  Bytes error;
  if (lua_pcall(lua, 0, 0, 1) != 0) {
    error = fmt::format("ERR Error registering functions: {}",
                        lua_istable(lua, -1) ? field_of(lua, "err") : "ERR it took too much");
    lua_pop(lua, 1);
  } else if (const auto& run = run_of(lua);
             run.only_function.empty() && run.library->functions.empty()) {
    error = "ERR No functions registered";
  }
  lua_pop(lua, 1);
  return error;
}

Bytes pop_error(lua_State* lua, const Script& script) {
  const StackGuard guard(lua, {.pops = 1});
  Bytes error;
  if (lua_istable(lua, -1)) {
    const auto text = error_line(lua, field_of(lua, "err"));
    error = fmt::format("{} script: {}, on {}:{}.", text.empty() ? "ERR unknown error" : text,
                        script.function.empty() ? script.id : script.function,
                        field_of(lua, "source"), field_of(lua, "line"));
  } else {
    error = fmt::format("ERR {}", raw_text(lua, -1));
  }
  lua_pop(lua, 1);
  return error;
}

Bytes call_loaded(lua_State* lua, const Script& script, ReplyWriter& reply,
                  void (*convert)(lua_State*, ReplyWriter&)) {
  lua_settop(lua, 0);
  const StackGuard guard(lua, {.slots = 5});
  lua_pushcfunction(lua, note_place);
  lua_getfield(lua, LUA_REGISTRYINDEX, kLoaded);
  if (script.function.empty()) {
    lua_getfield(lua, LUA_REGISTRYINDEX, kGlobalTable);
    push_list(lua, script.keys);
    lua_setfield(lua, -2, "KEYS");
    push_list(lua, script.args);
    lua_setfield(lua, -2, "ARGV");
    lua_pop(lua, 1);
  } else {
    push(lua, script.function);
    lua_rawget(lua, -2);
    push_list(lua, script.keys);
    push_list(lua, script.args);
  }
  Bytes error;
  if (lua_pcall(lua, script.function.empty() ? 0 : 2, 1, 1) == 0) {
    convert(lua, reply);
  } else {
    error = pop_error(lua, script);
  }
  lua_pop(lua, script.function.empty() ? 1 : 2);
  return error;
}

}  // namespace kvorum::script
