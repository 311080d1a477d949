#include "node/ordered/cold_fetcher.h"

#include <algorithm>
#include <map>
#include <utility>

#include "base/codec.h"

namespace kvorum::node {
namespace {

constexpr std::size_t kFetchRows = 4096;  // rows that later entries may add to a fetch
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

bool ColdFetcher::prepare(const std::deque<Entry>& entries) {
  if (state_.machine->cold() == 0) {
    return true;
  }
  const auto& entry = entries.front();
  const auto before = wanted_.size();
  state_.machine->missing(entry, wanted_);
  each_owner(entry, [this](ConnId conn) {
    listener_.each_read(
        conn, [this](const Command& read, std::size_t) { state_.machine->missing(read, wanted_); });
  });
  if (wanted_.size() == before) {
    try_out(entry);
  }
  apply_waits_ = wanted_.size() > before;
  for (std::size_t i = 1;
       apply_waits_ && i < entries.size() && wanted_.size() < before + kFetchRows; ++i) {
    state_.machine->missing(entries[i], wanted_);
  }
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

bool ColdFetcher::on_fetched(const FetchDone& done, bool installing) {
  fetching_ = apply_waits_ = false;
  const auto asked = std::exchange(asked_, {});
  // Who still misses one of these asks again.
  std::erase_if(wanted_, [&asked](const kv::ColdRow& row) {
    return std::binary_search(asked.begin(), asked.end(), row, by_key);
  });
  wake_value_waiters();
  if (installing || done.job.generation != state_.machine->generation()) {
    return true;  // of rows that are gone, or will be before anybody reads them
  }
  bool whole = true;
  for (std::size_t i = 0; i < done.values.size(); ++i) {
    whole = state_.machine->restore(asked[i], done.values[i]) && whole;
  }
  return whole;
}

void ColdFetcher::on_state_replaced() {
  apply_waits_ = false;
  wanted_.clear();
  wake_value_waiters();
}

void ColdFetcher::try_out(const Entry& entry) {
  struct Waiting {
    std::vector<std::uint64_t> writes = {};        // their sequence numbers, ascending
    std::vector<std::vector<Command>> reads = {};  // behind so many
  };
  std::map<ConnId, Waiting> waiting;
  each_owner(entry, [&](ConnId conn) {
    if (const auto [at, is_new] = waiting.try_emplace(conn); is_new) {
      listener_.each_read(conn,
                          [&reads = at->second.reads](const Command& read, std::size_t writes) {
                            reads.resize(std::max(reads.size(), writes + 1));
                            reads[writes].push_back(read);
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
          std::for_each(reads[done].begin(), reads[done].end(), visit);
        }
      },
      wanted_);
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
