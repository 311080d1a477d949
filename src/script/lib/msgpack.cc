// cmsgpack: MessagePack, in the forms that Redis writes.
#include <bit>
#include <cmath>
#include <cstring>

#include "script/lib/lua.h"

namespace kvorum::script {
namespace {

constexpr int kDeepestPacked = 16;  // below that, tables become nil
constexpr int kDeepestUnpacked = 200;

void put_big(Bytes& out, int tag, std::uint64_t value, int bytes) {
  out.push_back(static_cast<char>(tag));
  for (int i = bytes - 1; i >= 0; --i) {
    out.push_back(static_cast<char>(value >> 8 * i));
  }
}

void pack_integer(std::int64_t value, Bytes& out) {
  const auto bits = static_cast<std::uint64_t>(value);
  if (value >= -32 && value < 128) {
    out.push_back(static_cast<char>(value));
  } else if (value >= 0) {
    value <= 0xff         ? put_big(out, 0xcc, bits, 1)
    : value <= 0xffff     ? put_big(out, 0xcd, bits, 2)
    : value <= 0xffffffff ? put_big(out, 0xce, bits, 4)
                          : put_big(out, 0xcf, bits, 8);
  } else {
    value >= INT8_MIN    ? put_big(out, 0xd0, bits, 1)
    : value >= INT16_MIN ? put_big(out, 0xd1, bits, 2)
    : value >= INT32_MIN ? put_big(out, 0xd2, bits, 4)
                         : put_big(out, 0xd3, bits, 8);
  }
}

void pack_number(double number, Bytes& out) {
  constexpr double kEnd = 9223372036854775808.0;
  if (std::floor(number) == number && number >= -kEnd && number < kEnd) {
    return pack_integer(static_cast<std::int64_t>(number), out);
  }
  const auto narrow = static_cast<float>(number);
  if (static_cast<double>(narrow) == number) {
    put_big(out, 0xca, std::bit_cast<std::uint32_t>(narrow), 4);
  } else {
    put_big(out, 0xcb, std::bit_cast<std::uint64_t>(number), 8);
  }
}

// One byte for few, whose tag has the number; else as many bytes as needed, from `tag` on.
void pack_size(std::size_t size, std::size_t few, int few_tag, int tag, bool has_byte, Bytes& out) {
  if (size < few) {
    out.push_back(static_cast<char>(few_tag | static_cast<int>(size)));
  } else if (has_byte && size <= 0xff) {
    put_big(out, tag, size, 1);
  } else {
    tag += has_byte ? 1 : 0;
    size <= 0xffff ? put_big(out, tag, size, 2) : put_big(out, tag + 1, size, 4);
  }
}

void pack_value(lua_State* lua, Bytes& out, int depth);

void pack_table(lua_State* lua, Bytes& out, int depth) {
  luaL_checkstack(lua, 4, "too many nested tables");
  const StackGuard guard(lua, {.pops = 1, .pushes = 1, .slots = 3});
  std::size_t count = 0;
  double last = 0;
  bool is_array = true;
  for (lua_pushnil(lua); lua_next(lua, -2) != 0; lua_pop(lua, 1)) {
    const auto place = lua_type(lua, -2) == LUA_TNUMBER ? lua_tonumber(lua, -2) : 0;
    is_array = is_array && place > 0 && std::floor(place) == place;
    last = std::fmax(last, place);
    ++count;
  }
  spend(lua, count);
  if (is_array && last == static_cast<double>(count)) {
    pack_size(count, 16, 0x90, 0xdc, false, out);
    for (std::size_t i = 1; i <= count; ++i) {
      lua_rawgeti(lua, -1, static_cast<int>(i));
      pack_value(lua, out, depth);
    }
    return;
  }
  pack_size(count, 16, 0x80, 0xde, false, out);
  for (lua_pushnil(lua); lua_next(lua, -2) != 0;) {
    lua_pushvalue(lua, -2);
    pack_value(lua, out, depth);
    pack_value(lua, out, depth);
  }
}

// The value at the top, which is taken off.
void pack_value(lua_State* lua, Bytes& out, int depth) {
  const StackGuard guard(lua, {.pops = 1});
  spend(lua, kValueSteps);
  switch (lua_type(lua, -1)) {
    case LUA_TSTRING: {
      const auto text = raw_text(lua, -1);
      spend(lua, text.size() / kBytesAStep);
      pack_size(text.size(), 32, 0xa0, 0xd9, true, out);
      out += text;
      break;
    }
    case LUA_TNUMBER:
      pack_number(lua_tonumber(lua, -1), out);
      break;
    case LUA_TBOOLEAN:
      out.push_back(lua_toboolean(lua, -1) != 0 ? '\xc3' : '\xc2');
      break;
    case LUA_TTABLE:
      if (depth < kDeepestPacked) {
        pack_table(lua, out, depth + 1);
        break;
      }
      [[fallthrough]];
    default:
      out.push_back('\xc0');
  }
  lua_pop(lua, 1);
}

class Unpacker {
 public:
  Unpacker(lua_State* lua, ByteView bytes) : lua_(lua), rest_(bytes) {}

  bool done() const { return rest_.empty(); }
  std::size_t left() const { return rest_.size(); }

  void value(int depth = kDeepestUnpacked) {
    if (depth == 0) {
      bad();
    }
    luaL_checkstack(lua_, 4, "too many return values at once");
    const StackGuard guard(lua_, {.pushes = 1});
    spend(lua_, kValueSteps);
    const auto tag = static_cast<unsigned char>(take(1)[0]);
    if (tag < 0x80 || tag >= 0xe0) {
      lua_pushnumber(lua_, static_cast<signed char>(tag));
    } else if (tag < 0x90) {
      map(tag & 15U, depth - 1);
    } else if (tag < 0xa0) {
      array(tag & 15U, depth - 1);
    } else if (tag < 0xc0) {
      text(tag & 31U);
    } else {
      tagged(tag, depth - 1);
    }
  }

