// The checks behind check_workload(). Each requires a history without a mismatch.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "check/history.h"
#include "check/verdict.h"

namespace kvorum::check::workload {

using Sum = __int128;  // of 64-bit numbers

Verdict check_bank(const History& history);
Verdict check_counter(const History& history);
// `every_read`: set-full. Otherwise only the last read of each set is checked.
Verdict check_set(const History& history, bool every_read, const Budget& budget);
Verdict check_long_fork(const History& history, const Budget& budget);

// Absent is 0.
std::int64_t number_of(const History& history, Text value);
Verdict violated(std::string sentence, std::vector<std::uint32_t> core);
Verdict holds(std::string detail);
Verdict unproven(std::string reason, std::string detail);

}  // namespace kvorum::check::workload
