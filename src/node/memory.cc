// Rows colder than memory: which values a read or an entry must wait for, and which may leave.
#include <algorithm>
#include <map>

#include "base/check.h"
#include "base/mutant.h"
#include "model/meta.h"
#include "node/replica.h"

namespace kvorum::node {
namespace {

// Rows that one turn looks at for values to evict, so that no turn takes long; of each partition a
// share.
constexpr std::size_t kEvictRows = 2048;
constexpr std::size_t kEvictLeast = 64;
constexpr std::size_t kFetchRows = 4096;  // rows that later entries may add to a fetch
// With rows above the budget, some of them until the next checkpoint: then it is too small.
constexpr Duration kPatience = 30s;

bool by_key(const kv::ColdRow& a, const kv::ColdRow& b) { return a.key < b.key; }

}  // namespace

// Group 0 is small and read all the time.
std::size_t Partition::memory_left() const {
  return id_ == kMetaPartition ? SIZE_MAX : host_.memory_left();
}

std::size_t Partition::memory_bytes() const {
  return machine_->memory_bytes() + integrity_.memory_bytes() +
         (incoming_ != nullptr ? incoming_->memory_bytes() : 0);
}

bool Partition::fetch_values(const Command& command, ConnId conn) {
  const auto before = wanted_.size();
  machine_->missing(command, wanted_);
  if (wanted_.size() == before) {
    return true;
  }
  if (conn) {
    value_waiters_.push_back(conn);
  }
  return false;
}

// Of the entry's commands, and of the reads that wait around those of this node. If not, what the
// entries behind it need is fetched with it.
bool Partition::fetch_values(const Entry& entry) {
  if (machine_->cold() == 0) {
    return true;
  }
  const auto before = wanted_.size();
  machine_->missing(entry, wanted_);
  each_owner(entry, [this](ConnId conn) {
    host_.each_read(conn,
                    [this](const Command& read, std::size_t) { machine_->missing(read, wanted_); });
  });
  if (wanted_.size() == before) {
    try_out(entry);
  }
  apply_waits_ = wanted_.size() > before;
  for (std::size_t i = 1;
       apply_waits_ && i < to_apply_.size() && wanted_.size() < before + kFetchRows; ++i) {
    machine_->missing(to_apply_[i], wanted_);
  }
  return !apply_waits_;
}

// With the reads that are served between the entry's commands: each right behind the write that it
// waits for, or right before the next one.
void Partition::try_out(const Entry& entry) {
  struct Waiting {
    std::vector<std::uint64_t> writes = {};        // their sequence numbers, ascending
    std::vector<std::vector<Command>> reads = {};  // behind so many
  };
  std::map<ConnId, Waiting> waiting;
  each_owner(entry, [&](ConnId conn) {
    if (const auto [at, is_new] = waiting.try_emplace(conn); is_new) {
      host_.each_read(conn, [&reads = at->second.reads](const Command& read, std::size_t writes) {
        reads.resize(std::max(reads.size(), writes + 1));
        reads[writes].push_back(read);
      });
    }
  });
  machine_->try_out(
      entry,
      [&](ClientId client, std::uint64_t seq, bool is_done, const kv::Machine::Visit& visit) {
        const auto owner = waiting.find(client == outbox_.client() ? outbox_.owner(seq) : ConnId());
        if (owner == waiting.end()) {
          return;
        }
        // The machine goes through the entry more than once.
        auto& [writes, reads] = owner->second;
        if (writes.empty() || writes.back() < seq) {
          writes.push_back(seq);
        }
        const auto done = static_cast<std::size_t>(
            std::lower_bound(writes.begin(), writes.end(), is_done ? seq + 1 : seq) -
            writes.begin());
        if (done < reads.size()) {
          std::for_each(reads[done].begin(), reads[done].end(), visit);
        }
      },
      wanted_);
}

// Calls visit(conn) for those who wait for a command of this entry, some of them more than once.
void Partition::each_owner(const Entry& entry, const std::function<void(ConnId)>& visit) const {
  if (entry.type != EntryType::kCommands) {
    return;
  }
  Reader reader(*entry.payload);
  while (const auto head = decode_run_head(reader)) {
    reader.take(head->bytes);
    ConnId last;
    for (std::uint32_t i = 0; i < head->count && head->client == outbox_.client(); ++i) {
      if (const auto conn = outbox_.owner(head->first_seq + i); conn && conn != last) {
        visit(conn);
        last = conn;
      }
    }
  }
}

// One fetch at a time: what is missed meanwhile gathers for the next. None while a snapshot takes
// the place of the rows: it drops their generation from the disk.
void Partition::fetch(Output& out) {
  if (wanted_.empty() || fetching_ || installing_) {
    return;
  }
  std::sort(wanted_.begin(), wanted_.end(), by_key);
  const auto same =
      std::unique(wanted_.begin(), wanted_.end(),
                  [](const kv::ColdRow& a, const kv::ColdRow& b) { return a.key == b.key; });
  wanted_.erase(same, wanted_.end());
  fetches_ += wanted_.size();
  asked_ = std::exchange(wanted_, {});
  FetchJob job{id_, machine_->generation(), 0, {}};
  for (const auto& row : asked_) {
    job.keys.push_back(row.key);
  }
  out.fetches.push_back(std::move(job));
  fetching_ = true;
}

bool Partition::fetched(const FetchDone& done) {
  if (done.job.id == BackgroundScan::kFetchId) {
    integrity_.on_fetched(*machine_, done);
    return true;
  }
  fetching_ = apply_waits_ = false;
  const auto asked = std::exchange(asked_, {});
  // Who still misses one of these asks again.
  std::erase_if(wanted_, [&asked](const kv::ColdRow& row) {
    return std::binary_search(asked.begin(), asked.end(), row, by_key);
  });
  wake_value_waiters();
  if (installing_ || done.job.generation != machine_->generation()) {
    return true;  // of rows that are gone, or will be before anybody reads them
  }
  bool whole = true;
  for (std::size_t i = 0; i < done.values.size(); ++i) {
    whole = machine_->restore(asked[i], done.values[i]) && whole;
  }
  return whole;
}

void Partition::wake_value_waiters() {
  for (const auto conn : std::exchange(value_waiters_, {})) {
    host_.wake(conn);
  }
}

// A row is on the disk as it is once the checkpoint that took it is written. While an entry waits
// for values, those that have come stay.
bool Partition::evict(std::size_t rows) {
  const bool written = !checkpointing_ || KVORUM_MUTANT(kEvictEarly);
  return id_ != kMetaPartition && written && !installing_ && !apply_waits_ && machine_->evict(rows);
}

std::size_t Replica::memory_bytes() const {
  std::size_t bytes = 0;
  for (const auto& [id, partition] : partitions_) {
    bytes += partition->memory_bytes();
  }
  return bytes + leaderless_.memory_bytes();
}

std::size_t Replica::cold_rows(const Keyspace& keyspace) const {
  std::size_t rows = 0;
  for (const auto id : partitions_of(keyspace)) {
    if (!keyspace.leaderless()) {
      rows += find(id)->machine().cold();
    } else if (const auto* table = leaderless_.core().table(id)) {
      rows += table->cold();
    }
  }
  return rows;
}

std::size_t Replica::memory_left() const {
  if (options_.memory_budget == 0) {
    return SIZE_MAX;
  }
  return options_.memory_budget - std::min(options_.memory_budget, memory_bytes());
}

// Whether memory has the values that a read tells of; else its connection is woken once they came.
bool Replica::fetch_values(const Session& session, const OrderedRead& read,
                           const Command& command) {
  // Of those over all partitions KV.DUMP alone shows values, and is refused.
  return options_.memory_budget == 0 || read.everywhere ||
         find(read.terms.partition)->fetch_values(command, session.id);
}

// Of the rows here.
bool Replica::fetch_values(const Session& session, const Question& question) {
  const auto command = decoded(question.command);
  if (options_.memory_budget == 0 || command.op != Op::kSearch) {
    return true;
  }
  const auto id = question.terms.partition;
  auto* partition = find(id);
  return partition != nullptr ? partition->fetch_values(command, session.id)
                              : leaderless_.fetch_values(id, command.args[0], session.id);
}

// Of another node's question, which is held back if not. Its asker does not wait for ever.
bool Replica::fetch_values(const Query& query) {
  Reader reader(query.command);
  Command command;
  const bool looks = query.partitions.size() == 1 && decode(reader, command) &&
                     command.op == Op::kSearch && command.args.size() == 1;
  if (!looks) {
    return true;
  }
  auto* partition = find(query.partitions.front());
  return partition != nullptr
             ? partition->fetch_values(command, ConnId())
             : leaderless_.fetch_values(query.partitions.front(), command.args[0], ConnId());
}

void Replica::each_read(ConnId conn, const VisitRead& visit) {
  const auto* session = find(conn);
  std::size_t writes = 0;
  for (std::size_t i = 0; session != nullptr && i < session->begun; ++i) {
    if (const auto* read = session->queue[i].as<OrderedRead>()) {
      visit(decoded(read->command), writes);
    } else if (!session->queue[i].is_part()) {  // MULTI and queued commands are not in the log
      ++writes;
    }
  }
}

void Replica::fetched(const FetchDone& done) {
  auto* partition = find(done.job.partition);
  const bool whole = partition != nullptr ? partition->fetched(done)
                                          : leaderless_.fetched(done, common(now_), woken_);
  if (!whole) {
    fatal_ = fmt::format("disk: a row of partition {} is not what was written",
                         done.job.partition.value());
  }
  answer_held(now_);
}

void Replica::tend_memory(Output& out) {
  if (options_.memory_budget == 0) {
    return;
  }
  for (auto& [id, partition] : partitions_) {
    partition->fetch(out);
  }
  leaderless_.fetch(out);
  evict(out);
  if (memory_left() > 0) {
    above_since_.reset();
  } else if (!above_since_) {
    above_since_ = now_.mono;
  }
  if (const bool above = is_above_budget(); above != std::exchange(told_above_, above)) {
    note(above ? LogLevel::kWarn : LogLevel::kInfo,
         above ? fmt::format("rows have long taken more memory ({} bytes) than the budget of {}: "
                             "keys stay there, and what the disk does not have yet",
                             memory_bytes(), options_.memory_budget)
               : Bytes("rows are within the memory budget again"));
  }
}

bool Replica::is_above_budget() const {
  return above_since_ && now_.mono - *above_since_ >= kPatience;
}

void Replica::evict(Output& out) {
  if (memory_left() > 0) {
    return;
  }
  const auto partitions = partitions_.size() + leaderless_.partitions();
  const auto share = std::max(kEvictRows / partitions, kEvictLeast);
  for (auto& [id, partition] : partitions_) {
    if (partition->evict(share)) {
      out.wake_at = now_.mono;  // more next turn
    }
  }
  if (leaderless_.evict(share)) {
    out.wake_at = now_.mono;
  }
}

}  // namespace kvorum::node
