#include "trace/state_watch.h"

#include <algorithm>
#include <utility>

#include "dynamo/core.h"
#include "kv/machine/machine.h"
#include "raft/raft.h"
#include "trace/describe.h"

namespace kvorum::trace {
namespace {

Event key_event(Kind kind, PartitionId partition, KeyState state) {
  Event event;
  event.kind = kind;
  event.partition = partition;
  event.states.push_back(std::move(state));
  return event;
}

}  // namespace

void StateWatch::append_changes(const node::Node& node, std::vector<Event>& out) {
  append_conflicts(*node.leaderless(), out);
  for (const auto id : partitions_) {
    auto& known = known_[id];
    States states;
    Index applied;
    if (const auto* machine = node.machine(id)) {
      append_role(id, *node.group(id), known, out);
      if (machine->is_locked() || machine->cold() > 0 || machine->size() > kMaxWatchedKeys ||
          std::exchange(known.digest, machine->digest()) == machine->digest()) {
        continue;
      }
      applied = machine->applied();
      machine->each([&](ByteView key, ByteView value) {
        states[Bytes(key)] = {
            clipped(key), {{clipped(value), {}}}, {}, machine->version_of(key).packed};
      });
    } else if (const auto* table = node.leaderless()->table(id)) {
      if (table->rows() > kMaxWatchedKeys ||
          std::exchange(known.digest, table->digest()) == table->digest()) {
        continue;
      }
      table->each({}, [&](const std::string& key, const dynamo::Row& row) {
        states[key] =
            merges_ ? merged_state_of(key, row, table->large_of(key)) : state_of(key, row);
        return true;
      });
    }
    append_values(id, std::move(states), applied, known, out);
  }
}

void StateWatch::append_role(PartitionId id, const raft::Raft& group, Known& known,
                             std::vector<Event>& out) {
  if (known.role == group.role() && known.term == group.term()) {
    return;
  }
  known.role = group.role();
  known.term = group.term();
  auto& event = out.emplace_back();
  event.kind = Kind::kRole;
  event.partition = id;
  event.term = known.term.value();
  event.name = raft::to_string(known.role);
}

void StateWatch::append_values(PartitionId id, States states, Index applied, Known& known,
                               std::vector<Event>& out) {
  for (const auto& [key, state] : known.states) {
    if (!states.contains(key)) {
      out.push_back(key_event(Kind::kValue, id, {state.key, {}, {}, 0}));
    }
  }
  std::vector<const KeyState*> written;
  for (const auto& [key, state] : states) {
    if (const auto old = known.states.find(key);
        old == known.states.end() || old->second != state) {
      written.push_back(&state);
    }
  }
  std::ranges::stable_sort(written, {}, &KeyState::index);
  for (const auto* state : written) {
    auto shown = *state;  // until here, its `index` has been the key's version
    shown.index = applied.value();
    out.push_back(key_event(Kind::kValue, id, shown));
  }
  known.states = std::move(states);
}

void StateWatch::append_conflicts(const dynamo::Core& core, std::vector<Event>& out) {
  const auto& ledger = core.ledger();
  const auto count = core.stats().conflicts;
  const auto fresh =
      std::ranges::upper_bound(ledger, conflicts_.value_or(count), {}, &dynamo::Loss::number);
  conflicts_ = count;
  for (auto at = fresh; at != ledger.end(); ++at) {
    const auto& loss = *at;
    auto lost = sibling_of(loss.lost);
    if (loss.element) {
      lost.value = clipped(*loss.element + ": " + lost.value.value_or(""));
    }
    out.push_back(
        key_event(Kind::kConflict, loss.partition,
                  {clipped(loss.key), {{std::nullopt, loss.winner}, std::move(lost)}, {}, 0}));
  }
}

}  // namespace kvorum::trace
