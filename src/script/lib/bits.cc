// bit: operations on 32 bits.
#include <algorithm>
#include <bit>
#include <stdexcept>

#include "script/legacy/rules.h"
#include "script/lib/lua.h"

namespace kvorum::script {
namespace {

// The low 32 bits of the nearest integer: those of the sum's mantissa.
std::uint32_t bits_at(lua_State* lua, int at) {
  constexpr double kShift = 6755399441055744.0;  // 2^52 + 2^51
  return static_cast<std::uint32_t>(
      std::bit_cast<std::uint64_t>(luaL_checknumber(lua, at) + kShift));
}

int give(lua_State* lua, std::uint32_t bits) {
  const StackGuard guard(lua, {.pushes = 1});
  lua_pushnumber(lua, static_cast<std::int32_t>(bits));
  return 1;
}

template <class Combine>
int combine(lua_State* lua, Combine with) {
  auto bits = bits_at(lua, 1);
  for (int i = lua_gettop(lua); i > 1; --i) {
    bits = with(bits, bits_at(lua, i));
  }
  return give(lua, bits);
}

int bit_and(lua_State* lua) { return combine(lua, std::bit_and<std::uint32_t>()); }
int bit_or(lua_State* lua) { return combine(lua, std::bit_or<std::uint32_t>()); }
int bit_xor(lua_State* lua) { return combine(lua, std::bit_xor<std::uint32_t>()); }
int bit_not(lua_State* lua) { return give(lua, ~bits_at(lua, 1)); }
int to_bits(lua_State* lua) { return give(lua, bits_at(lua, 1)); }
int shift_left(lua_State* lua) { return give(lua, bits_at(lua, 1) << (bits_at(lua, 2) & 31)); }
int shift_right(lua_State* lua) { return give(lua, bits_at(lua, 1) >> (bits_at(lua, 2) & 31)); }
int shift_signed(lua_State* lua) {
  const auto bits = static_cast<std::int32_t>(bits_at(lua, 1));
  return give(lua, static_cast<std::uint32_t>(bits >> (bits_at(lua, 2) & 31)));
}
int rotate_left(lua_State* lua) {
  return give(lua, std::rotl(bits_at(lua, 1), static_cast<int>(bits_at(lua, 2) & 31)));
}
int rotate_right(lua_State* lua) {
  return give(lua, std::rotr(bits_at(lua, 1), static_cast<int>(bits_at(lua, 2) & 31)));
}
int swap_bytes(lua_State* lua) { return give(lua, std::byteswap(bits_at(lua, 1))); }

int to_hex(lua_State* lua) {
  const StackGuard guard(lua, {.pushes = 1});
  const auto bits = bits_at(lua, 1);
  const auto digits = lua_isnone(lua, 2) ? 8 : static_cast<std::int32_t>(bits_at(lua, 2));
  if (digits == INT32_MIN && legacy::throws_in_tohex(lua)) {
    // It cannot be negated. Version 0.2.0 failed with this exception, which Lua catches, and logged
    // scripts must fail alike.
    throw std::out_of_range("bit.tohex");
  }
  const auto shown = static_cast<std::size_t>(std::abs(std::clamp(digits, -8, 8)));
  const auto text = digits < 0 ? fmt::format("{:08X}", bits) : fmt::format("{:08x}", bits);
  push(lua, ByteView(text).substr(8 - shown));
  return 1;
}

}  // namespace

void open_bits(lua_State* lua) {
  constexpr Named kFunctions[] = {
      {"band", bit_and},      {"bor", bit_or},         {"bxor", bit_xor},
      {"bnot", bit_not},      {"tobit", to_bits},      {"tohex", to_hex},
      {"lshift", shift_left}, {"rshift", shift_right}, {"arshift", shift_signed},
      {"rol", rotate_left},   {"ror", rotate_right},   {"bswap", swap_bytes},
  };
  add(lua, "bit", kFunctions);
}

}  // namespace kvorum::script
