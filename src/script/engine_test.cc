#include <gmock/gmock.h>

#include <array>
#include <set>

#include "base/fiber.h"
#include "base/sha1.h"
#include "base/work.h"
#include "script/legacy/script.h"
#include "script/script.h"
#include "script/state.h"

namespace kvorum::script::engine_test {
namespace {

using ::testing::HasSubstr;

constexpr std::size_t kLimit = std::size_t{2} << 20;

struct Printer final : ReplyWriter {
  void status(ByteView value) override { bulk("+" + Bytes(value)); }
  void integer(std::int64_t value) override { bulk(std::to_string(value)); }
  void bulk(ByteView value) override { text.append(text.empty() ? "" : " ").append(value); }
  void nil() override { bulk("nil"); }
  void put_error(const Error& error) override { bulk("-" + to_string(error)); }
  void array(std::size_t) override {}
  void map(std::size_t) override {}

  Bytes text;
};

// Every command returns its last argument.
struct Echo final : Host {
  bool call(std::span<const ByteView> args, ReplyWriter& reply) override {
    ++calls;
    if (args[0] == "stop") {
      return false;
    }
    args[0] == "nil" ? reply.nil() : reply.bulk(args.back());
    return true;
  }
  Result<bool> may_run(std::span<const ByteView> args) override {
    return args[0] == "nope" ? fail(ErrorCode::kGeneric, "unknown")
                             : Result<bool>(args[0] == "get");
  }
  void log(int level, ByteView message) override { logged += fmt::format("{}:{}", level, message); }
  void forbid_writes() override { read_only = true; }
  bool must_stop() override { return std::exchange(killed, false); }

  Bytes eval(ByteView text, ByteView function = {}, std::size_t limit = kLimit) {
    Printer reply;
    const ByteView keys[] = {"key"};
    const auto outcome = run({sha1_hex(text), text, function, keys, {}, 7}, limit, *this, reply);
    return outcome.end == End::kReplied  ? reply.text
           : outcome.end == End::kFailed ? outcome.error
                                         : "stopped";
  }

