// The data of a report's message diagram, for diagram.js.
#pragma once

#include <cstddef>
#include <string>

#include "lab/runner/run_record.h"

namespace kvorum::lab {

inline constexpr std::size_t kMaxDiagramRows = 20'000;

// Appends a JSON object with the events of nodes and clients and the faults, in one order; or null
// if the run has no trace. If there are more than `max_rows`, background messages are left out
// first, and then the events farthest from the verdict's contradiction, or the last ones.
void append_diagram(const RunRecord& record, std::size_t max_rows, std::string& out);

}  // namespace kvorum::lab
