// Scripts that crashed a node or produced a malformed reply, in both engines.
#include <gmock/gmock.h>

#include <new>

#include "base/fiber.h"
#include "base/sha1.h"
#include "script/legacy/script.h"
#include "script/state.h"
#include "script/test_reply.h"

namespace kvorum::script::crash_test {
namespace {

using ::testing::HasSubstr;

constexpr std::size_t kLimit = std::size_t{64} << 20;

// Misbehaves as the command's name says.
void serve(ByteView command, ReplyWriter& reply) {
  if (command == "throw") {
    throw std::bad_alloc();
  }
  for (int count = command == "twice" ? 2 : command == "never" ? 0 : 1; count > 0; --count) {
    reply.integer(1);
  }
}

Bytes describe(const CheckedReply& reply) {
  return reply.is_one_value() ? reply.text() : "malformed";
}

Bytes run_current(ByteView text) {
  struct Server final : Host {
    bool call(std::span<const ByteView> args, ReplyWriter& reply) override {
      serve(args[0], reply);
      return true;
    }
    Result<bool> may_run(std::span<const ByteView>) override { return true; }
    void log(int, ByteView) override {}
    void forbid_writes() override {}
    bool must_stop() override { return false; }
  } host;
  CheckedReply reply;
  const auto outcome = run({sha1_hex(text), text, {}, {}, {}}, kLimit, host, reply);
  return outcome.end == End::kReplied ? describe(reply) : outcome.error;
}

Bytes run_v5(ByteView text, ByteView argument = {}) {
  struct Server final : v5::Host {
    std::optional<std::int64_t> call(std::span<const ByteView> args, ReplyWriter& reply) override {
      serve(args[0], reply);
      return 1;
    }
    void forbid_writes() override {}
  } host;
  CheckedReply reply;
  const auto outcome = v5::run({sha1_hex(text), text, {}, {}, {&argument, 1}}, host, reply);
  return outcome.end == v5::End::kAnswered ? describe(reply) : outcome.error;
}

Bytes with_incomplete_verbatim(ByteView text) {
  return fmt::format("local v = {{verbatim_string = {{format = 'txt'}}}} {}", text);
}

TEST(ScriptCrash, AnIncompleteVerbatimStringIsAnArray) {
  for (const auto& [text, expected] : std::initializer_list<std::pair<ByteView, ByteView>>{
           {"return {v, 2, 3}", "*3 *0 :2 :3"},
           {"v[1] = 7 return v", "*1 :7"},
           {"return {map = {a = v}}", "%1 a *0"},
           {"return {map = {[v] = 1}}", "%1 *0 :1"},
           {"return {set = {[v] = true}}", "~1 *0"},
           {"return {map = {a = {v, v}}}", "%1 a *2 *0 *0"}}) {
    EXPECT_EQ(run_current(with_incomplete_verbatim(text)), expected) << text;
  }
}

TEST(ScriptCrash, Version5RepliesWhereAnIncompleteVerbatimStringCrashedIt) {
  EXPECT_EQ(run_v5(with_incomplete_verbatim("return {map = {a = v}}")), "%1 a *0");
  EXPECT_EQ(run_v5(with_incomplete_verbatim("return {map = {v, v}}")), "%2 :1 *0 :2 *0");
  EXPECT_EQ(run_v5(with_incomplete_verbatim("return {map = {[v] = 1}}")), "%1 *0 *0");
  // The traversal continues in the key, and ends there.
  EXPECT_EQ(run_v5(with_incomplete_verbatim(
                "local k, l = {[v] = 1}, {[v] = 1} return {map = {[k] = v, [l] = v}}")),
            "%2 *0 *0 nil nil");
}

// The expected values come from the released engine.
TEST(ScriptCrash, Version5KeepsItsOtherResultsForAnIncompleteVerbatimString) {
  EXPECT_EQ(run_v5(with_incomplete_verbatim("return {v, 2, 3}")), "*3 *0 nil nil");
  EXPECT_EQ(run_v5("return {1, verbatim_string = {7, 8}}"), "*2 :7 :8");
  EXPECT_EQ(run_v5(with_incomplete_verbatim("return {set = {[v] = true}}")),
            "ERR invalid key to 'next'");
}

TEST(ScriptCrash, TheCollectorDoesNotShortenAWeakTableInAReply) {
  // After a large allocation the collector has work left, which it does during the conversion.
  for (const auto* kind : {"map", "set"}) {
    const auto text = fmt::format(
        "local weak, strong = setmetatable({{}}, {{__mode = 'k'}}), {{}} "
        "for i = 1, 20000 do strong[i] = {{}} weak[strong[i]] = {{}} end "
        "collectgarbage() strong = nil "
        "local big = ('x'):rep(2e7) "
        "return {{{} = weak}}",
        kind);
    EXPECT_THAT(run_current(text), HasSubstr("20000 *0")) << kind;
  }
}

TEST(ScriptCrash, AnErrorHandlerThatFailsDeepInALibraryDoesNotOverflowTheStack) {
  for (const auto* call : {"cjson.decode(json)", "cjson.encode(cycle)", "cmsgpack.unpack(packed)",
                           "cmsgpack.unpack(nil_key)", "string.match(letters, pattern)"}) {
    const auto text = fmt::format(
        "local json, cycle = ('['):rep(1001), {{}} cycle[1] = cycle "
        "local packed = ('\\145'):rep(201) "
        "local nil_key = ('\\145'):rep(198) .. '\\129\\192\\1' "
        "local letters, pattern = ('a'):rep(201), ('a?'):rep(201) "
        "local function handler() {} end "
        "return select(2, xpcall(handler, handler))",
        call);
    Fiber fiber;
    for (bool done = fiber.start([&] {
           EXPECT_EQ(run_current(text), "error in error handling") << call;
           EXPECT_EQ(run_v5(text), "error in error handling") << call;
         });
         !done;) {
      done = fiber.resume();
    }
  }
}

TEST(ScriptCrash, AnErrorHandlerStillSeesAnErrorFromDeepInALibrary) {
  const ByteView text =
      "return select(2, xpcall(function() cjson.decode('[[[x') end, "
      "function(message) return 'handled ' .. message end))";
  const ByteView expected =
      "handled user_script:1: Expected value but found invalid token at character 4";
  EXPECT_EQ(run_current(text), expected);
  EXPECT_EQ(run_v5(text), expected);
}

TEST(ScriptCrash, MemoryCanRunOutInASuspendedCoroutine) {
  const Bytes filler(v5::kMostBytes - (256 << 10), ' ');
  EXPECT_THAT(
      run_v5("coroutine.resume(coroutine.create(function() end), unpack({}, 1, 7900))", filler),
      HasSubstr("took more than 33554432 bytes"));
  EXPECT_EQ(run_v5("return 1"), ":1");
}

TEST(ScriptCrash, AnExceptionInACoroutineLeavesAValidError) {
  const auto error_type = [](ByteView call) {
    return fmt::format(
        "return type(select(2, coroutine.resume(coroutine.create(function() {} end))))", call);
  };
  const auto old_script = error_type("bit.tohex(1, -2^31)");
  EXPECT_EQ(run_v5(old_script), "nil");
  // This run leaves invalid values where the coroutine's stack will be.
  run_v5("return 1", Bytes(1 << 16, '\x05'));
  EXPECT_EQ(run_v5(old_script), "nil");
  EXPECT_EQ(run_current(error_type("redis.call('throw', 1)")), "nil");
}

TEST(ScriptCrash, Version5LimitsRepliesThatRepeatOneString) {
  for (const auto* field : {"ok", "big_number"}) {
    EXPECT_THAT(run_v5(fmt::format("local one, all = {{{} = ('x'):rep(1e7)}}, {{}} "
                                   "for i = 1, 1e4 do all[i] = one end return all",
                                   field)),
                HasSubstr("nothing of it was done"));
  }
}

TEST(ScriptCrash, AFailedStackCheckEndsTheScriptAndNothingCatchesIt) {
  for (const auto* text :
       {"redis.call('never')", "return pcall(redis.call, 'twice')",
        "xpcall(function() redis.call('twice') end, error) return 1",
        "coroutine.resume(coroutine.create(function() redis.call('never') end)) return 1"}) {
    EXPECT_EQ(run_current(text), stack_check_error("run_command")) << text;
    EXPECT_EQ(run_v5(text), stack_check_error("run_command")) << text;
  }
  EXPECT_EQ(run_current("return redis.call('once')"), ":1");
  EXPECT_EQ(run_v5("return redis.call('once')"), ":1");
}

// The function is called with one argument.
bool passes_stack_checks(lua_CFunction function) {
  State state;
  state.begin(nullptr, kLimit, false);
  const bool failed = lua_cpcall(state.main_thread(), function, nullptr) != 0;
  EXPECT_EQ(state.end(), failed ? State::Stop::kStackCheck : State::Stop::kNone);
  return !failed;
}

template <int kDeclared, int kPushed>
int push_values(lua_State* lua) {
  const StackGuard guard(lua, {.pushes = kDeclared});
  for (int i = 0; i < kPushed; ++i) {
    lua_pushnil(lua);
  }
  return 0;
}

TEST(StackGuard, ReservesSlotsAndChecksTheDeclaredEffect) {
  EXPECT_TRUE(passes_stack_checks(push_values<LUA_MINSTACK + 1, LUA_MINSTACK + 1>));
  EXPECT_TRUE(passes_stack_checks(push_values<5000, 5000>));
  EXPECT_FALSE(passes_stack_checks(push_values<1, 2>));
  EXPECT_FALSE(passes_stack_checks(push_values<1, 0>));
  EXPECT_FALSE(passes_stack_checks([](lua_State* lua) {
    const StackGuard guard(lua, {.pops = 2, .pushes = 2});
    return 0;
  }));
  EXPECT_FALSE(passes_stack_checks([](lua_State* lua) {
    lua_pushnil(lua);
    return lua_next(lua, 1);
  }));
}

}  // namespace
}  // namespace kvorum::script::crash_test
