#include "node/replication/ordered/reads/cold_fetcher.h"

#include <algorithm>
#include <map>
#include <numeric>
#include <utility>

#include "base/codec.h"
#include "base/work.h"
#include "commands/arguments.h"

namespace kvorum::node {
namespace {

// Limits of one part of a fetch. Later entries add rows only up to that number.
constexpr std::size_t kFetchRows = 4096;
constexpr std::size_t kFetchBytes = std::size_t{4} << 20;
constexpr std::int64_t kRequestNs = 300;
constexpr std::int64_t kRestoreNs = 3000;

}  // namespace

bool ColdFetcher::fetch_values(const Command& command, ConnId conn) {
  std::vector<kv::ColdRow> missing;
  state_.machine->missing(command, missing);
  auto requested = take_requested(conn);
  if (missing.empty()) {
    return true;
  }
  requested.has_missed_again = !requested.versions.empty();
  // A read that keeps values goes first, so that few of them do at a time.
  if (conn && !requested.has_missed_again && is_next_fetch_full()) {
    postponed_.push_back(conn);
    return false;
  }
  request(missing, conn);
  if (conn) {
    auto& versions = requested.versions;
    for (const auto& row : missing) {
      versions.push_back(row.version.packed);
    }
    std::ranges::sort(versions);
    versions.erase(std::unique(versions.begin(), versions.end()), versions.end());
    requested_.emplace(conn, std::move(requested));
  }
  return false;
}

ColdFetcher::Requested ColdFetcher::take_requested(ConnId conn) {
  auto found = requested_.extract(conn);
  if (!found) {
    found = delivered_.extract(conn);
  }
  if (!found) {
    return {};
  }
  kept_.reset();
  return std::move(found.mapped());
}

// A read that lacks nothing after its first fetch runs before the next eviction.
std::span<const std::uint64_t> ColdFetcher::kept() {
  if (!kept_) {
    auto& kept = kept_.emplace();
    for (const auto* reads : {&requested_, &delivered_}) {
      for (const auto& [conn, read] : *reads) {
        if (read.has_missed_again) {
          kept.insert(kept.end(), read.versions.begin(), read.versions.end());
        }
      }
    }
    std::ranges::sort(kept);
  }
  return *kept_;
}

// Nothing is evicted until a whole fetch has arrived, so its size is added to the memory budget.
bool ColdFetcher::is_next_fetch_full() const {
  return !postponed_.empty() || (!wanted_.empty() && wanted_bytes_ >= kFetchBytes);
}

void ColdFetcher::prefetch(const Command& command) {
  if (!state_.machine->is_locked() && state_.machine->cold() > 0 && !is_next_fetch_full()) {
    std::vector<kv::ColdRow> missing;
    state_.machine->missing_keys(command, missing);
    request(missing, ConnId());
  }
}

// The rows are collected first, so that a suspension does not divide them between two fetches.
void ColdFetcher::request(const std::vector<kv::ColdRow>& rows, ConnId conn) {
  RowSet distinct;
  std::size_t bytes = 0;
  for (const auto& row : rows) {
    work::charge(kRequestNs);
    distinct.insert(distinct.end(), row);
    bytes += wanted_.contains(row) ? 0 : row.bytes;
  }
  wanted_bytes_ = (wanted_.empty() ? 0 : wanted_bytes_) + bytes;
  if (distinct.size() > wanted_.size()) {
    distinct.swap(wanted_);
  }
  wanted_.merge(distinct);
  if (conn && !rows.empty()) {
    value_waiters_.push_back(conn);
  }
}

bool ColdFetcher::prepare(const std::deque<Entry>& entries) {
  entry_missed_ = false;
  if (state_.machine->cold() == 0) {
    return true;
  }
  const auto& entry = entries.front();
  std::vector<kv::ColdRow> missing;
  state_.machine->missing(entry, missing);
  each_owner(entry, [&](ConnId conn) {
    std::vector<Bytes> reads;  // the connection may close while the search is suspended
    listener_.each_read(
        conn, [&reads](const Command& read, std::size_t) { encode(read, reads.emplace_back()); });
    for (const auto& read : reads) {
      state_.machine->missing_keys(decoded(read), missing);
    }
  });
  if (missing.empty()) {
    try_out(entry, missing);
  }
  const bool waits = !missing.empty();
  for (std::size_t i = 1; waits && i < entries.size() && missing.size() < kFetchRows; ++i) {
    state_.machine->missing(entries[i], missing);
  }
  request(missing, ConnId());
  apply_waits_ = entry_missed_ = waits;
  return !waits;
}

void ColdFetcher::drain(bool has_task, Output& out) {
  if (!delivered_.empty() && !has_task) {
    delivered_.clear();
    kept_.reset();
  }
  if (!part_.empty() || (remaining_.empty() && wanted_.empty())) {
    return pause();
  }
  // A value is copied once from the store, and once into its table.
  const auto held =
      2 * (remaining_.empty() ? std::min(wanted_bytes_, 2 * kFetchBytes) : kFetchBytes);
  if (!has_task && !apply_waits_ && !partly_restored_ && !memory_.admit(held)) {
    return;
  }
  memory_.charge(held);
  if (remaining_.empty()) {
    remaining_.swap(wanted_);
  }
  FetchJob job{state_.id, state_.machine->generation(), 0, {}};
  for (std::size_t bytes = 0;
       !remaining_.empty() && part_.size() < kFetchRows && bytes < kFetchBytes;) {
    const auto& row = part_.emplace_back(std::move(remaining_.extract(remaining_.begin()).value()));
    bytes += row.bytes;
    job.keys.push_back(row.key);
  }
  fetches_ += part_.size();
  out.fetches.push_back(std::move(job));
}

bool ColdFetcher::is_one_part(const std::vector<kv::ColdRow>& rows) {
  const auto add = [](std::uint64_t sum, const kv::ColdRow& row) { return sum + row.bytes; };
  return rows.size() <= 1 ||
         (rows.size() <= kFetchRows &&
          std::accumulate(rows.begin(), rows.end() - 1, std::uint64_t{0}, add) < kFetchBytes);
}

void ColdFetcher::on_fetched(FetchDone done, bool installing) {
  memory_.release();
  if (installing) {
    done.values.clear();
  }
  arrived_ = std::move(done);
}

bool ColdFetcher::restore_arrived() {
  const auto done = *std::exchange(arrived_, std::nullopt);
  const auto asked = std::exchange(part_, {});
  for (const auto& row : asked) {
    wanted_.erase(row);  // whoever still misses it asks again
  }
  partly_restored_ = !remaining_.empty();
  if (!partly_restored_) {
    apply_waits_ = false;
    wake_value_waiters();
  }
  if (done.job.generation != state_.machine->generation()) {
    return true;  // of rows that are gone, or will be before anybody reads them
  }
  bool whole = true;
  for (std::size_t i = 0; i < done.values.size(); ++i) {
    work::charge(kRestoreNs);
    work::charge_bytes(asked[i].bytes);
    whole = state_.machine->restore(asked[i], done.values[i]) && whole;
  }
  if (!whole) {
    runtime_.stop(
        fmt::format("disk: a record of partition {} is corrupt: it differs from what was written",
                    state_.id.value()));
  }
  return whole;
}

void ColdFetcher::on_state_replaced() {
  apply_waits_ = entry_missed_ = partly_restored_ = false;
  wanted_.clear();
  remaining_.clear();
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
  delivered_.merge(requested_);
  // Only once each, since a connection that still lacks values asks again whenever it is woken.
  std::set<ConnId> woken;
  for (auto* const waiters : {&postponed_, &value_waiters_}) {
    for (const auto conn : std::exchange(*waiters, {})) {
      if (woken.insert(conn).second) {
        runtime_.wake(conn);
      }
    }
  }
}

}  // namespace kvorum::node
