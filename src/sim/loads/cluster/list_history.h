// Checks the history of a list to which clients append unique elements, and whose length they read.
// The final list reveals the order of all writes, so the check needs no search, however many
// operations overlap.
#pragma once

#include <string>
#include <vector>

#include "model/history.h"

namespace kvorum::sim {

// `history` has a kAppend or a kGet for each attempt, with the returned length as its `version`.
// `client` is the connection, whose records are in request order; 0 is exempt from that order.
// Reads are linearizable, sequential or prefix. Returns the first violation, or an empty string.
std::string check_list_history(const std::vector<HistoryRecord>& history,
                               const std::vector<std::string>& final_list);

}  // namespace kvorum::sim
