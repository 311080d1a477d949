#include "node/features/eviction/queue_reserve.h"

#include <algorithm>

#include "base/ascii.h"
#include "model/calls.h"
#include "model/keys.h"
#include "model/transaction.h"
#include "node/features/eviction/pending_writes.h"

namespace kvorum::node {
namespace {

bool is_bookkeeping_group(cmd::Group group) {
  return group == cmd::Group::kHash || group == cmd::Group::kSet || group == cmd::Group::kZset;
}

// Sidekiq's producers schedule a job with the same command that its workers use for a retry. Only
// the key differs, which may have a namespace. `args` follow the command's name.
bool schedules_job(const CommandSpec& spec, Args args) {
  return spec.name == "zadd" && !args.empty() &&
         (args[0] == "schedule" || args[0].ends_with(":schedule"));
}

bool is_bookkeeping(const CommandSpec& spec, Args args) {
  return is_bookkeeping_group(spec.group) && spec.behavior.growth == cmd::Growth::kArguments &&
         !schedules_job(spec, args);
}

Args arguments_of(const Command& command) { return {command.args.data(), command.args.size()}; }

}  // namespace

std::optional<std::uint64_t> reserve_needed(const CommandSpec& spec, Args args) {
  const auto has_option = [args](ByteView name) {
    constexpr std::size_t kFirstSetOption = 3;
    return std::ranges::any_of(args.subspan(kFirstSetOption),
                               [name](ByteView word) { return same_word(word, name); });
  };
  const bool takes_lock =
      spec.name == "set" && has_option("NX") && (has_option("EX") || has_option("PX"));
  return takes_lock || is_bookkeeping(spec, args.subspan(1))
             ? std::optional(PendingWrites::most_stored_by(args.subspan(1)))
             : std::nullopt;
}

std::optional<std::uint64_t> reserve_needed(const Command& command) {
  if (is_once(command.op)) {
    return reserve_needed(decoded(command.args[0]));
  }
  if (is_transaction(command.op)) {
    return reserve_needed_by_transaction(command.args[1]);
  }
  const bool takes_lock =
      command.op == Op::kSet && command.has(kIfAbsent) && command.has(kRelativeTtl);
  return takes_lock || is_bookkeeping(cmd::spec_of(command), arguments_of(command))
             ? std::optional(PendingWrites::most_stored_by(arguments_of(command)))
             : std::nullopt;
}

// A push that comes with a removal puts a job back, or moves one that is due to its queue.
std::optional<std::uint64_t> reserve_needed_by_transaction(ByteView commands) {
  std::uint64_t bytes = 0;
  bool pushes = false;
  bool removes = false;
  const bool is_size_known =
      each_command({.op = Op::kExec, .args = {"", commands}}, [&](const Command& one) {
        const auto& spec = cmd::spec_of(one);
        const bool is_list = spec.group == cmd::Group::kList;
        removes = removes || (spec.behavior.frees == cmd::Frees::kYes &&
                              (is_list || is_bookkeeping_group(spec.group)));
        if (!spec.has(cmd::kDenyOom) || spec.behavior.growth == cmd::Growth::kMove) {
          return true;
        }
        pushes = pushes || is_list || schedules_job(spec, arguments_of(one));
        bytes += PendingWrites::most_stored_by(arguments_of(one));
        return is_script(one) || spec.behavior.growth == cmd::Growth::kArguments;
      });
  return is_size_known && (!pushes || removes) ? std::optional(bytes) : std::nullopt;
}

bool is_push(const CommandSpec& spec) {
  return spec.group == cmd::Group::kList && spec.behavior.growth == cmd::Growth::kArguments;
}

bool may_take_due_job(const Command& write, const kv::Table* table) {
  if (!is_script(write)) {
    const auto& spec = cmd::spec_of(write);
    return spec.group == cmd::Group::kZset && spec.behavior.frees == cmd::Frees::kYes;
  }
  std::size_t keys = 0;
  ByteView only_key;
  each_key(write, [&](ByteView key) {
    ++keys;
    only_key = key;
  });
  if (keys != 1 || table == nullptr) {
    return keys == 1;
  }
  const auto* const row = table->find(only_key);
  return row != nullptr && row->type() == kv::Type::kZset;
}

}  // namespace kvorum::node
