// Between Lua's values and replies, by the rules of Redis.
#include <algorithm>
#include <cmath>
#include <limits>

#include "base/check.h"
#include "script/lib/lua.h"
#include "script/lib/number.h"
#include "script/v5/script.h"

namespace kvorum::script {
namespace {

constexpr int kDeepest = 200;  // arrays in one another

// As a cast does it on x86-64, whatever the machine.
std::int64_t whole(double number) {
  constexpr double kEnd = 9223372036854775808.0;
  return number >= -kEnd && number < kEnd ? static_cast<std::int64_t>(number)
                                          : std::numeric_limits<std::int64_t>::min();
}

// Whether the table at the top has that field, which is then above it.
bool has_field(lua_State* lua, const char* name, int type) {
  lua_pushstring(lua, name);
  lua_rawget(lua, -2);
  if (lua_type(lua, -1) == type) {
    run_of(lua).add_output(lua, type == LUA_TSTRING ? lua_objlen(lua, -1) : 0);
    return true;
  }
  lua_pop(lua, 1);
  return false;
}

void say_at(lua_State* lua, ReplyWriter& reply, int depth);

std::size_t count_pairs(lua_State* lua) {
  std::size_t count = 0;
  for (lua_pushnil(lua); lua_next(lua, -2) != 0; lua_pop(lua, 1)) {
    ++count;
  }
  return count;
}

// Of {map={...}} and {set={...}}.
void say_pairs(lua_State* lua, ReplyWriter& reply, int depth, bool with_values) {
  const auto count = count_pairs(lua);
  with_values ? reply.map(count) : reply.set(count);
  for (lua_pushnil(lua); lua_next(lua, -2) != 0;) {
    if (with_values) {
      lua_pushvalue(lua, -2);
      say_at(lua, reply, depth);
      say_at(lua, reply, depth);
    } else {
      lua_pop(lua, 1);
      lua_pushvalue(lua, -1);
      say_at(lua, reply, depth);
    }
  }
}

void say_array(lua_State* lua, ReplyWriter& reply, int depth) {
  int count = 0;
  for (bool more = true; more;) {
    lua_rawgeti(lua, -1, count + 1);
    more = !lua_isnil(lua, -1);
    count += more ? 1 : 0;
    lua_pop(lua, 1);
  }
  reply.array(static_cast<std::size_t>(count));
  for (int i = 1; i <= count; ++i) {
    lua_rawgeti(lua, -1, i);
    say_at(lua, reply, depth);
  }
}

void say_table(lua_State* lua, ReplyWriter& reply, int depth) {
  if (has_field(lua, "err", LUA_TSTRING)) {
    reply.error({ErrorCode::kScript, error_line(lua, Bytes(raw_text(lua, -1)))});
  } else if (has_field(lua, "ok", LUA_TSTRING)) {
    reply.status(raw_text(lua, -1));
  } else if (has_field(lua, "double", LUA_TNUMBER)) {
    const auto number = lua_tonumber(lua, -1);
    reply.real(run_of(lua).is_v5 ? fmt::format("{:.17g}", number) : format_number(number));
  } else if (has_field(lua, "map", LUA_TTABLE)) {
    say_pairs(lua, reply, depth, true);
  } else if (has_field(lua, "set", LUA_TTABLE)) {
    say_pairs(lua, reply, depth, false);
  } else if (has_field(lua, "big_number", LUA_TSTRING)) {
    reply.bulk(raw_text(lua, -1));
  } else if (has_field(lua, "verbatim_string", LUA_TTABLE) &&
             has_field(lua, "string", LUA_TSTRING)) {
    reply.bulk(raw_text(lua, -1));
    lua_pop(lua, 1);
  } else {
    return say_array(lua, reply, depth);
  }
  lua_pop(lua, 1);
}

void say_at(lua_State* lua, ReplyWriter& reply, int depth) {
  if (depth == 0 || lua_checkstack(lua, 8) == 0) {
    raise(lua, "reached lua stack limit");
  }
  spend(lua, kValueSteps);
  run_of(lua).add_output(lua, sizeof(lua_Number));
  switch (lua_type(lua, -1)) {
    case LUA_TSTRING:
      spend(lua, lua_objlen(lua, -1) / kBytesAStep);
      run_of(lua).add_output(lua, lua_objlen(lua, -1));
      reply.bulk(raw_text(lua, -1));
      break;
    case LUA_TNUMBER:
      reply.integer(whole(lua_tonumber(lua, -1)));
      break;
    case LUA_TBOOLEAN:
      if (lua_toboolean(lua, -1) != 0) {
        reply.integer(1);
      } else {
        run_of(lua).resp3 && !run_of(lua).is_v5 ? reply.integer(0) : reply.nil();
      }
      break;
    case LUA_TTABLE:
      say_table(lua, reply, depth - 1);
      break;
    default:
      reply.nil();
  }
  lua_pop(lua, 1);
}

}  // namespace

void say(lua_State* lua, ReplyWriter& reply) { say_at(lua, reply, kDeepest); }

Bytes error_line(lua_State* lua, Bytes text) {
  if (!run_of(lua).is_v5) {
    std::ranges::replace_if(
        text, [](char c) { return c == '\r' || c == '\n'; }, ' ');
  }
  return text;
}

void ToLua::field(const char* name, ByteView text) {
  lua_createtable(lua_, 0, 1);
  push(lua_, text);
  lua_setfield(lua_, -2, name);
  placed();
}

void ToLua::integer(std::int64_t value) {
  lua_pushnumber(lua_, static_cast<lua_Number>(value));
  placed();
}

void ToLua::bulk(ByteView bytes) {
  push(lua_, bytes);
  placed();
}

void ToLua::nil() {
  resp3_ ? lua_pushnil(lua_) : lua_pushboolean(lua_, 0);
  placed();
}

void ToLua::real(ByteView number) {
  if (!resp3_) {
    return bulk(number);
  }
  lua_createtable(lua_, 0, 1);
  push(lua_, number);
  lua_pushnumber(lua_, lua_tonumber(lua_, -1));
  lua_setfield(lua_, -3, "double");
  lua_pop(lua_, 1);
  placed();
}

void ToLua::map(std::size_t pairs) { open(resp3_ ? Kind::kMap : Kind::kArray, 2 * pairs); }

void ToLua::pair() {
  if (resp3_) {
    array(2);
  }
}

void ToLua::open(Kind kind, std::size_t count) {
  if (lua_checkstack(lua_, 8) == 0) {
    raise(lua_, "reached lua stack limit");
  }
  const auto size = static_cast<int>(std::min<std::size_t>(count, v5::kMostBytes));
  if (kind == Kind::kArray) {
    lua_createtable(lua_, size, 0);
  } else {
    lua_createtable(lua_, 0, 1);
    lua_createtable(lua_, 0, kind == Kind::kMap ? size / 2 : size);
  }
  open_.push_back({kind, count});
  if (count == 0) {
    close();
  }
}

void ToLua::close() {
  if (open_.back().kind != Kind::kArray) {
    lua_setfield(lua_, -2, open_.back().kind == Kind::kMap ? "map" : "set");
  }
  open_.pop_back();
  placed();
}

// The top value is whole: it belongs into the table below it, if there is one.
void ToLua::placed() {
  add_new_work(lua_, 4 * kElementWork);
  if (open_.empty()) {
    return;
  }
  auto& in = open_.back();
  if (in.kind == Kind::kArray) {
    lua_rawseti(lua_, -2, in.next++);
  } else if (in.kind == Kind::kMap && !in.has_key) {
    in.has_key = true;
  } else {
    if (in.kind == Kind::kSet) {
      lua_pushboolean(lua_, 1);
    }
    in.has_key = false;
    lua_rawset(lua_, -3);
  }
  if (--in.left == 0) {
    close();
  }
}

}  // namespace kvorum::script
