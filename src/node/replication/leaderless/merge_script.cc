#include "node/replication/leaderless/merge_script.h"

#include <string>
#include <utility>

#include "base/ascii.h"
#include "base/sha1.h"
#include "kv/base/kept_reply.h"
#include "kv/base/node_host.h"
#include "model/keys.h"
#include "model/keyspaces/limit_advice.h"
#include "node/replication/scripts/sources.h"

namespace kvorum::node {

MergeScript::MergeScript(MergeBlock& block, const Command& command)
    : block_(block),
      options_(block.interpreter().options()),
      command_(command),
      may_write_(is_write(command.op)),
      random_(block.call().record.stamp().packed ^ static_cast<std::uint64_t>(command.number2)) {
  if (options_.translate) {
    translate_ = options_.translate(command.has(kOfUser) ? command.args.back() : ByteView(),
                                    value_limit_of(command, options_.max_value_bytes));
  }
}

Result<void> MergeScript::run(ByteView sources, Bytes& out) {
  const auto args = key_args(command_);
  const auto own_id = has_script_text(command_) ? sha1_hex(args[0]) : Bytes();
  const auto source =
      own_id.empty() ? find_source(sources, command_) : ScriptSource{{}, own_id, args[0]};
  if (!source) {
    return calls_function(command_) ? fail(ErrorCode::kGeneric, "Function not found")
                                    : fail(ErrorCode::kNoScript);
  }
  if (args.size() < 3 || args[1] != "1") {
    return fail(ErrorCode::kGeneric, "Number of keys can't be greater than number of args");
  }
  if (calls_function(command_) && source->may_write && !may_write_) {
    return fail(ErrorCode::kGeneric,
                "Can not execute a script with write flag using *_ro command.");
  }
  may_write_ = may_write_ && source->may_write;
  kv::ReplyRecorder reply(out);
  auto outcome = script::run({source->id, source->text, source->function, args.subspan(2, 1),
                              args.subspan(3), random_.next()},
                             kv::script_memory_limit(options_), *this, reply);
  if (outcome.end == script::End::kReplied) {
    return {};
  }
  if (outcome.exceeded_memory) {
    outcome.error += raise_advice(kv::script_memory_setting(options_));
  }
  return std::unexpected(
      interruption_.value_or(Error{ErrorCode::kScript, std::move(outcome.error)}));
}

Result<Command> MergeScript::translate(std::span<const ByteView> args) {
  auto command =
      translate_ ? translate_(args) : fail(ErrorCode::kGeneric, "scripts have no commands here");
  if (command && is_write(command->op) && command->op != Op::kNoop && !may_write_) {
    return fail(ErrorCode::kGeneric, "Write commands are not allowed from read-only scripts.");
  }
  if (command) {
    raise_value_limit(*command, command_.value_limit);
    command->number2 =
        command->op == Op::kAsk ? static_cast<std::uint32_t>(random_.next()) : command->number2;
  }
  return command;
}

Result<void> MergeScript::check_served(const Command& command, ByteView name) const {
  if (command.op == Op::kNoop || is_script_lookup(command)) {
    return fail(ErrorCode::kRefused,
                "a script in a leaderless keyspace cannot call {}; nothing was done", upper(name));
  }
  if (const auto served = check_nested_merge(command, MergeFeatures::kLocalConditions); !served) {
    return std::unexpected(served.error());
  }
  bool has_other_key = false;
  each_key(command,
           [&](ByteView key) { has_other_key = has_other_key || key != block_.call().key; });
  if (has_other_key) {
    return fail(ErrorCode::kRefused,
                "the script uses a second key, which needs agreement among the replicas, and this "
                "keyspace is leaderless; nothing was done");
  }
  return {};
}

bool MergeScript::call(std::span<const ByteView> args, ReplyWriter& reply) {
  Bytes recorded;
  kv::ReplyRecorder recorder(recorded);
  const auto command = translate(args);
  if (!command) {
    recorder.error(command.error());
  } else if (command->op == Op::kSay && command->args.empty()) {
    reply_time(recorder);
  } else if (command->op == Op::kSay) {
    command->has(kIfPresent) ? recorder.status(command->args[0]) : recorder.bulk(command->args[0]);
  } else if (same_word(args[0], "CLUSTER") && options_.node != nullptr) {
    options_.node->run(block_.call().partition, args, recorder);
  } else if (auto served = check_served(*command, args[0]); !served) {
    interruption_ = std::move(served.error());
  } else {
    block_.run_command(*command, recorded);
  }
  if (options_.node != nullptr) {
    using enum kv::NodeHost::CallResult;
    const auto ran = kv::is_recorded_error(recorded) ? kFailed : kSucceeded;
    options_.node->on_call(block_.call().partition, args,
                           command && !interruption_ ? ran : kRejected);
  }
  if (must_stop()) {
    return false;
  }
  kv::replay_own(recorded, reply);
  return true;
}

void MergeScript::reply_time(ReplyWriter& reply) {
  constexpr std::int64_t kSecond = 1'000'000;
  const auto time =
      time_ ? *time_ : time_.emplace(block_.interpreter().next_script_time(block_.call().now));
  reply.array(2);
  reply.bulk(std::to_string(time / kSecond));
  reply.bulk(std::to_string(time % kSecond));
}

Result<bool> MergeScript::may_run(std::span<const ByteView> args) {
  if (cmd::find_command(args[0]) == nullptr) {
    return fail(ErrorCode::kGeneric, "Invalid command passed to redis.acl_check_cmd()");
  }
  return !command_.has(kOfUser) || (translate_ && translate_(args).has_value());
}

bool MergeScript::must_stop() {
  if (auto may_go_on = block_.check_work(); !may_go_on && !interruption_) {
    interruption_ = std::move(may_go_on.error());
  }
  return interruption_.has_value();
}

}  // namespace kvorum::node