  int calls = 0;
  bool killed = false;
  bool read_only = false;
  Bytes logged;
};

Bytes eval(ByteView text, ByteView function = {}) { return Echo().eval(text, function); }

Bytes eval_v5(ByteView text) {
  struct OldEcho final : v5::Host {
    std::optional<std::int64_t> call(std::span<const ByteView> args, ReplyWriter& reply) override {
      work::charge(2 * Fiber::kSliceNs);
      reply.bulk(args.back());
      return 1;
    }
    void forbid_writes() override {}
  } host;
  Printer reply;
  const ByteView keys[] = {"key"};
  const auto outcome = v5::run({sha1_hex(text), text, {}, keys, {}, 7}, host, reply);
  return outcome.end == v5::End::kAnswered ? reply.text : outcome.error;
}

std::int64_t charge_of(ByteView text, ByteView function = {}) {
  const auto before = work::credit_ns;
  eval(text, function);
  return before - work::credit_ns;
}

TEST(Engine, RepliesAndFailsLikeVersion5) {
  for (const auto* text :
       {"return {KEYS[1], #ARGV, 1.9, true, false, {ok = 'a'}, {err = 'b'}}",
        "return (",
        "\033Lua",
        "x = 1",
        "return x",
        "error('a')",
        "error({})",
        "error()",
        "#!lua flags=x\n",
        "return {redis.call(12), redis.call(0.5), redis.call(-3)}",
        "redis.call({})",
        "return math.random(1e6)",
        "return {pcall(table.sort, {1, 'a'})}",
        "table.concat({{}})",
        "table.insert(1)",
        "coroutine.wrap(1)",
        "coroutine.yield()",
        "local t = {} t[1] = t return t",
        "redis.log(9, '')",
        "local function f() return 1 + f() end f()",
        "cjson.decode('')",
        "cjson.encode({[20] = 1})",
        "return cjson.encode(cmsgpack.unpack(cmsgpack.pack({a = 1.5, b = {'/'}})))",
        "function string.twice(s) return s .. s end return ('a'):twice()"}) {
    EXPECT_EQ(eval(text), eval_v5(text)) << text;
  }
}

TEST(Engine, ChangesToKeysAndArgvEndWithTheRun) {
  constexpr ByteView kInspect =
      "local n = 0 for _, t in ipairs({KEYS, ARGV}) do "
      "if getmetatable(t) then n = n + 100 end for _ in pairs(t) do n = n + 1 end end "
      "return {KEYS[1], n}";
  for (const auto* change : {"KEYS[1] = ARGV", "KEYS[1] = nil", "KEYS[2] = 1", "KEYS.a = 1",
                             "ARGV[1] = 1", "ARGV.a = 1", "ARGV[0] = 1", "table.insert(ARGV, 1)",
                             "setmetatable(KEYS, {})", "setmetatable(ARGV, {})"}) {
    EXPECT_EQ(eval(change), "nil") << change;
    EXPECT_EQ(eval(kInspect), "key 1") << change;
  }
}

TEST(Engine, EveryKindOfWriteToALibraryTableEndsWithTheRun) {
  constexpr ByteView kInspect = "return {math[1] or 0, math[7] or 0, math.a or 0, math.pi > 3}";
  for (const auto* change :
       {"math.a = 1", "math.pi = 1", "math[1] = 1", "rawset(math, 'pi', 1)", "rawset(math, 1, 1)",
        "table.insert(math, 1)", "table.insert(math, 7, 1)",
        "setmetatable(math, {__index = function() return 1 end})"}) {
    EXPECT_EQ(eval("math.pi = math.pi"), "nil");  // written, but unchanged
    EXPECT_EQ(eval(change), "nil") << change;
    EXPECT_EQ(eval(kInspect), "0 0 0 1") << change;
  }
}

TEST(Engine, HasTheApiThatVersion5MustStillLack) {
  const std::pair<const char*, const char*> cases[] = {
      {"return #cjson.decode('[NaN, Infinity, +1]')", "3"},
      {"cjson.encode_sparse_array(true) return cjson.encode({[20] = 1})", R"({"20":1})"},
      {"cjson.encode_invalid_numbers('null') return cjson.encode({1/0})", "[null]"},
      {"cjson.decode_invalid_numbers(false) return (pcall(cjson.decode, '0x1'))", "nil"},
      {"cjson.decode_max_depth(1) return (pcall(cjson.decode, '[[]]'))", "nil"},
      {"local j = cjson.new() j.encode_number_precision(2) return {j.encode(1.234), "
       "cjson.encode(1.234)}",
       "1.2 1.234"},
      {"return {redis.acl_check_cmd('get', 1), redis.acl_check_cmd('set')}", "1 nil"},
      {"return {pcall(redis.acl_check_cmd, 'nope')}", "nil ERR unknown"},
      {"return load(('return 42'):gmatch('.'))()", "42"},
      {"return {loadstring(string.dump(function() end)) == nil}", "1"},
      {"local s = ('x'):rep(5e5) local a = gcinfo() s = nil collectgarbage() return a - "
       "collectgarbage('count') > 400",
       "1"},
      {"return bit.tohex(255, -2^31)", "000000FF"},
      {"return redis.call(3.3)", "3.3"},
      {"return {double = 0.1}", "0.1"},
      {"return redis.sha1hex(false) == redis.sha1hex('')", "1"},
      {"redis.setresp(3) return {false, true}", "0 1"},
      {R"(return redis.error_reply('MY a\nb\r\n'))", "-MY a b"},
      {"#!lua\tflags=no-writes\r\nreturn 1\r\n", "1"},
      {"return {server == redis, server.call('a'), server.SERVER_NAME}", "1 a kvorum"},
      {"local start = os.clock() repeat until os.clock() - start > 0.001 return start < 0.001",
       "1"},
      {"return {{double = 0/0}, {double = -(0/0)}}", "nan nan"},
      {"return select(2, pcall(setmetatable, _G, {}))", "Attempt to modify a readonly table"},
      {"return select(2, pcall(function() getmetatable(_G).__index = {} end))",
       "user_script:1: Attempt to modify a readonly table"},
      {"return select(2, pcall(redis.register_function))",
       "attempt to call field 'register_function' (a nil value)"},
      {"#!LUA\n", "ERR Unexpected engine in script shebang: #!LUA"},
      {"#!lua a=b\n", "ERR Unknown lua shebang option: a=b"},
  };
  for (const auto& [text, expected] : cases) {
    EXPECT_EQ(eval(text), expected) << text;
    EXPECT_NE(eval_v5(text), expected) << text;
  }
  Echo host;
  host.eval("#!lua flags=no-writes\nredis.log(redis.LOG_WARNING, 'a', {}, 1)");
  EXPECT_EQ(host.logged, "3:a 1");
  EXPECT_TRUE(host.read_only);
}

TEST(Engine, PassesNumbersToCommandsWithTheFewestDigits) {
  for (const Bytes number :
       {"0", "-7", "0.1", "-0.25", "1700000000.123", "0.00001", "0.000001", "1e-7", "1.25e-5",
        "0.0012345678", "1234.5678901", "1.23456789012e+4", "100000000000000000", "1e+19",
        "12345678901234500000", "1e+300", "5e-324"}) {
    EXPECT_EQ(eval("return redis.call(" + number + ")"), number);
  }
  EXPECT_EQ(eval("return {redis.call(1/0), redis.call(-1/0)}"), "inf -inf");
}

TEST(Engine, GarbageDoesNotCountTowardsTheLimit) {
  EXPECT_EQ(eval("local s = '' for i = 1, 2600 do s = s .. '0123456789' end return #s"), "26000");
  EXPECT_EQ(
      eval("local t = {} for i = 1, 2000 do t[i % 180 + 1] = ('x'):rep(1e4) .. i end return #t"),
      "180");
  EXPECT_EQ(eval("for i = 1, 1e5 do local t = {i} end return 1"), "1");
}

// Each tries to catch the end of f, and to run a command afterwards.
constexpr const char* kCatchers[] = {"pcall(f)",
                                     "xpcall(f, after)",
                                     "xpcall(error, f)",
                                     "coroutine.resume(coroutine.create(f))",
                                     "xpcall(coroutine.wrap(f), after)",
                                     "xpcall(coroutine.wrap(f), f)",
                                     "load(f)"};

Bytes caught(ByteView body, ByteView catcher) {
  return fmt::format(
      "local function f() {} end local function after() redis.call('x') end {} after()", body,
      catcher);
}

TEST(Engine, LimitsLiveMemoryBuffersAndReplies) {
  for (const auto* text :
       {"local t = {} for i = 1, 1e9 do t[i] = i end", "local t while true do t = {t} end",
        "while true do s = s .. s end", "s:rep(2^60)", "s:gsub('.+', ('%0'):rep(1e4))",
        "local function f() ('ab'):gsub('.', function(c) return c == 'a' and s or f() end) end f()",
        "cjson.encode(tree)", "cmsgpack.pack(many)", "table.concat(many)", "return tree",
        "return many", "for i = 1, #many do many[i] = {ok = s} end return many",
        "redis.call(unpack(many))", "struct.pack(('s'):rep(1000), unpack(many))",
        "load(function() return s end)", "loadstring(('f=function()end '):rep(4e4))",
        ("local t = {} for i = 1, 1e9 do "
         "t[i] = coroutine.wrap(function(...) coroutine.yield() end) t[i](unpack(many)) end")}) {
    EXPECT_THAT(
        eval(Bytes("local s, many, tree = ('x'):rep(1e5), {}, {'0123456789012345678901234'} "
                   "for i = 1, 1000 do many[i] = s end for i = 1, 60 do tree = {tree, tree} end ") +
             text),
        HasSubstr("more than 2097152 bytes"))
        << text;
  }
}

TEST(Engine, NothingCatchesAStopOrTheMemoryLimit) {
  for (const auto* catcher : kCatchers) {
    Echo host;
    EXPECT_THAT(host.eval(caught("local s = 'x' while true do s = s..s..s..s..s end", catcher)),
                HasSubstr("more than"))
        << catcher;
    EXPECT_EQ(host.calls, 0) << catcher;
    EXPECT_EQ(host.eval(caught("redis.pcall('stop')", catcher)), "stopped") << catcher;
    EXPECT_EQ(host.calls, 1) << catcher;
  }
}

TEST(Engine, LongWorkYieldsAndCanBeStopped) {
  std::vector<Bytes> texts{
      "s:find(('.-'):rep(50) .. 'b')",
      "table.insert({}, -2^31, 1)",
      "table.sort(t)",
      "table.concat(t)",
      "s:rep(100)",
      "cjson.encode(tree)",
      "cjson.encode(s)",
      "return tree",
      "cmsgpack.pack(t)",
      "loadstring(code)",
      "cjson.decode(json)",
      "s:gsub('a', 'b')",
      "local function f(n) for i = 1, n > 0 and 2 or 0 do coroutine.wrap(f)(n - 1) end end f(60)"};
  for (const auto* catcher : kCatchers) {
    texts.push_back(caught("while true do end", catcher));
  }
  for (const auto& text : texts) {
    Echo host;
    Bytes result;
    Fiber fiber;
    const auto script =
        "local s, t, tree = ('a'):rep(1e5), {}, {} for i = 1, 1e4 do t[i] = -i end "
        "for i = 1, 60 do tree = {tree, tree} end "
        "local code, json = ('x=1 '):rep(1e4), '\"' .. s .. '\"' redis.call('ready') " +
        text;
    fiber.start([&] { result = host.eval(script, {}, 16 * kLimit); }, 20'000);
    for (int slices = 0; fiber.is_active(); fiber.resume()) {
      host.killed = host.killed || (host.calls > 0 && ++slices == 5);
    }
    EXPECT_EQ(result, "stopped") << text;
    EXPECT_EQ(host.calls, 1) << text;
  }
}

TEST(Engine, ChargesForTheEmptySlotsThatNextSkips) {
  const Bytes emptied =
      "local t = {} for i = 1, 1e4 do t[i] = 1 end for i = 1, 9999 do t[i] = nil end ";
  EXPECT_GT(charge_of(emptied + "for i = 1, 100 do next(t) end") - charge_of(emptied), 900'000);
}

TEST(Engine, StringsStayInternedWhileALongTableGrowsAndShrinks) {
  Echo host;
  Bytes result;
  Fiber fiber;
  const auto* const script =
      "local kept, all, long = {}, {}, ('x'):rep(40) "
      "for i = 1, 2e5 do all[i] = (i % 2 == 0 and 'a' or long) .. i "
      "  if i % 101 == 0 then kept[all[i]] = true end end "
      "all = nil for i = 1, 4 do collectgarbage() end local found = 0 "
      "for i = 1, 2e5 do if kept[(i % 2 == 0 and 'a' or long) .. i] then found = found + 1 end end "
      "return found";
  fiber.start([&] { result = host.eval(script, {}, 64 * kLimit); }, 20'000);
  while (fiber.is_active()) {
    fiber.resume();
  }
  EXPECT_EQ(result, "1980");
}

TEST(Engine, SuspendedRunsAreIndependentAndVersion5NeverYields) {
  std::array<Fiber, 6> fibers;
  std::array<Bytes, 6> results;
  for (std::size_t i = 0; i < fibers.size(); ++i) {
    ASSERT_FALSE(fibers[i].start([&, i] {
      results[i] = eval(fmt::format(
          "KEYS[1] = {} pcall(function() for i = 1, 1e6 do end error() end) return KEYS[1]", i));
    }));
  }
  EXPECT_TRUE(Fiber().start([] { EXPECT_EQ(eval_v5("return redis.call('a')"), "a"); }));
  for (std::size_t i = 0; i < fibers.size(); ++i) {
    while (!fibers[i].resume()) {
    }
    EXPECT_EQ(results[i], std::to_string(i));
  }
}

TEST(Engine, NothingLeaksIntoTheNextRun) {
  const auto* const probe =
      "return {type(string.x), type(math[1]), type(rawget(_G, 'x')), math.floor(1.5), ('a'):len(), "
      "KEYS[1], cjson.encode(1.25), math.random(1e6), type(redis.call('nil'))}";
  const auto clean = eval(probe);
  for (const auto* text :
       {"string.x = 1", "table.insert(math, 1)", "rawset(_G, 'x', 1)",
        "rawset(getmetatable(_G), 'x', 1)", "server.call = type", "math.floor = math.ceil",
        "getmetatable('').__index = {}", "setmetatable(string, {__index = {x = 1}})", "KEYS[1] = 2",
        "cjson.encode_number_precision(1)", "math.randomseed(1)", "redis.setresp(3)"}) {
    EXPECT_EQ(eval(text), "nil") << text;
    EXPECT_EQ(eval(probe), clean) << text;
  }
}

constexpr const char* kCounter =
    "#!LUA name=lib\nlocal n = 0 "
    "redis.register_function('count', function(keys) n = n + 1 return {n, keys[1]} end) "
    "redis.register_function{function_name = 'peek', flags = {'no-writes'}, "
    "callback = function() return KEYS end}";

TEST(Engine, ChargesDoNotDependOnEarlierRuns) {
  const auto* const text =
      "local t = {} for i = 1, 500 do t[i] = {redis.call(i)} end return cjson.encode(t)";
  const auto first = charge_of(text);
  const auto first_call = charge_of(kCounter, "count");
  for (int i = 0; i < 30; ++i) {
    eval(i % 10 == 0 ? "string.x = 1" : fmt::format("return ('x'):rep({})", 20'000 * i));
    EXPECT_EQ(charge_of(text), first);
    EXPECT_EQ(charge_of(kCounter, "count"), first_call);
  }
}

TEST(Engine, CachesCompiledScriptsUpToALimit) {
  EXPECT_EQ(check("id", "return 1"), "");
  eval("for i = 1, 1e4 do local t = {redis.call(i)} end error('x')");
  EXPECT_EQ(check("id", "("), "");
  for (int i = 0; i < 2048; ++i) {
    check(std::to_string(i), "return 1");
  }
  EXPECT_THAT(check("id", "("), HasSubstr("Error compiling script"));
}

TEST(Engine, EachCallFindsItsLibraryAsLoaded) {
  const auto library = read_library(sha1_hex(kCounter), kCounter);
  ASSERT_TRUE(library);
  EXPECT_EQ(library->name, "lib");
  EXPECT_TRUE(library->functions.at(1).has("no-writes"));
  EXPECT_EQ(eval(kCounter, "count"), "1 key");
  EXPECT_EQ(eval(kCounter, "count"), "1 key");
  EXPECT_THAT(eval(kCounter, "absent"), HasSubstr("attempt to call a nil value"));
  eval("return 1");
  EXPECT_THAT(eval(kCounter, "peek"), HasSubstr("nonexistent global variable 'KEYS'"));
}

TEST(Engine, AFunctionSeesNoChangeToEarlierArguments) {
  for (const Bytes change :
       {"k[1] = 1", "k[2] = 1", "k.x = 1", "a[1] = 1", "setmetatable(k, {__index = type})"}) {
    const auto library =
        "#!lua name=l\nredis.register_function('f', function(k, a) "
        "local seen = {k[1], #k, #a, k.x} " +
        change + " return seen end)";
    EXPECT_EQ(eval(library, "f"), "key 1 0");
    EXPECT_EQ(eval(library, "f"), "key 1 0") << change;
  }
}

TEST(Engine, RefusesBadLibrariesButRunsThoseThatVersion5Stored) {
  const Bytes bad_flags =
      "redis.register_function{function_name = 'f', flags = 'no-writes', callback = function() "
      "return 1 end}";
  const std::pair<Bytes, const char*> cases[] = {{bad_flags, "must be a table"},
                                                 {"", "No functions registered"},
                                                 {"table.concat({})", "No functions registered ("},
                                                 {"table.concat({})", "global variable 'table'"},
                                                 {"redis.sha1hex('')", "global variable 'sha1hex'"},
                                                 {"redis.call('x')", "global variable 'call'"},
                                                 {"while true do end", "FUNCTION LOAD timeout"},
                                                 {"string.rep('x', 1e9)", "too long"}};
  for (const auto& [body, error] : cases) {
    const auto library = read_library(sha1_hex(body), "#!lua name=l\n" + body);
    ASSERT_FALSE(library) << body;
    EXPECT_THAT(library.error().detail, HasSubstr(error));
  }
  EXPECT_TRUE(v5::read_library("old", "#!lua name=l\n" + bad_flags));
  EXPECT_EQ(eval("#!lua name=l\n" + bad_flags, "f"), "1");
}

TEST(Engine, NamesTheWrongArgumentOfARegistration) {
  const std::pair<Bytes, const char*> cases[] = {
      {"('f')", "with a single argument"},
      {"({}, type)", "first argument"},
      {"('a b', type)", "Library names can only contain"},
      {"('f', 1)", "second argument"},
      {"{callback = type}", "must get a function name"},
      {"{function_name = {}, callback = type}", "function_name argument"},
      {"{function_name = 'f'}", "must get a callback"}};
  for (const auto& [arguments, error] : cases) {
    const auto text = "#!lua name=l\nredis.register_function" + arguments;
    const auto library = read_library(sha1_hex(text), text);
    const auto released = v5::read_library(sha1_hex(text), text);
    ASSERT_FALSE(library || released) << arguments;
    EXPECT_THAT(library.error().detail, HasSubstr(error));
    EXPECT_THAT(released.error().detail, testing::Not(HasSubstr(error)));
  }
}

TEST(Engine, ReadsLibraryHeadersAndFlagsInAnyCaseAndKeepsReleasedNames) {
  const auto read = [](const Bytes& header) {
    const auto text = header +
                      "\nredis.register_function{function_name = 1, callback = type, flags = "
                      "{'NO-WRITES'}}";
    return read_library(sha1_hex(text), text).value();
  };
  EXPECT_EQ(read("#!lua\tNAME=l \r").name, "l");
  EXPECT_EQ(read("#!lua name=l\r").name, "l\r");
  EXPECT_TRUE(read("#!lua name=l").functions.at(0).has("no-writes"));
}

TEST(Engine, EveryByteOfALongStringChangesItsHash) {
  const State state;
  auto* const lua = state.main_thread();
  std::set<std::uint32_t> hashes;
  for (std::size_t i = 0; i < 250; ++i) {
    const auto text = Bytes(250, 'x').replace(i, 1, "y");
    push(lua, text);
    push(lua, text);
    EXPECT_EQ(lua_rawequal(lua, 1, 2), 1);
    hashes.insert(static_cast<internals::String*>(internals::thread(lua).base->payload)->hash);
    lua_settop(lua, 0);
  }
  EXPECT_EQ(hashes.size(), 250U);
}

}  // namespace
}  // namespace kvorum::script::engine_test
