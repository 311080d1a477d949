// Each round increments a counter and then reads it. In a keyspace that refuses INCRBY, it reads
// the count and writes the next one, followed by the round's id to make the value unique: "7 3.17".
#include <fmt/format.h>

#include <algorithm>

#include "base/parse.h"
#include "lab/applications/application.h"
#include "lab/scenario/scenario_words.h"

namespace kvorum::lab {
namespace {

// Of siblings, the largest. A round's id is no integer.
std::uint32_t count_in(const std::string& value) {
  std::uint32_t count = 0;
  for (const auto& word : split_words(value)) {
    count = std::max(count, parse_number<std::uint32_t>(word).value_or(0));
  }
  return count;
}

class CounterClient final : public ApplicationClient {
 public:
  using ApplicationClient::ApplicationClient;

 private:
  void begin_round() override {
    const auto& key = keys()[prng().below(keys().size())];
    if (!conflict() || conflict() == Conflict::kMerge) {
      increment(key, 1);
      return get(key);
    }
    get(key, [this, key](const HistoryRecord& read) {
      if (read.ended == Ended::kOk) {
        put(key, fmt::format("{} {}", count_in(read.value.value_or("")) + 1, round_id()));
      }
    });
  }
};

InvariantResult check_counters(const RunRecord& record) {
  InvariantFinding missing{"acknowledged increments are missing from the counters"};
  InvariantFinding surplus{"counted increments were never sent, or were counted twice"};
  for (const auto& key : record.scenario.load->keys) {
    SumRange sent;
    for (const auto* request : requests_for(record, key)) {
      if (request->op != HistoryOp::kGet) {
        sent.least += request->ended == Ended::kOk ? 1 : 0;
        sent.most += request->ended != Ended::kFailed ? 1 : 0;
      }
    }
    const std::int64_t counted = count_in(final_value(record, key));
    const auto outcome =
        fmt::format("ended at {} after {} acknowledged increments", counted, sent.least);
    missing.add_cases(static_cast<std::size_t>(std::max<std::int64_t>(sent.least - counted, 0)),
                      key, outcome);
    missing.total += static_cast<std::size_t>(sent.least);
    surplus.add_cases(static_cast<std::size_t>(std::max<std::int64_t>(counted - sent.most, 0)), key,
                      outcome);
    surplus.total += static_cast<std::size_t>(counted);
  }
  InvariantResult result;
  result.findings = {missing, surplus};
  return result;
}

}  // namespace

const Application kCounterApplication{
    .name = "counter",
    .invariant = "every acknowledged increment is counted exactly once",
    .merge_model = check::ModelKind::kCounter,
    .make_client = make_application_client<CounterClient>,
    .check = check_counters,
};

}  // namespace kvorum::lab
