#include "kv/machine/evaluation/script_host.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/ascii.h"
#include "base/mutant.h"
#include "base/sha1.h"
#include "base/work.h"
#include "kv/base/kept_reply.h"
#include "kv/base/node_host.h"
#include "kv/base/number.h"
#include "kv/commands/dump/restore_flags.h"
#include "kv/commands/execute.h"
#include "kv/commands/memory_limit.h"
#include "kv/legacy/rules.h"
#include "kv/machine/evaluation/redirect.h"
#include "kv/storage/undo.h"
#include "model/copy_options.h"
#include "model/keys.h"
#include "model/keyspaces/limit_advice.h"
#include "model/slot_filter.h"

namespace kvorum::kv {
namespace {

constexpr std::size_t kMaxDenialBytes = 4096;  // of one command
constexpr std::int64_t kScriptStartNs = 1000;

// Marks one call of a script, which a Lua error may end.
class TimedCall {
 public:
  explicit TimedCall(Supervisor* supervisor) : supervisor_(supervisor) { mark(true); }
  ~TimedCall() { mark(false); }
  TimedCall(const TimedCall&) = delete;
  TimedCall& operator=(const TimedCall&) = delete;

 private:
  void mark(bool in_call) {
    if (supervisor_ != nullptr) {
      supervisor_->set_in_call(in_call);
    }
  }

