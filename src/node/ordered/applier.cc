#include "node/ordered/applier.h"

#include <iterator>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"
#include "raft/message.h"

namespace kvorum::node {
namespace {

// Of entries applied in a turn: the rest follows in the next ones.
constexpr std::size_t kApplyBytes = std::size_t{8} << 20;

constexpr std::uint64_t kApplySteps = 2'000'000;  // and of scripts

}  // namespace

void Applier::on_committed(std::vector<Entry>& entries) {
  if (KVORUM_MUTANT(kApplyOutOfOrder) && entries.size() > 1) {
    std::swap(entries[0].payload, entries[1].payload);
    std::swap(entries[0].type, entries[1].type);
  }
  std::move(entries.begin(), entries.end(), std::back_inserter(backlog_));
}

void Applier::apply(const OnApplied& on_applied) {
  auto& machine = *state_.machine;
  const auto steps = machine.script_steps() + kApplySteps;
  bool goes_on = hold_.use_count() == 1;
  for (std::size_t bytes = 0; goes_on && bytes < kApplyBytes && machine.script_steps() < steps &&
                              has_work() && cold_.prepare(backlog_);) {
    const auto& entry = backlog_.front();
    bytes += entry.byte_size();
    machine.apply(entry, *this);
    if (entry.type == EntryType::kConfig) {
      CHECK(raft::decode(*entry.payload, state_.config), "raft/ has validated it");
    }
    goes_on = on_applied(entry);
    backlog_.pop_front();
  }
}

void Applier::on_state_replaced() {
  missed_.clear();
  if (!KVORUM_MUTANT(kForgetPassed)) {
    proposer_.outbox().passed(state_.machine->next_of(proposer_.outbox().client()), missed_);
  }
  for (const auto waiting : missed_) {
    listener_.write_missed(waiting);
  }
}

ReplyWriter& Applier::before(ClientId client, std::uint64_t seq) {
  if (client != proposer_.outbox().client()) {
    return no_reply_;
  }
  missed_.clear();
  const auto conn = proposer_.outbox().owner(seq);
  proposer_.outbox().applied(seq, missed_);
  for (const auto waiting : missed_) {
    listener_.write_missed(waiting);
  }
  applying_ = conn;
  return conn ? listener_.before_write(conn) : no_reply_;
}

void Applier::after(ClientId client, std::uint64_t seq, Version version) {
  if (client == proposer_.outbox().client() && applying_) {
    listener_.after_write(applying_, {state_.id, state_.machine->applied_term(), version, seq});
  }
}

void Applier::refused(ClientId client, std::uint64_t) {
  if (client == proposer_.outbox().client()) {
    proposer_.resend();
  }
}

}  // namespace kvorum::node
