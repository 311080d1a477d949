#include "twin/arguments.h"

#include <unordered_map>

#include "base/checksum.h"
#include "base/codec.h"
#include "base/sha1.h"
#include "kv/storage/packed.h"

namespace kvorum::twin {
namespace {

// Defines run(), which calls the commands in `args`. Each is preceded by its length.
constexpr ByteView kRunCommands = R"(
local function run(call, args)
  local replies, at = {}, 1
  while at <= #args do
    replies[#replies + 1] = call(unpack(args, at + 1, at + args[at]))
    at = at + args[at] + 1
  end
  return replies
end
)";

// Extreme arguments for Lua's libraries.
constexpr ByteView kCallLibrary = R"(
local values = {{1, 2, 3}, {}, 'abc', '%s%d', '(a*)%1', '[1]', 'i4', 0, 1, -1, 2^31 - 1, -2^31,
                2^53, 1/0, 0/0, type, error}
local functions = {unpack, select, tonumber, tostring, next, xpcall, loadstring, error}
for _, library in ipairs{string, table, math, bit, struct, cjson, cmsgpack, coroutine} do
  for _, f in pairs(library) do functions[#functions + 1] = f end
end
local function any(from) return from[math.random(#from)] end
local replies = {}
for i = 1, 4 do replies[i] = {pcall(any(functions), any(values), any(values), any(values))} end
return replies
)";

}  // namespace

Arguments::Arguments(Random& random, const WallMs& now)
    : random_(random), now_(now), members_(random.one_in(32) ? 1000 : 20U << random.below(4)) {}

Bytes Arguments::generate(ByteView kind) {
  using Self = Arguments&;
  static const std::unordered_map<ByteView, Bytes (*)(Self)> kKinds = {
      {"key", [](Self a) { return a.key({}); }},
      {"string", [](Self a) { return a.key("string"); }},
      {"hash", [](Self a) { return a.key("hash"); }},
      {"set", [](Self a) { return a.key("set"); }},
      {"list", [](Self a) { return a.key("list"); }},
      {"zset", [](Self a) { return a.key("zset"); }},
      {"geo", [](Self a) { return a.key(a.random_.one_in(8) ? "zset" : "geo"); }},
      {"hll", [](Self a) { return a.key("hll"); }},
      {"stream", [](Self a) { return a.key("stream"); }},
      // Most new entries get the IDs 1-0, 1-1 and so on, which other commands can then name.
      {"new_id", [](Self a) { return Bytes(a.random_.one_in(300) ? "*" : "1-*"); }},
      {"id", [](Self a) { return "1-" + a.number(0, a.random_.one_in(2) ? 15 : 80); }},
      {"unread", [](Self) { return Bytes(">"); }},
      {"about", [](Self) { return Bytes("~"); }},
      {"member", [](Self a) { return a.member(); }},
      {"value", [](Self a) { return a.value(); }},
      {"extreme", [](Self a) { return a.extreme(); }},
      {"int", [](Self a) { return a.random_.one_in(2) ? a.number(-3, 7) : a.number(-100, 250); }},
      {"count", [](Self a) { return a.number(0, a.random_.one_in(3) ? 300 : 6); }},
      // Far enough to make a string paged or sparse.
      {"byte_offset", [](Self a) { return a.number(0, a.random_.one_in(2) ? 2500 : 300); }},
      {"bit_offset", [](Self a) { return a.number(0, a.random_.one_in(2) ? 20'000 : 300); }},
      {"seconds", [](Self a) { return a.number(0, 8); }},
      {"millis", [](Self a) { return a.number(0, 500); }},
      {"unix_seconds", [](Self a) { return a.number(a.now_.value() / 1000, 8); }},
      {"unix_millis", [](Self a) { return a.number(a.now_.value() - 10, 500); }},
      {"cursor", [](Self a) { return a.number(0, a.random_.one_in(2) ? 1 : 1ULL << 48); }},
      {"score", [](Self a) { return a.score(); }},
      {"bound", [](Self a) { return a.random_.one_in(3) ? "(" + a.score() : a.score(); }},
      {"lex",
       [](Self a) {
         const Bytes sign(a.random_.pick({"[", "[", "(", "(", "-", "+"}));
         return sign == "-" || sign == "+" ? sign : sign + a.member();
       }},
      {"degrees", [](Self a) { return fmt::format("1.{}", a.random_.below(1000)); }},
      {"bit_type", [](Self a) { return Bytes(a.random_.pick({"u1", "i5", "u8", "u63", "i64"})); }},
      {"glob", [](Self a) { return Bytes(a.random_.pick({"*", "*1*", "[a-s]*", "?", "none"})); }},
      {"lookup",
       [](Self a) { return Bytes(a.random_.pick({"#", "{s}string*", "hash*->2", "none"})); }},
      {"dumped", [](Self a) { return a.dump_; }},
      {"crafted_zset", [](Self a) { return a.crafted_zset(); }},
      {"script", [](Self a) { return a.random_.one_in(20) ? a.library() : a.script(); }},
      {"library", [](Self a) { return a.random_.one_in(4) ? a.script() : a.library(); }},
      {"sha", [](Self a) { return sha1_hex(a.script()); }},
  };
  const auto found = kKinds.find(kind);
  CHECK(found != kKinds.end(), "a template uses the unknown name '{}'", kind);
  return found->second(*this);
}

// Sometimes the key of another type. Strings share a slot, so that its hash table is resized.
Bytes Arguments::key(ByteView type) {
  if (type.empty() || random_.one_in(50)) {
    type =
        random_.pick({"string", "string", "hash", "set", "list", "zset", "geo", "hll", "stream"});
  }
  return type == "string" ? fmt::format("{{s}}string{}", random_.below(12))
                          : fmt::format("{}{}", type, random_.below(3));
}

Bytes Arguments::member() {
  const auto id = random_.below(members_);
  const auto padding = id % 37 == 19 ? 300 : id % 2 * (id % 23);
  return id == 17 ? Bytes() : std::to_string(id) + Bytes(padding, id % 5 == 0 ? '\0' : 'm');
}

Bytes Arguments::value() {
  if (random_.one_in(3)) {
    return number(-5, 20);
  }
  const auto size = random_.below(random_.one_in(10) ? 300 : 60);
  return Bytes(size, static_cast<char>(random_.below(256)));
}

Bytes Arguments::extreme() {
  return Bytes(random_.pick({"9223372036854775807", "-9223372036854775808", "-9223372036854775807",
                             "9223372036854775808", "4611686018427387904", "-4611686018427387904",
                             "18446744073709551615", "2147483647", "-2147483648", "4294967295",
                             "4294967296", "-1000001", "0", "-1", "nan", "inf", "1e308", ""}));
}

Bytes Arguments::number(std::int64_t low, std::uint64_t range) {
  return random_.one_in(10) ? extreme()
                            : std::to_string(low + static_cast<std::int64_t>(random_.below(range)));
}

Bytes Arguments::score() {
  return random_.one_in(8)
             ? Bytes(random_.pick({"inf", "-inf", "-0", "0.1", "-2.5", "1e308", "1e-300"}))
             : std::to_string(random_.below(20));
}

// A valid payload that DUMP never produces: members of equal score are not sorted.
Bytes Arguments::crafted_zset() {
  kv::Packed set(kv::Type::kZset);
  for (auto id = 1 + random_.below(members_); id > 0; --id) {
    set.append(kv::Element{std::to_string(id), {}, 0});
  }
  auto payload = static_cast<char>(kv::Type::kZset) + set.bytes() + "kv1";
  put_fixed(payload, checksum(payload));
  return payload;
}

Bytes Arguments::script() {
  if (random_.one_in(20)) {
    return Bytes(kCallLibrary);
  }
  Bytes text(kRunCommands);
  if (random_.one_in(1500)) {  // rare, because these run until a limit ends them
    return text.append(random_.pick(
        {"run(redis.pcall, ARGV) local function f() while true do end end xpcall(f, f)",
         "run(redis.pcall, ARGV) for i = 1, 470 do redis.call('KEYS', 'none') end"}));
  }
  return text.append(random_.pick(
      {"return run(redis.call, ARGV)", "return run(redis.pcall, ARGV)",
       "redis.setresp(3) return run(redis.pcall, ARGV)", "run(redis.pcall, ARGV) error('undo')",
       "run(redis.pcall, ARGV) return unpack(ARGV, 0, 2147483647)",
       "return {run(redis.pcall, ARGV), redis.call('TIME'), math.random(99), tostring({})}",
       "return redis.call('SET', 'result', redis.sha1hex(cmsgpack.pack(run(redis.pcall, ARGV))))",
       // Which keys these two need depends on the data.
       "return redis.call('KV.GET', 'hash' .. #cmsgpack.pack(run(redis.pcall, ARGV)) % 3)",
       "return redis.call('MGET', '{s}string' .. redis.call('DBSIZE') % 12)"}));
}

Bytes Arguments::library() {
  const auto name = random_.pick({"ONE", "TWO"});
  return fmt::format(
      "#!lua name={}{}{}", name, kRunCommands,
      random_.one_in(3)
          ? "local n = 0 redis.register_function('OTHER', function() n = n + 1 return n end)"
          : "local function f(_, args) return run(redis.pcall, args) end "
            "redis.register_function('RUN', f) "
            "redis.register_function{function_name = 'PEEK', callback = f, flags = {'no-writes'}}");
}

}  // namespace kvorum::twin
