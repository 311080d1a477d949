#include "check/isolation/test_store.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <numeric>
#include <optional>
#include <string>

#include "base/prng.h"

namespace kvorum::check::isolation {
namespace {

class SimulatedStore {
 public:
  SimulatedStore(const Workload& workload, std::uint64_t seed)
      : workload_(workload), prng_(seed), live_(workload.keys), keys_(workload.keys) {
    std::iota(live_.begin(), live_.end(), 0U);
  }

  std::vector<HistoryRecord> run() {
    std::vector<std::int64_t> idle_ns(workload_.clients, 0);
    std::multimap<std::int64_t, HistoryRecord> by_commit;
    for (std::uint32_t i = 0; i < workload_.transactions; ++i) {
      const auto client = std::ranges::min_element(idle_ns);
      HistoryRecord record;
      record.client = static_cast<std::uint32_t>(client - idle_ns.begin());
      record.start_ns = *client + 1 + pause();
      const auto commit_ns = record.start_ns + 1 + pause();
      record.end_ns = *client = commit_ns + pause();
      by_commit.emplace(commit_ns, record);
    }
    std::uint64_t index = 0;
    for (auto& [commit_ns, record] : by_commit) {
      record.exec = index++;
      execute(record, commit_ns);
    }
    return std::move(records_);
  }

 private:
  using Value = std::optional<std::string>;
  struct Key {
    std::uint32_t writes = 0;
    std::map<std::int64_t, Value> versions = {{-1, std::nullopt}};  // by commit time
  };
  using Writes = std::map<std::uint32_t, std::string>;  // by key: the value, or the appended text

  std::int64_t pause() { return static_cast<std::int64_t>(prng_.below(1000)); }
  bool fault() { return prng_.chance(workload_.fault_percent, 100); }
  std::int64_t any_time_before(std::int64_t ns) {
    return static_cast<std::int64_t>(prng_.below(ns + 1));
  }

  Value with_write(const Value& value, const std::string& written) const {
    return workload_.registers ? written : value.value_or("") + written;
  }

  void execute(HistoryRecord record, std::int64_t commit_ns) {
    auto snapshot_ns = workload_.snapshots ? record.start_ns : commit_ns;
    snapshot_ns = fault() ? any_time_before(snapshot_ns) : snapshot_ns;
    const auto first = records_.size();
    Writes writes;
    for (auto steps = 1 + prng_.below(4); steps > 0; --steps) {
      step(record, fault() && fault() ? any_time_before(commit_ns) : snapshot_ns, writes);
      records_.push_back(record);
    }
    const bool conflict = std::ranges::any_of(writes, [&](const auto& write) {
      return keys_[write.first].versions.rbegin()->first > snapshot_ns;
    });
    const bool unknown = prng_.chance(workload_.unknown_percent, 100);
    const bool commits = (!conflict || fault()) && (!unknown || prng_.chance(1, 2));
    for (auto i = first; i < records_.size(); ++i) {
      records_[i].ended = unknown ? Ended::kUnknown : commits ? Ended::kOk : Ended::kFailed;
    }
    for (const auto& [key, written] : commits ? writes : Writes()) {
      auto& versions = keys_[key].versions;
      versions[commit_ns] = with_write(versions.rbegin()->second, written);
    }
  }

  void step(HistoryRecord& record, std::int64_t snapshot_ns, Writes& writes) {
    auto& slot = live_[prng_.below(live_.size())];
    const auto key = slot;
    record.key = fmt::to_string(key);
    if (prng_.chance(1, 2)) {
      record.op = HistoryOp::kGet;
      record.value = std::prev(keys_[key].versions.upper_bound(snapshot_ns))->second;
      if (writes.contains(key)) {
        record.value = with_write(record.value, writes[key]);
      }
      return;
    }
    record.op = workload_.registers ? HistoryOp::kPut : HistoryOp::kAppend;
    record.value = fmt::format("{}{}", ++keys_[key].writes, workload_.registers ? "" : ",");
    writes[key] = *with_write(writes[key], *record.value);
    if (keys_[key].writes == workload_.writes_per_key) {
      slot = static_cast<std::uint32_t>(keys_.size());
      keys_.emplace_back();
    }
  }

  const Workload& workload_;
  Prng prng_;
  std::vector<std::uint32_t> live_;
  std::vector<Key> keys_;
  std::vector<HistoryRecord> records_;
};

}  // namespace

std::vector<HistoryRecord> simulate(const Workload& workload, std::uint64_t seed) {
  return SimulatedStore(workload, seed).run();
}

}  // namespace kvorum::check::isolation
