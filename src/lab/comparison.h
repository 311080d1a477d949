// The same load at several levels, side by side.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "lab/side_by_side.h"

namespace kvorum::lab {

// A run whose files are kept because its history violates a model.
struct KeptViolation {
  std::string model;
  std::uint64_t seed = 0;
  std::string folder;  // beside the page
};

struct LevelRow {
  std::string level;
  std::size_t operations = 0;
  double mean_ms = 0;
  double p50_ms = 0;
  double p99_ms = 0;
  double messages = -1;  // of an operation; negative: not known
  double fsyncs = -1;    // of an operation; negative: not known
  std::vector<KeptViolation> violations = {};
};

// `conditions` says what was measured under which delay: "3 nodes, 5 ms between them".
std::string comparison_table(const std::vector<LevelRow>& rows, const std::string& conditions);
// One self-contained HTML page with a column for each level: what it cost, and beside that what
// came of it.
std::string comparison_page(const std::vector<LevelRow>& rows, const std::vector<Side>& sides,
                            const std::string& conditions);

}  // namespace kvorum::lab
