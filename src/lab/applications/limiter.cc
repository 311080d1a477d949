// A rate limiter with one fixed window. Each round increments the window's counter, and is admitted
// if the reply is within the limit. The limit is the number of rounds of one client.
#include <fmt/format.h>

#include <algorithm>

#include "base/parse.h"
#include "lab/applications/application.h"

namespace kvorum::lab {
namespace {

class LimiterClient final : public ApplicationClient {
 public:
  using ApplicationClient::ApplicationClient;

 private:
  void begin_round() override { increment(own_key(), 1); }
};

InvariantResult check_limits(const RunRecord& record) {
  const auto& load = *record.scenario.load;
  InvariantFinding excess{"admitted requests were over the limit"};
  for (const auto& key : load.keys) {
    const auto is_admitted = [&load](const HistoryRecord* request) {
      const auto count = parse_number<std::size_t>(request->value.value_or(""));
      return request->ended == Ended::kOk && count && *count <= load.operations;
    };
    const auto admitted =
        static_cast<std::size_t>(std::ranges::count_if(requests_for(record, key), is_admitted));
    excess.add_cases(admitted - std::min<std::size_t>(admitted, load.operations), key,
                     fmt::format("admitted {} with a limit of {}", admitted, load.operations));
    excess.total += admitted;
  }
  InvariantResult result;
  result.findings = {excess};
  return result;
}

}  // namespace

const Application kLimiterApplication{
    .name = "limiter",
    .invariant = "a rate limiter admits no more requests than its limit",
    .make_client = make_application_client<LimiterClient>,
    .check = check_limits,
};

}  // namespace kvorum::lab
