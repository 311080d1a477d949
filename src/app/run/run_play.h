// One scenario, played as often as it asks for.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "app/common/stage/process_stage.h"
#include "app/common/stage/run_folder.h"
#include "app/run/run_flags.h"
#include "app/run/target_stage.h"
#include "base/time.h"
#include "lab/analysis/expect.h"
#include "lab/applications/invariant.h"
#include "lab/comparison/side_by_side.h"
#include "lab/runner/run_record.h"
#include "lab/runner/stage.h"

namespace kvorum::app {

inline constexpr std::uint16_t kFeedPort = 1234;  // the older picture program's own

class Runner {
 public:
  Runner(const RunFlags& flags, lab::Scenario scenario, std::filesystem::path folder);

  // The exit code.
  int run_here();  // on our own processes, or simulated
  int compare_levels();
  int run_on_target(const Target& target);

  bool concluded() const { return concluded_; }
  const lab::Side& side() const { return side_; }  // what is compared with others

 private:
  void introduce(const std::string& where) const;
  // Without a stage, simulated.
  Result<lab::RunRecord> play_once(lab::Stage* stage, std::uint64_t seed);
  Result<void> play_all(lab::Stage* stage);
  void take(lab::RunRecord record);
  Result<void> leave_orders(const ProcessStage& stage);
  Result<void> write_results();
  Result<void> prepare_folder(const char* result_file);
  std::vector<lab::Expected> all_expected() const;
  void print_verdict() const;
  int conclude();

  const RunFlags& flags_;
  const lab::Scenario scenario_;
  const std::filesystem::path folder_;
  RunFolder mine_;
  const std::uint64_t seed_;
  const bool sums_up_;                  // for a person at a terminal, who is spared the log
  std::optional<lab::RunRecord> kept_;  // the first that failed, else the last
  lab::PlayResult result_ = lab::PlayResult::kMet;
  std::uint32_t met_ = 0;
  std::vector<bool> seen_;          // of expect.once
  lab::InvariantResult invariant_;  // of all runs
  lab::Side side_;
  bool concluded_ = false;
};

}  // namespace kvorum::app
