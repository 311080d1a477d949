// Between Lua's values and replies, by the rules of Redis.
#include "script/lib/values.h"

#include <algorithm>
#include <cmath>
#include <limits>

#include "base/double_text.h"
#include "script/legacy/rules.h"
#include "script/legacy/script.h"

namespace kvorum::script {
namespace {

// For one level of nesting, in either direction.
constexpr int kSlotsPerLevel = 8;

// As a cast does it on x86-64, whatever the machine.
std::int64_t whole(double number) {
  constexpr double kEnd = 9223372036854775808.0;
  return number >= -kEnd && number < kEnd ? static_cast<std::int64_t>(number)
                                          : std::numeric_limits<std::int64_t>::min();
}

void reserve_level(lua_State* lua, bool too_deep) {
  if (too_deep || lua_checkstack(lua, kSlotsPerLevel) == 0) {
    raise(lua, "reached lua stack limit");
  }
}

void write_value(lua_State* lua, ReplyWriter& reply, int depth);

// Of {map={...}} and {set={...}}.
void write_pairs(lua_State* lua, ReplyWriter& reply, int depth, bool with_values) {
  const StackGuard guard(lua, {.pops = 1, .slots = 3});
  // The collector must not remove pairs from a weak table once they are counted.
  lua_pushnil(lua);
  lua_setmetatable(lua, -2);
  const auto count = count_pairs(lua);
  with_values ? reply.map(count) : reply.set(count);
  for (lua_pushnil(lua); lua_next(lua, -2) != 0;) {
    lua_pushvalue(lua, -2);
    write_value(lua, reply, depth);
    with_values ? write_value(lua, reply, depth) : lua_pop(lua, 1);
  }
  lua_pop(lua, 1);
}

void write_array(lua_State* lua, ReplyWriter& reply, int depth) {
  const StackGuard guard(lua, {.pops = 1, .pushes = 1, .slots = 1});
  const int count = count_elements(lua);
  reply.array(static_cast<std::size_t>(count));
  for (int i = 1; i <= count; ++i) {
    lua_rawgeti(lua, -1, i);
    write_value(lua, reply, depth);
  }
}

bool write_big_number(lua_State* lua, ReplyWriter& reply) {
  const StackGuard guard(lua, {.pops = 1, .pushes = 1, .slots = 1});
  if (!push_field(lua, "big_number", LUA_TSTRING)) {
    return false;
  }
  reply.big_number(error_line(lua, Bytes(raw_text(lua, -1))));
  lua_pop(lua, 1);
  return true;
}

// The `format` of the table at the top, cut or padded to three bytes.
Bytes verbatim_format(lua_State* lua) {
  constexpr std::size_t kFormatBytes = 3;
  const StackGuard guard(lua, {.pops = 1, .pushes = 1, .slots = 1});
  if (!push_field(lua, "format", LUA_TSTRING)) {
    return "txt";
  }
  Bytes format(raw_text(lua, -1).substr(0, kFormatBytes));
  format.resize(kFormatBytes, ' ');
  lua_pop(lua, 1);
  return format;
}

bool write_verbatim_string(lua_State* lua, ReplyWriter& reply) {
  const StackGuard guard(lua, {.pops = 1, .pushes = 1, .slots = 2});
  if (!push_field(lua, "verbatim_string", LUA_TTABLE)) {
    return false;
  }
  const auto format = verbatim_format(lua);
  const bool written = push_field(lua, "string", LUA_TSTRING);
  if (written) {
    reply.verbatim(format, raw_text(lua, -1));
  }
  lua_pop(lua, written ? 2 : 1);
  return written;
}

void write_table(lua_State* lua, ReplyWriter& reply, int depth) {
  const StackGuard guard(lua, {.pops = 1, .pushes = 1, .slots = 1});
  if (reply_with_line(lua, reply) || write_big_number(lua, reply) ||
      write_verbatim_string(lua, reply)) {
    return;
  }
  if (push_field(lua, "map", LUA_TTABLE)) {
    write_pairs(lua, reply, depth, true);
  } else if (push_field(lua, "set", LUA_TTABLE)) {
    write_pairs(lua, reply, depth, false);
  } else {
    write_array(lua, reply, depth);
  }
}

void write_value(lua_State* lua, ReplyWriter& reply, int depth) {
  const StackGuard guard(lua, {.pops = 1});
  begin_reply_value(lua, depth);
  lua_istable(lua, -1) ? write_table(lua, reply, depth - 1) : reply_with_scalar(lua, reply);
  lua_pop(lua, 1);
}

}  // namespace

void begin_reply_value(lua_State* lua, int depth) {
  reserve_level(lua, depth == 0);
  spend(lua, kValueSteps);
  run_of(lua).add_output(lua, sizeof(lua_Number));
}

void reply_with_scalar(lua_State* lua, ReplyWriter& reply) {
  const StackGuard guard(lua, {.pops = 1, .pushes = 1});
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
      if (run_of(lua).resp3 && !legacy::lacks_boolean_replies(lua)) {
        reply.boolean(lua_toboolean(lua, -1) != 0);
      } else {
        lua_toboolean(lua, -1) != 0 ? reply.integer(1) : reply.nil();
      }
      break;
    default:
      reply.nil();
  }
}

