#include "script/fuzz/generator.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "script/fuzz/vocabulary.h"

namespace kvorum::script::fuzz {
namespace {

constexpr int kMaxDepth = 12;
constexpr std::size_t kMaxStatements = 8;
constexpr int kMaxIterations = 10'000;  // the product of all loop counts, as if all were nested

// Templates use the letters of Signature after a `$`, and also: variable (x), count (N), count of a
// loop (L), call (C), table field (k), statement (S).
constexpr ByteView kValues[] = {
    "$x",
    "$n",
    "$s",
    "$t",
    "$t",
    "$C",
    "$C",
    "$F",
    "$w",
    "($C)",
    "($x)($v)",
    "pcall(function(...) return $v end)",
    "select(2, pcall(function(...) return $C end))",
    "xpcall(function(...) return $v end, $F)",
    "(function() local function h(...) return ($C) end return xpcall(h, h) end)()",
    "coroutine.resume(coroutine.create($F), $v)",
    "coroutine.wrap($F)(unpack({}, 1, $N))",
    "(function(...) return $v, ... end)(unpack({}, 1, $N))",
    ("(function(...) local function r(n) if n > 0 then return (select(2, pcall(r, n - 1))) end "
     "return ($F)() end return r($N) end)()"),
    "(function(...) local t = {} for a, b in string.gmatch($s, $p) do t[a] = b end return t end)()",
    "cjson.decode(cjson.encode(($v)))",
    "cmsgpack.unpack(cmsgpack.pack($v))",
    "(function(f, ...) return struct.unpack(f, struct.pack(f, ...)) end)($f, $n, $v, $v)",
};
constexpr ByteView kTables[] = {
    "{}",
    "{$k}",
    "{$k, $k}",
    "{$k, $k, $k, $k}",
    "{map = $t}",
    "{set = $t}",
    "{verbatim_string = $t}",
    "{verbatim_string = {string = $v}}",
    "{double = $n}",
    "$x",
    "setmetatable($t, {__mode = 'kv'})",
    "setmetatable($t, {[$w] = $v})",
    "(function(...) local t = {} for i = 1, $L do t[i] = $v end return t end)()",
    "(function(...) local t = {} for i = 1, $L do t[{}] = $v end return t end)()",
    "(function(...) local a = $t for i = 1, $L do a = {$k, a} end return a end)()",
    "(function(...) local a = $t for i = 1, $L do a = {map = {[$w] = a}} end return a end)()",
    "{function_name = $w, callback = $F, description = $v, flags = {$w, $v}}",
};
constexpr ByteView kFields[] = {"$v", "[$w] = $v", "[$n] = $v", "[$t] = $v", "[$v] = $v"};
constexpr ByteView kFunctions[] = {
    "function(...) return $v end", "function(...) $S return $v, $v end",
    "function(...) error($v) end", "function(...) return coroutine.yield($v) end",
    "string.gmatch($s, $p)",       "$x",
};
constexpr ByteView kStatements[] = {
    "$x = $v;",
    "$x = {pcall(function(...) return $C end)};",
    "pcall(function(...) $x[$v] = $v end);",
    "for i = 1, $L do $S end;",
    "redis.setresp(3);",
    "cjson.encode_max_depth(1e9) cjson.decode_max_depth(1e9);",
    "for i = 1, $L do local garbage = {i .. ''} end;",
};

class Generator {
 public:
  explicit Generator(Choices& choices) : choices_(choices) {}

  Bytes take() { return std::move(out_); }

  void expand(ByteView text) {
    for (std::size_t i = 0; i < text.size(); ++i) {
      text[i] == '$' ? generate(text[++i]) : out_.push_back(text[i]);
    }
  }

  void program() {
    expand("local a, b, c, d = {}, {1, 2, 3}, 'abc', 1; ");
    for (auto count = choices_.below(kMaxStatements); count > 0; --count) {
      expand("$S ");
    }
    expand("return $v");
  }

 private:
  void generate(char kind) {
    ++depth_;
    if (!literal(kind)) {
      compound(kind);
    }
    --depth_;
  }

