// string.find, match, gmatch and gsub.
#include <cctype>

#include "script/legacy/rules.h"
#include "script/legacy/script.h"
#include "script/lib/pattern.h"

namespace kvorum::script {
namespace {

constexpr ByteView kSpecial = "^$*+?.([%-";

int find_plain(lua_State* lua, ByteView text, ByteView wanted, std::size_t from) {
  StackGuard guard(lua, {.pushes = 1, .slots = 2});
  if (legacy::charges_search_in_advance(lua)) {
    spend(lua, (text.size() - from) / kBytesAStep);
  }
  add_work(lua, lua_toboolean(lua, 4) != 0 ? 0 : wanted.size());  // searched for special characters
  // The first byte may be found often, and each time some of the others are looked at.
  for (auto at = text.find(wanted.substr(0, 1), from); at != ByteView::npos;
       at = text.find(wanted.substr(0, 1), at + 1)) {
    spend(lua, 2 + wanted.size() / kBytesAStep);
    if (text.substr(at).starts_with(wanted)) {
      legacy::add_new_work(lua, (at - from) / kCopiedBytesPerWork);
      lua_pushinteger(lua, static_cast<lua_Integer>(at + 1));
      lua_pushinteger(lua, static_cast<lua_Integer>(at + wanted.size()));
      return guard.pushed(2);
    }
  }
  legacy::add_new_work(lua, (text.size() - from) / kCopiedBytesPerWork);
  lua_pushnil(lua);
  return 1;
}

int search(lua_State* lua, bool find) {
  const auto text = text_at(lua, 1);
  const auto pattern = text_at(lua, 2);
  const auto size = static_cast<lua_Integer>(text.size());
  auto start = luaL_optinteger(lua, 3, 1);
  start = start < 0 ? std::max<lua_Integer>(start + size + 1, 1) : start;
  const auto from = static_cast<std::size_t>(std::clamp<lua_Integer>(start - 1, 0, size));
  if (find && (lua_toboolean(lua, 4) != 0 ||
               pattern.substr(0, pattern.find('\0')).find_first_of(kSpecial) == ByteView::npos)) {
    return find_plain(lua, text, pattern, from);
  }
  StackGuard guard(lua, {.pushes = 1, .slots = 2});
  Matcher matcher(lua, text, pattern);
  for (auto at = from; at <= text.size(); ++at) {
    if (const auto end = matcher.match(at); end != Matcher::kNone) {
      if (!find) {
        return guard.pushed(matcher.push_captures(at, end, true));
      }
      lua_pushinteger(lua, static_cast<lua_Integer>(at + 1));
      lua_pushinteger(lua, static_cast<lua_Integer>(end));
      return guard.pushed(matcher.push_captures(at, end, false) + 2);
    }
    if (matcher.is_anchored()) {
      break;
    }
  }
  lua_pushnil(lua);
  return 1;
}

int find(lua_State* lua) { return search(lua, true); }
int match(lua_State* lua) { return search(lua, false); }

// Upvalues: text, pattern, where to go on.
int next_match(lua_State* lua) {
  StackGuard guard(lua, {.slots = 1});
  const auto text = raw_text(lua, lua_upvalueindex(1));
  Matcher matcher(lua, text, raw_text(lua, lua_upvalueindex(2)), false);
  for (auto at = static_cast<std::size_t>(lua_tointeger(lua, lua_upvalueindex(3)));
       at <= text.size(); ++at) {
    if (const auto end = matcher.match(at); end != Matcher::kNone) {
      lua_pushinteger(lua, static_cast<lua_Integer>(end + (end == at ? 1 : 0)));
      lua_replace(lua, lua_upvalueindex(3));
      return guard.pushed(matcher.push_captures(at, end, true));
    }
  }
  return 0;
}

int gmatch(lua_State* lua) {
  text_at(lua, 1);
  text_at(lua, 2);
  lua_settop(lua, 2);
  const StackGuard guard(lua, {.pops = 2, .pushes = 1, .slots = 1});
  lua_pushinteger(lua, 0);
  lua_pushcclosure(lua, next_match, 3);
  return 1;
}

// What a match becomes by the third argument, at the end of `out`.
void replace(lua_State* lua, Matcher& matcher, ByteView whole, std::size_t at, Bytes& out) {
  const StackGuard guard(lua, {.slots = 1});
  const auto end = at + whole.size();
  const int type = lua_type(lua, 3);
  if (type == LUA_TSTRING || type == LUA_TNUMBER) {
    const auto by = raw_text(lua, 3);
    spend(lua, by.size() / kBytesAStep);
    for (std::size_t i = 0; i < by.size(); ++i) {
      // Captures multiply the size.
      if (legacy::limits_gsub_by_steps(lua) && out.size() > 2 * v5::kMostBytes) {
        spend(lua, v5::kMostSteps);
      }
      legacy::add_new_work(lua, by[i] == '%' ? 2 + whole.size() / 2 : 2);
      if (by[i] != '%') {
        out.push_back(by[i]);
      } else if (const char c = ++i < by.size() ? by[i] : '\0';
                 std::isdigit(static_cast<unsigned char>(c)) == 0) {
        out.push_back(c);
      } else if (c == '0') {
        out += whole;
      } else {
        matcher.push_capture(static_cast<std::size_t>(c - '1'), at, end);
        out += raw_text(lua, -1);
        lua_pop(lua, 1);
      }
    }
    return;
  }
  if (type == LUA_TTABLE) {
    matcher.push_capture(0, at, end);
    lua_gettable(lua, 3);
  } else {
    lua_pushvalue(lua, 3);
    lua_call(lua, matcher.push_captures(at, end, true), 1);
  }
  if (lua_toboolean(lua, -1) == 0) {
    out += whole;
  } else if (lua_isstring(lua, -1) != 0) {
    out += raw_text(lua, -1);
  } else {
    raise(lua, fmt::format("invalid replacement value (a {})", luaL_typename(lua, -1)));
  }
  lua_pop(lua, 1);
}

int gsub(lua_State* lua) {
  const auto text = text_at(lua, 1);
  Matcher matcher(lua, text, text_at(lua, 2));
  const int type = lua_type(lua, 3);
  luaL_argcheck(
      lua,
      type == LUA_TNUMBER || type == LUA_TSTRING || type == LUA_TFUNCTION || type == LUA_TTABLE, 3,
      "string/function/table expected");
  const auto most = luaL_optinteger(lua, 4, static_cast<lua_Integer>(text.size() + 1));
  lua_settop(lua, 3);
  const StackGuard guard(lua, {.pushes = 2});
  Buffer out(lua);
  lua_Integer count = 0;
  std::size_t at = 0;
  while (count < most) {
    const auto before = out.size();
    const auto end = matcher.match(at);
    if (end != Matcher::kNone) {
      ++count;
      replace(lua, matcher, text.substr(at, end - at), at, out);
    }
    if (end != Matcher::kNone && end > at) {
      at = end;
    } else if (at < text.size()) {
      out.push_back(text[at++]);
    } else {
      break;
    }
    spend(lua, 1 + (out.size() - before) / kBytesAStep);
    if (matcher.is_anchored()) {
      break;
    }
  }
  out += text.substr(at);
  push(lua, out);
  lua_pushinteger(lua, count);
  return 2;
}

}  // namespace

void open_text(lua_State* lua) {
  constexpr Named kFunctions[] = {
      {"find", find}, {"match", match}, {"gmatch", gmatch}, {"gfind", gmatch}, {"gsub", gsub}};
  add(lua, "string", kFunctions);
}

}  // namespace kvorum::script
