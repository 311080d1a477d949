#include "node/replication/ordered/applier.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"
#include "base/work.h"
#include "kv/commands/lookups.h"
#include "kv/commands/transaction_size.h"
#include "kv/machine/evaluation/effects.h"
#include "kv/machine/evaluation/redirect.h"
#include "model/cluster/meta.h"
#include "model/keys.h"
#include "raft/message.h"

namespace kvorum::node {
namespace {

// Of entries applied in a turn: the rest follows in the next ones.
constexpr std::size_t kApplyBytes = std::size_t{8} << 20;

constexpr std::uint64_t kApplySteps = 2'000'000;  // and of scripts
constexpr std::size_t kKeptReplyBytes = 4096;

// Whether it ends soon and has a short reply, as an HSET of one field does.
bool is_brief_write(const Command& command, const kv::Table& table) {
  constexpr std::size_t kMaxArguments = 4;                  // too few for XADD to trim its stream
  constexpr std::size_t kMaxBytes = std::size_t{32} << 10;  // of an argument or a flat value
  const auto is_short = [](ByteView arg) { return arg.size() <= kMaxBytes; };
  return has_single_key(command) && cmd::spec_of(command).has(cmd::kFast) &&
         command.args.size() <= kMaxArguments && std::ranges::all_of(command.args, is_short) &&
         !kv::may_return_data(command) && table.strings_fit(1, kMaxBytes);
}

bool replies_directly(const Command& command, const kv::Table& table) {
  // The script engine of cluster version 5 never yields.
  return (command.op == Op::kSet && !command.has(kReturnOld)) || command.op == Op::kIncrBy ||
         is_brief_write(command, table) ||
         (command.op != Op::kEffects && kv::holds_script(command));
}

// Two starts from the same state of a data directory have the same client id. The log would skip
// this one's writes as duplicates, and answer them with the other's replies.
[[gnu::cold]] void stop_for_reused_client_id(Runtime& runtime, PartitionId partition) {
  runtime.stop(fmt::format(
      "partition {} has writes in this node's name that it did not make: the node runs on an "
      "older copy of its data directory, or a second process uses a copy of it. Stop any such "
      "process, and start this node with an empty data directory",
      partition.value()));
}

}  // namespace

void Applier::on_committed(std::vector<Entry>& entries) {
  if (KVORUM_MUTANT(kApplyOutOfOrder) && entries.size() > 1) {
    entries[0].replace_payload(entries[1].replace_payload(entries[0].payload));
    std::swap(entries[0].type, entries[1].type);
  }
  for (const auto& entry : entries) {
    if (entry.type == EntryType::kPart && begins_series_of(entry, outbox().client())) {
      own_series_ = entry.index;
    }
  }
  std::move(entries.begin(), entries.end(), std::back_inserter(backlog_));
}

void Applier::apply(const OnApplied& on_applied) {
  auto& machine = *deps_.state.machine;
  const auto steps = machine.script_steps() + kApplySteps;
  bool goes_on = hold_.use_count() == 1;
  for (std::size_t bytes = 0;
       goes_on && bytes < kApplyBytes && machine.script_steps() < steps && has_work();) {
    join_series(backlog_);
    if (backlog_.front().type == EntryType::kPart) {
      pass_over_parts(on_applied);
      continue;
    }
    if (!deps_.cold.prepare(backlog_)) {
      return;
    }
    const auto& entry = backlog_.front();
    bytes += entry.byte_size();
    last_index_ = last_joined_index(backlog_);
    machine.apply(entry, *this);
    if (entry.type == EntryType::kConfig) {
      CHECK(raft::decode(*entry.payload, deps_.state.config), "raft/ has validated it");
    }
    deps_.long_replies.on_applied(entry.index);
    goes_on = !detached_ && on_applied(entry) && !deps_.worker.has_yielded();
    backlog_.pop_front();
    if (is_inside_series(backlog_)) {
      pass_over_parts(on_applied);
    }
  }
}

// It never yields, so no checkpoint can begin inside a series.
void Applier::pass_over_parts(const OnApplied& on_applied) {
  do {
    const auto& part = backlog_.front();
    deps_.state.machine->pass_over(part);
    deps_.long_replies.on_applied(part.index);
    if (!detached_) {
      on_applied(part);
    }
    backlog_.pop_front();
  } while (is_inside_series(backlog_));
}

bool Applier::is_committed(std::uint64_t seq) const {
  const auto client = deps_.proposer.outbox().client();
  return std::any_of(backlog_.begin(), backlog_.end(), [&](const Entry& entry) {
    Reader reader(entry.type == EntryType::kCommands ? ByteView(*entry.payload) : ByteView());
    while (const auto head = decode_run_head(reader)) {
      reader.take(head->bytes);
      if (head->client == client && seq - head->first_seq < head->count) {
        return true;
      }
    }
    return false;
  });
}

void Applier::on_state_replaced() {
  missed_.clear();
  if (!KVORUM_MUTANT(kForgetPassed) &&
      !outbox().passed(deps_.state.machine->next_of(outbox().client()), missed_)) {
    stop_for_reused_client_id(deps_.runtime, deps_.state.id);
  }
  for (const auto waiting : missed_) {
    deps_.listener.write_missed(waiting);
  }
}

ReplyWriter& Applier::before(ClientId client, std::uint64_t seq, const Command& command) {
  if (client != outbox().client()) {
    return no_reply_;
  }
  const auto& table = deps_.state.machine->table();
  if ((command.op != Op::kSet || command.has(kReturnOld)) && deps_.state.id != kMetaPartition) {
    kv::count_lookups(command, table, deps_.runtime.options().kv.lookups);
  }
  table.taken() = {};
  const bool direct = replies_directly(command, table);
  if (!direct || deps_.worker.has_reads()) {
    reply_ahead(seq);
  }
  if (detached_) {
    return no_reply_;
  }
  if (direct) {
    no_yield_.emplace();
    take_from_outbox(seq);
  } else {
    applying_ = outbox().owner(seq);
  }
  if (is_detached(applying_)) {
    deps_.listener.before_detached_write(applying_, deps_.state.machine->table());
  }
  if (direct) {
    return begin_reply();
  }
  denials_ = kv::Effects::of(command).value_or(kv::Effects{}).denials;
  return recorder_;
}

// The connection can time out or close at each suspension, so it is looked up anew.
void Applier::reply_ahead(std::uint64_t seq) {
  while (!detached_) {
    std::shared_ptr<ReadTask> read;
    if (const auto conn = outbox().owner(seq)) {
      const Fiber::NoYield no_yield;
      read = deps_.listener.reply_ahead(conn);
    }
    if (read == nullptr) {
      return;
    }
    read->is_done() ? work::charge(Fiber::kSliceNs) : deps_.worker.run_read(*read, WallMs());
  }
}

void Applier::take_from_outbox(std::uint64_t seq) {
  missed_.clear();
  applying_ = outbox().owner(seq);
  if (!outbox().applied(seq, missed_)) {
    stop_for_reused_client_id(deps_.runtime, deps_.state.id);
  }
  for (const auto waiting : missed_) {
    deps_.listener.write_missed(waiting);
  }
}

ReplyWriter& Applier::begin_reply() {
  return applying_ ? deps_.listener.before_write(applying_) : no_reply_;
}

Bytes Applier::write_recorded(std::uint64_t seq, Index index) {
  if (auto reply = deps_.long_replies.take({index, deps_.state.machine->applied_term(), seq})) {
    recorded_ = std::move(*reply);
  }
  no_yield_.emplace();
  take_from_outbox(seq);
  if (const auto slot = kv::redirect_in(recorded_);
      slot && deps_.listener.redirect_write(applying_, *slot)) {
    applying_ = ConnId();  // the other partition reports the reply and the denials
  }
  auto& writer = begin_reply();
  if (!denials_.empty()) {
    deps_.listener.log_denials(applying_, denials_);
  }
  if (recorded_.size() > kReplyPartBytes) {
    return std::exchange(recorded_, {});
  }
  kv::replay_own(recorded_, writer);
  recorded_.clear();
  if (recorded_.capacity() > kKeptReplyBytes) {
    recorded_.shrink_to_fit();
  }
  return {};
}

void Applier::after(ClientId client, std::uint64_t seq, LogPosition at, Version version) {
  if (client == outbox().client() && !detached_) {
    finish_reply(seq, at, version);
  }
  if (deps_.events.is_observed() && !detached_) {
    for (const auto& read : deps_.events.after_command(at, version)) {
      deps_.worker.run_read(*read, WallMs());
    }
  }
}

void Applier::finish_reply(std::uint64_t seq, LogPosition at, Version version) {
  auto long_reply = no_yield_ ? Bytes() : write_recorded(seq, at.index());
  if (applying_) {
    deps_.listener.after_write(
        std::exchange(applying_, {}),
        {deps_.state.id, deps_.state.machine->applied_term(), at, version, seq, last_index_,
         outbox().client(), placed_voters_, deps_.state.machine->table().taken()},
        std::move(long_reply));
  }
  no_yield_.reset();
}

void Applier::refused(ClientId client, std::uint64_t) {
  if (client == outbox().client()) {
    deps_.proposer.on_refused();
  }
}

}  // namespace kvorum::node
