// Siblings in a scenario's history. A read that returns several values is recorded as one value, in
// which they are sorted and joined by " | ".
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "lab/runner/run_record.h"

namespace kvorum::lab {

std::string join_siblings(std::vector<std::string> values);
// The same text with its siblings sorted.
std::string sort_siblings(const std::string& joined);

// If the read returned siblings that were all written, the one whose write began last.
std::optional<std::string> last_sibling(const RunRecord& record, const HistoryRecord& read);

}  // namespace kvorum::lab
