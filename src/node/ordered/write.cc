#include "node/ordered/write.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "model/partitions.h"
#include "node/cluster/keyspace_change.h"
#include "node/options.h"
#include "node/ordered/read.h"

namespace kvorum::node {
namespace {

// Of Session::owed: above, no further write begins.
constexpr std::size_t kOwedBytes = std::size_t{4} << 20;
// From this size, the outbox takes over the buffer of a saved command.
constexpr std::size_t kAdoptedBytes = std::size_t{1} << 20;

// Only a string's size is exact. Any other estimate is an upper limit, such as a whole sorted set
// for one member, so it must not get a request refused or a client disconnected.
std::size_t advance_charge(const ClientMemory& memory, Op op, std::size_t estimate) {
  if (op == Op::kSet || op == Op::kGetDel || op == Op::kGetEx) {
    return estimate;
  }
  const auto half = memory.limit() / 2;
  return std::min(estimate, half - std::min(memory.used(), half));
}

}  // namespace

bool OrderedWrite::may_follow(Session& session, const Request&) {
  if (!partition || partition != session.started_in) {
    return false;
  }
  if (!target_.worker().await_unlocked(session.id)) {
    return false;
  }
  const bool follows_write = session.up_to_write == session.started;
  const auto owed = follows_write ? session.owed : count_reads_ahead(session);
  return owed == 0 || (owed <= kOwedBytes && deps_.sessions.has_room(session));
}

Result<void> OrderedWrite::start(Session& session, const Command& command) {
  if (!partition) {
    if (scope_ == Scope::kAllDatabases) {
      if (auto listed = list_databases(session); !listed) {
        return listed;
      }
    }
    for (auto* const target : targets()) {
      submit(*target, command, session.id);
    }
    return {};
  }
  if (const auto bytes = target_.is_locked() ? 0 : target_.machine().value_bytes(command);
      bytes > 0) {
    auto& pending = session.queue[session.started - 1];
    pending.owed = bytes;
    // In advance, because one log entry may produce the replies of many clients.
    pending.charge.add(advance_charge(session.account->memory(), command.op, bytes));
    session.owed += bytes;
  }
  submit(target_, command, session.id);
  return {};
}

void OrderedWrite::submit(Partition& target, const Command& command, ConnId conn) {
  target.cold().prefetch(command);
  auto& outbox = target.outbox();
  seals_ = outbox.seals();
  if (saved_command.size() >= kAdoptedBytes && saved_command.size() > outbox.open_bytes() &&
      partition && !may_redirect) {
    outbox.adopt(std::exchange(saved_command, {}), conn);  // `command` points into it
  } else {
    outbox.push(command, conn);
  }
  ++outstanding_;
}

std::optional<Error> OrderedWrite::cancel(Session& session) {
  const auto partitions = targets();
  const auto applying = partition ? target_.progress_of(session.id) : std::nullopt;
  std::optional<Instant> recent;
  for (const auto* const target : partitions) {
    recent = std::max(recent, target->progress().recent());
  }
  if (const auto progress = applying ? applying : recent) {
    session.stalled = *progress;
    return std::nullopt;
  }
  bool never_sent = outstanding_ == partitions.size() &&
                    (flushed_ == nullptr || flushed_->size() == outstanding_);
  for (auto* const target : partitions) {
    never_sent = target->outbox().abandon(session.id) && never_sent;
  }
  for (std::size_t i = 1; i < session.started; ++i) {
    if (session.queue[i].is_part()) {
      continue;
    }
    auto* read = session.queue[i].as<OrderedRead>();
    if (read == nullptr) {
      break;
    }
    read->on_write_cancelled(session);
  }
  if (!never_sent && !KVORUM_MUTANT(kUnknownAsFailure)) {
    return Error{ErrorCode::kUnknown, {}};
  }
  return target_.is_locked() && target_.raft().leader()
             ? Error{ErrorCode::kNoLeader,
                     "the database is busy with a long command; nothing was done"}
             : deps_.groups.no_leader(target_.id());
}

std::optional<Error> OrderedWrite::on_keyspace_dropped(Session& session, bool started) {
  if (started && scope_ == Scope::kAllDatabases) {  // the other databases must not reply later
    for (const auto& [id, target] : deps_.partitions) {
      target->outbox().abandon(session.id);
    }
  }
  return started ? Error{ErrorCode::kUnknown,
                         "the keyspace was dropped while the command was in progress"}
                 : deps_.keyspaces.missing();
}

bool OrderedWrite::uses(PartitionId id) const {
  return id == terms_.partition || covered_.contains(id) ||
         (flushed_ != nullptr && std::ranges::count(*flushed_, id) > 0);
}

Result<void> OrderedWrite::list_databases(const Session& session) {
  const auto& chosen = *deps_.keyspaces.of(session);
  flushed_ = std::make_unique<std::vector<PartitionId>>();
  for (const auto& keyspace : deps_.metadata.keyspaces().keyspaces) {
    if (!flushes_all(chosen, keyspace)) {
      continue;
    }
    for (const auto id : partitions_of(keyspace)) {
      if (deps_.partitions.find(id) == nullptr) {
        return fail(ErrorCode::kNoLeader,
                    "this node has no replica of partition {}; nothing was done", id.value());
      }
      flushed_->push_back(id);
    }
  }
  return {};
}

boost::container::small_vector<Partition*, 4> OrderedWrite::targets() const {
  if (partition) {
    return {&target_};
  }
  if (scope_ == Scope::kKeyspace) {
    return {covered_.all().begin(), covered_.all().end()};
  }
  boost::container::small_vector<Partition*, 4> open;
  for (const auto id : *flushed_) {
    if (auto* const target = deps_.partitions.find(id)) {
      open.push_back(target);
    }
  }
  return open;
}

std::size_t OrderedWrite::count_reads_ahead(Session& session) {
  for (auto i = session.started; i > 0; --i) {
    auto& ahead = session.queue[i - 1];
    if (ahead.is_part()) {
      continue;
    }
    const auto* read = ahead.as<OrderedRead>();
    if (read == nullptr || ahead.owed > 0) {
      break;
    }
    ahead.owed = 1 + target_.machine().value_bytes(read->command());
    session.owed += ahead.owed;
  }
  return session.owed;
}

}  // namespace kvorum::node
