// Runs a batch as applying it would, replaces its evaluated commands by their effects, and undoes
// everything.
#include "kv/machine/evaluation/batch.h"

#include <algorithm>
#include <utility>

#include "base/work_containers.h"
#include "kv/base/kept_reply.h"
#include "kv/commands/collections/blocking_pop.h"
#include "kv/commands/execute.h"
#include "kv/commands/opcodes.h"
#include "kv/commands/streams/feed.h"
#include "kv/legacy/rules.h"
#include "kv/machine/evaluation/runner.h"
#include "kv/storage/undo.h"
#include "model/calls.h"

namespace kvorum::kv {
namespace {

// A batch takes no further command once its results, or its undo data, have this size.
constexpr std::size_t kMaxBatchBytes = std::size_t{8} << 20;
// Commands whose keys are fetched, or keys that are expired, at a time.
constexpr std::size_t kFetchAhead = 256;

// Whether the savepoints of a batch cover all that a replayable command can change, and a
// rehearsal has the same result as applying it.
bool can_be_undone(const Command& command, const Table& table) {
  return !depends_on_feed(command, table) && !any_command(command, [](const Command& one) {
    return cmd::is_call(one.op)
               ? is_script(one)
               : one.op == Op::kFlush ||
                     (is_write(one.op) && one.op > Op::kCall && one.op != Op::kExecWatched &&
                      one.op != Op::kUserClient && one.op != Op::kUserOnce);
  });
}

class BatchEvaluation {
 public:
  BatchEvaluation(Machine::State& state, Supervisor& supervisor, Index index, WallMs stamp)
      : state_(state), supervisor_(supervisor), runner_(state, supervisor, stamp), index_(index) {
    state_.table.set_listener(nullptr);
    state_.log_time = stamp;
  }

  std::vector<EvaluatedRun> run(const EvaluationBatch& batch) {
    const auto& runs = batch.runs;
    std::vector<EvaluatedRun> results;
    state_.table.deletions().begin_entry(index_);
    expire_keys();
    for (std::size_t i = 0; i < runs.size() && !is_over(); ++i) {
      results.push_back(evaluate_run(*runs[i], i + 1 == runs.size()));
      index_ = results.back().payload.empty() ? index_ : index_.next();
      closed_ = closed_ || results.back().payload.size() > batch.max_entry_bytes;
    }
    undo_.roll_back();
    state_.log_time = log_time_;
    state_.table.set_listener(listener_);
    if (runner_.is_aborted()) {
      results.clear();
    }
    return results;
  }

 private:
  bool is_over() const {
    return runner_.is_aborted() || closed_ || runner_.has_flushed() ||
           (bytes_ > 0 && (supervisor_.is_batch_over() || bytes_ > kMaxBatchBytes ||
                           memory_bytes() > memory_before_ + kMaxBatchBytes));
  }
  std::size_t memory_bytes() const {
    return state_.table.memory_bytes() + state_.table.undo_bytes();
  }

  void expire_keys() {
    while (!runner_.is_aborted()) {
      const auto keys = state_.table.due_keys(state_.log_time, kFetchAhead);
      if (keys.empty()) {
        return;
      }
      runner_.rehearse({.op = Op::kDel, .args = {keys.begin(), keys.end()}}, Version());
    }
  }

  void begin_entry() {
    versions_.begin_entry(index_, state_.log_time);
    runner_.expire_fields(versions_.expiry());
  }

  EvaluatedRun evaluate_run(ByteView encoded, bool is_last) {
    EvaluatedRun result;
    Reader reader(encoded);
    auto head = decode_run_head(reader).value_or(RunHead{});
    state_.table.deletions().begin_entry(index_);
    state_.close_idle_clients();
    const auto next = state_.next_of(head.client);
    const bool has_gap = head.first_seq > next;
    const auto commands =
        has_gap ? std::vector<Command>() : decode_from(next, head, reader.take(head.bytes));
    if (!has_gap && commands.empty()) {
      return result;
    }
    begin_entry();
    closed_ = state_.table.expiring_hashes().is_due(state_.log_time) &&
              !legacy::overtakes_due_fields(head);
    if (has_gap || closed_) {  // applying this head tells the sender to send the run again
      head.count = head.bytes = 0;
      encode(head, result.payload);
      return result;
    }
    // If fewer commands than these get into the entry, the batch ends with it.
    head.count = static_cast<std::uint32_t>(commands.size());
    const auto first = versions_.begin_run(head, LogPosition::at(index_, 0), state_.log_time);
    // Nothing depends on the replayable commands at the end of a batch.
    auto end = commands.size();
    while (is_last && end > 0 && !needs_evaluation(commands[end - 1])) {
      --end;
    }
    result.payload.resize(kRunHeadBytes);
    PopChain pops;
    std::size_t done = 0;
    for (; done < end && (done == 0 || !is_over()); ++done) {
      prefetch(std::span(commands).first(end), done);
      const auto before = result.payload.size();
      if (pops.admit(commands[done], state_.table)) {
        add(commands[done], next + done, Version{first.packed + done}, result);
      } else {
        encode_in_steps(commands[done], result.payload);  // applying skips it too
      }
      bytes_ += result.payload.size() - before;
    }
    for (const bool fits = done == end && bytes_ <= kMaxBatchBytes;
         fits && done < commands.size();) {
      encode_in_steps(commands[done++], result.payload);
    }
    result.complete = done == commands.size();
    state_.nodes.touch(head.client, state_.log_time).next = next + done;
    Bytes new_head;
    encode(RunHead{head.client, next, static_cast<std::uint32_t>(done),
                   static_cast<std::uint32_t>(result.payload.size() - kRunHeadBytes), head.version},
           new_head);
    result.payload.replace(0, kRunHeadBytes, new_head);
    return result;
  }

