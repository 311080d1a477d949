// Runs commands for an evaluation or a long read: fetches the cold data that they need, runs their
// scripts, and records their writes as replayable effects.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "kv/machine/evaluation/effects.h"
#include "kv/machine/evaluation/growth_meter.h"
#include "kv/machine/evaluation/split_check.h"
#include "kv/machine/evaluation/supervisor.h"
#include "kv/machine/state.h"

namespace kvorum::kv {

class Runner {
 public:
  Runner(Machine::State& state, Supervisor& supervisor, WallMs now);

  // Returned views last until the next call. A command that passes a limit is undone, and its reply
  // is the error. `outermost` is the command itself, or the KV.ONCE around it.
  Effects evaluate(const Command& command, const Command& outermost, Version version);
  // Why a limit on space has undone the command that was evaluated last.
  const std::optional<Error>& growth_refusal() const { return growth_refusal_; }
  void read(const Command& command, LongRead& result);
  // Runs a replayable command exactly as applying it will.
  ByteView rehearse(const Command& command, Version version);
  // Makes sure that the keys which the commands name are in memory.
  void fetch_keys(std::span<const Command> commands);
  // As applying the entry at `index` will.
  void expire_fields(Version version);

  // Cold data was not delivered, so the results are void.
  bool is_aborted() const { return aborted_; }
  // After FLUSHDB the runner works on an empty table of its own.
  bool has_flushed() const { return flushed_ != nullptr; }

 private:
  friend class ScriptHost;

  // Owns its text, because a script can be deleted while it is suspended.
  struct HeldScript {
    Bytes id;
    SharedBytes text;
  };

  void begin(Version version);
  // These append the reply to `out`.
  void run(const Command& command, Bytes& out);
  void run_transaction(const Command& transaction, Bytes& out);
  void report_known_scripts(const Command& command, Bytes& out);
  void note_script_use(ByteView id);
  void run_recorded(const Command& given, Bytes& out);
  void repeat_until_fetched(const std::function<void()>& action);
  void run_with_cold_data(const Command& command, Bytes& out);
  void execute(const Command& command, Bytes& out);
  void record_result(const Command& command, ByteView reply, const Undo& changes);
  bool fetch(const std::vector<ColdRow>& rows);
  // Sets `failure_` if the command has passed a limit. Returns whether it may go on.
  bool within_limits();
  void measure_growth(const Command& command, const Command& outermost);
  std::optional<Error> check_growth(const Command& command);
  // Without the key index, which the reads of other clients may have caused.
  std::size_t memory_bytes() const {
    const auto& rows = table_->rows();
    return table_->memory_bytes() + table_->undo_bytes() -
           (rows.has_index() ? rows.index().memory_bytes() : 0);
  }

  Machine::State& state_;
  Supervisor& supervisor_;
  WallMs now_;
  Table* table_;
  std::shared_ptr<Table> flushed_;
  bool aborted_ = false;
  // Script state that the effects so far will have changed.
  std::map<Bytes, SharedBytes> cached_scripts_;
  std::int64_t script_time_;
  // A batch mostly repeats them.
  HeldScript last_by_id_;
  HeldScript last_by_text_;

  // Of the current command.
  Version version_;                   // 0: it is a read
  std::size_t max_result_bytes_ = 0;  // of its effects and reply, if it is no read
  bool may_redirect_ = false;         // it has kMayRedirect, and has touched no key yet
  std::size_t memory_before_ = 0;
  std::optional<GrowthMeter> growth_;  // only at a limit
  Undo* script_undo_ = nullptr;        // its own, if it is a script that is being evaluated
  SplitCheck split_check_;
  Bytes reply_;
  Bytes effects_;
  Bytes script_effects_;  // those on script state, which stay if the command fails
  Bytes denials_;
  RowRead found_;  // by the last read
  std::optional<Error> failure_;
  std::optional<Error> growth_refusal_;
};

}  // namespace kvorum::kv