bool reply_with_line(lua_State* lua, ReplyWriter& reply) {
  const StackGuard guard(lua, {.pops = 1, .pushes = 1, .slots = 1});
  if (push_field(lua, "err", LUA_TSTRING)) {
    reply.error({ErrorCode::kScript, error_line(lua, Bytes(raw_text(lua, -1)))});
  } else if (push_field(lua, "ok", LUA_TSTRING)) {
    reply.status(raw_text(lua, -1));
  } else if (push_field(lua, "double", LUA_TNUMBER)) {
    const auto number = lua_tonumber(lua, -1);
    reply.real(legacy::prints_17_digits(lua) ? fmt::format("{:.17g}", number)
                                             : format_double_reply(number));
  } else {
    return false;
  }
  lua_pop(lua, 1);
  return true;
}

bool push_field(lua_State* lua, const char* name, int type) {
  StackGuard guard(lua, {.pops = 1, .pushes = 1, .slots = 1});
  lua_pushstring(lua, name);
  lua_rawget(lua, -2);
  if (lua_type(lua, -1) == type) {
    run_of(lua).add_output(lua, type == LUA_TSTRING ? lua_objlen(lua, -1) : 0);
    guard.pushed(2);
    return true;
  }
  lua_pop(lua, 1);
  return false;
}

std::size_t count_pairs(lua_State* lua) {
  const StackGuard guard(lua, {.pops = 1, .pushes = 1, .slots = 2});
  std::size_t count = 0;
  for (lua_pushnil(lua); lua_next(lua, -2) != 0; lua_pop(lua, 1)) {
    ++count;
  }
  return count;
}

int count_elements(lua_State* lua) {
  const StackGuard guard(lua, {.pops = 1, .pushes = 1, .slots = 1});
  int count = 0;
  for (bool more = true; more;) {
    lua_rawgeti(lua, -1, count + 1);
    more = !lua_isnil(lua, -1);
    count += more ? 1 : 0;
    lua_pop(lua, 1);
  }
  return count;
}

void reply_with_value(lua_State* lua, ReplyWriter& reply) {
  write_value(lua, reply, kMaxReplyDepth);
}

Bytes error_line(lua_State* lua, Bytes text) {
  if (!legacy::keeps_line_breaks_in_errors(lua)) {
    std::ranges::replace_if(text, [](char c) { return c == '\r' || c == '\n'; }, ' ');
  }
  return text;
}

template <class Push>
void ToLua::add(int slots, Push push_value) {
  {
    const StackGuard guard(lua_, {.pushes = 1, .slots = slots});
    push_value();
  }
  placed();
}

void ToLua::field(const char* name, ByteView text) {
  add(2, [&] {
    lua_createtable(lua_, 0, 1);
    push(lua_, text);
    lua_setfield(lua_, -2, name);
  });
}

void ToLua::integer(std::int64_t value) {
  add(1, [&] { lua_pushnumber(lua_, static_cast<lua_Number>(value)); });
}

void ToLua::bulk(ByteView bytes) {
  add(1, [&] { push(lua_, bytes); });
}

void ToLua::nil() {
  add(1, [&] { resp3_ ? lua_pushnil(lua_) : lua_pushboolean(lua_, 0); });
}

void ToLua::real(ByteView number) {
  if (!resp3_) {
    return bulk(number);
  }
  add(3, [&] {
    lua_createtable(lua_, 0, 1);
    push(lua_, number);
    lua_pushnumber(lua_, lua_tonumber(lua_, -1));
    lua_setfield(lua_, -3, "double");
    lua_pop(lua_, 1);
  });
}

void ToLua::map(std::size_t pairs) { open(resp3_ ? Kind::kMap : Kind::kArray, 2 * pairs); }

void ToLua::pair() {
  if (resp3_) {
    array(2);
  }
}

void ToLua::open(Kind kind, std::size_t count) {
  reserve_level(lua_, false);
  const auto size = static_cast<int>(std::min<std::size_t>(count, v5::kMostBytes));
  if (kind == Kind::kArray) {
    const StackGuard guard(lua_, {.pushes = 1});
    lua_createtable(lua_, size, 0);
  } else {
    const StackGuard guard(lua_, {.pushes = 2});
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
    const StackGuard guard(lua_, {.pops = 2, .pushes = 1});
    lua_setfield(lua_, -2, open_.back().kind == Kind::kMap ? "map" : "set");
  }
  open_.pop_back();
  placed();
}

// The top value is whole: it belongs into the table below it, if there is one.
void ToLua::placed() {
  legacy::add_new_work(lua_, 4 * kElementWork);
  if (open_.empty()) {
    return;
  }
  auto& in = open_.back();
  store(in);
  if (--in.left == 0) {
    close();
  }
}

void ToLua::store(Open& in) {
  if (in.kind == Kind::kArray) {
    const StackGuard guard(lua_, {.pops = 2, .pushes = 1});
    lua_rawseti(lua_, -2, in.next++);
  } else if (in.kind == Kind::kSet) {
    const StackGuard guard(lua_, {.pops = 2, .pushes = 1, .slots = 1});
    lua_pushboolean(lua_, 1);
    lua_rawset(lua_, -3);
  } else if (std::exchange(in.has_key, !in.has_key)) {
    const StackGuard guard(lua_, {.pops = 3, .pushes = 1});
    lua_rawset(lua_, -3);
  }
}

}  // namespace kvorum::script
