// struct: packs values into bytes as a C compiler on x86-64 lays them out.
#include <algorithm>
#include <bit>
#include <cctype>

#include "script/legacy/rules.h"
#include "script/legacy/script.h"
#include "script/lib/lua.h"

namespace kvorum::script {
namespace {

constexpr std::size_t kLargest = 32;  // of an integer
constexpr std::size_t kMostAlign = 8;

// One after the other, the options of a format.
class Format {
 public:
  Format(lua_State* lua, ByteView text) : lua_(lua), rest_(text) {}

  struct Item {
    char kind;         // as in the format, one of bBhHlLTiIfdxsc
    std::size_t size;  // in bytes; of s 0
    bool is_signed() const { return kind == 'i' || std::islower(kind) != 0; }
  };

  // False: no more.
  bool next(Item& item) {
    while (!rest_.empty()) {
      add_work(lua_, 1);
      const char kind = rest_.front();
      rest_.remove_prefix(1);
      switch (kind) {
        case ' ':
          continue;
        case '>':
        case '<':
          big_ = kind == '>';
          continue;
        case '!':
          align_ = number(kMostAlign);
          if (!std::has_single_bit(align_)) {
            raise(lua_, fmt::format("alignment {} is not a power of 2", align_));
          }
          continue;
        default:
          item = {kind, size_of(kind)};
          return true;
      }
    }
    return false;
  }

  bool big() const { return big_; }
  // Bytes before an item that begins behind `at` others.
  std::size_t gap(const Item& item, std::size_t at) const {
    if (item.size == 0 || item.kind == 'c') {
      return 0;
    }
    const auto align = std::min(item.size, align_);
    return (align - at % align) % align;
  }

 private:
  std::size_t number(std::size_t otherwise) {
    if (rest_.empty() || std::isdigit(static_cast<unsigned char>(rest_.front())) == 0) {
      return otherwise;
    }
    const std::size_t largest = legacy::limits_struct_sizes(lua_) ? v5::kMostBytes : INT_MAX;
    std::size_t value = 0;
    while (!rest_.empty() && std::isdigit(static_cast<unsigned char>(rest_.front())) != 0) {
      add_work(lua_, 1);
      value = std::min(value * 10 + static_cast<std::size_t>(rest_.front() - '0'), largest);
      rest_.remove_prefix(1);
    }
    return value;
  }

  std::size_t size_of(char kind) {
    switch (kind) {
      case 'b':
      case 'B':
      case 'x':
        return 1;
      case 'h':
      case 'H':
        return 2;
      case 'f':
        return 4;
      case 'l':
      case 'L':
      case 'T':
      case 'd':
        return 8;
      case 's':
        return 0;
      case 'c':
        return number(1);
      case 'i':
      case 'I': {
        const auto size = number(4);
        if (size > kLargest) {
          raise(lua_, fmt::format("integral size {} is larger than limit of {}", size, kLargest));
        }
        return size;
      }
      default:
        luaL_argerror(lua_, 1, fmt::format("invalid format option '{}'", kind).c_str());
        return 0;
    }
  }

