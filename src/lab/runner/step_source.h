// The steps of one client: those of its script, or those that its application decides on.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>

#include "lab/applications/application_client.h"
#include "lab/scenario/scenario.h"

namespace kvorum::lab {

class StepSource {
 public:
  // The scenario and the client must outlive it.
  StepSource(const Scenario& scenario, const ScenarioClient& client, std::uint64_t seed);

  // `last` is the client's most recent request, completed. Empty after the last step.
  std::optional<Step> next(const HistoryRecord& last);

 private:
  std::optional<Step> next_own(const HistoryRecord& last);

  std::span<const Step> script_;
  std::unique_ptr<ApplicationClient> application_;
  // For a pool.
  std::uint32_t pool_nodes_;  // 0 without one
  NodeId node_;
  bool is_connection_used_ = false;
  std::optional<Step> waiting_;  // the request behind the move that was returned last
};

}  // namespace kvorum::lab