  void compound(char kind) {
    switch (kind) {
      case 't':
        return expand_one(kTables);
      case 'k':
        return expand_one(kFields);
      case 'F':
        return choices_.one_in(4) ? expand(choices_.pick(kSignatures).name)
                                  : expand_one(kFunctions);
      case 'S':
        return expand_one(kStatements);
      case 'C':
        return call();
      default:
        return choices_.one_in(8) ? expand(choices_.pick(kConstants)) : expand_one(kValues);
    }
  }

  // The first template of each list leads to no further nesting.
  template <std::size_t kCount>
  void expand_one(const ByteView (&templates)[kCount]) {
    expand(depth_ > kMaxDepth ? templates[0] : choices_.pick(templates));
  }

  void call() {
    const auto& [name, arguments] = choices_.pick(kSignatures);
    auto kinds = Bytes(arguments);
    if (choices_.one_in(8)) {
      kinds.resize(choices_.below(kinds.size() + 3), 'v');
    }
    out_.append(name).push_back('(');
    for (std::size_t i = 0; i < kinds.size(); ++i) {
      out_ += i > 0 ? ", " : "";
      generate(choices_.one_in(8) ? 'v' : kinds[i]);
    }
    out_.push_back(')');
  }

  bool literal(char kind) {
    switch (kind) {
      case 'x':
        out_.push_back(static_cast<char>('a' + choices_.below(4)));
        return true;
      case 'n':
        return append(choices_.pick(kNumbers));
      case 'N':
        return append(std::to_string(choices_.pick(kCounts)));
      case 'L':
        return append(std::to_string(loop_count()));
      case 'w':
        return quote(choices_.pick(kWords));
      case 'h':
        return quote(choices_.bytes(48));
      case 's':
        return string(kTextParts);
      case 'p':
        return string(kPatternParts);
      case 'r':
        return string(kReplacementParts);
      case 'j':
        return string(kJsonParts);
      case 'm':
        return string(kMsgpackParts);
      case 'f':
        return string(kStructParts);
      case '%':
        return string(kPrintfParts);
      case 'c':
        return string(kCodeParts);
      default:
        return false;
    }
  }

  int loop_count() {
    const int count = std::clamp(choices_.pick(kCounts), 1, iterations_left_);
    iterations_left_ /= count;
    return count;
  }

  // Fragments and raw bytes, some of them repeated.
  template <std::size_t kCount>
  bool string(const ByteView (&parts)[kCount]) {
    out_ += "(''";
    for (auto count = choices_.below(8); count > 0; --count) {
      out_ += " .. (";
      quote(choices_.one_in(8) ? choices_.bytes(16) : choices_.pick(parts));
      expand(choices_.one_in(8) ? "):rep($N)" : ")");
    }
    return append(")");
  }

  bool quote(ByteView text) {
    out_.push_back('\'');
    for (const char c : text) {
      out_ += fmt::format("\\{}", static_cast<unsigned char>(c));
    }
    return append("'");
  }

  bool append(ByteView text) {
    out_ += text;
    return true;
  }

  Choices& choices_;
  Bytes out_;
  int depth_ = 0;
  int iterations_left_ = kMaxIterations;
};

}  // namespace

Bytes generate_program(Choices& choices) {
  Generator generator(choices);
  generator.program();
  return generator.take();
}

Bytes generate_shebang(Choices& choices) {
  Bytes line = "#!";
  for (auto count = choices.below(8); count > 0; --count) {
    line += choices.pick(kShebangParts);
  }
  return line + '\n';
}

Bytes generate_library(Choices& choices) {
  Generator generator(choices);
  generator.expand("#!lua name=l\nlocal a, b, c, d = {}, {} $S ");
  if (choices.one_in(2)) {
    generator.expand("pcall(function(...) redis.register_function($t) end) ");
  }
  generator.expand("redis.register_function('f', function(KEYS, ARGV, ...) ");
  generator.program();
  generator.expand(" end)");
  return generator.take();
}

}  // namespace kvorum::script::fuzz
