// Scripts that crashed or hung a node, and what must not change for scripts in old logs.
#include <gmock/gmock.h>

#include "base/sha1.h"
#include "script/legacy/script.h"

namespace kvorum::script::v5::safety_test {
namespace {

using ::testing::HasSubstr;

// Keeps the start of the last redis.call().
struct Recorder final : Host {
  std::optional<std::int64_t> call(std::span<const ByteView> args, ReplyWriter& reply) override {
    last = args[0].substr(0, 16);
    reply.nil();
    return 1;
  }
  void forbid_writes() override {}

  Bytes last;
};

Bytes result_of(ByteView text) {
  Recorder host;
  NoReply reply;
  const auto outcome = run({sha1_hex(text), text, {}, {}, {}}, host, reply);
  return outcome.end == End::kAnswered ? host.last : outcome.error;
}

TEST(ScriptSafety, TheCacheDoesNotConfuseScriptsAndLibraries) {
  const Bytes script = "return 1";
  EXPECT_EQ(check(sha1_hex(script), script), "");
  const auto refused = read_library(sha1_hex(script), script);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().detail, "ERR Missing library metadata");

  const Bytes library = "#!lua name=l\nredis.register_function('f', function() end)";
  EXPECT_TRUE(read_library(sha1_hex(library), library));
  EXPECT_EQ(result_of(library), "ERR Unknown lua shebang option: name");
}

TEST(ScriptSafety, UnpackRefusesHugeRanges) {
  for (const auto* range : {"0, 2^31 - 1", "-2^31, 2^31 - 1", "-2^31", "-2, 2^31 - 1", "1, 8001"}) {
    EXPECT_THAT(result_of(fmt::format("unpack({{1}}, {})", range)),
                HasSubstr("too many results to unpack"))
        << range;
  }
  EXPECT_EQ(result_of("redis.call(select('#', unpack({}, 2^31 - 2, 2^31 - 1)))"), "2");
  EXPECT_EQ(result_of("redis.call(table.concat{unpack({1, 2, 3}, 2)})"), "23");
}

TEST(ScriptSafety, ErrorHandlersCannotOutliveTheStepLimit) {
  for (const auto* text :
       {"xpcall(f, f)", "xpcall(error, f)", "xpcall(coroutine.wrap(f), f)",
        "coroutine.wrap(function() xpcall(f, f) end)()", "getmetatable('').__tostring = f f()",
        "rawset(_G, 'tostring', f) f()"}) {
    const auto script = Bytes("local function f() while true do end end ") + text;
    EXPECT_THAT(result_of(script), HasSubstr("more than 4000000 steps")) << text;
    const auto library = "#!lua name=l\n" + script;
    const auto loaded = read_library(sha1_hex(library), library);
    ASSERT_FALSE(loaded);
    EXPECT_EQ(loaded.error().detail, "ERR the script is too long");
  }
}

TEST(ScriptSafety, OneCallCannotTakeMinutesOrGigabytes) {
  for (const auto* text :
       {"table.insert({}, -2^31, 1)", "table.insert({}, 2^31, 1)",
        "string.gsub(('x'):rep(1e5), '.+', ('%0'):rep(1e6))",
        "local s, t = ('x'):rep(1e7), {} for i = 1, 7000 do t[i] = s end redis.call(unpack(t))"}) {
    EXPECT_THAT(result_of(text), HasSubstr("nothing of it was done")) << text;
  }
}

TEST(ScriptSafety, WorkThatCostsNoStepsIsLimited) {
  // The host ignores its arguments, so this uses all but 100,000 units of work in no time.
  const Bytes prelude =
      "local s, t = (' '):rep(32000), {} for i = 1, 1000 do t[i] = i end "
      "local big, h = s:rep(100), {} for i = 1, 1000 do h[-i] = i end "
      "for i = 1, 19998 do redis.call(big) end ";
  EXPECT_EQ(result_of(prelude + "redis.call('done')"), "done");
  for (const auto* call :
       {"s:sub(2)", "s .. 'x'", "tonumber(s)", "s:byte(1, 7000)", "unpack(t)", "table.maxn(h)",
        "loadstring(s)", "struct.size(s)", "pcall(cjson.decode, s)", "('x'):match(s)"}) {
    EXPECT_THAT(result_of(fmt::format("{} for i = 1, 200 do local x = {} end redis.call('done')",
                                      prelude, call)),
                HasSubstr("nothing of it was done"))
        << call;
  }
}

TEST(ScriptSafety, TohexFailsAsInOldLogs) { EXPECT_EQ(result_of("bit.tohex(1, -2^31)"), "ERR "); }

// Addresses decide the order of pairs(). The expected value comes from version 0.2.0.
TEST(ScriptSafety, ObjectsKeepTheirAddresses) {
  EXPECT_THAT(result_of("error(tostring(unpack) .. ' ' .. tostring({}))"),
              HasSubstr("function: 0x2190 table: 0x8bc0"));
}

}  // namespace
}  // namespace kvorum::script::v5::safety_test
