// Each round increments a counter and then reads it.
#include <algorithm>

#include "base/parse.h"
#include "lab/applications/application.h"

namespace kvorum::lab {
namespace {

class CounterClient final : public ApplicationClient {
 public:
  using ApplicationClient::ApplicationClient;

 private:
  void begin_round() override {
    const auto& key = keys()[prng().below(keys().size())];
    increment(key, 1);
    get(key);
  }
};

InvariantResult check_counters(const RunRecord& record) {
  InvariantFinding missing{"acknowledged increments are missing from the counters"};
  InvariantFinding surplus{"counted increments were never sent, or were counted twice"};
  for (const auto& key : record.scenario.load->keys) {
    const auto sent = sum_of_increments(requests_for(record, key));
    const std::int64_t counted = parse_number<std::uint32_t>(final_value(record, key)).value_or(0);
    missing.count += static_cast<std::size_t>(std::max<std::int64_t>(sent.least - counted, 0));
    missing.total += static_cast<std::size_t>(sent.least);
    surplus.count += static_cast<std::size_t>(std::max<std::int64_t>(counted - sent.most, 0));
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
    .make_client = make_application_client<CounterClient>,
    .check = check_counters,
};

}  // namespace kvorum::lab
