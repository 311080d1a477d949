// cjson.encode and cjson.decode.
#include <cmath>
#include <cstdlib>

#include "base/ascii.h"
#include "script/legacy/rules.h"
#include "script/lib/lua.h"

namespace kvorum::script {
namespace {

constexpr std::size_t kJsonPieceBytes = 4096;  // of a long string, between two yield points

void encode_value(lua_State* lua, Bytes& out, int depth);

void encode_text(lua_State* lua, ByteView text, Bytes& out) {
  spend(lua, text.size());
  out.push_back('"');
  for (std::size_t done = 0; const char c : text) {
    if (++done % kJsonPieceBytes == 0) {
      legacy::add_new_work(lua, 4 * kJsonPieceBytes);
    }
    constexpr ByteView kPlain = "\"\\/\b\t\n\f\r";
    constexpr ByteView kNames = "\"\\/btnfr";
    if (c > '/' && c != '\\' && c != 0x7f) {
      out.push_back(c);
    } else if (const auto at = kPlain.find(c); at != ByteView::npos) {
      out.push_back('\\');
      out.push_back(kNames[at]);
    } else if (static_cast<unsigned char>(c) < 0x20 || c == 0x7f) {
      out += fmt::format("\\u{:04x}", c);
    } else {
      out.push_back(c);
    }
  }
  out.push_back('"');
}

void encode_number(lua_State* lua, double number, Bytes& out) {
  const auto& options = json_options(lua);
  if (!std::isfinite(number) && options.encode_invalid_numbers == 0) {
    raise(lua, "Cannot serialise number: must not be NaN or Inf");
  }
  if (!std::isfinite(number) && options.encode_invalid_numbers == JsonOptions::kAsNull) {
    out += "null";
  } else {
    out += std::isnan(number) ? "nan"
                              : fmt::format("{:.{}g}", number, options.encode_number_precision);
  }
}

// The last place of the table at the top, if it is an array; -1: it is none. An empty one is none.
double array_size(lua_State* lua) {
  const StackGuard guard(lua, {.pops = 1, .pushes = 1, .slots = 2});
  double last = 0;
  double count = 0;
  for (lua_pushnil(lua); lua_next(lua, -2) != 0; lua_pop(lua, 1)) {
    const auto place = lua_type(lua, -2) == LUA_TNUMBER ? lua_tonumber(lua, -2) : 0;
    if (place < 1 || std::floor(place) != place) {
      lua_pop(lua, 2);
      return -1;
    }
    last = std::fmax(last, place);
    ++count;
  }
  spend(lua, static_cast<std::size_t>(count));
  const auto& options = json_options(lua);
  if (last >= INT_MAX || (options.sparse_ratio > 0 && last > options.sparse_safe &&
                          last > options.sparse_ratio * count)) {
    if (options.sparse_convert != 0) {
      return -1;
    }
    raise(lua, "Cannot serialise table: excessively sparse array");
  }
  return last == 0 ? -1 : last;
}

void encode_object(lua_State* lua, Bytes& out, int depth) {
  const StackGuard guard(lua, {.pops = 1, .pushes = 1, .slots = 2});
  out.push_back('{');
  for (lua_pushnil(lua); lua_next(lua, -2) != 0; lua_pop(lua, 1)) {
    if (out.back() != '{') {
      out.push_back(',');
    }
    if (lua_type(lua, -2) == LUA_TNUMBER) {
      out.push_back('"');
      encode_number(lua, lua_tonumber(lua, -2), out);
      out.push_back('"');
    } else if (lua_type(lua, -2) == LUA_TSTRING) {
      encode_text(lua, raw_text(lua, -2), out);
    } else {
      raise(lua, fmt::format("Cannot serialise {}: table key must be a number or string",
                             luaL_typename(lua, -2)));
    }
    out.push_back(':');
    encode_value(lua, out, depth);
  }
  out.push_back('}');
}

void encode_table(lua_State* lua, Bytes& out, int depth) {
  if (depth > json_options(lua).encode_max_depth || lua_checkstack(lua, 3) == 0) {
    raise(lua, fmt::format("Cannot serialise, excessive nesting ({})", depth));
  }
  const StackGuard guard(lua, {.pops = 1, .pushes = 1, .slots = 1});
  const auto size = array_size(lua);
  if (size < 0) {
    return encode_object(lua, out, depth);
  }
  out.push_back('[');
  for (int i = 1; i <= static_cast<int>(size); ++i) {
    if (i > 1) {
      out.push_back(',');
    }
    lua_rawgeti(lua, -1, i);
    encode_value(lua, out, depth);
    lua_pop(lua, 1);
  }
  out.push_back(']');
}

// The value at the top, which stays.
void encode_value(lua_State* lua, Bytes& out, int depth) {
  const StackGuard guard(lua, {.pops = 1, .pushes = 1});
  spend(lua, kValueSteps);
  switch (lua_type(lua, -1)) {
    case LUA_TSTRING:
      return encode_text(lua, raw_text(lua, -1), out);
    case LUA_TNUMBER:
      return encode_number(lua, lua_tonumber(lua, -1), out);
    case LUA_TBOOLEAN:
      out += lua_toboolean(lua, -1) != 0 ? "true" : "false";
      return;
    case LUA_TTABLE:
      return encode_table(lua, out, depth + 1);
    case LUA_TNIL:
      out += "null";
      return;
    default:
      if (lua_touserdata(lua, -1) == nullptr && lua_islightuserdata(lua, -1)) {
        out += "null";
        return;
      }
      raise(lua, fmt::format("Cannot serialise {}: type not supported", luaL_typename(lua, -1)));
  }
}

void put_utf8(unsigned code, Bytes& out) {
  if (code < 0x80) {
    return out.push_back(static_cast<char>(code));
  }
  const int more = code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
  constexpr unsigned kFirst[] = {0, 0xc0, 0xe0, 0xf0};
  out.push_back(static_cast<char>(kFirst[more] | code >> 6 * more));
  for (int i = more - 1; i >= 0; --i) {
    out.push_back(static_cast<char>(0x80 | (code >> 6 * i & 0x3f)));
  }
}

class JsonReader {
 public:
  JsonReader(lua_State* lua, ByteView text) : lua_(lua), text_(text) {}

