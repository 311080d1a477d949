// Checks a history of gets, puts and deletes against regular registers (Lamport, On interprocess
// communication, 1986): a read returns the last acknowledged write before it, or a concurrent one.
// A write with an unknown outcome is concurrent with everything after its start.
#pragma once

#include <string>
#include <vector>

#include "model/history.h"

namespace kvorum::sim {

// The reads that no write explains. Keys begin absent.
std::vector<HistoryRecord> irregular_reads(const std::vector<HistoryRecord>& history);

std::string describe_read(const HistoryRecord& read);

}  // namespace kvorum::sim
