#include "kv/machine/evaluation/runner.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/ascii.h"
#include "base/work_containers.h"
#include "kv/base/kept_reply.h"
#include "kv/commands/execute.h"
#include "kv/commands/lookups.h"
#include "kv/commands/memory_limit.h"
#include "kv/commands/streams/feed.h"
#include "kv/legacy/rules.h"
#include "kv/machine/evaluation/script_host.h"
#include "kv/storage/undo.h"
#include "model/keys.h"
#include "model/keyspaces/limit_advice.h"
#include "model/transaction.h"

namespace kvorum::kv {
namespace {

constexpr std::size_t kResultOverheadBytes = std::size_t{1} << 20;
constexpr std::int64_t kScriptSearchNs = 10'000;  // a miss visits every partition

bool is_call_of(const Command& command, Call call) {
  return command.op == Op::kCall && command.number == static_cast<std::int64_t>(call);
}

// Also if it has ended a script.
bool is_memory_refusal(ByteView reply) {
  return is_recorded_error(reply) &&
         recorded_error(reply).detail.find(raise_advice("command_memory_bytes")) != Bytes::npos;
}

// Queue libraries delete every key that a job could have, and most of them do not exist. Returns
// nothing unless the command is a DEL of several keys.
std::optional<Command> without_absent_keys(const Command& deletion, const Table& table) {
  if (deletion.op != Op::kDel || deletion.args.size() < 2) {
    return std::nullopt;
  }
  auto present = deletion;
  present.args.clear();
  for (const auto key : deletion.args) {
    work::charge(work::kLookupNs);
    if (table.find(key) != nullptr) {
      present.args.push_back(key);
    }
  }
  if (present.args.empty()) {  // DEL needs a key
    present.args.push_back(deletion.args[0]);
  }
  return present;
}

// Of a command's effects and reply. Its memory limit is usually lower.
std::size_t max_result_bytes(const Command& command, const Options& options) {
  constexpr std::size_t kOneEntryBytes = std::size_t{64} << 20;
  if (!legacy::fits_one_entry(command)) {
    return kMaxCommandBytes;
  }
  const auto payload = is_call_of(command, Call::restore) ? command.args[2].size() : 0;
  return std::max({kOneEntryBytes, value_limit_of(command, options.max_value_bytes), payload});
}

void encode_stored(const Command& cause, const Table& table, ByteView key, Bytes& out) {
  const auto* row = table.find(key);
  if (row == nullptr) {
    return encode(Command{.op = Op::kDel, .args = {key}}, out);
  }
  const auto elements = table.elements(*row);
  auto packed = Packed::emptied(elements);
  packed.reserve(table.value_bytes(*row) + Elements::kHeadBytes);
  for (const auto& element : elements) {
    packed.append(element);
  }
  const auto type = static_cast<std::int64_t>(row->type());
  encode_in_steps(Command{Op::kStore, cause.flags, type, cause.number, {key, packed.bytes()}}, out);
}

}  // namespace

Runner::Runner(Machine::State& state, Supervisor& supervisor, WallMs now)
    : state_(state),
      supervisor_(supervisor),
      now_(now),
      table_(&state.table),
      script_time_(state.scripts.moment()) {}

void Runner::begin(Version version) {
  supervisor_.begin_command();
  version_ = version;
  memory_before_ = memory_bytes();
  growth_.reset();
  reply_.clear();
  effects_.clear();
  script_effects_.clear();
  denials_.clear();
  failure_.reset();
}

Effects Runner::evaluate(const Command& command, const Command& outermost, Version version) {
  begin(version);
  may_redirect_ = command.has(kMayRedirect);
  split_check_.begin(command);
  const auto digest_before = table_->digest_without_feed();
  const bool tracks = command.op == Op::kExecWatched;
  if (tracks) {
    table_->deletions().start_tracking();
  }
  max_result_bytes_ = max_result_bytes(command, state_.options);
  measure_growth(command, outermost);
  Undo undo(*table_);
  script_undo_ = is_script(command) ? &undo : nullptr;
  run(command, reply_);
  script_undo_ = nullptr;
  growth_refusal_.reset();
  if (growth_ && within_limits()) {
    growth_refusal_ = check_growth(command);
    failure_ = growth_refusal_;
  }
  if (!within_limits()) {
    undo.roll_back();
    table_ = &state_.table;
    effects_.clear();
    reply_.clear();
    ReplyRecorder(reply_).error(*failure_);
  }
  if (!script_effects_.empty()) {
    work::append(effects_, script_effects_);
  }
  return {effects_,
          reply_,
          denials_,
          digest_before,
          table_->digest_without_feed(),
          tracks,
          command.has(kVersion7)};
}

void Runner::read(const Command& command, LongRead& result) {
  begin(Version());
  may_redirect_ = command.has(kMayRedirect);
  split_check_.begin(command);
  if (holds_script(command) || uses_catalog(command)) {
    run(command, reply_);
  } else {
    count_lookups(command, *table_, state_.options.lookups);
    run_with_cold_data(command, reply_);
  }
  if (failure_) {
    reply_.clear();
    ReplyRecorder(reply_).error(*failure_);
  }
  result = {std::move(reply_), std::move(denials_),
            command.op == Op::kGet && !failure_ ? found_ : RowRead{}};
}

ByteView Runner::rehearse(const Command& command, Version version) {
  begin(version);
  work::charge(kCommandNs);
  run_with_cold_data(command, reply_);
  return reply_;
}

void Runner::fetch_keys(std::span<const Command> commands) {
  std::vector<ColdRow> missing;
  while (table_->cold() > 0) {
    missing.clear();
    for (const auto& command : commands) {
      add_replaced(command, *table_, missing);
    }
    if (missing.empty() || !fetch(missing)) {
      return;
    }
  }
}

void Runner::run(const Command& command, Bytes& out) {
  work::charge(kCommandNs);
  if (table_->feed() != nullptr && version_ != Version()) {
    ReplyRecorder reply(out);
    if (refuse_feed_use(command, *table_, FeedCaller::kNested, reply)) {
      return;
    }
  }
  if (is_transaction(command.op)) {
    run_transaction(command, out);
  } else if (uses_catalog(command) && !state_.scripts.is_current()) {
    // A read between two pipelined writes cannot wait.
    failure_ = Error{ErrorCode::kTimeout, "this node is still receiving the loaded scripts"};
  } else if (command.op == Op::kKnowsScripts && !legacy::ignores_script_catalog(command)) {
    report_known_scripts(command, out);
  } else if (is_script(command)) {
    const auto outlives_another_flush = flushed_;
    NoReply nobody;
    const MemoryScope limits_its_calls(command, *table_, nobody);
    ScriptHost(*this, command).run(out);
  } else if (command.op == Op::kFlush) {
    const FeedRestart feed(*table_);
    flushed_ = std::make_shared<Table>(state_.options.chunk_bytes, state_.options.max_value_bytes);
    flushed_->set_clock_offset(state_.table.clock_offset());
    table_ = flushed_.get();
    feed.start_in(*table_, version_, now_);
    memory_before_ = 0;
    encode(command, effects_);
    ReplyRecorder(out).status("OK");
  } else {
    count_lookups(command, *table_, state_.options.lookups);
    is_write(command.op) ? run_recorded(command, out) : run_with_cold_data(command, out);
  }
}

void Runner::report_known_scripts(const Command& command, Bytes& out) {
  ReplyRecorder reply(out);
  if (command.has(kShowsText)) {
    const auto cached = cached_scripts_.find(lower(command.args[0]));
    const auto text =
        cached != cached_scripts_.end() ? cached->second : state_.scripts.resolve(command.args[0]);
    return text ? reply.bulk(*text) : reply.error({ErrorCode::kNoScript, "No matching script."});
  }
  reply.array(command.args.size());
  for (const auto id : command.args) {
    work::charge(kScriptSearchNs);
    const bool is_new = cached_scripts_.contains(lower(id));
    reply.integer(state_.scripts.resolves_everywhere(id, is_new) ? 1 : 0);
  }
}

// The order of eviction is replicated, so a use counts only as an effect. None is needed until
// another script is cached.
void Runner::note_script_use(ByteView id) {
  if (version_ != Version() && state_.scripts.needs_use_mark(id)) {
    encode(Command{.op = Op::kCacheScript, .flags = kMarksUse, .args = {id, ByteView()}},
           script_effects_);
  }
}

void Runner::run_transaction(const Command& transaction, Bytes& out) {
  ReplyRecorder reply(out);
  if (!may_transact(transaction)) {
    return reply.error({ErrorCode::kGeneric, "malformed command"});
  }
  if (!conditions_hold(transaction, *table_)) {
    return reply.nil_array();
  }
  if (version_ != Version() && exceeds_estimate(transaction, *table_)) {
    return reply.error(over_memory_limit(std::size_t{transaction.memory_limit_kb} << 10));
  }
  reply.array(static_cast<std::size_t>(transaction.number));
  each_command(transaction, [&](const Command& command) {
    const auto start = out.size();
    run(command, out);
    if (!failure_ && version_ != Version() && is_memory_refusal(ByteView(out).substr(start))) {
      failure_ = over_memory_limit(state_.options.command_memory_bytes);
    }
    return within_limits();
  });
}

void Runner::run_recorded(const Command& given, Bytes& out) {
  free_deleted(*table_);
  const auto shortened = without_absent_keys(given, *table_);
  const auto& command = shortened ? *shortened : given;
  const auto start = out.size();
  const auto digest = table_->digest();
  std::optional<Undo> changes;
  if (cmd::spec_of(command).has(cmd::kEvaluated)) {
    changes.emplace(*table_);
  }
  run_with_cold_data(command, out);
  if (table_->digest() != digest) {
    supervisor_.on_key_changed();
    if (growth_) {
      growth_->on_change(command, *table_);
    }
  }
  const auto reply = ByteView(out).substr(start);
  if (aborted_ || (is_recorded_error(reply) && table_->digest() == digest)) {
    return;
  }
  changes ? record_result(command, reply, *changes) : encode_in_steps(command, effects_);
}

// Replicas must not repeat what depends on the processor or on its math library.
void Runner::record_result(const Command& command, ByteView reply, const Undo& changes) {
  const auto key = command.args[0];
  if (command.op == Op::kIncrByFloat) {
    const auto tag = std::to_string(table_->find(key)->tag());
    encode(Command{.op = Op::kSet,
                   .flags = kKeepTtl | kFloatResult,
                   .args = {key, recorded_bulk(reply), tag}},
           effects_);
  } else if (is_call_of(command, Call::hincrbyfloat)) {
    auto set = command;
    set.number = static_cast<std::int64_t>(Call::hset);
    set.flags |= kFloatResult;
    set.args[2] = recorded_bulk(reply);
    encode(set, effects_);
  } else if (is_call_of(command, Call::increx) && !is_integer_increx(command)) {
    changes.each_key([&](ByteView) {
      const auto* row = table_->find(key);  // null if its new deadline has passed
      auto store = command;
      store.flags |= kFloatResult;
      store.args.push_back(row != nullptr ? row->value() : ByteView());
      encode(store, effects_);
    });
  } else if (is_call_of(command, Call::sort) || is_call_of(command, Call::geosearchstore)) {
    changes.each_key([&](ByteView stored) { encode_stored(command, *table_, stored, effects_); });
  } else {
    encode_in_steps(command, effects_);
  }
}

// Which chunks an action needs shows only when it runs, so it is repeated until it lacks none.
void Runner::repeat_until_fetched(const std::function<void()>& action) {
  for (std::vector<ColdRow> missing; !aborted_; fetch(missing)) {
    missing.clear();
    Undo undo(*table_);
    const Trial trial(*table_, state_.scripts, missing);
    action();
    if (missing.empty()) {
      return;
    }
    undo.roll_back();
  }
}

void Runner::run_with_cold_data(const Command& command, Bytes& out) {
  if (table_->cold() == 0) {
    return execute(command, out);
  }
  const auto start = out.size();
  fetch_keys({&command, 1});
  repeat_until_fetched([&] {
    out.resize(start);
    execute(command, out);
  });
  if (aborted_) {
    out.resize(start);
  }
}

void Runner::expire_fields(Version version) {
  if (table_->expiring_hashes().is_due(now_)) {
    repeat_until_fetched([&] { kv::expire_fields(*table_, now_, version); });
  }
}

void Runner::execute(const Command& command, Bytes& out) {
  ReplyRecorder reply(out);
  if (!is_write(command.op)) {
    found_ = kv::read(command, {*table_, now_, reply, state_.scripts});
  } else if (is_transaction(command.op)) {
    state_.transact(command, {version_, reply});
  } else {
    const KeyRef first(command.args.empty() ? ByteView() : command.args[0]);
    write(command, {*table_, value_limit_of(command, state_.options.max_value_bytes), now_,
                    version_, reply, first, state_.scripts});
  }
}

bool Runner::fetch(const std::vector<ColdRow>& rows) {
  if (aborted_ || !supervisor_.fetch(rows)) {
    aborted_ = true;
    failure_ = Error{ErrorCode::kTimeout, "a value that it needs could not be read from disk"};
  }
  return !aborted_;
}

bool Runner::within_limits() {
  if (failure_) {
    return false;
  }
  const auto& options = state_.options;
  const auto result = effects_.size() + script_effects_.size() + reply_.size();
  if (version_ != Version() && result > max_result_bytes_ + kResultOverheadBytes) {
    failure_ = Error{ErrorCode::kGeneric,
                     fmt::format("the writes and the reply of this command exceed {} bytes; "
                                 "nothing was done",
                                 max_result_bytes_)};
  } else if (const auto used = memory_bytes() + result;
             used > memory_before_ && used - memory_before_ > options.command_memory_bytes) {
    failure_ = over_memory_limit(options.command_memory_bytes);
  }
  return !failure_;
}

// The client's node has checked all other commands.
void Runner::measure_growth(const Command& command, const Command& outermost) {
  const auto& state_of = state_.options.limit_state;
  const auto limits =
      state_of ? state_of(state_.scripts.partition, table_->logical_bytes()) : LimitState();
  if (limits.is_reached && (limits_growth(outermost) || holds_script(command))) {
    growth_.emplace(*table_, command, outermost, limits);
  }
}

std::optional<Error> Runner::check_growth(const Command& command) {
  auto refusal =
      state_.options.growth_refusal(state_.scripts.partition, growth_->finish(*table_, reply_));
  if (refusal && refusal->code == ErrorCode::kOom && is_transaction(command.op)) {
    return discarded_because_of(*refusal);
  }
  return refusal;
}

LongRead Machine::read_supervised(const Command& command, const ReadContext& context,
                                  Supervisor& supervisor) {
  LongRead result;
  if (is_write(command.op) || !well_formed(command)) {
    ReplyRecorder(result.reply).error({ErrorCode::kGeneric, "malformed command"});
  } else {
    Runner(*state_, supervisor, std::max(context.now, state_->log_time)).read(command, result);
  }
  return result;
}

}  // namespace kvorum::kv