  void read_whole() {
    read_value(0);
    skip_blanks();
    if (at_ < text_.size()) {
      wrong("the end");
    }
  }

 private:
  void skip_blanks() {
    while (at_ < text_.size() && ByteView(" \t\n\r").find(text_[at_]) != ByteView::npos) {
      add_work(lua_, 2);
      ++at_;
    }
  }

  char next() {
    skip_blanks();
    return at_ < text_.size() ? text_[at_] : '\0';
  }

  // What stands there instead of what is expected.
  [[noreturn]] void wrong(ByteView expected, ByteView found = {}) {
    const char c = next();
    const auto token = found.empty() ? token_of(c) : found;
    raise(lua_, fmt::format("Expected {} but found {} at character {}", expected, token, at_ + 1));
  }

  ByteView token_of(char c) const {
    switch (c) {
      case '\0':
        return at_ == text_.size() ? "T_END" : "invalid token";
      case '{':
        return "T_OBJ_BEGIN";
      case '}':
        return "T_OBJ_END";
      case '[':
        return "T_ARR_BEGIN";
      case ']':
        return "T_ARR_END";
      case '"':
        return "T_STRING";
      case ':':
        return "T_COLON";
      case ',':
        return "T_COMMA";
      default:
        return c == '-' || (c >= '0' && c <= '9') ? "T_NUMBER" : "invalid token";
    }
  }

  bool takes(ByteView word) {
    const bool there = text_.substr(at_).starts_with(word);
    at_ += there ? word.size() : 0;
    return there;
  }

  void read_value(int depth) {
    const StackGuard guard(lua_, {.pushes = 1});
    spend(lua_, kValueSteps);
    const char c = next();
    if (c == '{' || c == '[') {
      if (++depth > json_options(lua_).decode_max_depth || lua_checkstack(lua_, 4) == 0) {
        raise(lua_, fmt::format("Found too many nested data structures ({}) at character {}", depth,
                                at_ + 1));
      }
      ++at_;
      lua_newtable(lua_);
      c == '{' ? read_object(depth) : read_array(depth);
    } else if (c == '"') {
      read_text("value");
    } else if (c == '-' || (c >= '0' && c <= '9')) {
      read_number();
    } else if (takes("true") || takes("false")) {
      lua_pushboolean(lua_, text_[at_ - 2] == 'u' ? 1 : 0);
    } else if (takes("null")) {
      lua_pushlightuserdata(lua_, nullptr);
    } else if (!legacy::lacks_json_number_words(lua_) &&
               json_options(lua_).decode_invalid_numbers != 0 && at_invalid_number()) {
      read_number();
    } else {
      wrong("value");
    }
  }

  // A number that strtod() accepts and JSON does not.
  bool at_invalid_number() const {
    const auto start = lower(text_.substr(at_ + (text_.substr(at_).starts_with('-') ? 1 : 0), 3));
    return start.starts_with('+') || start == "inf" || start == "nan" || start.starts_with("0x") ||
           (start.starts_with('0') && start[1] >= '0' && start[1] <= '9');
  }

  void read_number() {
    const StackGuard guard(lua_, {.pushes = 1});
    if (json_options(lua_).decode_invalid_numbers == 0 && at_invalid_number()) {
      wrong("value", "invalid number");
    }
    char* end = nullptr;
    const auto number = std::strtod(text_.data() + at_, &end);  // Lua ends texts with a zero
    const auto size = static_cast<std::size_t>(end - text_.data()) - at_;
    if (size == 0) {
      wrong("value", "invalid number");
    }
    spend(lua_, size / 8);
    at_ += size;
    lua_pushnumber(lua_, number);
  }