  // The commands from sequence number `first` on.
  static std::vector<Command> decode_from(std::uint64_t first, const RunHead& head, ByteView body) {
    std::vector<Command> commands;
    commands.reserve(head.count);
    Reader reader(body);
    for (std::uint32_t i = 0; i < head.count; ++i) {
      if (!decode(reader, commands.emplace_back())) {
        return {};
      }
      if (head.first_seq + i < first) {
        commands.pop_back();
      }
    }
    return commands;
  }

  // From disk, and into the processor's cache, for the next few of these commands.
  void prefetch(std::span<const Command> commands, std::size_t done) {
    const auto next = [&](std::size_t most) {
      return commands.subspan(done, std::min(most, commands.size() - done));
    };
    if (done % Table::kPrefetchKeys == 0) {
      state_.prefetch(next(Table::kPrefetchKeys));
    }
    if (done % kFetchAhead == 0 && state_.table.cold() > 0 &&
        std::ranges::all_of(next(kFetchAhead), well_formed)) {
      runner_.fetch_keys(next(kFetchAhead));
    }
  }

  void add(const Command& command, std::uint64_t seq, Version version, EvaluatedRun& result) {
    if (!well_formed(command)) {
      encode(command, result.payload);  // applying refuses it
    } else if (!needs_evaluation(command)) {
      closed_ = !can_be_undone(command, state_.table);
      if (!closed_) {
        rehearse(command, version);
      }
      encode_in_steps(command, result.payload);
    } else if (is_once(command.op)) {
      add_once(command, version, result.payload);
    } else {
      auto effects = runner_.evaluate(command, command, version);
      Bytes lost;
      if (effects.reply.size() > kMaxLoggedReplyBytes &&
          (effects.reply.size() <= kMaxSentReplyBytes || legacy::fits_one_entry(command))) {
        bytes_ += effects.reply.size();
        result.long_replies.push_back({seq, work::copy(effects.reply)});
        ReplyRecorder(lost).error(
            {ErrorCode::kUnknown, "the command took effect, but its long reply was lost"});
        effects.reply = lost;
      }
      work::charge_bytes(effects.commands.size());
      encode_in_steps(effects.command(), result.payload);
    }
  }

  void rehearse(const Command& command, Version version) {
    if (!is_once(command.op) && !opens_or_closes_client(command.op)) {
      runner_.rehearse(command, version);
      return;
    }
    state_.execute_for_client(command, {version, nobody_}, [&](const Command& inner) {
      return work::copy(runner_.rehearse(inner, version));
    });
  }

  // The size of a script's reply is unknown when it is admitted, so the limit is checked again.
  std::optional<Error> check_stored_replies(const Command& once, const Command& inner) const {
    const auto& check = state_.options.once_refusal;
    const ClientId client(static_cast<std::uint64_t>(once.number));
    return check && holds_script(inner) ? check(state_.scripts.partition, client) : std::nullopt;
  }

  // If KV.ONCE answers without running the command, it will do the same when it is applied.
  void add_once(const Command& command, Version version, Bytes& out) {
    Effects effects;
    Bytes unknown;
    ReplyRecorder(unknown).error({ErrorCode::kUnknown, {}});
    effects.reply = unknown;
    std::optional<Error> refusal;
    state_.execute_for_client(command, {version, nobody_}, [&](Command inner) {
      inner.flags |= command.flags & kMayRedirect;
      refusal = check_stored_replies(command, inner);
      if (!refusal) {
        effects = runner_.evaluate(inner, command, version);
        refusal = runner_.growth_refusal();
      }
      return work::copy(effects.reply);
    });
    auto logged = command;
    logged.flags &= ~static_cast<std::uint32_t>(kLimitsGrowth | kUsesReserve | kMayExceedMemory);
    if (refusal) {
      return add_once_refusal(logged, *refusal, out);
    }
    Bytes wrapper;
    encode_in_steps(effects.command(), wrapper);
    logged.args[0] = wrapper;
    encode_in_steps(logged, out);
  }

  // In the form in which a node logs its own refusals, so that the number can be used again. The
  // batch has stored an ordinary reply instead, and therefore ends here.
  void add_once_refusal(Command once, const Error& error, Bytes& out) {
    Bytes refusal;
    encode(Command{.op = Op::kRefuse,
                   .number = static_cast<std::int64_t>(error.code),
                   .args = {error.detail}},
           refusal);
    Bytes mark(once.args[1]);
    if (mark.find(':') == Bytes::npos) {
      mark += ":0";  // it replaces no earlier refusal
    }
    once.args[0] = refusal;
    once.args[1] = mark;
    encode(once, out);
    closed_ = true;
  }

  Machine::State& state_;
  Supervisor& supervisor_;
  Runner runner_;
  Index index_;  // of the entry that is being made
  VersionCounter versions_ = state_.versions;
  std::size_t bytes_ = 0;
  bool closed_ = false;
  NoReply nobody_;

  // What is put back at the end.
  KeyListener* listener_ = state_.table.listener();
  WallMs log_time_ = state_.log_time;
  std::size_t memory_before_ = memory_bytes();
  Undo undo_{state_.table};
  ClientTable<NodeClient>::Savepoint nodes_{state_.nodes};
  ClientTable<OnceClient>::Savepoint once_clients_{state_.once_clients};
};

}  // namespace

std::vector<EvaluatedRun> Machine::evaluate(const EvaluationBatch& batch, Supervisor& supervisor) {
  const auto stamp = std::max(batch.stamp, state_->log_time);
  return BatchEvaluation(*state_, supervisor, batch.first_index, stamp).run(batch);
}

}  // namespace kvorum::kv
