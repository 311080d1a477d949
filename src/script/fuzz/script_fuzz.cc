// Runs a generated program in both engines. No input may crash one, fail a stack check, or produce
// a reply that is not exactly one value. KVORUM_PRINT_SCRIPT=1 prints each program.
#include <cstdint>
#include <cstdlib>
#include <tuple>
#include <vector>

#include "base/check.h"
#include "base/sha1.h"
#include "script/fuzz/generator.h"
#include "script/legacy/script.h"
#include "script/test_reply.h"

namespace kvorum::script::fuzz {
namespace {

// About 3 ms of work without sanitizers.
constexpr int kMaxPolls = 2000;
constexpr std::size_t kMemoryLimits[] = {4 << 20, 4 << 20, 256 << 10, 32 << 10, 4 << 10};

void generate_aggregate(Choices& choices, ReplyWriter& reply);

// Any reply that a command can write.
void generate_reply(Choices& choices, ReplyWriter& reply) {
  constexpr ByteView kReals[] = {"1.5", "inf", "-inf", "nan", "", "x"};
  constexpr std::int64_t kIntegers[] = {0, 1, -1, INT64_MAX, INT64_MIN};
  switch (choices.below(12)) {
    case 0:
      return reply.nil();
    case 1:
      return reply.nil_array();
    case 2:
      return reply.integer(choices.pick(kIntegers));
    case 3:
      return reply.bulk(choices.bytes(8));
    case 4:
      return reply.status(choices.bytes(8));
    case 5:
      return reply.error({ErrorCode::kGeneric, Bytes(choices.bytes(8))});
    case 6:
      return reply.real(choices.pick(kReals));
    default:
      return generate_aggregate(choices, reply);
  }
}

void generate_aggregate(Choices& choices, ReplyWriter& reply) {
  enum Kind : std::uint8_t { kArray, kSet, kMap, kPairs, kNestedMap, kKinds };
  const auto kind = choices.below(kKinds);
  const auto count = choices.below(5);
  kind == kArray   ? reply.array(count)
  : kind == kSet   ? reply.set(count)
  : kind == kMap   ? reply.map(count)
  : kind == kPairs ? reply.pairs(count)
                   : reply.nested_map(count);
  for (std::size_t i = 0; i < count; ++i) {
    if (kind >= kPairs) {
      kind == kPairs ? reply.pair() : reply.nested_pair();
    }
    if (kind >= kMap) {
      generate_reply(choices, reply);
    }
    generate_reply(choices, reply);
  }
}

// The last argument decides the reply. Returns false to stop the script.
bool serve(std::span<const ByteView> args, ReplyWriter& reply) {
  constexpr std::size_t kMaxBytes = 256;
  Choices choices(args.back().substr(0, kMaxBytes));
  if (choices.one_in(256)) {
    return false;
  }
  for (auto depth = choices.one_in(12) ? 40 * choices.below(256) : 0; depth > 0; --depth) {
    reply.array(1);
  }
  generate_reply(choices, reply);
  return true;
}

struct CurrentHost final : Host {
  bool call(std::span<const ByteView> args, ReplyWriter& reply) override {
    return serve(args, reply);
  }
  Result<bool> may_run(std::span<const ByteView> args) override {
    return args[0].empty() ? fail(ErrorCode::kGeneric, "unknown") : Result<bool>(args.size() > 1);
  }
  void log(int, ByteView) override {}
  void forbid_writes() override {}
  bool must_stop() override { return ++polls > kMaxPolls; }

  int polls = 0;
};

struct V5Host final : v5::Host {
  std::optional<std::int64_t> call(std::span<const ByteView> args, ReplyWriter& reply) override {
    return serve(args, reply) ? std::optional<std::int64_t>(1000) : std::nullopt;
  }
  void forbid_writes() override {}
};

// Version 5 has a fixed memory limit, so a long argument takes all but a little of it.
ByteView filler(std::size_t free_kib) {
  constexpr std::size_t kFreshStateBytes = 34 << 10;
  static const Bytes spaces(v5::kMostBytes, ' ');
  return ByteView(spaces).substr(kFreshStateBytes + (free_kib << 10));
}

void run_both(ByteView input) {
  Choices choices(input);
  const bool is_library = choices.one_in(8);
  const auto memory_limit = choices.pick(kMemoryLimits);
  const bool fills_v5 = choices.one_in(256);
  auto text = is_library ? generate_library(choices) : generate_program(choices);
  if (choices.one_in(64)) {
    text.replace(0, is_library ? text.find('\n') + 1 : 0, generate_shebang(choices));
  }
  if (std::getenv("KVORUM_PRINT_SCRIPT") != nullptr) {
    fmt::print(stderr, "{}\n", text);
  }
  const auto id = sha1_hex(text);
  const ByteView keys[] = {"key"};
  std::vector<ByteView> args = {"1", "argument"};
  const ByteView function = is_library ? "f" : "";

  CurrentHost host;
  CheckedReply reply;
  const auto outcome = run({id, text, function, keys, args, 7}, memory_limit, host, reply);
  CHECK(outcome.end != End::kReplied || reply.is_one_value(), "{}", reply.text());
  // Nothing could stop the runs below, which take seconds to reach their own limits.
  if (host.polls > kMaxPolls || outcome.error.starts_with("ERR the script took more")) {
    return;
  }
  if (is_library) {
    std::ignore = read_library(id, text);
  }

  if (fills_v5) {
    args.push_back(filler(choices.below(256)));
  }
  V5Host v5_host;
  CheckedReply v5_reply;
  const auto v5_outcome = v5::run({id, text, function, keys, args, 7}, v5_host, v5_reply);
  CHECK(v5_outcome.end != v5::End::kAnswered || v5_reply.is_one_value(), "{}", v5_reply.text());
}

}  // namespace
}  // namespace kvorum::script::fuzz

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  kvorum::script::fuzz::run_both({reinterpret_cast<const char*>(data), size});
  return 0;
}
