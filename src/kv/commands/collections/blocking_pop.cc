// The state machine never waits: a blocking pop replies with nil if its keys are empty.
#include "kv/commands/collections/blocking_pop.h"

#include <algorithm>
#include <cmath>
#include <span>

#include "base/ascii.h"
#include "kv/base/number.h"
#include "kv/commands/call.h"
#include "kv/commands/execute.h"
#include "kv/commands/memory_limit.h"

namespace kvorum::kv {
namespace {

Result<std::int64_t> parse_timeout_ms(ByteView seconds) {
  const auto parsed = parse_double(seconds);
  if (!parsed) {
    return fail(ErrorCode::kGeneric, "timeout is not a float or out of range");
  }
  const auto ms = std::ceil(*parsed * 1000);
  if (ms < 0) {
    return fail(ErrorCode::kGeneric, "timeout is negative");
  }
  if (ms >= 0x1p63) {
    return fail(ErrorCode::kGeneric, "timeout is out of range");
  }
  return static_cast<std::int64_t>(ms);
}

Result<bool> names_front(ByteView end, bool sorted) {
  const bool front = same_word(end, sorted ? "MIN" : "LEFT");
  if (!front && !same_word(end, sorted ? "MAX" : "RIGHT")) {
    return fail(ErrorCode::kSyntax);
  }
  return front;
}

// timeout numkeys key [key ...] end [COUNT count]
Result<BlockingPop> parse_multi_pop(std::span<const ByteView> args, bool sorted) {
  const auto keys = parse_integer(args[1]).value_or(0);
  if (keys <= 0) {
    return fail(ErrorCode::kGeneric, "numkeys should be greater than 0");
  }
  BlockingPop pop{.form = BlockingPop::Form::kMany,
                  .sorted = sorted,
                  .first_key = 2,
                  .keys = static_cast<std::size_t>(keys)};
  const auto end_at = pop.first_key + pop.keys;
  const auto front = names_front(end_at < args.size() ? args[end_at] : ByteView(), sorted);
  if (!front) {
    return std::unexpected(front.error());
  }
  pop.front = *front;
  auto options = args.subspan(end_at + 1);
  if (options.size() >= 2 && same_word(options[0], "COUNT")) {
    const auto count = parse_integer(options[1]).value_or(0);
    if (count <= 0) {
      return fail(ErrorCode::kGeneric, "count should be greater than 0");
    }
    pop.count = static_cast<std::size_t>(count);
    options = options.subspan(2);
  }
  return options.empty() ? Result<BlockingPop>(pop) : fail(ErrorCode::kSyntax);
}

Result<BlockingPop> parse_pop_form(Call call, std::span<const ByteView> args) {
  switch (call) {
    case Call::blmpop:
    case Call::bzmpop:
      return parse_multi_pop(args, call == Call::bzmpop);
    case Call::brpoplpush:
      return BlockingPop{.form = BlockingPop::Form::kMove};
    case Call::blmove: {
      const auto front = names_front(args[2], false);
      if (!front || !names_front(args[3], false)) {
        return fail(ErrorCode::kSyntax);
      }
      return BlockingPop{.form = BlockingPop::Form::kMove, .front = *front};
    }
    default:
      return BlockingPop{.sorted = call == Call::bzpopmin || call == Call::bzpopmax,
                         .front = call == Call::blpop || call == Call::bzpopmin,
                         .keys = args.size() - 1};
  }
}

// Runs the non-blocking command `call`, which `plain` implements.
void pop_without_waiting(const CallStep& step, Call call, void (*plain)(const CallStep&)) {
  const auto pop = parse_blocking_pop(step.command);
  if (!pop) {
    return step.reply.error(pop.error());
  }
  const auto run_plain = [&](std::span<const ByteView> args, ReplyWriter& reply) {
    auto command = step.command;
    command.number = static_cast<std::int64_t>(call);
    command.args.assign(args.begin(), args.end());
    plain({command, step.table, step.target, step.max_value_bytes, step.version, step.now, reply,
           step.scripts});
  };
  const auto args = key_args(step.command);
  if (pop->form != BlockingPop::Form::kOne) {
    const bool timeout_first = pop->form == BlockingPop::Form::kMany;
    return run_plain(args.subspan(timeout_first ? 1 : 0, args.size() - 1), step.reply);
  }
  for (std::size_t i = 0; i < pop->keys; ++i) {
    const auto elements = elements_of(step, args[i], pop->sorted ? Type::kZset : Type::kList);
    if (!elements) {
      return;
    }
    if (elements->size() == 0) {
      continue;
    }
    if (counts_exact_size(step.table) && !reserve_pop(step, *elements, pop->front, 1)) {
      return;
    }
    step.reply.array(pop->sorted ? 3 : 2);
    step.reply.bulk(args[i]);
    if (!pop->sorted) {
      return run_plain(args.subspan(i, 1), step.reply);
    }
    const auto member = *elements->from(pop->front ? 0 : elements->size() - 1);
    step.reply.bulk(member.name);
    step.reply.real(format_score(step, member.score));
    NoReply ignored;
    return run_plain(args.subspan(i, 1), ignored);
  }
  step.reply.nil_array();
}

}  // namespace

Result<BlockingPop> parse_blocking_pop(const Command& command) {
  const auto args = key_args(command);
  return parse_pop_form(static_cast<Call>(command.number), args).and_then([&](BlockingPop pop) {
    const auto timeout = pop.form == BlockingPop::Form::kMany ? args.front() : args.back();
    return parse_timeout_ms(timeout).transform([&](std::int64_t ms) {
      pop.timeout_ms = ms;
      return pop;
    });
  });
}

bool PopChain::finds_key(const Command& call, const Table& table) {
  const auto& spec = cmd::spec_of(call);
  if (!spec.has(cmd::kBlocking) || spec.group == cmd::Group::kStream || !well_formed(call)) {
    return false;
  }
  const auto pop = parse_blocking_pop(call);
  return pop && std::ranges::any_of(key_args(call).subspan(pop->first_key, pop->keys),
                                    [&](ByteView key) { return table.find(key) != nullptr; });
}

namespace calls {

void blpop(const CallStep& step) { pop_without_waiting(step, Call::lpop, lpop); }
void brpop(const CallStep& step) { pop_without_waiting(step, Call::rpop, rpop); }
void blmpop(const CallStep& step) { pop_without_waiting(step, Call::lmpop, lmpop); }
void blmove(const CallStep& step) { pop_without_waiting(step, Call::lmove, lmove); }
void brpoplpush(const CallStep& step) { pop_without_waiting(step, Call::rpoplpush, rpoplpush); }
void bzpopmin(const CallStep& step) { pop_without_waiting(step, Call::zpopmin, zpopmin); }
void bzpopmax(const CallStep& step) { pop_without_waiting(step, Call::zpopmax, zpopmax); }
void bzmpop(const CallStep& step) { pop_without_waiting(step, Call::zmpop, zmpop); }

}  // namespace calls
}  // namespace kvorum::kv
