// What tests/e2e/redis_api/redis_test.py, which compares scripts with those of Redis, cannot see:
// the bounds, and that a run depends on nothing else.
#include "script/legacy/script.h"

#include <gmock/gmock.h>

#include <map>

#include "base/sha1.h"

namespace kvorum::script::v5 {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

class TextReply final : public ReplyWriter {
 public:
  void status(ByteView value) override { text += fmt::format("+{} ", value); }
  void integer(std::int64_t value) override { text += fmt::format(":{} ", value); }
  void bulk(ByteView value) override { text += fmt::format("{} ", value); }
  void nil() override { text += "nil "; }
  void put_error(const Error& error) override { text += fmt::format("-{} ", to_string(error)); }
  void array(std::size_t count) override { text += fmt::format("*{} ", count); }
  void map(std::size_t count) override { text += fmt::format("%{} ", count); }

  Bytes text;
};

class Store final : public Host {
 public:
  std::optional<std::int64_t> call(std::span<const ByteView> args, ReplyWriter& reply) override {
    if (args[0] == "cold") {
      return std::nullopt;
    }
    if (args[0] == "set") {
      values[Bytes(args[1])] = args[2];
      reply.status("OK");
    } else if (args[0] == "get") {
      const auto found = values.find(args[1]);
      found == values.end() ? reply.nil() : reply.bulk(found->second);
    } else {
      reply.error({ErrorCode::kGeneric, "unknown"});
    }
    return 10;
  }
  void forbid_writes() override { read_only = true; }

  std::map<Bytes, Bytes, std::less<>> values;
  bool read_only = false;
};

class ScriptsV5 : public ::testing::Test {
 protected:
  Bytes run(ByteView text, std::vector<ByteView> keys = {}, std::vector<ByteView> args = {}) {
    TextReply reply;
    outcome_ = v5::run({sha1_hex(text), text, {}, keys, args, 7}, store_, reply);
    return outcome_.end == End::kAnswered ? reply.text : outcome_.error;
  }

