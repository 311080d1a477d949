// Each round tries to acquire a lock. The holder reads and writes the data that the lock protects,
// and releases it. Every acquisition has its own token, so a release that takes effect late cannot
// free a later acquisition.
#include <algorithm>
#include <limits>
#include <set>
#include <utility>

#include "lab/applications/application.h"

namespace kvorum::lab {
namespace {

constexpr const char* kUnlocked = "free";

std::string protected_key(const std::string& lock) { return lock + ":data"; }

class LockClient final : public ApplicationClient {
 public:
  using ApplicationClient::ApplicationClient;

 private:
  void begin_round() override {
    compare_and_set(own_key(), kUnlocked, round_id(), [this](const HistoryRecord& acquire) {
      if (acquire.ended == Ended::kOk) {
        get(protected_key(own_key()));
        put(protected_key(own_key()), round_id());
        release(round_id());
      } else if (acquire.err.empty()) {
        release_if_own();
      }
    });
  }

  // After a failed release or an unknown outcome, the lock may have one of this client's tokens.
  void release_if_own() {
    get(own_key(), [this](const HistoryRecord& holder) {
      if (holder.value && is_own_round_id(*holder.value)) {
        release(*holder.value);
      }
    });
  }

  void release(std::string token) { compare_and_set(own_key(), std::move(token), kUnlocked); }
};

// A client certainly holds the lock from the reply to its acquisition until it sends a release.
void count_overlaps(const std::vector<const HistoryRecord*>& requests, InvariantFinding& overlaps) {
  std::map<std::string, std::int64_t> released_ns;
  for (const auto* request : requests) {
    if (request->op == HistoryOp::kCas && request->value == kUnlocked) {
      released_ns.emplace(request->expect.value_or(""), request->start_ns);
    }
  }
  std::vector<std::pair<std::int64_t, std::int64_t>> holds;
  for (const auto* request : requests) {
    if (request->op == HistoryOp::kCas && request->expect == kUnlocked &&
        request->ended == Ended::kOk) {
      const auto release = released_ns.find(request->value.value_or(""));
      holds.emplace_back(request->end_ns, release == released_ns.end()
                                              ? std::numeric_limits<std::int64_t>::max()
                                              : release->second);
    }
  }
  std::ranges::sort(holds);
  std::int64_t held_until_ns = 0;
  for (const auto& [from_ns, to_ns] : holds) {
    if (from_ns < held_until_ns) {
      overlaps.add_cases(1, requests.front()->key, "acquired again at " + run_time_text(from_ns));
    }
    held_until_ns = std::max(held_until_ns, to_ns);
  }
  overlaps.total += holds.size();
}

// In the end, the lock has a token that was acquired and not released, or it is free. Every other
// acknowledged acquisition needs a release that may have taken effect.
bool explains_last_holder(const std::vector<const HistoryRecord*>& requests,
                          const std::string& holder) {
  std::set<std::string> unreleased;
  bool may_hold = holder == kUnlocked;
  for (const auto* request : requests) {
    if (request->op != HistoryOp::kCas || request->ended == Ended::kFailed) {
      continue;
    }
    const bool is_acknowledged = request->ended == Ended::kOk;
    if (request->expect == kUnlocked) {
      may_hold = may_hold || request->value == holder;
      if (is_acknowledged && request->value != holder) {
        unreleased.insert(request->value.value_or(""));
      }
    } else if (is_acknowledged && request->expect == holder) {
      return false;
    } else {
      unreleased.erase(request->expect.value_or(""));
    }
  }
  return may_hold && unreleased.empty();
}

InvariantResult check_locks(const RunRecord& record) {
  InvariantFinding overlaps{"acquisitions succeeded while another client held the lock"};
  InvariantFinding unexplained{"locks ended in a state that their requests do not explain"};
  std::vector<std::string> data;
  for (const auto& lock : record.scenario.load->keys) {
    const auto requests = requests_for(record, lock);
    count_overlaps(requests, overlaps);
    ++unexplained.total;
    if (const auto holder = final_value(record, lock); !explains_last_holder(requests, holder)) {
      unexplained.add_cases(1, lock, "ended as " + holder);
    }
    data.push_back(protected_key(lock));
  }
  InvariantResult result;
  result.findings = {
      overlaps, count_stale_reads("lock holders missed an earlier holder's write", record, data),
      unexplained,
      count_lost_last_writes("protected keys ended without their last write", record, data)};
  return result;
}

void add_initial_lock(const std::string& key, std::map<std::string, std::string>& values) {
  values[key] = kUnlocked;
  values[protected_key(key)] = "none";
}

}  // namespace

const Application kLockApplication{
    .name = "lock",
    .invariant = "a lock has one holder at a time, who sees the writes of earlier holders",
    .add_initial = add_initial_lock,
    .make_client = make_application_client<LockClient>,
    .check = check_locks,
};

}  // namespace kvorum::lab
