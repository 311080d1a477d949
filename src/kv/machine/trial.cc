// Entries that are tried first, since what they lack of what is on the disk alone shows only when
// they run.
#include <algorithm>
#include <map>
#include <utility>

#include "base/work.h"
#include "kv/commands/collections/blocking_pop.h"
#include "kv/commands/execute.h"
#include "kv/commands/memory_limit.h"
#include "kv/commands/streams/feed.h"
#include "kv/machine/state.h"
#include "kv/storage/undo.h"
#include "model/keys.h"

namespace kvorum::kv {

// Whether it may want chunks that are cold.
bool Machine::State::looks_into_cold(const Command& command) const {
  bool looks = false;
  const auto look = [&](const Row* row) {
    const auto* const large = row != nullptr ? table.large(*row) : nullptr;
    looks = looks || (large != nullptr && large->cold() > 0);
  };
  if (command.op == Op::kDump) {
    for (const auto* row : dumped_rows(command, table)) {
      look(row);
    }
  } else if (needs_values(command) || is_transaction(command.op)) {
    each_key(command, [&](ByteView key) { look(table.find(key)); });
  }
  return looks;
}

bool Machine::State::must_try(const Command& command) const {
  if (is_once(command.op)) {
    Reader reader(command.args[0]);
    Command inner;
    return kvorum::decode(reader, inner) && !is_once(inner.op) && well_formed(inner) &&
           must_try(inner);
  }
  if (command.op == Op::kExecRead &&
      !each_command(command, [](const Command& inner) { return !finds_keys(inner); })) {
    return true;
  }
  return holds_finder(command) || holds_oversized(command, table) ||
         (table.cold_chunks() > 0 && looks_into_cold(command));
}

namespace {

struct Step {
  Command command;
  ClientId client;
  std::uint64_t seq = 0;
  Version version;
  bool starts_run = false;
};

// As it is before the entry's commands.
VersionCounter versions_at(const Entry& entry, const Machine::State& state) {
  auto versions = state.versions;
  versions.begin_entry(entry.index, state.log_time);
  return versions;
}

// Those that will take effect, as apply_runs() finds them.
std::vector<Step> steps_of(const Entry& entry, const Machine::State& state) {
  auto versions = versions_at(entry, state);
  std::map<ClientId, std::uint64_t> next_of;
  std::vector<Step> steps;
  Reader reader(entry.type == EntryType::kCommands ? ByteView(*entry.payload) : ByteView());
  std::size_t position = 0;
  while (const auto head = decode_run_head(reader)) {
    Reader body(reader.take(head->bytes));
    auto& next = next_of.try_emplace(head->client, state.next_of(head->client)).first->second;
    bool whole = head->count <= kMaxEntryCommands - position && head->first_seq <= next &&
                 next - head->first_seq < head->count;
    std::vector<Step> run(whole ? head->count : 0);
    for (std::uint32_t i = 0; whole && i < head->count; ++i) {
      run[i].client = head->client;
      run[i].seq = head->first_seq + i;
      whole = kvorum::decode(body, run[i].command);
    }
    if (whole && body.done()) {
      const auto first = LogPosition::at(entry.index, static_cast<std::uint16_t>(position));
      auto version = versions.begin_run(*head, first, state.log_time);
      for (auto& step : run) {
        step.version = {version.packed++};
      }
      const auto skipped = static_cast<std::ptrdiff_t>(next - head->first_seq);
      run[next - head->first_seq].starts_run = true;
      steps.insert(steps.end(), std::make_move_iterator(run.begin() + skipped),
                   std::make_move_iterator(run.end()));
      next = head->first_seq + head->count;
      position += head->count;
    }
  }
  return steps;
}

// Runs the entry at the present log time, and undoes it.
void run_and_undo(const Entry& entry, const Machine::EachRead& each_read, Machine::State& state,
                  std::vector<ColdRow>& missing) {
  const auto steps = steps_of(entry, state);
  const auto before = missing.size();
  for (const auto& step : steps) {  // what is written is put back, so it must be here
    if (well_formed(step.command)) {
      add_replaced(step.command, state.table, missing);
    }
  }
  if (missing.size() > before) {
    return;
  }
  const auto scripts = state.scripts;
  const auto feed = state.table.feed();
  {
    Undo undo(state.table);
    const Trial trial(state.table, state.scripts, missing);
    const auto expiry = versions_at(entry, state).expiry();
    expire_fields(state.table, state.log_time, expiry);
    append_expiries(state.table, expiry, state.log_time);
    NoReply nobody;
    const auto read_one = [&](const Command& command) {
      if (well_formed(command)) {
        kv::read(command, {state.table, state.log_time, nobody, state.scripts});
      }
    };
    PopChain pops;
    for (const auto& [command, client, seq, version, starts_run] : steps) {
      each_read(client, seq, false, read_one);
      work::charge(kCommandNs);
      if (starts_run) {
        pops = {};
      }
      if (pops.admit(command, state.table)) {
        state.execute(command, KeyRef(command.args.empty() ? ByteView() : command.args[0]),
                      {version, nobody});
        append_changes(state.table, command, version, state.log_time);
      }
      each_read(client, seq, true, read_one);
    }
    undo.roll_back();
  }
  state.table.set_feed(feed);
  const auto steps_taken = state.scripts.steps;
  state.scripts = scripts;
  state.scripts.steps = steps_taken;
}

}  // namespace

void add_replaced(const Command& command, const Table& table, std::vector<ColdRow>& missing) {
  if (is_once(command.op)) {
    Reader reader(command.args[0]);
    Command inner;
    if (kvorum::decode(reader, inner) && !is_once(inner.op) && well_formed(inner)) {
      add_replaced(inner, table, missing);
    }
  } else if (is_transaction(command.op) && !is_oversized(command, table)) {
    each_command(command, [&](const Command& part) {
      return is_transaction(part.op) ||
             (add_missing(part, table, is_write(part.op), missing), true);
    });
  } else {
    add_missing(command, table, is_write(command.op), missing);
  }
}

void Machine::try_out(const Entry& entry, const EachRead& each_read,
                      std::vector<ColdRow>& missing) {
  auto& state = *state_;
  // Which cold data a pipelined read needs can depend on any write before it, and on expiry.
  bool needs_trial = state.table.cold_chunks() > 0 &&
                     state.table.expiring_hashes().is_due(std::max(entry.stamp, state.log_time));
  // A feed's entries can decide what other keys need: in a read that names both, and in any command
  // after DROP. Only then does the trial append to the feed.
  bool appends = false;
  const Visit consider = [&](const Command& command) {
    appends = appends || changes_feed(command.op) ||
              (!is_write(command.op) && depends_on_feed(command, state.table));
    needs_trial = needs_trial || (well_formed(command) && state.must_try(command));
  };
  for (const auto& step : steps_of(entry, state)) {
    consider(step.command);
    each_read(step.client, step.seq, false, consider);
    each_read(step.client, step.seq, true, consider);
  }
  if (!needs_trial) {
    return;
  }
  // The entry may have to wait for the disk, and the state is visible meanwhile. So what its
  // timestamp expires must come back too.
  const auto log_time = std::exchange(state.log_time, std::max(entry.stamp, state.log_time));
  const ClientTable<NodeClient>::Savepoint nodes(state.nodes);
  const ClientTable<OnceClient>::Savepoint once_clients(state.once_clients);
  Deletions::Savepoint deletions(state.table.deletions());
  state.table.deletions().begin_entry(entry.index);
  state.table.collect_touched_keys(appends);
  const auto expired = state.table.hide_due(state.log_time);
  state.close_idle_clients();
  run_and_undo(entry, each_read, state, missing);
  state.table.collect_touched_keys(false);
  state.table.touched_keys().clear();
  state.table.put_back(expired);
  deletions.roll_back();
  state.log_time = log_time;
}

}  // namespace kvorum::kv
