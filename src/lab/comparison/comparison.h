// The same load at several levels, side by side.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "lab/comparison/level_result.h"

namespace kvorum::lab {

struct Comparison {
  Scenario scenario;       // with the delays of the runs
  std::string conditions;  // "3 nodes, 5 ms between them"
  std::vector<LevelResult> results;
  std::vector<std::string> skipped;  // levels that the scenario rules out, each with the reason
};

struct LevelRow {
  std::string level;
  std::size_t operations = 0;
  double mean_ms = 0;
  double p50_ms = 0;
  double p99_ms = 0;
  double messages = -1;  // of an operation; negative: not known
  double fsyncs = -1;    // of an operation; negative: not known
};
LevelRow cost_of(const LevelResult& result);

// `conditions` says what was measured under which delay: "3 nodes, 5 ms between them".
std::string comparison_table(const std::vector<LevelRow>& rows, const std::string& conditions);

// comparison_text.cc

// As compared(), with more rows.
std::vector<std::vector<std::string>> detail_rows(const std::vector<LevelResult>& results);
// How the clients connect, and whether they pass session tokens, a sentence each.
std::vector<std::string> describe_clients(const Comparison& comparison);
// The kinds of fault that each of the weakest levels met, or without those, that any level met.
std::vector<std::string> faults_tried(const std::vector<LevelResult>& results);
// "none", or a list that says so if it has no network partition.
std::string describe_faults(const std::vector<LevelResult>& results);
// What the choice of the weakest levels does not cover; may be empty.
std::string untested_conditions(const Comparison& comparison);
// What limits the comparison, a sentence each.
std::vector<std::string> comparison_notes(const Comparison& comparison);
// The invariant, a summary with one line per level, costs and details. The kept runs are listed as
// directories in `folder`.
std::string comparison_text(const Comparison& comparison, const std::string& folder);
// The same for a terminal. If the details need several tables, it leaves them to comparison.txt.
std::string comparison_overview(const Comparison& comparison, const std::string& folder);

// One self-contained HTML page.
std::string comparison_page(const Comparison& comparison);

}  // namespace kvorum::lab