  Store store_;
  Outcome outcome_;
};

TEST_F(ScriptsV5, TalkToTheirHost) {
  EXPECT_EQ(run("return redis.call('set', KEYS[1], ARGV[1])", {"k"}, {"v"}), "+OK ");
  EXPECT_EQ(run("return {redis.call('get', KEYS[1]), redis.call('get', 'x'), 1}", {"k"}),
            "*3 v nil :1 ");
  EXPECT_THAT(run("return redis.call('nope')"), StartsWith("ERR unknown script: "));
  EXPECT_EQ(run("return redis.pcall('nope').err"), "ERR unknown ");
}

TEST_F(ScriptsV5, EndWhenTheyTakeTooMuch) {
  for (const ByteView text : {
           "while true do end",
           "while true do pcall(function() while true do end end) end",
           "local f; f = function() return pcall(f) end; while true do f() end",
           "while true do coroutine.wrap(function() while true do end end)() end",
           "local t = {}; for i = 1, 1e9 do t[i] = i end",
           "local s = 'x'; while true do s = s .. s end",
           "while true do pcall(string.rep, 'x', 1e9) end",
           "string.rep('ab', 2^40)",
           "return string.rep('a', 30):match(string.rep('a?', 30) .. string.rep('a', 31))",
           "return ('a'):rep(1e5):find(('.-'):rep(50) .. 'b')",
           "local t = {}; for i = 1, 1e5 do t[i] = 1 end; while true do table.insert(t, 1, 1) end",
           "local a, b = ('x'):rep(5e6) .. 'a', ('x'):rep(5e6) .. 'b'; while a < b do end",
           "local t = {1}; for i = 1, 60 do t = {t, t} end; return t",
           "local t = {1}; for i = 1, 60 do t = {t, t} end; return cjson.encode(t)",
           "local s = ('x'):rep(1e7); local t = {}; for i = 1, 1000 do t[i] = s end; return t",
       }) {
    run(text);
    EXPECT_EQ(outcome_.end, End::kOverdrawn) << text;
    EXPECT_THAT(outcome_.error, HasSubstr("nothing of it was done")) << text;
  }
  EXPECT_EQ(run("return 1"), ":1 ");
}

TEST_F(ScriptsV5, EndWhereTheirHostWantsIt) {
  run("while true do pcall(redis.call, 'cold') end");
  EXPECT_EQ(outcome_.end, End::kInterrupted);
  run("return redis.pcall('cold')");
  EXPECT_EQ(outcome_.end, End::kInterrupted);
}

TEST_F(ScriptsV5, FindNothingOfTheirMachine) {
  for (const ByteView name : {"os", "io", "debug", "package", "require", "print", "load", "dofile",
                              "collectgarbage", "newproxy", "getfenv"}) {
    EXPECT_THAT(run(fmt::format("return {}", name)), HasSubstr("nonexistent global")) << name;
  }
  EXPECT_EQ(run("return string.dump"), "nil ");
  EXPECT_THAT(run("\033Lua"), HasSubstr("no text"));
  EXPECT_EQ(run("return loadstring('\\027Lua')"), "nil ");
}

// Each run begins with the same state, and the next one finds nothing of it.
TEST_F(ScriptsV5, AreTheSameEachTime) {
  const auto* const text =
      "local t, names = {}, {} "
      "for i = 1, 20 do t[{}] = i; t[function() end] = -i end "
      "for k, v in pairs(t) do names[#names + 1] = v .. tostring(k) end "
      "return table.concat(names) .. math.random()";
  const auto first = run(text);
  EXPECT_THAT(first, HasSubstr("table: 0x"));
  run("string.x = 1; math.floor = nil; rawset(_G, 'y', 1)");
  run("local t = {} for i = 1, 1e5 do t[i] = {} end");
  EXPECT_EQ(run(text), first);
  EXPECT_EQ(run("return {string.x, rawget(_G, 'y')}"), "*0 ");
}

TEST_F(ScriptsV5, SayThatTheyDoNotWrite) {
  EXPECT_EQ(run("#!lua flags=no-writes\nreturn 1"), ":1 ");
  EXPECT_TRUE(store_.read_only);
  EXPECT_THAT(run("#!lua flags=nope\nreturn 1"), HasSubstr("Unexpected flag"));
  EXPECT_THAT(check("a", "return ("), StartsWith("ERR Error compiling script"));
  EXPECT_EQ(check("b", "return 1"), "");
}

TEST_F(ScriptsV5, CanBeFunctionsOfALibrary) {
  const ByteView text =
      "#!lua name=lib\n"
      "local calls = 0\n"
      "redis.register_function('sum', function(keys, args) return #keys + args[1] end)\n"
      "redis.register_function{function_name='count', flags={'no-writes'}, callback=function() "
      "calls = calls + 1 return calls end}";
  const auto library = read_library("lib", text);
  ASSERT_TRUE(library);
  EXPECT_EQ(library->name, "lib");
  ASSERT_EQ(library->functions.size(), 2U);
  EXPECT_EQ(library->functions[1].name, "count");
  EXPECT_TRUE(library->functions[1].has("no-writes"));
  for (int i = 0; i < 2; ++i) {  // each run finds the library as it was loaded
    TextReply reply;
    const std::vector<ByteView> keys{"k"};
    const std::vector<ByteView> args{"41"};
    v5::run({"lib", text, "sum", keys, args, 7}, store_, reply);
    v5::run({"lib", text, "count", {}, {}, 7}, store_, reply);
    EXPECT_EQ(reply.text, ":42 :1 ");
  }
  EXPECT_EQ(read_library("x", "return 1").error().detail, "ERR Missing library metadata");
  EXPECT_THAT(read_library("y", "#!lua name=x\nredis.call('get', 'a')").error().detail,
              HasSubstr("while it is loaded"));
}

}  // namespace
}  // namespace kvorum::script::v5