  void read_object(int depth) {
    const StackGuard guard(lua_, {.pops = 1, .pushes = 1, .slots = 2});
    if (next() == '}') {
      ++at_;
      return;
    }
    for (;;) {
      if (next() != '"') {
        wrong("object key string");
      }
      read_text("object key string");
      if (next() != ':') {
        wrong("colon");
      }
      ++at_;
      read_value(depth);
      lua_rawset(lua_, -3);
      if (ends('}', "comma or object end")) {
        return;
      }
    }
  }

  void read_array(int depth) {
    const StackGuard guard(lua_, {.pops = 1, .pushes = 1, .slots = 1});
    if (next() == ']') {
      ++at_;
      return;
    }
    for (int i = 1;; ++i) {
      read_value(depth);
      lua_rawseti(lua_, -2, i);
      if (ends(']', "comma or array end")) {
        return;
      }
    }
  }

  bool ends(char end, ByteView expected) {
    const char c = next();
    if (c != end && c != ',') {
      wrong(expected);
    }
    ++at_;
    return c == end;
  }

  void read_text(ByteView expected) {
    const StackGuard guard(lua_, {.pushes = 1});
    Buffer out(lua_);
    std::size_t counted = 0;
    for (++at_; at_ < text_.size() && text_[at_] != '"'; ++at_) {
      if (out.size() >= counted + kJsonPieceBytes) {
        counted = out.size();
        legacy::add_new_work(lua_, 4 * kJsonPieceBytes);
      }
      if (text_[at_] == '\\') {
        read_escape(expected, out);
      } else {
        out.push_back(text_[at_]);
      }
    }
    if (at_ == text_.size()) {
      wrong(expected, "unexpected end of string");
    }
    ++at_;
    spend(lua_, out.size());
    push(lua_, out);
  }

  void read_escape(ByteView expected, Bytes& out) {
    constexpr ByteView kNames = "\"\\/bfnrt";
    constexpr ByteView kPlain = "\"\\/\b\f\n\r\t";
    const char name = at_ + 1 < text_.size() ? text_[at_ + 1] : '\0';
    if (name == 'u') {
      return read_code(expected, out);
    }
    const auto which = name == '\0' ? ByteView::npos : kNames.find(name);
    if (which == ByteView::npos) {
      wrong(expected, "invalid escape code");
    }
    out.push_back(kPlain[which]);
    ++at_;
  }

  // \uXXXX, or two of them for one character.
  void read_code(ByteView expected, Bytes& out) {
    auto code = hex_at(at_ + 2);
    std::size_t size = 6;
    if (code >= 0xd800 && code < 0xdc00) {
      const auto low = text_.substr(at_ + size).starts_with("\\u") ? hex_at(at_ + size + 2) : -1;
      code =
          low >= 0xdc00 && low < 0xe000 ? 0x10000 + ((code - 0xd800) << 10) + (low - 0xdc00) : -1;
      size += 6;
    }
    if (code < 0 || (code >= 0xdc00 && code < 0xe000)) {
      wrong(expected, "invalid unicode escape code");
    }
    put_utf8(static_cast<unsigned>(code), out);
    at_ += size - 1;
  }

  int hex_at(std::size_t at) const {
    int code = 0;
    for (auto i = at; i < at + 4; ++i) {
      const auto digit =
          i < text_.size() ? ByteView("0123456789abcdef")
                                 .find(static_cast<char>(
                                     text_[i] >= 'A' && text_[i] <= 'F' ? text_[i] + 32 : text_[i]))
                           : ByteView::npos;
      if (digit == ByteView::npos) {
        return -1;
      }
      code = code * 16 + static_cast<int>(digit);
    }
    return code;
  }

  lua_State* lua_;
  ByteView text_;
  std::size_t at_ = 0;
};

}  // namespace

JsonOptions& json_options(lua_State* lua) {
  auto* const own = lua_touserdata(lua, lua_upvalueindex(1));  // from cjson.new()
  return own != nullptr ? *static_cast<JsonOptions*>(own) : run_of(lua).json;
}

int json_encode(lua_State* lua) {
  const StackGuard guard(lua, {.pushes = 1});
  luaL_argcheck(lua, lua_gettop(lua) == 1, 1, "expected 1 argument");
  Buffer out(lua);
  defer_error_handler(lua, [&] { encode_value(lua, out, 0); });
  push(lua, out);
  return 1;
}

int json_decode(lua_State* lua) {
  const StackGuard guard(lua, {.pushes = 1});
  luaL_argcheck(lua, lua_gettop(lua) == 1, 1, "expected 1 argument");
  JsonReader reader(lua, text_at(lua, 1));
  defer_error_handler(lua, [&] { reader.read_whole(); });
  return 1;
}

void open_json(lua_State* lua) {
  const StackGuard guard(lua, {.slots = 2});
  constexpr Named kFunctions[] = {{"encode", json_encode}, {"decode", json_decode}};
  add(lua, "cjson", kFunctions);
  lua_getfield(lua, LUA_GLOBALSINDEX, "cjson");
  lua_pushlightuserdata(lua, nullptr);
  lua_setfield(lua, -2, "null");
  lua_pop(lua, 1);
}

}  // namespace kvorum::script
