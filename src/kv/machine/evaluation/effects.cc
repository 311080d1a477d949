#include "kv/machine/evaluation/effects.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "base/work_containers.h"
#include "kv/base/kept_reply.h"
#include "kv/commands/call.h"
#include "kv/commands/execute.h"
#include "kv/commands/opcodes.h"
#include "kv/legacy/rules.h"
#include "kv/machine/state.h"

namespace kvorum::kv {
namespace {

constexpr std::size_t kMaxShortReadArgs = 256;

// Empty unless the number names a type whose elements can be packed into one buffer.
std::optional<Type> packed_type_of(std::int64_t number) {
  const auto type = std::in_range<std::uint8_t>(number)
                        ? type_from_number(static_cast<std::uint8_t>(number))
                        : std::nullopt;
  return type && *type != Type::kString && !has_stream_layout(*type) ? type : std::nullopt;
}

void store_collection(const Command& command, Machine::State& state, Machine::State::Place place) {
  const auto type = packed_type_of(command.number);
  if (!type) {
    return;  // skipped like any malformed effect; the digest check then reports the entry
  }
  const CallStep step{command,       state.table,    &state.table, state.options.max_value_bytes,
                      place.version, state.log_time, place.reply,  state.scripts};
  if (auto* listener = state.table.listener()) {
    listener->before_write(command, state.table);
  }
  replace(step, command.args[0], Packed(*type, command.args[1]));
  if (auto* listener = state.table.listener()) {
    listener->after_write(command, state.table);
  }
}

void apply_effect(const Command& effect, Machine::State& state, Version version) {
  NoReply nobody;
  if (!well_formed(effect) || is_transaction(effect.op) || is_once(effect.op)) {
    return;
  }
  switch (effect.op) {
    case Op::kStore:
      return store_collection(effect, state, {version, nobody});
    case Op::kCacheScript:
      if (effect.has(kOnlyLoads)) {
        state.scripts.pin(Bytes(effect.args[0]), effect.args[1], version);
      } else if (effect.has(kMarksUse)) {
        state.scripts.mark_used(effect.args[0], version);
      } else if (state.scripts.find(effect.args[0]) == nullptr) {
        state.scripts.keep(Bytes(effect.args[0]), effect.args[1], version,
                           legacy::has_fixed_code_limits(effect) ? Scripts::kLongest : SIZE_MAX);
      }
      return;
    case Op::kScriptTime:
      state.scripts.next_moment(state.table.clock_offset().ordered_script_us(state.log_time));
      return;
    default:
      state.execute(effect, KeyRef(effect.args.empty() ? ByteView() : effect.args[0]),
                    {version, nobody});
  }
}

}  // namespace

Command Effects::command() const {
  return {Op::kEffects,
          static_cast<std::uint32_t>((tracks_deletions ? kIfPresent : 0) |
                                     (is_version7 ? kVersion7 : 0)),
          static_cast<std::int64_t>(digest_before),
          static_cast<std::int64_t>(digest_after),
          {"", commands, reply, denials}};
}

std::optional<Effects> Effects::of(const Command& command) {
  if (is_once(command.op) && well_formed(command)) {
    Reader reader(command.args[0]);
    Command inner;
    return decode(reader, inner) && !is_once(inner.op) ? of(inner) : std::nullopt;
  }
  if (command.op != Op::kEffects || command.args.size() != 4) {
    return std::nullopt;
  }
  return Effects{command.args[1],
                 command.args[2],
                 command.args[3],
                 static_cast<std::uint64_t>(command.number),
                 static_cast<std::uint64_t>(command.number2),
                 command.has(kIfPresent),
                 command.has(kVersion7)};
}

void encode_in_steps(const Command& command, Bytes& out) {
  constexpr std::size_t kMaxHeadBytes = 64;
  constexpr std::size_t kMaxLengthBytes = 5;
  auto bytes = kMaxHeadBytes;
  for (const auto arg : command.args) {
    bytes += kMaxLengthBytes + arg.size();
  }
  work::make_room(out, bytes);
  if (bytes <= work::kCopyStepBytes) {
    return encode(command, out);
  }
  out.reserve(std::max(out.capacity(), out.size() + bytes));
  auto head = command;
  head.args.clear();
  encode(head, out);
  out.pop_back();  // the number of arguments
  put_varint(out, command.args.size());
  for (const auto arg : command.args) {
    put_varint(out, arg.size());
    work::append(out, arg);
    work::charge_element(std::min(arg.size(), work::kCopyStepBytes));
  }
}

bool needs_evaluation(const Command& command) {
  return limits_growth(command) || may_exceed_memory(command) ||
         any_command(command, [](const Command& one) {
           return !legacy::runs_on_every_replica(one) && cmd::spec_of(one).has(cmd::kEvaluated) &&
                  !is_integer_increx(one);
         });
}

bool holds_script(const Command& command) { return any_command(command, is_script); }

ByteView likely_key(const Command& command) {
  if (command.op == Op::kEffects && command.args.size() > 1) {
    Reader reader(command.args[1]);
    Command first;
    return decode(reader, first) && first.op != Op::kEffects ? likely_key(first) : ByteView();
  }
  const std::size_t at = is_script(command) ? 2 : 0;
  const bool has_key =
      at < command.args.size() && !is_once(command.op) && !is_transaction(command.op);
  return has_key ? command.args[at] : ByteView();
}

bool may_take_long(const Command& read) {
  if (read.op == Op::kAsk) {
    return !cmd::spec_of(read).has(cmd::kFast) || read.args.size() > kMaxShortReadArgs;
  }
  return read.op == Op::kKnowsScripts || read.op == Op::kLibraries || read.op == Op::kExecRead;
}

void Machine::State::apply_effects(const Command& wrapper, Place place) {
  const auto effects = *Effects::of(wrapper);
  const bool matched_before = table.digest_without_feed() == effects.digest_before;
  if (effects.tracks_deletions) {
    table.deletions().start_tracking();
  }
  for (int pass = KVORUM_MUTANT(kEffectsTwice) ? 2 : 1; pass > 0; --pass) {
    each_command(wrapper, [&](const Command& effect) {
      work::charge(kCommandNs);
      free_deleted(table);
      apply_effect(effect, *this, place.version);
      return true;
    });
  }
  const bool in_trial = scripts.missing != nullptr;
  if (!in_trial && (!matched_before || table.digest_without_feed() != effects.digest_after)) {
    digest_mismatch = true;
  }
  if (!replay_in_steps(effects.reply, place.reply)) {
    place.reply.error({ErrorCode::kUnknown, {}});
  }
}

}  // namespace kvorum::kv
