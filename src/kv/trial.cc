// Entries that are tried first, since what they lack of what is on the disk alone shows only when
// they run.
#include <algorithm>
#include <map>
#include <optional>

#include "base/check.h"
#include "kv/commands/execute.h"
#include "kv/kept_reply.h"
#include "kv/memory_limit.h"
#include "kv/state.h"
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

// A script that reads the clock or a TTL can take another path than it did in its trial.
void Machine::State::read_scripts(const Command& command, WallMs now, ReplyWriter& reply) {
  std::vector<ColdRow> cold;
  Bytes recorded;
  ReplyRecorder recorder(recorded);
  const Trial trial(table, scripts, cold);
  kv::read(command, {table, now, recorder, scripts});
  if (!cold.empty()) {
    return reply.error({ErrorCode::kTimeout, "a value that it needs is on the disk alone"});
  }
  replay_own(recorded, reply);
}

namespace {

struct Step {
  Command command;
  ClientId client;
  std::uint64_t seq = 0;
  Version version;
};

// Who numbers commands, as the entry will find them, without a change to them.
class Numbering {
 public:
  explicit Numbering(Machine::State& state) : state_(state) {}

  std::uint64_t& next_of(ClientId client) {
    return next_.try_emplace(client, state_.next_of(client)).first->second;
  }
  OnceClient* touch(ClientId id) {
    auto& client = once_of(id);
    return client ? &*client : nullptr;
  }
  void run(const Command& command, Machine::State::Place place) {
    const ClientId id(static_cast<std::uint64_t>(command.number));
    if (const auto& known = once_of(id); known && !known->admits(once_user(command))) {
      return;
    }
    if (is_once(command.op)) {
      state_.once(command, place, [this](ClientId client) { return touch(client); });
    } else if (closes_client(command)) {
      once_of(id).reset();
    } else if (auto& client = once_of(id); !client) {
      client.emplace().owner = once_user(command);
    }
  }

 private:
  std::optional<OnceClient>& once_of(ClientId id) {
    const auto [at, is_new] = once_.try_emplace(id);
    if (const auto* known = state_.once_clients.find(id); is_new && known != nullptr) {
      at->second = *known;
    }
    return at->second;
  }

  Machine::State& state_;
  std::map<ClientId, std::uint64_t> next_;
  std::map<ClientId, std::optional<OnceClient>> once_;
};

// Those that will take effect, as apply_runs() finds them.
std::vector<Step> steps_of(const Entry& entry, Numbering numbering) {
  std::vector<Step> steps;
  Reader reader(*entry.payload);
  std::size_t position = 0;
  while (const auto head = decode_run_head(reader)) {
    Reader body(reader.take(head->bytes));
    auto& next = numbering.next_of(head->client);
    bool whole = head->count <= kMaxEntryCommands - position && head->first_seq <= next &&
                 next - head->first_seq < head->count;
    std::vector<Step> run(whole ? head->count : 0);
    for (std::uint32_t i = 0; whole && i < head->count; ++i) {
      run[i].client = head->client;
      run[i].seq = head->first_seq + i;
      run[i].version = Version::at(entry.index, static_cast<std::uint16_t>(position + i));
      whole = kvorum::decode(body, run[i].command);
    }
    if (whole && body.done()) {
      const auto skipped = static_cast<std::ptrdiff_t>(next - head->first_seq);
      steps.insert(steps.end(), std::make_move_iterator(run.begin() + skipped),
                   std::make_move_iterator(run.end()));
      next = head->first_seq + head->count;
      position += head->count;
    }
  }
  return steps;
}

// Adds the cold rows that the command may change.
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

bool is_numbering(Op op) { return is_once(op) || opens_or_closes_client(op); }

}  // namespace

void Machine::try_out(const Entry& entry, const EachRead& each_read,
                      std::vector<ColdRow>& missing) {
  auto& state = *state_;
  if (entry.type != EntryType::kCommands) {
    return;
  }
  // Which cold data a pipelined read needs can depend on any write before it, and on expiry.
  bool needs_trial = false;
  const Visit consider = [&](const Command& command) {
    needs_trial = needs_trial || (well_formed(command) && state.must_try(command));
  };
  for (const auto& step : steps_of(entry, Numbering(state))) {
    consider(step.command);
    each_read(step.client, step.seq, false, consider);
    each_read(step.client, step.seq, true, consider);
  }
  if (!needs_trial) {
    return;
  }
  // As apply() will: who has expired by then is gone.
  state.table.deletions().begin_entry(entry.index);
  state.move_log_time(entry.stamp);
  Numbering numbering(state);
  const auto steps = steps_of(entry, Numbering(state));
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
  {
    Undo undo(state.table);
    const Trial trial(state.table, state.scripts, missing);
    NoReply nobody;
    const auto read_one = [&](const Command& command) {
      if (well_formed(command)) {
        kv::read(command, {state.table, state.log_time, nobody, state.scripts});
      }
    };
    for (const auto& [command, client, seq, version] : steps) {
      each_read(client, seq, false, read_one);
      if (well_formed(command) && is_numbering(command.op)) {
        numbering.run(command, {version, nobody});
      } else {
        state.execute(command, KeyRef(command.args.empty() ? ByteView() : command.args[0]),
                      {version, nobody});
      }
      each_read(client, seq, true, read_one);
    }
    undo.roll_back();
  }
  const auto steps_taken = state.scripts.steps;
  state.scripts = scripts;
  state.scripts.steps = steps_taken;
}

}  // namespace kvorum::kv
