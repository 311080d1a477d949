#include "node/ordered/cold_fetcher.h"

#include <algorithm>
#include <map>
#include <utility>

#include "base/codec.h"
#include "base/work.h"
#include "node/commands/arguments.h"

namespace kvorum::node {
namespace {

constexpr std::size_t kFetchRows = 4096;  // rows that later entries may add to a fetch
constexpr std::int64_t kRestoreNs = 3000;
bool by_key(const kv::ColdRow& a, const kv::ColdRow& b) { return a.key < b.key; }

}  // namespace

bool ColdFetcher::fetch_values(const Command& command, ConnId conn) {
  const auto before = wanted_.size();
  state_.machine->missing(command, wanted_);
  if (wanted_.size() == before) {
    return true;
  }
  if (conn) {
    value_waiters_.push_back(conn);
  }
  return false;
}

void ColdFetcher::prefetch(const Command& command) {
  if (!state_.machine->is_locked()) {
    state_.machine->missing_keys(command, wanted_);
  }
}

void ColdFetcher::request(const std::vector<kv::ColdRow>& rows, ConnId conn) {
  wanted_.insert(wanted_.end(), rows.begin(), rows.end());
  if (conn) {
    value_waiters_.push_back(conn);
  }
}

bool ColdFetcher::prepare(const std::deque<Entry>& entries) {
  if (state_.machine->cold() == 0) {
    return true;
  }
  const auto& entry = entries.front();
  std::vector<kv::ColdRow> missing;
  state_.machine->missing(entry, missing);
  each_owner(entry, [&](ConnId conn) {
    listener_.each_read(conn, [&](const Command& read, std::size_t) {
      state_.machine->missing_keys(read, missing);
    });
  });
  if (missing.empty()) {
    try_out(entry, missing);
  }
  apply_waits_ = !missing.empty();
  for (std::size_t i = 1; apply_waits_ && i < entries.size() && missing.size() < kFetchRows; ++i) {
    state_.machine->missing(entries[i], missing);
  }
  request(missing, ConnId());
  return !apply_waits_;
}

void ColdFetcher::drain(Output& out) {
  if (wanted_.empty() || fetching_) {
    return;
  }
  std::sort(wanted_.begin(), wanted_.end(), by_key);
  const auto same =
      std::unique(wanted_.begin(), wanted_.end(),
                  [](const kv::ColdRow& a, const kv::ColdRow& b) { return a.key == b.key; });
  wanted_.erase(same, wanted_.end());
  fetches_ += wanted_.size();
  asked_ = std::exchange(wanted_, {});
  FetchJob job{state_.id, state_.machine->generation(), 0, {}};
  for (const auto& row : asked_) {
    job.keys.push_back(row.key);
  }
  out.fetches.push_back(std::move(job));
  fetching_ = true;
}

void ColdFetcher::on_fetched(FetchDone done, bool installing) {
  if (installing) {
    done.values.clear();
  }
  arrived_ = std::move(done);
}

bool ColdFetcher::restore_arrived() {
  const auto done = *std::exchange(arrived_, std::nullopt);
  fetching_ = apply_waits_ = false;
  const auto asked = std::exchange(asked_, {});
  // Who still misses one of these asks again.
  std::erase_if(wanted_, [&asked](const kv::ColdRow& row) {
    return std::binary_search(asked.begin(), asked.end(), row, by_key);
  });
  wake_value_waiters();
  if (done.job.generation != state_.machine->generation()) {
    return true;  // of rows that are gone, or will be before anybody reads them
  }
  bool whole = true;
  for (std::size_t i = 0; i < done.values.size(); ++i) {
    work::charge(kRestoreNs);
    whole = state_.machine->restore(asked[i], done.values[i]) && whole;
  }
  if (!whole) {
    runtime_.stop(
        fmt::format("disk: a row of partition {} is not what was written", state_.id.value()));
  }
  return whole;
}

void ColdFetcher::on_state_replaced() {
  apply_waits_ = false;
  wanted_.clear();
  wake_value_waiters();
}

// The reads are copied, because their requests can end while the trial is suspended.
void ColdFetcher::try_out(const Entry& entry, std::vector<kv::ColdRow>& missing) {
  struct Waiting {
    std::vector<std::uint64_t> writes = {};      // their sequence numbers, ascending
    std::vector<std::vector<Bytes>> reads = {};  // behind so many
  };
  std::map<ConnId, Waiting> waiting;
  each_owner(entry, [&](ConnId conn) {
    if (const auto [at, is_new] = waiting.try_emplace(conn); is_new) {
      listener_.each_read(conn,
                          [&reads = at->second.reads](const Command& read, std::size_t writes) {
                            reads.resize(std::max(reads.size(), writes + 1));
                            encode(read, reads[writes].emplace_back());
                          });
    }
  });
  state_.machine->try_out(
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
          for (const auto& read : reads[done]) {
            visit(decoded(read));
          }
        }
      },
      missing);
}

void ColdFetcher::each_owner(const Entry& entry, const std::function<void(ConnId)>& visit) const {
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

void ColdFetcher::wake_value_waiters() {
  for (const auto conn : std::exchange(value_waiters_, {})) {
    runtime_.wake(conn);
  }
}

}  // namespace kvorum::node