 private:
  [[noreturn]] void bad() { raise(lua_, "Bad data format in input."); }

  ByteView take(std::size_t count) {
    if (count > rest_.size()) {
      raise(lua_, "Missing bytes in input.");
    }
    const auto taken = rest_.substr(0, count);
    rest_.remove_prefix(count);
    return taken;
  }

  std::uint64_t big(int bytes) {
    std::uint64_t value = 0;
    for (const char c : take(static_cast<std::size_t>(bytes))) {
      value = value << 8 | static_cast<unsigned char>(c);
    }
    return value;
  }

  void tagged(unsigned char tag, int depth) {
    const StackGuard guard(lua_, {.pushes = 1});
    switch (tag) {
      case 0xc0:
        return lua_pushnil(lua_);
      case 0xc2:
      case 0xc3:
        return lua_pushboolean(lua_, tag & 1);
      case 0xca:
        return lua_pushnumber(lua_, std::bit_cast<float>(static_cast<std::uint32_t>(big(4))));
      case 0xcb:
        return lua_pushnumber(lua_, std::bit_cast<double>(big(8)));
      case 0xcc:
      case 0xcd:
      case 0xce:
      case 0xcf:
        return lua_pushnumber(lua_, static_cast<double>(big(1 << (tag - 0xcc))));
      case 0xd0:
        return lua_pushnumber(lua_, static_cast<std::int8_t>(big(1)));
      case 0xd1:
        return lua_pushnumber(lua_, static_cast<std::int16_t>(big(2)));
      case 0xd2:
        return lua_pushnumber(lua_, static_cast<std::int32_t>(big(4)));
      case 0xd3:
        return lua_pushnumber(lua_, static_cast<double>(static_cast<std::int64_t>(big(8))));
      case 0xd9:
      case 0xda:
      case 0xdb:
        return text(big(1 << (tag - 0xd9)));
      case 0xdc:
      case 0xdd:
        return array(big(tag == 0xdc ? 2 : 4), depth);
      case 0xde:
      case 0xdf:
        return map(big(tag == 0xde ? 2 : 4), depth);
      default:
        bad();
    }
  }

  void text(std::size_t size) { push(lua_, take(size)); }

  void array(std::size_t count, int depth) {
    const StackGuard guard(lua_, {.pushes = 1, .slots = 2});
    lua_newtable(lua_);
    for (std::size_t i = 1; i <= count; ++i) {
      value(depth);
      lua_rawseti(lua_, -2, static_cast<int>(i));
    }
  }

  void map(std::size_t count, int depth) {
    const StackGuard guard(lua_, {.pushes = 1, .slots = 3});
    lua_newtable(lua_);
    for (std::size_t i = 0; i < count; ++i) {
      value(depth);
      value(depth);
      lua_settable(lua_, -3);
    }
  }

  lua_State* lua_;
  ByteView rest_;
};

int msgpack_pack(lua_State* lua) {
  const StackGuard guard(lua, {.pushes = 1});
  const int count = lua_gettop(lua);
  luaL_argcheck(lua, count > 0, 0, "MessagePack pack needs input.");
  Buffer out(lua);
  for (int i = 1; i <= count; ++i) {
    lua_pushvalue(lua, i);
    pack_value(lua, out, 0);
  }
  push(lua, out);
  return 1;
}

// At most `limit` values from the offset on. `tells`: first the next offset, -1 at the end.
int unpack_some(lua_State* lua, lua_Integer limit, lua_Integer offset, bool tells) {
  const auto bytes = text_at(lua, 1);
  if (offset < 0 || limit < 0) {
    raise(lua, fmt::format("Invalid request to unpack with offset of {} and limit of {}.", offset,
                           limit));
  }
  if (static_cast<std::size_t>(offset) > bytes.size()) {
    raise(lua, fmt::format("Start offset {} greater than input length {}.", offset, bytes.size()));
  }
  lua_settop(lua, 1);
  StackGuard guard(lua, {.slots = 1});
  Unpacker unpacker(lua, bytes.substr(static_cast<std::size_t>(offset)));
  int count = 0;
  for (; (limit == 0 || count < limit) && !unpacker.done(); ++count) {
    defer_error_handler(lua, [&] { unpacker.value(); });
  }
  if (tells) {
    lua_pushinteger(
        lua, unpacker.done() ? -1 : static_cast<lua_Integer>(bytes.size() - unpacker.left()));
    lua_insert(lua, 2);
    ++count;
  }
  return guard.pushed(count);
}

int msgpack_unpack(lua_State* lua) { return unpack_some(lua, 0, 0, false); }
int unpack_one(lua_State* lua) { return unpack_some(lua, 1, luaL_optinteger(lua, 2, 0), true); }
int unpack_limit(lua_State* lua) {
  return unpack_some(lua, luaL_checkinteger(lua, 2), luaL_optinteger(lua, 3, 0), true);
}

}  // namespace

void open_msgpack(lua_State* lua) {
  constexpr Named kFunctions[] = {{"pack", msgpack_pack},
                                  {"unpack", msgpack_unpack},
                                  {"unpack_one", unpack_one},
                                  {"unpack_limit", unpack_limit}};
  add(lua, "cmsgpack", kFunctions);
}

}  // namespace kvorum::script
