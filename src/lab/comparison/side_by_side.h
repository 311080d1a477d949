// The same scenario on several systems, side by side.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "check/verdict.h"
#include "lab/analysis/tally.h"
#include "lab/runner/run_record.h"

namespace kvorum::lab {

// One system: what came of all its plays.
struct Side {
  struct Judged {
    check::Model model;
    std::size_t ok = 0;
    std::size_t violated = 0;
    std::size_t unknown = 0;
    std::size_t unsupported = 0;  // nothing in those histories that the model speaks of
  };

  std::string system;
  Tally tally;
  std::size_t as_expected = 0;
  std::vector<Judged> models;
  RunRecord together;  // the histories of all plays, for their latencies
};

// `record` has been judged. The judge may take `budget` for each model. Returns the violations.
std::vector<check::Verdict> add_play(const RunRecord& record, std::chrono::nanoseconds budget,
                                     Side& side);

// A row for each thing to compare: its name, and a cell for each side. The first has their names.
std::vector<std::vector<std::string>> compared(const std::vector<Side>& sides);
// As text, in aligned columns.
std::string side_by_side(const std::vector<Side>& sides);

}  // namespace kvorum::lab