  lua_State* lua_;
  ByteView rest_;
  bool big_ = false;
  std::size_t align_ = 1;
};

void put_ordered(std::uint64_t bits, std::size_t size, bool big, Bytes& out) {
  const auto begin = out.size();
  for (std::size_t i = 0; i < size; ++i) {
    out.push_back(i < 8 ? static_cast<char>(bits >> 8 * i) : '\0');
  }
  if (big) {
    std::reverse(out.begin() + static_cast<std::ptrdiff_t>(begin), out.end());
  }
}

std::uint64_t take_ordered(ByteView bytes, bool big) {
  std::uint64_t bits = 0;
  for (std::size_t i = 0; i < std::min<std::size_t>(bytes.size(), 8); ++i) {
    const auto byte = static_cast<unsigned char>(bytes[big ? bytes.size() - 1 - i : i]);
    bits |= std::uint64_t{byte} << 8 * i;
  }
  return bits;
}

std::uint64_t integer_at(lua_State* lua, int at) {
  constexpr double kEnd = 9223372036854775808.0;
  const auto number = luaL_checknumber(lua, at);
  if (number >= kEnd) {
    return number < 2 * kEnd ? static_cast<std::uint64_t>(number) : 0;
  }
  return number >= -kEnd ? static_cast<std::uint64_t>(static_cast<std::int64_t>(number)) : 0;
}

int struct_pack(lua_State* lua) {
  Format format(lua, text_at(lua, 1));
  Format::Item item{};
  const StackGuard guard(lua, {.pushes = 1});
  Buffer out(lua);
  for (int arg = 2; format.next(item);) {
    out.append(format.gap(item, out.size()), '\0');
    spend(lua, kValueSteps);
    switch (item.kind) {
      case 'x':
        out.push_back('\0');
        break;
      case 's':
      case 'c': {
        const auto text = text_at(lua, arg++);
        const auto size = item.size == 0 ? text.size() : item.size;
        luaL_argcheck(lua, text.size() >= size, arg, "string too short");
        spend(lua, size / kBytesAStep);
        out += text.substr(0, size);
        if (item.kind == 's') {
          out.push_back('\0');
        }
        break;
      }
      case 'f':
        put_ordered(std::bit_cast<std::uint32_t>(static_cast<float>(luaL_checknumber(lua, arg++))),
                    4, format.big(), out);
        break;
      case 'd':
        put_ordered(std::bit_cast<std::uint64_t>(luaL_checknumber(lua, arg++)), 8, format.big(),
                    out);
        break;
      default:
        put_ordered(integer_at(lua, arg++), item.size, format.big(), out);
    }
  }
  push(lua, out);
  return 1;
}

void push_number(lua_State* lua, const Format::Item& item, ByteView bytes, bool big) {
  const StackGuard guard(lua, {.pushes = 1});
  const auto bits = take_ordered(bytes, big);
  if (item.kind == 'f') {
    lua_pushnumber(lua, std::bit_cast<float>(static_cast<std::uint32_t>(bits)));
  } else if (item.kind == 'd') {
    lua_pushnumber(lua, std::bit_cast<double>(bits));
  } else if (item.is_signed()) {
    const auto unused = 64 - 8 * std::min<std::size_t>(item.size, 8);
    const auto value = unused == 64 ? 0 : static_cast<std::int64_t>(bits << unused) >> unused;
    lua_pushnumber(lua, static_cast<double>(value));
  } else {
    lua_pushnumber(lua, static_cast<double>(bits));
  }
}

int struct_unpack(lua_State* lua) {
  Format format(lua, text_at(lua, 1));
  const auto data = text_at(lua, 2);
  const auto start = luaL_optinteger(lua, 3, 1);
  luaL_argcheck(lua, start > 0, 3, "offset must be 1 or greater");
  auto at = static_cast<std::size_t>(start - 1);
  lua_settop(lua, 2);
  StackGuard guard(lua, {.slots = 1});
  int count = 0;
  for (Format::Item item{}; format.next(item);) {
    luaL_checkstack(lua, 2, "too many results");
    spend(lua, kValueSteps);
    at += format.gap(item, at);
    auto size = item.size;
    if (item.kind == 'c' && size == 0) {
      if (count == 0 || lua_type(lua, -1) != LUA_TNUMBER) {
        raise(lua, "format 'c0' needs a previous size");
      }
      size = static_cast<std::size_t>(integer_at(lua, -1));
      lua_pop(lua, 1);
      --count;
    }
    count += item.kind != 'x' ? 1 : 0;
    luaL_argcheck(lua, at <= data.size() && size <= data.size() - at, 2, "data string too short");
    if (item.kind == 's') {
      const auto end = data.find('\0', at);
      if (end == ByteView::npos) {
        legacy::add_new_work(lua, data.size() / kCopiedBytesPerWork);
        raise(lua, "unfinished string in data");
      }
      push(lua, data.substr(at, end - at));
      at = end + 1;
      continue;
    }
    if (item.kind == 'c') {
      push(lua, data.substr(at, size));
    } else if (item.kind != 'x') {
      push_number(lua, item, data.substr(at, size), format.big());
    }
    at += size;
  }
  lua_pushinteger(lua, static_cast<lua_Integer>(at + 1));
  return guard.pushed(count + 1);
}

int struct_size(lua_State* lua) {
  const StackGuard guard(lua, {.pushes = 1});
  Format format(lua, text_at(lua, 1));
  std::size_t size = 0;
  for (Format::Item item{}; format.next(item);) {
    luaL_argcheck(lua, item.kind != 's', 1, "option 's' has no fixed size");
    luaL_argcheck(lua, item.kind != 'c' || item.size > 0, 1, "option 'c0' has no fixed size");
    size += format.gap(item, size) + item.size;
  }
  lua_pushinteger(lua, static_cast<lua_Integer>(size));
  return 1;
}

}  // namespace

void open_struct(lua_State* lua) {
  constexpr Named kFunctions[] = {
      {"pack", struct_pack}, {"unpack", struct_unpack}, {"size", struct_size}};
  add(lua, "struct", kFunctions);
}

}  // namespace kvorum::script