  Supervisor* supervisor_;  // null: the call counts like any other work
};

}  // namespace

ScriptHost::ScriptHost(Runner& runner, const Command& command)
    : runner_(runner),
      scripts_(runner.state_.scripts),
      command_(command),
      may_write_(is_write(command.op)),
      random_(runner.version_.packed ^ static_cast<std::uint64_t>(command.number2)) {
  if (scripts_.translate) {
    translate_ = scripts_.translate(command.has(kOfUser) ? command.args.back() : ByteView(),
                                    value_limit_of(command, scripts_.max_value_bytes));
  }
}

void ScriptHost::run(Bytes& out) {
  work::charge(kScriptStartNs);
  const auto start = out.size();
  const auto run_source = [&](const Source& source) {
    return count_keys(source).and_then([&](std::size_t keys) { return run(source, keys, out); });
  };
  const auto done = command_.has(kOnlyLoads) ? load(out) : find_source().and_then(run_source);
  if (!done) {
    out.resize(start);
    ReplyRecorder(out).error(done.error());
  }
}

Result<ScriptHost::Source> ScriptHost::find_source() {
  const auto call = static_cast<Call>(command_.number);
  if (call == Call::fcall || call == Call::fcall_ro) {
    return find_function();
  }
  if (call == Call::eval || call == Call::eval_ro) {
    return take_text();
  }
  auto& [id, text] = runner_.last_by_id_;
  if (text == nullptr || id != command_.args[0]) {
    id = lower(command_.args[0]);
    const auto cached = runner_.cached_scripts_.find(id);
    text = cached != runner_.cached_scripts_.end() ? cached->second : scripts_.resolve(id);
    if (text == nullptr) {
      return fail(ErrorCode::kNoScript);
    }
    runner_.note_script_use(id);
  }
  return Source{id, *text};
}

Result<ScriptHost::Source> ScriptHost::find_function() {
  Bytes name(command_.args[0]);
  const auto* library = scripts_.resolve_function(name);
  if (library == nullptr && !legacy::matches_function_case(command_)) {
    name = scripts_.resolve_function_name(name);
    library = scripts_.resolve_function(name);
  }
  if (library == nullptr) {
    return fail(ErrorCode::kGeneric, "Function not found");
  }
  const auto& functions = library->content.functions;
  const bool writes = std::any_of(functions.begin(), functions.end(), [&](const auto& function) {
    return function.name == name && !function.has("no-writes");
  });
  if (writes && !may_write_) {
    return fail(ErrorCode::kGeneric,
                "Can not execute a script with write flag using *_ro command.");
  }
  may_write_ = writes;
  if (std::any_of(functions.begin(), functions.end(), [&](const auto& function) {
        return function.name == name && function.has("allow-oom");
      })) {
    allow_oom();
  }
  library_ = {library->id, library->text};
  function_ = std::move(name);
  return Source{library_.id, *library_.text, function_};
}

// EVAL adds its text to the script cache, even if the run fails.
Result<ScriptHost::Source> ScriptHost::take_text() {
  const auto text = command_.args[0];
  work::charge_bytes(2 * text.size());
  auto& [id, known] = runner_.last_by_text_;
  if (known == nullptr || *known != text) {
    id = sha1_hex(text);
    const bool is_logged = runner_.version_ != Version();
    known = is_logged ? scripts_.find(id) : nullptr;
  }
  const Source source{id, text};
  if (known != nullptr) {
    runner_.note_script_use(source.id);
    return source;
  }
  const bool has_fixed_limits = legacy::has_fixed_code_limits(command_);
  if (!may_write_ || (has_fixed_limits && text.size() > Scripts::kLongest) ||
      runner_.cached_scripts_.contains(id)) {
    return source;
  }
  if (auto error = script::check(source.id, text); !error.empty()) {
    return std::unexpected(Error{ErrorCode::kScript, std::move(error)});
  }
  runner_.cached_scripts_.emplace(id, share(Bytes(text)));
  Command cache{.op = Op::kCacheScript, .args = {source.id, text}};
  if (!has_fixed_limits) {
    mark_version7(cache);
  }
  encode(cache, runner_.script_effects_);
  return source;
}

// SCRIPT LOAD in a transaction cannot reach the catalog, so it pins the script in its partition.
Result<void> ScriptHost::load(Bytes& out) {
  const auto text = command_.args[0];
  work::charge_bytes(2 * text.size());
  const auto id = sha1_hex(text);
  if (!scripts_.is_pinned(id)) {
    const auto limit = script_memory_limit(runner_.state_.options);
    if (scripts_.loaded_bytes() + runner_.script_effects_.size() + Scripts::loaded_size(text) >
        limit) {
      return std::unexpected(too_much_code(limit));
    }
    if (auto error = script::check(id, text); !error.empty()) {
      return std::unexpected(Error{ErrorCode::kScript, std::move(error)});
    }
    runner_.cached_scripts_.emplace(id, share(Bytes(text)));
    encode(Command{.op = Op::kCacheScript, .flags = kOnlyLoads, .args = {id, text}},
           runner_.script_effects_);
  }
  ReplyRecorder(out).bulk(id);
  return {};
}

Result<std::size_t> ScriptHost::count_keys(const Source& source) const {
  const auto keys = parse_integer(command_.args[1]);
  if (!keys) {
    return source.function.empty() ? fail(ErrorCode::kNotInteger)
                                   : fail(ErrorCode::kGeneric, "Bad number of keys provided");
  }
  if (*keys < 0) {
    return fail(ErrorCode::kGeneric, "Number of keys can't be negative");
  }
  if (static_cast<std::uint64_t>(*keys) > given_args(command_) - 2) {
    return fail(ErrorCode::kGeneric, "Number of keys can't be greater than number of args");
  }
  return static_cast<std::size_t>(*keys);
}

Result<void> ScriptHost::run(const Source& source, std::size_t keys, Bytes& out) {
  const auto args = key_args(command_).subspan(2);
  const auto effects_before = runner_.effects_.size();
  const auto& options = runner_.state_.options;
  const auto memory_limit = script_memory_limit(options);
  auto* const table_before = runner_.table_;  // FLUSHDB replaces these three
  const auto flushed_before = runner_.flushed_;
  const auto memory_before = runner_.memory_before_;
  std::optional<Undo> own_undo;
  auto* undo = runner_.script_undo_;
  if (undo == nullptr && may_write_) {
    undo = &own_undo.emplace(*runner_.table_);
  }
  ReplyRecorder reply(out);
  if (options.script_reads != nullptr && options.script_reads->observes(scripts_.partition)) {
    read_observer_ = options.script_reads;
    sorted_keys_.assign_range(args.first(keys));
    std::ranges::sort(sorted_keys_);
  }
  runner_.split_check_.begin_script(options.split_counter, scripts_.partition, command_);
  auto& growth = runner_.growth_;
  growth ? growth->set_in_script(true) : void();
  runner_.supervisor_.set_script(&command_);
  auto outcome = script::run({source.id, source.text, source.function, args.first(keys),
                              args.subspan(keys), random_.next()},
                             memory_limit, *this, reply);
  runner_.supervisor_.set_script(nullptr);
  growth ? growth->set_in_script(false) : void();
  if (outcome.end == script::End::kReplied) {
    return {};
  }
  if (outcome.exceeded_memory) {
    outcome.error += raise_advice(script_memory_setting(options));
  }
  if (undo != nullptr && !KVORUM_MUTANT(kKeepFailed)) {
    undo->roll_back();
    runner_.table_ = table_before;
    runner_.flushed_ = flushed_before;
    runner_.memory_before_ = memory_before;
    runner_.effects_.resize(effects_before);
  }
  return std::unexpected(
      interruption_.value_or(Error{ErrorCode::kScript, std::move(outcome.error)}));
}

Result<Command> ScriptHost::translate(std::span<const ByteView> args, bool logs_denial) {
  if (!translate_) {
    return fail(ErrorCode::kGeneric, "scripts have no commands here");
  }
  const auto& take_denials = runner_.state_.options.take_denials;
  if (!command_.has(kOfUser) || !take_denials) {
    return translate_(args);
  }
  take_denials();  // those of replayed entries
  auto command = translate_(args);
  if (const auto denial = take_denials();
      logs_denial && runner_.denials_.size() < kMaxDenialBytes) {
    runner_.denials_ += denial;
  }
  return command;
}

void ScriptHost::allow_oom() {
  ignores_maxmemory_ = true;
  if (runner_.growth_) {
    runner_.growth_->ignore_maxmemory();
  }
}

// Redis checks a script that declares its flags against maxmemory once, before it runs.
bool ScriptHost::admit_shebang() {
  if (may_write_ && !std::exchange(ignores_maxmemory_, true) && !interruption_ &&
      refuses_like_redis()) {
    interruption_ = Error{ErrorCode::kOom, {}};
  }
  return !interruption_;
}

void ScriptHost::redirect_by_first_key(const Command& call) {
  auto slot = slot_filter_of(call);
  each_key(call, [&slot](ByteView key) { slot = slot ? slot : slot_of(key); });
  runner_.may_redirect_ = !slot;
  if (slot && !reaches(command_, scripts_.partition, *slot)) {
    runner_.failure_ = redirect_to(*slot);
  }
}

Result<void> ScriptHost::prepare(Command& command) {
  if (is_write(command.op) && !may_write_) {
    return fail(ErrorCode::kGeneric, "Write commands are not allowed from read-only scripts.");
  }
  if (is_write(command.op) && !ignores_maxmemory_) {
    if (refuses_like_redis() && cmd::spec_of(command).has(cmd::kDenyOom)) {
      return fail(ErrorCode::kOom);  // scripts may compare the whole text with that of Redis
    }
    ignores_maxmemory_ = true;
  }
  if (partitions_in_reach(command_) > 1) {
    bool here = true;
    if (command.op == Op::kScan || cmd::spec_of(command).has(cmd::kAllPartitions)) {
      const auto slot = slot_filter_of(command);
      if (!slot) {
        return fail(ErrorCode::kCrossSlot,
                    "a script covers only one partition, and this keyspace has several; send the "
                    "command from the client, or give its pattern a hash tag, as in {{cache}}:*");
      }
      here = reaches(command_, scripts_.partition, *slot);
    }
    each_key(command, [&](ByteView key) {
      here = here && reaches(command_, scripts_.partition, slot_of(key));
    });
    if (!here) {
      return fail(ErrorCode::kCrossSlot);
    }
  }
  drop_current_database(command, [this](ByteView database) {
    const auto* const node = runner_.state_.options.node;
    return node != nullptr && node->names_keyspace_of(scripts_.partition, database);
  });
  if (command.op == Op::kRandomKey) {
    command.number = static_cast<std::int64_t>(random_.next());
  }
  mark_version6(command);
  raise_value_limit(command, command_.value_limit);
  limit_memory(command, runner_.state_.options.command_memory_bytes);
  mark_version7(command);
  if (cmd::is_call(command.op)) {
    command.flags |= kMayBeLarge;
    mark_sparse_restore(command);
    if (static_cast<Call>(command.number) == Call::restore) {
      command.flags |= command_.flags & kRestoresAllVersions;
    }
    if (static_cast<Call>(command.number) == Call::object) {
      command.flags |= kChecksIdleTime;
    }
    // The calls of a script share one version, so each needs a seed of its own.
    command.number2 =
        finds_keys(command) ? command_.number2 : static_cast<std::uint32_t>(random_.next());
    if (may_trim_stream(command)) {
      command.number2 = runner_.state_.options.trim_batch_entries;
    }
  }
  return {};
}

bool ScriptHost::call(std::span<const ByteView> args, ReplyWriter& reply) {
  // The time limit of a write is extended by its longest call.
  const TimedCall timed(runner_.version_ != Version() ? &runner_.supervisor_ : nullptr);
  Bytes recorded;
  ReplyRecorder recorder(recorded);
  auto command = translate(args, true);
  if (command && command->op != Op::kNoop) {
    if (runner_.may_redirect_) {
      redirect_by_first_key(*command);
      if (must_stop()) {
        return false;
      }
    }
    if (auto prepared = prepare(*command); !prepared) {
      command = std::unexpected(std::move(prepared.error()));
    } else {
      runner_.split_check_.on_call(*command);
    }
  }
  if (!command) {
    recorder.error(command.error());
  } else if (command->op == Op::kNoop) {
    ask_node(args, recorder);
  } else if (command->op == Op::kSay && command->args.empty()) {
    reply_time(recorder);
  } else if (command->op == Op::kKeys || command->op == Op::kScan) {
    walk_keys(*command, args, recorder);
  } else {
    runner_.run(*command, recorded);
    if (read_observer_ != nullptr) {
      report_reads(*command);
    }
    if (runner_.growth_ && !interruption_ &&
        runner_.growth_->has_added_keys(*runner_.table_, GrowthMeter::kMaxKeyBytes)) {
      interruption_ = runner_.state_.options.key_refusal(scripts_.partition);
    }
  }
  report_call(args, command, recorded);
  work::charge_bytes(recorded.size());
  if (must_stop()) {
    return false;
  }
  replay_and_discard(std::move(recorded), reply);
  return true;
}

void ScriptHost::report_call(std::span<const ByteView> args, const Result<Command>& command,
                             ByteView recorded) {
  if (command && command->op == Op::kFlush && !runner_.denials_.starts_with(kFlushNote)) {
    runner_.denials_.insert(0, kFlushNote);
  }
  if (const auto* const node = runner_.state_.options.node) {
    using enum NodeHost::CallResult;
    const auto ran = is_recorded_error(recorded) ? kFailed : kSucceeded;
    node->on_call(scripts_.partition, args, command ? ran : kRejected);
  }
}

// The caller's node has counted the declared keys, and every node sees the writes in the log.
void ScriptHost::report_reads(const Command& call) {
  if (is_write(call.op) || cmd::spec_of(call).has(cmd::kNoTouch)) {
    return;
  }
  each_key(call, [this](ByteView key) {
    if (!std::ranges::binary_search(sorted_keys_, key)) {
      read_observer_->on_read(scripts_.partition, key);
    }
  });
}

void ScriptHost::ask_node(std::span<const ByteView> args, ReplyWriter& reply) const {
  constexpr std::int64_t kNodeCommandNs = 100'000;
  work::charge(kNodeCommandNs);
  if (const auto* const node = runner_.state_.options.node) {
    node->run(scripts_.partition, args, reply);
  } else {
    reply.error({ErrorCode::kGeneric, "This Redis command is not allowed from script"});
  }
}

// A SCAN from the start without COUNT returns all keys at once.
void ScriptHost::walk_keys(const Command& command, std::span<const ByteView> args,
                           ReplyWriter& reply) {
  bool in_pages = command.op == Op::kScan && command.number != 0;
  for (std::size_t i = 2; i < args.size(); i += 2) {
    in_pages = in_pages || same_word(args[i], "COUNT");
  }
  const MemoryScope memory(command, *runner_.table_, reply);
  const ReadStep step{*runner_.table_, runner_.now_, reply, scripts_};
  in_pages ? read_full_page(command, step) : read_sorted_keys(command, step);
}

// Each script that writes sees a later time than the one before it: some use it as a name.
void ScriptHost::reply_time(ReplyWriter& reply) {
  if (!time_) {
    time_ = runner_.state_.table.clock_offset().ordered_script_us(runner_.now_);
    time_ = std::max(*time_, runner_.script_time_);  // the system clocks may have stepped back
    if (is_write(command_.op)) {
      time_ = runner_.script_time_ = std::max(*time_, runner_.script_time_ + 1);
      encode(Command{.op = Op::kScriptTime, .args = {}}, runner_.script_effects_);
    }
  }
  constexpr std::int64_t kSecond = 1'000'000;
  reply.array(2);
  reply.bulk(std::to_string(*time_ / kSecond));
  reply.bulk(std::to_string(*time_ % kSecond));
}

Result<bool> ScriptHost::may_run(std::span<const ByteView> args) {
  if (cmd::find_command(args[0]) == nullptr) {
    return fail(ErrorCode::kGeneric, "Invalid command passed to redis.acl_check_cmd()");
  }
  // A script has its caller's permissions only for the commands that it could call.
  return !command_.has(kOfUser) || translate(args, false).has_value();
}

bool ScriptHost::must_stop() {
  if (!interruption_) {
    interruption_ =
        runner_.within_limits() ? runner_.supervisor_.script_interruption() : runner_.failure_;
  }
  return interruption_.has_value();
}

}  // namespace kvorum::kv
